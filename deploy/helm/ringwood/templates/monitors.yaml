{{- /* The monitors of the values are files, so that a first installation needs no definitions. Scrapers follow their changes. */ -}}
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "ringwood.metadata" (dict "root" . "component" "config" "name" (printf "%s-monitors" (include "ringwood.fullname" .))) | nindent 2 }}
  annotations:
    ringwood/installed-by-generation: {{ include "ringwood.isEarlier" . | empty | ternary "2" "1" | quote }}
    ringwood/origin: {{ include "ringwood.origin" . }}
    {{- with include "ringwood.installedWith" . }}
    ringwood/installed-with: {{ quote . }}
    {{- end }}
{{- $files := dict }}
{{- range $kind := list "ServiceMonitor" "PodMonitor" }}
{{- range get $.Values.prometheus (printf "additional%ss" $kind) | default list }}
{{- $monitor := dict "kind" $kind "metadata" (dict "name" .name) "spec" (omit . "name" "additionalLabels") }}
{{- $_ := set $files (printf "%s-%s.yaml" $kind .name) (toYaml $monitor) }}
{{- end }}
{{- end }}
data:
  {{- toYaml $files | nindent 2 }}
