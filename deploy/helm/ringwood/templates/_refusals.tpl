{{/* The value at a path with dots, as YAML below the key `value`. The argument is the list of root and path. */}}
{{- define "ringwood.valueAt" -}}
{{- $value := (first .).Values.AsMap -}}
{{- range splitList "." (last .) }}{{ $value = kindIs "map" $value | ternary $value dict | dig . "" }}{{ end -}}
{{- dict "value" $value | toYaml -}}
{{- end -}}

{{/* The parts that do not run, by the beginning of the paths of their values. */}}
{{- define "ringwood.absentParts" -}}
{{- $absent := list -}}
{{- if not (include "ringwood.hasAlertmanager" .) }}{{ $absent = append $absent "alertmanager" }}{{ end -}}
{{- if not (include "ringwood.hasGrafana" .) }}{{ $absent = append $absent "grafana" }}{{ end -}}
{{- if not .Values.nodeExporter.enabled }}{{ $absent = append $absent "prometheus-node-exporter" }}{{ end -}}
{{- if not .Values.kubeStateMetrics.enabled }}{{ $absent = append $absent "kube-state-metrics" }}{{ end -}}
{{- range list "kubelet" "kubeApiServer" "coreDns" "kubeControllerManager" "kubeScheduler" "kubeEtcd" "kubeProxy" -}}
{{- if not (and (include "ringwood.isOn" (get $.Values . | default dict).enabled) (include "ringwood.isOn" ($.Values.kubernetesServiceMonitors).enabled)) }}{{ $absent = append $absent . }}{{ end -}}
{{- end -}}
{{- toYaml $absent -}}
{{- end -}}

{{/* The values without effect that the section ifIdle of known/refused.yaml refuses: reasons by path. */}}
{{- define "ringwood.refusedIfIdle" -}}
{{- $known := .Files.Get "known/refused.yaml" | fromYaml -}}
{{- /* These jobs use HTTPS without verifying the certificate, whatever their monitors say. */ -}}
{{- $secure := list "kubelet.serviceMonitor" -}}
{{- if eq (include "ringwood.grafanaScheme" .) "https" }}{{ $secure = append $secure "grafana.serviceMonitor" }}{{ end -}}
{{- if ((get .Values "prometheus-node-exporter" | default dict).kubeRBACProxy).enabled }}{{ $secure = append $secure "prometheus-node-exporter.prometheus.monitor" }}{{ end -}}
{{- $found := dict -}}
{{- range $path, $_ := (include "ringwood.effects" . | fromYaml).idle -}}
{{- $isMet := has (regexReplaceAll `\.(scheme|tlsConfig\.insecureSkipVerify)$` $path "") $secure -}}
{{- $switch := regexFind `^\w+\.serviceMonitor` $path | printf "%s.enabled" -}}
{{- $isScraped := include "ringwood.isOn" (include "ringwood.valueAt" (list $ $switch) | fromYaml).value -}}
{{- $value := (include "ringwood.valueAt" (list $ $path) | fromYaml).value | toString -}}
{{- range $known.ifIdle -}}
{{- $pattern := replace "MONITOR" (printf "(%s)" $known.monitor) .path | printf `^(%s)(\.|$)` -}}
{{- if and (regexMatch $pattern $path) $isScraped (not $isMet) (not (and .unless (eq $value .unless))) }}{{ $_ := set $found $path .why }}{{ end -}}
{{- end -}}
{{- end -}}
{{- toYaml $found -}}
{{- end -}}

{{/* The values that are set, and refused: a list of {path, why}. See known/refused.yaml. */}}
{{- define "ringwood.refusals" -}}
{{- $known := .Files.Get "known/refused.yaml" | fromYaml -}}
{{- $spec := .Values.prometheus.prometheusSpec -}}
{{- $alertmanager := .Values.alertmanager.alertmanagerSpec -}}
{{- $reasons := merge (dict) $known.always (eq .Values.mode "edge" | ternary $known.inEdgeMode $known.inClusterMode) -}}
{{- if eq .Values.tls.provider "none" }}{{ $reasons = merge $reasons $known.withoutCertificates }}{{ end -}}
{{- if not .Values.objectStorage.url }}{{ $reasons = merge $reasons $known.withoutBucket }}{{ end -}}
{{- if not (include "ringwood.readsConfigObjects" .) }}{{ $reasons = merge $reasons $known.withoutConfigObjects }}{{ end -}}
{{- if not ((get .Values "prometheus-node-exporter" | default dict).kubeRBACProxy).enabled }}{{ $_ := unset $reasons "prometheus-node-exporter.kubeRBACProxy.tls.enabled" }}{{ end -}}
{{- $found := dict -}}
{{- range $path, $why := $reasons -}}
{{- if (include "ringwood.valueAt" (list $ $path) | fromYaml).value }}{{ $_ := set $found $path $why }}{{ end -}}
{{- end -}}
{{- $found = merge $found (include "ringwood.refusedIfIdle" . | fromYaml) -}}

