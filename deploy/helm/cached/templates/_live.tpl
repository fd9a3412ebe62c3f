{{/* cached.live is the release's current StatefulSet as JSON. It is empty for a new release, and with helm template. */}}
{{- define "cached.live" -}}
{{- lookup "apps/v1" "StatefulSet" .Release.Namespace (include "cached.name" .) | toJson }}
{{- end }}
