{{- include "cached.completeValues" . }}
{{- $pod := include "cached.pod" . }}
{{- $checksum := $pod | fromYaml | toJson | sha256sum | trunc 16 }}
{{- if not .Values.forceRollout }}
  {{- include "cached.checkRollout" (list . $checksum) }}
{{- end -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ include "cached.name" . }}
  labels: {{- include "cached.labels" . | nindent 4 }}
  annotations:
    checksum/pod: {{ $checksum | quote }}
spec:
  replicas: {{ .Values.nodes }}
  serviceName: {{ include "cached.name" . }}-nodes
  # A restarted pod needs quorum to become ready, so OrderedReady could not restart a stopped cluster.
  # Updates still replace one pod at a time.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{- include "cached.selector" . | nindent 6 }}
  template: {{- $pod | nindent 4 }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ . }}
        {{- end }}
        resources: {requests: {storage: {{ include "cached.storageSize" . }}}}
