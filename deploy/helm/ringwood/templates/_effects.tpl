{{/* What becomes of each value that is set, by known/applied.yaml. */}}

{{/* Values that the chart applies, but not in this release: reasons by path. */}}
{{- define "ringwood.overridden" -}}
{{- $values := .Values -}}
{{- $spec := $values.prometheus.prometheusSpec -}}
{{- $reasons := dict -}}
{{- $claim := "prometheus.prometheusSpec.storageSpec.volumeClaimTemplate.spec" -}}
{{- if $values.objectStorage.url -}}
{{- $_ := set $reasons (printf "%s.volumeName" $claim) "each ingester needs a volume of its own, and the history is in the bucket" -}}
{{- end -}}
{{- with include "ringwood.scrapeTimeout" . -}}
{{- if ne . (toString $spec.scrapeTimeout) }}{{ $_ := set $reasons "prometheus.prometheusSpec.scrapeTimeout" (printf "it is longer than scrapeInterval, so the timeout is %s" .) }}{{ end -}}
{{- end -}}
{{- if include "ringwood.alertmanagerIsTooOld" . }}{{ $_ := set $reasons "alertmanager.alertmanagerSpec.image" "the configuration needs v0.22 or later" }}{{ end -}}
{{- if not ($values.grafana.persistence).enabled }}{{ $_ := set $reasons "grafana.persistence.existingClaim" "grafana.persistence.enabled is not set" }}{{ end -}}
{{- range $part := list "prometheus" "alertmanager" "grafana" -}}
{{- $type := ((get $values $part).service).type | default "ClusterIP" -}}
{{- $idle := eq $type "LoadBalancer" | ternary list (list "loadBalancerIP" "loadBalancerClass" "loadBalancerSourceRanges") -}}
{{- if eq $type "ClusterIP" }}{{ $idle = concat $idle (list "nodePort" "externalTrafficPolicy") }}{{ end -}}
{{- range $idle }}{{ $_ := set $reasons (printf "%s.service.%s" $part .) (printf "the Service has the type %s" $type) }}{{ end -}}
{{- end -}}
{{- range $path, $given := dict
  "prometheus.prometheusSpec.resources" (list "ingester" "ingesterResources" $spec.resources)
  "kube-state-metrics.resources" (list "kubeStateMetrics" "stateMetricsResources" (get $values "kube-state-metrics" | default dict).resources)
  "prometheus-node-exporter.resources" (list "nodeExporter" "nodeExporterResources" (get $values "prometheus-node-exporter" | default dict).resources) -}}
{{- if ne (include (printf "ringwood.%s" (index $given 1)) $) (toYaml (last $given)) }}{{ $_ := set $reasons $path (printf "%s.resources is set" (first $given)) }}{{ end -}}
{{- end -}}
{{- if $values.alertmanager.alertmanagerSpec.configSecret -}}
{{- $idle := list "templateFiles" "stringConfig" -}}
{{- if include "ringwood.notifies" (toYaml $values.alertmanager.config) }}{{ $idle = append $idle "config" }}{{ end -}}
{{- range $idle }}{{ $_ := set $reasons (printf "alertmanager.%s" .) "all files come from alertmanagerSpec.configSecret" }}{{ end -}}
{{- else if not (include "ringwood.usesStringConfig" .) -}}
{{- $_ := set $reasons "alertmanager.stringConfig" "alertmanager.config is used unless alertmanager.tplConfig is set" -}}
{{- end -}}
{{- range list "kube-state-metrics" "prometheus-node-exporter" -}}
{{- $_ := set $reasons (printf "%s.prometheus.monitor.enabled" .) "an exporter of this release is always scraped" -}}
{{- end -}}
{{- if not (include "ringwood.sharedDataSource" .) -}}
{{- range include "ringwood.hasDataSourceSidecar" . | empty | ternary (list "annotations" "label" "labelValue") (list "annotations") -}}
{{- $_ := set $reasons (printf "grafana.sidecar.datasources.%s" .) "there is no ConfigMap for other Grafanas; see grafana.forceDeployDatasources" -}}
{{- end -}}
{{- end -}}
{{- if not (include "ringwood.hasDataSourceSidecar" .) -}}
{{- range list "initDatasources" "reloadURL" "resource" "searchNamespace" "skipReload" -}}
{{- $_ := set $reasons (printf "grafana.sidecar.datasources.%s" .) "no sidecar loads data sources" -}}
{{- end -}}
{{- end -}}
{{- include "ringwood.loadDefaultRules" . -}}
{{- range $path, $alerts := dict "defaultRules.disabled" $values.defaultRules.disabled "customRules" $values.customRules -}}
{{- range $alert, $_ := $alerts -}}
{{- if not (hasKey $.defaultRules.alerts $alert) }}{{ $_ := set $reasons (printf "%s.%s" $path $alert) "no default alert of this release has this name" }}{{ end -}}
{{- end -}}
{{- end -}}
{{- $idle := dict -}}
{{- if eq $values.mode "edge" -}}
{{- $idle = dict "prometheus" "with mode edge, set it in the release with the queriers" -}}
{{- $_ := set $reasons "defaultRules.allowSiteChanges" $idle.prometheus -}}
{{- range $path, $alerts := dict "defaultRules.disabled" $values.defaultRules.disabled "customRules" $values.customRules -}}
{{- range $alert, $_ := pick ($alerts | default dict) "KubeClusterSilent" "RingwoodRingSilent" "RingwoodRingFallsBehind" "Watchdog" -}}
{{- $_ := set $reasons (printf "%s.%s" $path $alert) "only the central release can change this alert" -}}
{{- end -}}
{{- end -}}
{{- range $key, $value := $values.downsampling }}{{ if $value }}{{ $_ := set $reasons (printf "downsampling.%s" $key) $idle.prometheus }}{{ end }}{{ end -}}
{{- range list "remoteRead" "additionalRemoteRead" "retention" "retentionSize" "storageSpec" "resources" "query" "externalUrl" "otlp" "enableOTLPReceiver" "enableRemoteWriteReceiver" "additionalAlertRelabelConfigs" -}}
{{- $_ := set $reasons (printf "prometheus.prometheusSpec.%s" .) $idle.prometheus -}}
{{- end -}}
{{- end -}}
{{- range include "ringwood.absentParts" . | fromYamlArray }}{{ $_ := set $idle . "this part is switched off" }}{{ end -}}
{{- range $part, $why := pick $idle "prometheus" "alertmanager" "grafana" -}}
{{- range list "ingress.enabled" "route" }}{{ $_ := set $reasons (printf "%s.%s" $part .) $why }}{{ end -}}
{{- end -}}
{{- toYaml $reasons -}}
{{- end -}}

