{{/* Whether the release has access control. */}}
{{- define "ringwood.hasAccess" -}}
{{- if (.Values.access).users }}true{{ end -}}
{{- end -}}

{{/* The files below /etc/access. Only queriers know the users: all other processes take only requests of the release itself. */}}
{{- define "ringwood.accessFiles" -}}
{{- $own := .Values.access -}}
{{- $processes := dict "name" "ringwood" "token_files" (list "secrets/ringwood") "tenants" (list "*") "rights" (list "read") -}}
{{- $file := dict "users" (append $own.users $processes) "kubernetes" (dict "audiences" (hasKey $own "audiences" | ternary $own.audiences (list "ringwood"))) -}}
{{- with $own.oidc }}{{ $_ := set $file "oidc" . }}{{ end -}}
{{- if $own.combineMatchers }}{{ $_ := set $file "combine_matchers" true }}{{ end -}}
querier.yml: {{ toYaml $file | quote }}
internal.yml: {{ dict "users" (list $processes) | toYaml | quote }}
client.yml: "authorization: {credentials_file: secrets/ringwood}"
{{- end -}}

{{/* The access file of a component. */}}
{{- define "ringwood.accessFileName" -}}
{{- eq . "querier" | ternary "querier.yml" "internal.yml" -}}
{{- end -}}

{{/* The volume for /etc/access. Arguments: root, component. */}}
{{- define "ringwood.accessVolume" -}}
{{- $keys := list "ringwood" -}}
{{- if eq .component "querier" -}}
{{- $oidc := .root.Values.access.oidc | default dict -}}
{{- $paths := list $oidc.client_secret_file $oidc.ca_file -}}
{{- range .root.Values.access.users }}{{ $paths = concat $paths (.token_files | default list) }}{{ end -}}
{{- range compact $paths }}{{ if hasPrefix "secrets/" . }}{{ $keys = append $keys (trimPrefix "secrets/" .) }}{{ end }}{{ end -}}
{{- end -}}
name: access
projected:
  defaultMode: 288
  sources:
    - configMap: {name: {{ include "ringwood.fullname" .root }}-access}
    - secret:
        name: {{ .root.Values.access.secret | quote }}
        items:
          {{- range uniq $keys }}
          - {key: {{ quote . }}, path: {{ printf "secrets/%s" . | quote }}}
          {{- end }}
{{- end -}}
