{{- if not .Values.auth.existingSecret }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "cached.name" . }}
  labels: {{- include "cached.labels" . | nindent 4 }}
type: Opaque
data:
  password: {{ include "cached.password" . | b64enc | quote }}
{{- end }}