{{/*
Sorts a value and those below it into the maps of `found`: idle (without effect) and idleDefault (the same, but as kube-prometheus-stack
has it by default). Arguments: known, found, path, pattern, value, upstream, isIdle, why.
*/}}
{{- define "ringwood.sortValue" -}}
{{- $known := .known -}}
{{- $why := get $known.overridden .path | default (get $known.instead .path) | default .why -}}
{{- $isIdle := or .isIdle (hasKey $known.overridden .path) -}}
{{- $part := splitList "." .path | first -}}
{{- /* The chart's own values have defaults in values.yaml, so that it is unknown whether they were set. */ -}}
{{- if and (has $part $known.absent) (eq (get $known.applied .pattern) "inherited") (not (regexMatch `^grafana\.(sidecar|forceDeploy)` .path)) -}}
{{- $isIdle = true -}}
{{- $why = "this part is switched off" -}}
{{- end -}}
{{- $isSet := or .value (and .upstream (or (kindIs "bool" .value) (kindIs "float64" .value) (kindIs "int64" .value))) -}}
{{- $isDefault := eq (toJson .value) (toJson .upstream) -}}
{{- if and (not $isIdle) (hasKey $known.applied .pattern) -}}
{{- range $path, $why := $known.overridden }}{{ if hasPrefix (printf "%s." $.path) $path }}{{ $_ := set $.found.idle $path $why }}{{ end }}{{ end -}}
{{- /* Both charts also take a list of rule files here. */ -}}
{{- else if and (eq .path "additionalPrometheusRulesMap") (kindIs "slice" .value) -}}
{{- else if kindIs "map" .value -}}
{{- /* The settings of something that is switched off, here as in kube-prometheus-stack, are no loss. */ -}}
{{- $upstream := kindIs "map" .upstream | ternary .upstream dict -}}
{{- $isLeaf := or $isIdle (not (hasKey $known.parents .pattern)) -}}
{{- if and $isLeaf .value (or $isDefault (and (eq (toString .value.enabled) "false") (not $upstream.enabled))) -}}
{{- $_ := set .found.idleDefault .path true -}}
{{- else -}}
{{- range $key, $value := .value -}}
{{- $prefix := empty $.path | ternary "" "." -}}
{{- $any := printf "%s.*" $.pattern -}}
{{- $pattern := hasKey $known.parents $any | ternary $any (printf "%s%s%s" $.pattern $prefix $key) -}}
{{- include "ringwood.sortValue" (dict "known" $known "found" $.found "path" (printf "%s%s%s" $.path $prefix $key) "pattern" $pattern "value" $value "upstream" (get $upstream $key) "isIdle" $isIdle "why" $why) -}}
{{- end -}}
{{- end -}}
{{- else if $isSet -}}
{{- $_ := set (ternary .found.idleDefault .found.idle $isDefault) .path $why -}}
{{- end -}}
{{- end -}}

