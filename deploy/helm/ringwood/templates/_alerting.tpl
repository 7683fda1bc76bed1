{{- define "ringwood.hasAlertmanager" -}}
{{- if and (eq .Values.mode "cluster") .Values.alertmanager.enabled }}yes{{ end -}}
{{- end -}}

{{/* The prefix of Alertmanager's paths: empty, or with a slash at its beginning only. */}}
{{- define "ringwood.alertmanagerPrefix" -}}
{{- with .Values.alertmanager.alertmanagerSpec.routePrefix | default "" | trimAll "/" }}/{{ . }}{{ end -}}
{{- end -}}

{{/* Whether a configuration of Alertmanager, as YAML, has a receiver that sends something. */}}
{{- define "ringwood.notifies" -}}
{{- range (fromYaml .).receivers }}{{ if omit . "name" }}yes{{ end }}{{ end -}}
{{- end -}}

{{- define "ringwood.usesStringConfig" -}}
{{- $own := .Values.alertmanager -}}
{{- if and $own.stringConfig (or $own.tplConfig (not (include "ringwood.notifies" (toYaml $own.config)))) }}yes{{ end -}}
{{- end -}}

{{/* Whether Alertmanager is to keep the alerts of sites and tenants apart. */}}
{{- define "ringwood.separatesSites" -}}
{{- if ne (toString .Values.alertmanager.separateSites) "false" }}{{ include "ringwood.hasSites" . }}{{ end -}}
{{- end -}}

{{/* Adds the labels of site and tenant to a list of a map. The argument is the list of the map, the key and the labels. */}}
{{- define "ringwood.addSiteLabels" -}}
{{- $names := get (index . 0) (index . 1) | default list -}}
{{- if not (has "..." $names) }}{{ $_ := set (index . 0) (index . 1) (concat $names (index . 2) | uniq) }}{{ end -}}
{{- end -}}

{{/* Adds labels to each `group_by` below a route. The argument is the list of the route and the labels. */}}
{{- define "ringwood.separateRoutes" -}}
{{- range (first .).routes -}}
{{- if kindIs "slice" .group_by }}{{ include "ringwood.addSiteLabels" (list . "group_by" (last $)) }}{{ end -}}
{{- include "ringwood.separateRoutes" (list . (last $)) -}}
{{- end -}}
{{- end -}}

{{/*
Adds labels to the groups and inhibit rules of a configuration. The argument is the list of both. An inhibit rule is left alone if it is
meant for several sites: if its source is any alert, Watchdog or an alert about Ringwood, or if it has a matcher for `cluster`.
*/}}
{{- define "ringwood.separateSites" -}}
{{- $config := first . -}}
{{- include "ringwood.addSiteLabels" (list $config.route "group_by" (last .)) -}}
{{- include "ringwood.separateRoutes" (list $config.route (last .)) -}}
{{- range $config.inhibit_rules -}}
{{- $source := list .source_matchers .source_match .source_match_re | compact -}}
{{- $namesSite := regexMatch `[{,"] *cluster *(\\?" *)?(:|=|!=|!~)` (toJson (omit . "equal")) -}}
{{- if and $source (not $namesSite) (not (regexMatch "Watchdog|Ringwood" (toJson $source))) -}}
{{- include "ringwood.addSiteLabels" (list . "equal" (last $)) -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/* What to say about a configuration that the chart can't change, and that may mix sites. */}}
{{- define "ringwood.siteMixingWarning" -}}
{{- $spec := .Values.alertmanager.alertmanagerSpec -}}
{{- if not (include "ringwood.separatesSites" .) -}}
{{- else if or $spec.configSecret $spec.alertmanagerConfiguration -}}
the chart can't see Alertmanager's configuration. Unless each group_by, and `equal` in all inhibit_rules, have `cluster`, the
alerts of clusters share notifications and mute each other. If they have, set alertmanager.separateSites to false.
{{- else -}}
{{- $config := include "ringwood.alertmanagerConfig" . | fromYaml -}}
{{- if kindIs "map" $config.route -}}
{{- $separate := deepCopy $config -}}
{{- include "ringwood.separateSites" (list $separate (list "cluster")) -}}
{{- $mixing := list -}}
{{- range $key, $name := dict "route" "group_by" "inhibit_rules" "`equal` of inhibit_rules" -}}
{{- if ne (toJson (get $config $key)) (toJson (get $separate $key)) }}{{ $mixing = append $mixing $name }}{{ end -}}
{{- end -}}
{{- with $mixing -}}
Alertmanager mixes the alerts of clusters, and the chart can't change a configuration that is a text. Add `cluster` to each
{{ join " and each " . }}, or set alertmanager.separateSites to false.
{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/* The text of alertmanager.yaml. */}}
{{- define "ringwood.alertmanagerConfig" -}}
{{- $own := .Values.alertmanager -}}
{{- $config := include "ringwood.usesStringConfig" . | empty | ternary $own.config $own.stringConfig -}}
{{- /* `config: null` removes the default, and Alertmanager does not start without a route. */ -}}
{{- $config = $config | default (dict "route" (dict "receiver" "null")) -}}
{{- if kindIs "map" $config -}}
{{- $config = deepCopy $config -}}
{{- if not $config.route }}{{ fail "alertmanager.config.route is missing" }}{{ end -}}
{{- if and $own.templateFiles (not (hasKey $config "templates")) }}{{ $_ := set $config "templates" (list "/etc/alertmanager/config/*.tmpl") }}{{ end -}}
{{- $receivers := $config.receivers | default list -}}
{{- $names := list -}}
{{- range $receivers }}{{ $names = append $names .name }}{{ end -}}
{{- /* A list of receivers replaces the default one, to which the default route still refers. */ -}}
{{- if and (contains `receiver: "null"` (toYaml $config.route)) (not (has "null" $names)) }}{{ $receivers = append $receivers (dict "name" "null") }}{{ end -}}
{{- if not (contains "Watchdog" (toYaml $config.route)) -}}
{{- $route := dict "receiver" "ringwood-discard" "matchers" (list "alertname=Watchdog") -}}
{{- $_ := set $config.route "routes" (append ($config.route.routes | default list) $route) -}}
{{- $receivers = append $receivers (dict "name" $route.receiver) -}}
{{- end -}}
{{- if include "ringwood.separatesSites" . }}{{ include "ringwood.separateSites" (list $config (list "cluster" "__tenant_id__")) }}{{ end -}}
{{- $config = set $config "receivers" $receivers | toYaml -}}
{{- end -}}
{{- if $own.tplConfig }}{{ tpl $config . }}{{ else }}{{ $config }}{{ end -}}
{{- end -}}

