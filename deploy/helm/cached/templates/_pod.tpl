{{/* cached.pod is the pod template. Any change to it restarts all pods, so it must not depend on .Values.nodes. */}}
{{- define "cached.pod" -}}
{{- $tls := .Values.tls.existingSecret }}
{{- $clusterTLS := .Values.tls.cluster.existingSecret }}
{{- $acl := .Values.acl.existingSecret }}
{{- $secrets := dict "tls" $tls "cluster-tls" $clusterTLS "acl" $acl }}
{{- $scheme := ternary ", scheme: HTTPS" "" (eq (include "cached.value" (get (.Values.settings | default dict) "http-tls")) "yes") }}
{{- $drain := include "cached.drainSeconds" . }}
{{- $stopDelay := ternary .Values.stopDelaySeconds 0 (semverCompare ">=1.30.0-0" .Capabilities.KubeVersion.Version) }}
{{- if and .Values.tls.authClients (not $tls) }}
  {{- fail "tls.authClients requires tls.existingSecret" }}
{{- end -}}
metadata:
  labels: {{- include "cached.labels" . | nindent 4 }}
  annotations:
    # Nodes read the password at startup, so a new password must restart the pods.
    checksum/password: {{ list .Release.Namespace .Release.Name (include "cached.password" .) | join "/" | sha256sum | trunc 8 | quote }}
    {{- with .Values.podAnnotations }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  # A pod cannot extend its grace period. The node exits as soon as that is safe.
  # Karpenter ignores the disruption budget if the period exceeds its drain limit, so the default is one hour.
  terminationGracePeriodSeconds: {{ if $drain }}{{ add $drain $stopDelay 30 }}{{ else }}3600{{ end }}
  {{- with .Values.podSecurityContext }}
  securityContext: {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- with .Values.imagePullSecrets }}
  imagePullSecrets: {{- toYaml . | nindent 4 }}
  {{- end }}
  topologySpreadConstraints:
    {{- range list "topology.kubernetes.io/zone" "kubernetes.io/hostname" }}
    - maxSkew: 1
      topologyKey: {{ . }}
      whenUnsatisfiable: ScheduleAnyway
      labelSelector:
        matchLabels: {{- include "cached.selector" $ | nindent 10 }}
    {{- end }}
  containers:
    - name: cached
      image: "{{ include "cached.image" . }}"
      imagePullPolicy: {{ .Values.image.pullPolicy }}
      args:
        - "--bind=0.0.0.0 -::"
        - --dir=/data
        - --node-id=$(POD_NAME)
        - --advertise=$(POD_IP)
        - --zone=$(ZONE)
        - --join={{ include "cached.name" . }}-nodes
        - --bootstrap-expect=$(BOOTSTRAP_EXPECT)
        {{- if $drain }}
        - --drain-timeout={{ $drain }}
        {{- end }}
        - --http-auth=yes
        {{- if $tls }}
        - --port=0
        - --tls-port=6379
        - --tls-cert-file=/etc/cached/tls/tls.crt
        - --tls-key-file=/etc/cached/tls/tls.key
        - --tls-auth-clients={{ ternary "yes" "no" .Values.tls.authClients }}
        {{- if .Values.tls.authClients }}
        - --tls-ca-cert-file=/etc/cached/tls/ca.crt
        {{- end }}
        {{- end }}
        {{- if $clusterTLS }}
        - --tls-cluster=yes
        - --tls-cluster-cert-file=/etc/cached/cluster-tls/tls.crt
        - --tls-cluster-key-file=/etc/cached/cluster-tls/tls.key
        - --tls-cluster-ca-cert-file=/etc/cached/cluster-tls/ca.crt
        {{- end }}
        {{- if $acl }}
        - --aclfile=/etc/cached/acl/users.acl
        - {{ printf "--masteruser=%s" .Values.acl.user | quote }}
        {{- end }}
        {{- with include "cached.evict" . }}
        {{- /* Kubernetes expands $(NAME) in arguments, and reads $$ as $. */}}
        - {{ printf "--evict=%s" . | replace "$" "$$" | quote }}
        {{- end }}
        {{- with include "cached.evictDb" . }}
        - {{ printf "--evict-db=%s" . | quote }}
        {{- end }}
        {{- range $name, $value := .Values.settings }}
        {{- if not (kindIs "invalid" $value) }}
        {{- $text := include "cached.value" $value }}
        {{- /* YAML reads both off and no as false. Only this setting spells it off. */}}
        {{- if and (eq $name "tls-auth-clients-user") (eq $text "no") }}{{ $text = "off" }}{{ end }}
        - {{ printf "--%s=%s" $name $text | quote }}
        {{- end }}
        {{- end }}
      env:
        - name: {{ if $acl }}CACHED_MASTERAUTH{{ else }}CACHED_REQUIREPASS{{ end }}
          valueFrom: {secretKeyRef: {name: {{ include "cached.secret" . }}, key: password}}
        - name: CACHED_PASSWORD # for cached status and its like, by kubectl exec
          valueFrom: {secretKeyRef: {name: {{ include "cached.secret" . }}, key: password}}
        {{- if not $drain }}
        - name: CACHED_DRAIN_KEEP_QUORUM # an older image would refuse the flag
          value: "yes"
        {{- end }}
        - name: BOOTSTRAP_EXPECT
          valueFrom: {configMapKeyRef: {name: {{ include "cached.name" . }}-bootstrap, key: expect}}
        - name: POD_NAME
          valueFrom: {fieldRef: {fieldPath: metadata.name}}
        - name: POD_IP
          valueFrom: {fieldRef: {fieldPath: status.podIP}}
        # Kubernetes gives pods this label from 1.35 on. Before, it is empty, and copies are
        # spread over nodes only.
        - name: ZONE
          valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}
      ports:
        - {name: redis, containerPort: 6379}
        - {name: redis-cluster, containerPort: 7379}
        - {name: redis-replica, containerPort: 8379}
        - {name: http, containerPort: 9121}
        - {name: bus, containerPort: 16379}
      startupProbe: # the http port opens when the data on disk has been read
        httpGet: {path: /livez, port: http{{ $scheme }}}
        periodSeconds: 5
        failureThreshold: 720
        terminationGracePeriodSeconds: 60
      livenessProbe:
        httpGet: {path: /livez, port: http{{ $scheme }}}
        timeoutSeconds: 5
        failureThreshold: 6
        terminationGracePeriodSeconds: 60 # a hung node is killed without the grace period of the pod
      readinessProbe:
        httpGet: {path: /readyz, port: http{{ $scheme }}}
        periodSeconds: 2
        timeoutSeconds: 2
      {{- if $stopDelay }}
      lifecycle:
        preStop: {sleep: {seconds: {{ $stopDelay }}}}
      {{- end }}
      resources: {{- toYaml .Values.resources | nindent 8 }}
      {{- with .Values.securityContext }}
      securityContext: {{- toYaml . | nindent 8 }}
      {{- end }}
      volumeMounts:
        - {name: data, mountPath: /data}
        - {name: tmp, mountPath: /tmp}
        {{- range $name, $secret := $secrets }}
        {{- if $secret }}
        - {name: {{ $name }}, mountPath: /etc/cached/{{ $name }}, readOnly: true}
        {{- end }}
        {{- end }}
  volumes:
    - {name: tmp, emptyDir: {}}
    {{- range $name, $secret := $secrets }}
    {{- if $secret }}
    - {name: {{ $name }}, secret: {secretName: {{ $secret | quote }}}}
    {{- end }}
    {{- end }}
  {{- with .Values.nodeSelector }}
  nodeSelector: {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- with .Values.tolerations }}
  tolerations: {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- with .Values.affinity }}
  affinity: {{- toYaml . | nindent 4 }}
  {{- end }}
{{- end }}
