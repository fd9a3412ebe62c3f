# Pods read this value when they start. It is outside the pod template, so that scaling restarts no pod.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "cached.name" . }}-bootstrap
  labels: {{- include "cached.labels" . | nindent 4 }}
data:
  expect: {{ min 3 .Values.nodes | quote }}