{{- $proxy := "the chart runs no further containers, such as a proxy that authenticates. Authenticate at the ingress" -}}
{{- range $path, $ports := $known.ports -}}
{{- with (include "ringwood.valueAt" (list $ $path) | fromYaml).value -}}
{{- $own := ((get $.Values.grafana "grafana.ini" | default dict).server).http_port -}}
{{- if not (or (has (toString .) $ports) (and (hasPrefix "grafana" $path) (eq (toString .) (toString $own)))) }}{{ $_ := set $found $path $proxy }}{{ end -}}
{{- end -}}
{{- end -}}
{{- range $part := list "prometheus" "alertmanager" -}}
{{- $values := get $.Values $part -}}
{{- with ($values.ingress).servicePort -}}
{{- if not (has (toString .) (list "http-web" (toString ($values.service).port) (eq $part "prometheus" | ternary "9090" "9093"))) }}{{ $_ := set $found (printf "%s.ingress.servicePort" $part) $proxy }}{{ end -}}
{{- end -}}
{{- range (get $values (printf "%sSpec" $part)).containers -}}
{{- /* Containers with these names only change those that the operator makes. */ -}}
{{- if not (and (kindIs "map" .) (has .name (list $part "config-reloader" "thanos-sidecar"))) }}{{ $_ := set $found (printf "%s.%sSpec.containers" $part $part) $proxy }}{{ end -}}
{{- if and (kindIs "map" .) (eq (toString .name) $part) -}}
{{- $variables := list -}}
{{- range .env }}{{ if not (regexMatch `^(GO[A-Z]+|TZ)$` (toString .name)) }}{{ $variables = append $variables .name }}{{ end }}{{ end -}}
{{- if or .args .command .envFrom $variables -}}
{{- $instead := eq $part "prometheus" | ternary "extraArgs and extraEnv of ingester, scraper and querier" "additionalArgs and secrets of alertmanagerSpec" -}}
{{- $_ := set $found (printf "%s.%sSpec.containers" $part $part) (printf "its flags and variables would be missing. Use %s" $instead) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- range (.Values.prometheusOperator).extraArgs -}}
{{- if regexMatch `^--?(namespaces|deny-namespaces|alertmanager-config-namespaces)\b` (toString .) -}}
{{- $_ := set $found "prometheusOperator.extraArgs" "the objects of all namespaces would be read. Use serviceMonitorNamespaceSelector and its like" -}}
{{- end -}}
{{- end -}}
{{- range $spec.additionalArgs -}}
{{- if regexMatch `^(web\.(config|cors|listen|external-url|route-prefix|enable-.*receiver)|enable-feature|agent|query\.lookback|rules\.alert\.|storage\.tsdb\.retention)` (toString .name) -}}
{{- $_ := set $found "prometheus.prometheusSpec.additionalArgs" (printf "--%s would be missing. Use its value of prometheusSpec, or querier.extraArgs" .name) -}}
{{- end -}}
{{- end -}}
{{- range $index, $endpoint := $spec.alertingEndpoints -}}
{{- range $key, $value := pick $endpoint "sigv4" "relabelings" "proxyConnectHeader" -}}
{{- with $value }}{{ $_ := set $found (printf "prometheus.prometheusSpec.alertingEndpoints[%d].%s" $index $key) "alerts might not arrive. Use additionalAlertManagerConfigs" }}{{ end -}}
{{- end -}}
{{- end -}}
{{- range $folder := list "datasources" "alerting" -}}
{{- range $name, $file := get $.Values.grafana $folder | default dict -}}
{{- if and (kindIs "map" $file) (or $file.file $file.secretFile) -}}
{{- $_ := set $found (printf "grafana.%s.%s" $folder $name) "a chart can't read your files. Put the content there" -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- if and $alertmanager.useExistingSecret (not $alertmanager.configSecret) -}}
{{- $_ := set $found "alertmanager.alertmanagerSpec.useExistingSecret" "no notification would be sent. Name the Secret in alertmanagerSpec.configSecret" -}}
{{- end -}}
{{- if regexMatch `--web\.config` ((get .Values "prometheus-node-exporter" | default dict).extraArgs | default list | join " ") -}}
{{- $_ := set $found "prometheus-node-exporter.extraArgs" "with --web.config.file, the chart's job can't scrape it. Set nodeExporter.enabled: false, and install that chart beside this one" -}}
{{- end -}}

{{- $absent := include "ringwood.absentParts" . | fromYamlArray -}}
{{- $refusals := list -}}
{{- range $path, $why := $found -}}
{{- if not (has (splitList "." $path | first) $absent) }}{{ $refusals = append $refusals (dict "path" $path "why" $why) }}{{ end -}}
{{- end -}}
{{- $isRouted := or $alertmanager.configSecret .Values.alertmanager.stringConfig (include "ringwood.notifies" (toYaml .Values.alertmanager.config)) -}}
{{- if and (eq .Values.mode "edge") .Values.alertmanager.enabled $isRouted -}}
{{- $why := "with mode edge, its receivers would get nothing. Add them to the release with the queriers, and set alertmanager.enabled to false" -}}
{{- $refusals = append $refusals (dict "path" "alertmanager.config" "why" $why) -}}
{{- end -}}
{{- toYaml $refusals -}}
{{- end -}}

{{/* What remains of a name whatever its case, its vowels, its repeated letters and its plural. */}}
{{- define "ringwood.skeleton" -}}
{{- regexReplaceAll "[aeiou_-]" (lower .) "" | trimSuffix "s" | splitList "" | uniq | join "" -}}
{{- end -}}
