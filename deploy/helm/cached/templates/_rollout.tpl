{{/*
cached.drainSeconds is the node's drain-timeout, or empty if the node stays for as long as it is needed.
*/}}
{{- define "cached.drainSeconds" -}}
{{- $setting := include "cached.value" (get (.Values.settings | default dict) "drain-timeout") }}
{{- $seconds := $setting | default (include "cached.value" .Values.drainSeconds) | default "auto" }}
{{- if regexMatch "^[0-9]+$" $seconds }}
  {{- $seconds }}
{{- else if ne $seconds "auto" }}
  {{- /* Only the date functions can parse a duration such as 5m. */}}
  {{- $now := now }}
  {{- sub (mustDateModify $seconds $now | unixEpoch) (unixEpoch $now) }}
{{- end }}
{{- end }}

{{/*
cached.checkRollout fails if a new pod template would restart a ready pod while another pod is unavailable.
The controller updates pods from the highest ordinal down, and waits only for those that it has updated.
The argument is a list of the root context and the checksum of the new template.
*/}}
{{- define "cached.checkRollout" -}}
{{- $root := first . }}
{{- $name := include "cached.name" $root }}
{{- $nodes := int $root.Values.nodes }}
{{- $live := include "cached.live" $root | fromJson }}
{{- if and $live (ne (dig "metadata" "annotations" "checksum/pod" "" $live) (last .)) }}
  {{- $replicas := int $live.spec.replicas }}
  {{- $obstacle := "" }}
  {{- if lt $nodes (int (max $replicas (dig "status" "replicas" 0 $live))) }}
    {{- $obstacle = "other pods are being removed. Reduce nodes in a separate upgrade, and wait for the surplus pods to exit" }}
  {{- end }}
  {{- range until (int (min $nodes $replicas)) }}
    {{- $podName := printf "%s-%d" $name . }}
    {{- $pod := lookup "v1" "Pod" $root.Release.Namespace $podName }}
    {{- $ready := false }}
    {{- range dig "status" "conditions" list $pod }}
      {{- if and (eq .type "Ready") (eq .status "True") }}{{ $ready = not $pod.metadata.deletionTimestamp }}{{ end }}
    {{- end }}
    {{- if not $ready }}
      {{- $obstacle = printf "%s is not ready. Wait for that pod, or repair it" $podName }}
    {{- else if $obstacle }}
      {{- fail (printf "this upgrade could cost quorum, because it would restart %s while %s. To accept the risk of data loss, set forceRollout=true" $podName $obstacle) }}
    {{- end }}
  {{- end }}
{{- end }}
{{- end }}
