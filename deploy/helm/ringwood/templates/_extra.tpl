{{/* The objects that the values add to the release. */}}
{{- define "ringwood.extraObjects" -}}
{{- range .Values.extraManifests }}
---
{{ tpl (kindIs "string" . | ternary . (toYaml .)) $ }}
{{- end }}
{{- range $part := list "prometheus" "alertmanager" }}
{{- $secret := (get $.Values $part).extraSecret }}
{{- if ($secret).data }}
{{- $name := $secret.name | default (printf "%s-%s-extra" $part (include "ringwood.fullname" $)) }}
---
apiVersion: v1
kind: Secret
metadata:
  {{- include "ringwood.metadata" (dict "root" $ "component" "config" "name" $name "extra" (pick $secret "annotations")) | nindent 2 }}
stringData:
  {{- toYaml $secret.data | nindent 2 }}
{{- end }}
{{- end }}
{{- end -}}
