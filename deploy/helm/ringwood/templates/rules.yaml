{{- /* A ConfigMap of their own leaves the room in that of the configuration to the rules of the values. */ -}}
{{- include "ringwood.loadDefaultRules" . }}
{{- with .defaultRules.standard }}
{{- $name := printf "%s-rules" (include "ringwood.fullname" $) }}
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "ringwood.metadata" (dict "root" $ "component" "config" "name" $name "extra" (pick $.Values.defaultRules "labels" "annotations")) | nindent 2 }}
data:
  {{- range $file, $groups := . }}
  {{ $file }}.yml: |
    {{- dict "groups" $groups | toYaml | nindent 4 }}
  {{- end }}
{{- end }}
