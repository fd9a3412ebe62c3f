{{- /*
A pod cannot tell a scale-down from a restart, so this hook removes the surplus nodes before Kubernetes stops them.
Scaling to 0 stops the whole cluster, and removes no node.
*/}}
{{- include "cached.completeValues" . }}
{{- $name := include "cached.name" . }}
{{- $nodes := int .Values.nodes }}
{{- $current := include "cached.live" . | fromJson | dig "spec" "replicas" 0 | int }}
{{- if and (gt $nodes 0) (lt $nodes $current) }}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-remove
  labels: {{- include "cached.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: pre-upgrade
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: 2
  template:
    metadata:
      labels: # the Services and the disruption budget must not select this pod
        app.kubernetes.io/name: cached-remove
        app.kubernetes.io/instance: {{ .Release.Name }}
    spec:
      restartPolicy: Never
      automountServiceAccountToken: false
      enableServiceLinks: false
      {{- range $field, $value := dict "securityContext" .Values.podSecurityContext "imagePullSecrets" .Values.imagePullSecrets "nodeSelector" .Values.nodeSelector "tolerations" .Values.tolerations }}
      {{- if $value }}
      {{ $field }}: {{- toYaml $value | nindent 8 }}
      {{- end }}
      {{- end }}
      containers:
        - name: remove
          image: "{{ include "cached.image" . }}"
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args:
            - remove
            - --if-member
            - --addr={{ $name }}-0.{{ $name }}-nodes:6379
            {{- if .Values.acl.existingSecret }}
            - {{ printf "--user=%s" .Values.acl.user | quote }}
            {{- end }}
            {{- if .Values.tls.existingSecret }}
            {{- /* The certificate does not name the pod, and its Secret may have no CA. */}}
            - --tls
            - --pin=/etc/cached/tls/tls.crt
            {{- end }}
            {{- if .Values.tls.authClients }}
            - --cert=/etc/cached/tls/tls.crt
            - --key=/etc/cached/tls/tls.key
            {{- end }}
            {{- range untilStep $nodes $current 1 }}
            - {{ $name }}-{{ . }}
            {{- end }}
          env:
            - name: CACHED_PASSWORD
              valueFrom: {secretKeyRef: {name: {{ include "cached.secret" . }}, key: password}}
          resources:
            requests: {cpu: 100m, memory: 128Mi}
            limits: {cpu: 500m, memory: 128Mi}
          {{- with .Values.securityContext }}
          securityContext: {{- toYaml . | nindent 12 }}
          {{- end }}
      {{- if .Values.tls.existingSecret }}
          volumeMounts:
            - {name: tls, mountPath: /etc/cached/tls, readOnly: true}
      volumes:
        - name: tls
          secret:
            secretName: {{ .Values.tls.existingSecret | quote }}
            {{- if not .Values.tls.authClients }}
            items: [{key: tls.crt, path: tls.crt}]
            {{- end }}
      {{- end }}
{{- end }}
