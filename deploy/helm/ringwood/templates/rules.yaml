{{- /* A ConfigMap of their own leaves the room in that of the configuration to the rules of the values. */ -}}
{{- include "ringwood.loadDefaultRules" . }}
{{- if .defaultRules.standard }}
{{- $folder := merge (include "ringwood.ruleFolder" . | fromJson) (pick .Values.defaultRules "labels" "annotations") }}
{{- include "ringwood.folderObjects" (set $folder "root" .) }}
{{- end }}
