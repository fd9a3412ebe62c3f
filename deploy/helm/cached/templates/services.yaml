# For clients: any node serves every key.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "cached.name" . }}
  labels: {{- include "cached.labels" . | nindent 4 }}
spec:
  type: {{ .Values.service.type }}
  {{- with .Values.service.ipFamilyPolicy }}
  ipFamilyPolicy: {{ . }}
  {{- end }}
  selector: {{- include "cached.selector" . | nindent 4 }}
  ports:
    - {name: redis, port: 6379, targetPort: redis}
    - {name: redis-cluster, port: 7379, targetPort: redis-cluster}
    - {name: http, port: 9121, targetPort: http}
---
# For nodes, which find each other before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "cached.name" . }}-nodes
  labels: {{- include "cached.labels" . | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "cached.selector" . | nindent 4 }}
  ports:
    - {name: bus, port: 16379, targetPort: bus}