{{/* Whether alertmanagerSpec names a version without `matchers`, which the default configuration has. */}}
{{- define "ringwood.alertmanagerIsTooOld" -}}
{{- if regexMatch `^v?0\.(1?[0-9]|2[01])\.` (toString (.Values.alertmanager.alertmanagerSpec.image).tag) }}yes{{ end -}}
{{- end -}}

{{/* The image that alertmanagerSpec names, since its configuration may need that version. Otherwise the chart's own. */}}
{{- define "ringwood.alertmanagerImage" -}}
{{- $own := .Values.alertmanager.image -}}
{{- $theirs := .Values.alertmanager.alertmanagerSpec.image -}}
{{- $arguments := dict "root" . "image" $own "tag" "v0.35.1" -}}
{{- if and $theirs (not (include "ringwood.alertmanagerIsTooOld" .)) -}}
{{- $image := merge (omit $theirs "registry") (omit $own "digest") -}}
{{- if or $theirs.registry $theirs.repository -}}
{{- $_ := set $image "repository" ($theirs.repository | default "prometheus/alertmanager") -}}
{{- if not (regexMatch "^[^/]*[.:]" $image.repository) }}{{ $_ := set $arguments "registry" ($theirs.registry | default "quay.io") }}{{ end -}}
{{- end -}}
{{- $_ := set $arguments "image" $image -}}
{{- end -}}
image: {{ include "ringwood.image" $arguments }}
imagePullPolicy: {{ $arguments.image.pullPolicy }}
{{- end -}}

{{/* The Alertmanagers that alerts are sent to. */}}
{{- define "ringwood.alertmanagers" -}}
{{- $spec := .Values.prometheus.prometheusSpec -}}
{{- $all := list -}}
{{- if .Values.alertmanager.enabled -}}
{{- $targets := list -}}
{{- range include "ringwood.alertmanagerHosts" . | fromYamlArray }}{{ $targets = append $targets (printf "%s:9093" .) }}{{ end -}}
{{- $all = append $all (dict "static_configs" (list (dict "targets" $targets)) "path_prefix" (.Values.alertmanager.alertmanagerSpec.routePrefix | default "/")) -}}
{{- end -}}
{{- range $index, $endpoint := $spec.alertingEndpoints -}}
{{- $client := pick . "authorization" "basicAuth" "bearerTokenFile" "tlsConfig" "timeout" "proxyUrl" "noProxy" "proxyFromEnvironment" -}}
{{- $found := include "ringwood.remote" (dict "endpoint" $client "path" (printf "prometheus.prometheusSpec.alertingEndpoints[%d]" $index)) | fromYaml -}}
{{- $found = merge $found (dict "scheme" (.scheme | default "http" | lower) "path_prefix" (.pathPrefix | default "/")) -}}
{{- if hasKey . "enableHttp2" }}{{ $_ := set $found "enable_http2" .enableHttp2 }}{{ end -}}
{{- with .alertRelabelings }}{{ $_ := set $found "alert_relabel_configs" (include "ringwood.relabelings" . | fromYamlArray) }}{{ end -}}
{{- $host := printf "%s.%s.svc" .name (.namespace | default (include "ringwood.namespace" $)) -}}
{{- $port := .port | default 9093 | toString -}}
{{- if regexMatch "^[0-9]+$" $port -}}
{{- $_ := set $found "static_configs" (list (dict "targets" (list (printf "%s:%s" $host $port)))) -}}
{{- else -}}
{{- $_ := set $found "dns_sd_configs" (list (dict "names" (list (printf "_%s._tcp.%s" $port $host)) "type" "SRV")) -}}
{{- end -}}
{{- $all = append $all $found -}}
{{- end -}}
{{- if $spec.disableAlerting }}{{ $all = list }}{{ end -}}
{{- toYaml (concat $all ($spec.additionalAlertManagerConfigs | default list)) -}}
{{- end -}}
