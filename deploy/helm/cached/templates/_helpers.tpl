{{- define "cached.labels" -}}
{{ include "cached.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end }}

{{- define "cached.selector" -}}
app.kubernetes.io/name: cached
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{- define "cached.name" -}}
{{- if contains "cached" .Release.Name }}{{ .Release.Name }}{{ else }}{{ .Release.Name }}-cached{{ end }}
{{- end }}

{{- define "cached.secret" -}}
{{- .Values.auth.existingSecret | default (include "cached.name" .) }}
{{- end }}

{{/* cached.value formats a value as in cached.conf. Helm reads yes as a boolean and all numbers as floats. */}}
{{- define "cached.value" -}}
{{- if kindIs "bool" . }}
  {{- ternary "yes" "no" . }}
{{- else if kindIs "slice" . }}
  {{- range $i, $item := . }}{{ if $i }} {{ end }}{{ include "cached.value" $item }}{{ end }}
{{- else if kindIs "float64" . }}
  {{- if or (ge . 9007199254740992.0) (le . -9007199254740992.0) }}
    {{- fail "a number in the values is too large for Helm to read exactly: put it in quotes" }}
  {{- end }}
  {{- toJson . }}
{{- else if not (kindIs "invalid" .) }}
  {{- . }}
{{- end }}
{{- end }}

{{/* cached.evict is the evict value as text. YAML reads an unquoted prefix that ends with a colon as a map. */}}
{{- define "cached.evict" -}}
{{- $items := ternary .Values.evict (list .Values.evict) (kindIs "slice" .Values.evict) }}
{{- range $items }}
  {{- if not (or (kindIs "string" .) (kindIs "invalid" .)) }}
    {{- fail "evict must be all, none or key prefixes: put the prefixes in quotes" }}
  {{- end }}
{{- end }}
{{- join "," $items }}
{{- end }}

{{/* cached.evictDb is the evictDb value as text, so that database 0 does not count as an empty value. */}}
{{- define "cached.evictDb" -}}
{{- join "," (ternary .Values.evictDb (list .Values.evictDb) (kindIs "slice" .Values.evictDb)) }}
{{- end }}

{{/* cached.storageSize defaults to the size that the StatefulSet has, because Kubernetes refuses to change it. */}}
{{- define "cached.storageSize" -}}
{{- $size := "4Gi" }}
{{- range include "cached.live" . | fromJson | dig "spec" "volumeClaimTemplates" list }}
  {{- $size = .spec.resources.requests.storage }}
{{- end }}
{{- include "cached.value" .Values.storage.size | default $size }}
{{- end }}

{{- define "cached.image" -}}
{{ .Values.image.repository }}:{{ include "cached.value" .Values.image.tag | default .Chart.AppVersion }}
{{- end }}

{{/*
cached.password is the configured password, or else the one in the Secret, or else a new one.
A new password is stored in .Values so that all templates see the same one.
*/}}
{{- define "cached.password" -}}
{{- $auth := .Values.auth }}
{{- $stored := lookup "v1" "Secret" .Release.Namespace (include "cached.secret" .) | default dict | dig "data" "password" "" | b64dec }}
{{- if $auth.existingSecret }}
  {{- $stored }}
{{- else }}
  {{- $text := include "cached.value" $auth.password }}
  {{- if not (or (kindIs "string" $auth.password) (regexMatch "^-?[0-9]*$" $text)) }}
    {{- fail "auth.password is not a string or an integer: put it in quotes, or use --set-string" }}
  {{- end }}
  {{- if and (.Values.acl).existingSecret (not $text) }}
    {{- fail "acl.existingSecret requires the password of acl.user: set auth.password or auth.existingSecret" }}
  {{- end }}
  {{- $_ := set $auth "password" ($text | default $stored | default (randAlphaNum 32)) }}
  {{- $auth.password }}
{{- end }}
{{- end }}

{{/*
cached.completeValues adds the defaults that chart 0.3.0 lacked. They are missing after
helm upgrade --reuse-values, which ignores the values.yaml of the new chart.
*/}}
{{- define "cached.completeValues" -}}
{{- if not (and .Values.acl .Values.tls) }}
  {{- $defaults := `
acl: {user: default}
tls: {authClients: false, cluster: {existingSecret: ""}}
podSecurityContext: {runAsNonRoot: true, runAsUser: 65532, runAsGroup: 65532, fsGroup: 65532,
  fsGroupChangePolicy: OnRootMismatch, seccompProfile: {type: RuntimeDefault}}
securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
` | fromYaml }}
  {{- range $key, $default := $defaults }}
    {{- $_ := set $.Values $key (mergeOverwrite $default (get $.Values $key | default dict)) }}
  {{- end }}
{{- end }}
{{- end }}
