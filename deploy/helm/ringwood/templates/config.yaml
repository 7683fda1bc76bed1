{{- $isSecret := include "ringwood.configIsSecret" . }}
apiVersion: v1
kind: {{ if $isSecret }}Secret{{ else }}ConfigMap{{ end }}
metadata:
  {{- include "ringwood.metadata" (dict "root" . "component" "config" "name" (printf "%s-config" (include "ringwood.fullname" .))) | nindent 2 }}
data:
  {{- range $name, $text := include "ringwood.configFiles" . | fromYaml }}
  {{- if $isSecret }}
  {{ $name }}: {{ b64enc $text }}
  {{- else }}
  {{ $name }}: |
    {{- $text | nindent 4 }}
  {{- end }}
  {{- end }}
