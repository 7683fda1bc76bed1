{{/* Whether this is an edge cluster with a join token. */}}
{{- define "ringwood.joins" -}}
{{- if and (eq .Values.mode "edge") (or .Values.edge.joinToken .Values.edge.joinTokenSecret) }}yes{{ end -}}
{{- end -}}

{{/* Whether the ingesters issue the certificates of edge clusters. */}}
{{- define "ringwood.takesJoinTokens" -}}
{{- $wanted := .Values.gateway.joinTokens -}}
{{- if not (kindIs "bool" $wanted) }}{{ $wanted = has .Values.tls.provider (list "ringwood" "cert-manager") }}{{ end -}}
{{- if and .Values.gateway.enabled $wanted }}yes{{ end -}}
{{- end -}}

{{/* The values with which an edge cluster gets the image of this release, as NAME=VALUE with commas between them. */}}
{{- define "ringwood.imageValues" -}}
{{- $image := merge (pick .Values.image "registry" "repository" "tag" "digest") (dict "registry" .Values.global.imageRegistry) -}}
{{- $values := list -}}
{{- range $name, $value := $image }}{{ with $value }}{{ $values = append $values (printf "image.%s=%v" $name .) }}{{ end }}{{ end -}}
{{- join "," $values -}}
{{- end -}}

{{/* The variables of the processes that connect to the gateway, for their proxy. */}}
{{- define "ringwood.proxyEnv" -}}
{{- $name := "RINGWOOD_CLUSTER_PROXY_URL" -}}
{{- $env := list -}}
{{- with .Values.edge.proxyUrl }}{{ $env = append $env (dict "name" $name "value" .) }}{{ end -}}
{{- with .Values.edge.proxyUrlSecret }}{{ $env = append $env (dict "name" $name "valueFrom" (dict "secretKeyRef" (dict "name" . "key" "url"))) }}{{ end -}}
{{- if gt (len $env) 1 }}{{ fail "edge: set only one of proxyUrl and proxyUrlSecret" }}{{ end -}}
{{- toYaml $env -}}
{{- end -}}
