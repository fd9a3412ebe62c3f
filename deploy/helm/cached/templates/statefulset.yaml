apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ include "cached.name" . }}
  labels: {{- include "cached.labels" . | nindent 4 }}
spec:
  replicas: {{ .Values.nodes }}
  serviceName: {{ include "cached.name" . }}-nodes
  # The cluster begins when all nodes are there. Updates go node by node all the same, and wait
  # until each is ready: until it holds all copies that are its own.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{- include "cached.selector" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "cached.labels" . | nindent 8 }}
      annotations:
        # Nodes read the password at startup, so a new password must restart the pods.
        checksum/password: {{ list .Release.Namespace .Release.Name (include "cached.password" .) | join "/" | sha256sum | trunc 8 | quote }}
        {{- with .Values.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      terminationGracePeriodSeconds: {{ add .Values.drainSeconds .Values.stopDelaySeconds 30 }}
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      topologySpreadConstraints:
        {{- range list "topology.kubernetes.io/zone" "kubernetes.io/hostname" }}
        - maxSkew: 1
          topologyKey: {{ . }}
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{- include "cached.selector" $ | nindent 14 }}
        {{- end }}
      containers:
        - name: cached
          image: "{{ .Values.image.repository }}:{{ include "cached.value" .Values.image.tag | default .Chart.AppVersion }}"
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args:
            - --bind=0.0.0.0
            - --dir=/data
            - --node-id=$(POD_NAME)
            - --advertise=$(POD_IP)
            - --zone=$(ZONE)
            - --join={{ include "cached.name" . }}-nodes
            - --bootstrap-expect={{ min 3 .Values.nodes }}
            - --drain-timeout={{ include "cached.value" .Values.drainSeconds }}
            - --http-auth=yes
            {{- range $name, $value := .Values.settings }}
            {{- if not (kindIs "invalid" $value) }}
            {{- $text := include "cached.value" $value }}
            {{- /* YAML reads both off and no as false. Only this setting spells it off. */}}
            {{- if and (eq $name "tls-auth-clients-user") (eq $text "no") }}{{ $text = "off" }}{{ end }}
            - {{ printf "--%s=%s" $name $text | quote }}
            {{- end }}
            {{- end }}
          env:
            - name: CACHED_REQUIREPASS
              valueFrom: {secretKeyRef: {name: {{ include "cached.secret" . }}, key: password}}
            - name: CACHED_PASSWORD # for cached status and its like, by kubectl exec
              valueFrom: {secretKeyRef: {name: {{ include "cached.secret" . }}, key: password}}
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
            httpGet: {path: /livez, port: http}
            periodSeconds: 5
            failureThreshold: 720
          livenessProbe:
            httpGet: {path: /livez, port: http}
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: http}
            periodSeconds: 2
            timeoutSeconds: 2
          {{- if .Values.stopDelaySeconds }}
          lifecycle:
            preStop: {sleep: {seconds: {{ .Values.stopDelaySeconds }}}}
          {{- end }}
          resources: {{- toYaml .Values.resources | nindent 12 }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /data}
      {{- with .Values.nodeSelector }}
      nodeSelector: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.tolerations }}
      tolerations: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.affinity }}
      affinity: {{- toYaml . | nindent 8 }}
      {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ . }}
        {{- end }}
        resources: {requests: {storage: {{ include "cached.value" .Values.storage.size }}}}
