{{/* What a compactor would lack in this release, unless somebody has provided it. Without compactors, ingesters do their work. */}}
{{- define "ringwood.compactorLacks" -}}
{{- if hasPrefix "file:" (include "ringwood.bucket" .) -}}
the folder {{ include "ringwood.bucket" . }}, which the chart does not mount
{{- end -}}
{{- end -}}

{{/* The values of compactors. */}}
{{- define "ringwood.compactor" -}}
{{- $own := deepCopy .Values.compactor -}}
{{- if kindIs "invalid" $own.replicas }}{{ $_ := set $own "replicas" (empty (include "ringwood.compactorLacks" .) | ternary 1 0) }}{{ end -}}
{{- toYaml $own -}}
{{- end -}}

{{/*
The flags and variables of ingesters that may give access to the bucket: {args, env}. A compactor without that access would take all
jobs from the ingesters, and fail them. The argument is the list of root and the compactors' values, which take precedence.
*/}}
{{- define "ringwood.ingesterBucketAccess" -}}
{{- $ingester := (first .).Values.ingester -}}
{{- $own := last . -}}
{{- $args := list -}}
{{- if not (regexMatch `(^| )--bucket\.` (join " " ($own.extraArgs | default list))) -}}
{{- $isValue := false -}}
{{- range $arg := $ingester.extraArgs | default list | toStrings -}}
{{- if or $isValue (hasPrefix "--bucket." $arg) }}{{ $args = append $args $arg }}{{ end -}}
{{- $isValue = regexMatch `^--bucket\.[^=]+$` $arg -}}
{{- end -}}
{{- end -}}
{{- $ownNames := list -}}
{{- range $own.extraEnv }}{{ $ownNames = append $ownNames .name }}{{ end -}}
{{- $env := list -}}
{{- range $ingester.extraEnv -}}
{{- $isOtherFlag := and (hasPrefix "RINGWOOD_" .name) (not (hasPrefix "RINGWOOD_BUCKET_" .name)) -}}
{{- if not (or $isOtherFlag (has .name $ownNames)) }}{{ $env = append $env . }}{{ end -}}
{{- end -}}
{{- dict "args" $args "env" $env | toYaml -}}
{{- end -}}