{{/* The result for all values: {idle, idleDefault}. It is computed once. */}}
{{- define "ringwood.effects" -}}
{{- if not (hasKey . "effects") -}}
{{- $file := .Files.Get "known/applied.yaml" | fromYaml -}}
{{- $groups := list (dict "section" "own" "paths" (list "prometheus.prometheusSpec") "names" $file.resource) -}}
{{- range $section := list "own" "inherited" -}}
{{- range $path, $names := get $file $section }}{{ $groups = append $groups (dict "section" $section "paths" (list $path) "names" $names) }}{{ end -}}
{{- end -}}
{{- $known := dict "applied" dict "parents" (dict "" true) "instead" $file.instead "overridden" (include "ringwood.overridden" . | fromYaml) -}}
{{- $_ := set $known "absent" (include "ringwood.absentParts" . | fromYamlArray) -}}
{{- range $group := concat $file.shared $groups -}}
{{- range $path := $group.paths -}}
{{- range $group.names }}{{ $_ := set $known.applied (printf "%s.%s" $path . | trimPrefix ".") ($group.section | default "inherited") }}{{ end -}}
{{- $parts := splitList "." $path -}}
{{- range until (len $parts) }}{{ $_ := set $known.parents (slice $parts 0 (add1 .) | join ".") true }}{{ end -}}
{{- end -}}
{{- end -}}
{{- $found := dict "idle" dict "idleDefault" dict -}}
{{- $upstream := .Files.Get "known/kube-prometheus-stack.yaml" | fromYaml -}}
{{- include "ringwood.sortValue" (dict "known" $known "found" $found "path" "" "pattern" "" "value" .Values.AsMap "upstream" $upstream "why" "") -}}
{{- $theirs := get .Values "kube-state-metrics" | default dict -}}
{{- $collectors := concat (include "ringwood.collectors" . | fromYamlArray) ($theirs.collectorsExclude | default list) -}}
{{- range $key, $names := pick $theirs "collectors" "collectorsExtra" -}}
{{- range $names }}{{ if not (has . $collectors) }}{{ $_ := set $found.idle (printf "kube-state-metrics.%s[%s]" $key .) "this version has no such collector" }}{{ end }}{{ end -}}
{{- end -}}
{{- $_ := set . "effects" (toYaml $found) -}}
{{- end -}}
{{- .effects -}}
{{- end -}}
