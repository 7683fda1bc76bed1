{{- if eq .Values.mode "cluster" }}
{{- $name := include "ringwood.fullname" . }}
{{- $own := .Values.querier }}
{{- $spec := .Values.prometheus.prometheusSpec }}
{{- $object := dict "root" . "component" "querier" "name" $name "own" $own }}
{{- $prefix := include "ringwood.routePrefix" . }}
{{- $args := list
  "--role=querier,ruler"
  "--config.file=/etc/ringwood/querier.yml"
  "--storage.path=/tmp/ringwood"
  (printf "--cluster.peers=%s" (include "ringwood.peers" .))
  "--kubernetes.prometheus-file=/etc/ringwood/prometheus-resource.yaml"
  (printf "--kubernetes.rules=%s" (include "ringwood.ruleLabels" .))
  (printf "--web.advertise-address=%s:9090%s" (include "ringwood.podHost" .) $prefix) }}
{{- $query := $spec.query | default dict }}
{{- $flags := dict
  "web.external-url" (tpl ($spec.externalUrl | default "") .)
  "web.route-prefix" $spec.routePrefix
  "enable-feature" (join "," ($spec.enableFeatures | default list))
  "query.lookback-delta" $query.lookbackDelta
  "query.max-concurrency" $query.maxConcurrency
  "query.max-samples" $query.maxSamples
  "query.timeout" $query.timeout }}
{{- range $flag, $value := $flags }}
{{- if $value }}
{{- $args = append $args (printf "--%s=%v" $flag (kindIs "float64" $value | ternary (int64 (kindIs "float64" $value | ternary $value 0)) $value)) }}
{{- end }}
{{- end }}
{{- /* In Prometheus 2, the receivers are features. */}}
{{- $features := $spec.enableFeatures | default list }}
{{- if or $spec.enableOTLPReceiver (has "otlp-write-receiver" $features) }}
{{- $args = append $args "--web.enable-otlp-receiver" }}
{{- end }}
{{- if or $spec.enableRemoteWriteReceiver (has "remote-write-receiver" $features) }}
{{- $args = append $args "--web.enable-remote-write-receiver" }}
{{- end }}
{{- $ports := list }}
{{- $servicePorts := list }}
{{- if $own.enableOTLPOverGRPC }}
{{- $args = append $args "--otlp.grpc.listen-address=:4317" }}
{{- $ports = list (dict "name" "otlp-grpc" "containerPort" 4317) }}
{{- $servicePorts = list (dict "name" "otlp-grpc" "port" 4317 "targetPort" "otlp-grpc") }}
{{- end }}
{{- if $own.enableAdminAPI }}
{{- $args = append $args "--web.enable-admin-api" }}
{{- end }}
{{- range $own.neverWaitFor }}{{ $args = append $args (printf "--rules.never-wait-for=%s" .) }}{{ end }}
{{- with $own.tenantRules }}
{{- if .configAPI }}{{ $args = append $args "--rules.enable-config-api" }}{{ end }}
{{- if .ofRings }}{{ $args = append $args "--rules.rings-of-all-tenants" }}{{ end }}
{{- range .byNamespace }}{{ $args = append $args (printf "--rules.namespace-tenant=%s=%s" .namespaces .tenant) }}{{ end }}
{{- end }}
{{- range $own.extraArgs }}{{ $args = without $args . }}{{ end }}
{{- $args = concat $args (include "ringwood.bucketArgs" . | fromYamlArray) (include "ringwood.retentionArgs" . | fromYamlArray) }}
{{- $sections := cat (include "ringwood.querierSections" .) (include "ringwood.alertmanagers" .) }}
{{- $files := include "ringwood.files" (dict "root" . "sections" $sections) | fromYaml }}
{{- /* The default rules also cover objects that a cluster may not have. */}}
{{- $defaults := dict "RULES_OPTIONAL_METRICS_IN" "/etc/ringwood-rules/.*|/etc/ringwood/rules-ringwood.yml" }}
{{- $_ := set $defaults "RULES_WITH_SITE_LABELS" (include "ringwood.defaultRulePaths" .) }}
{{- if include "ringwood.isOn" .Values.defaultRules.allowSiteChanges }}{{ $_ := set $defaults "RULES_SITES_MAY_CHANGE" (include "ringwood.defaultRulePaths" .) }}{{ end }}
{{- if ($own.tenantRules).defaultRules }}{{ $_ := set $defaults "RULES_FOR_ALL_TENANTS" (include "ringwood.defaultRulePaths" .) }}{{ end }}
{{- $switches := dict "SILENCES" $own.enableSilences "LIFECYCLE" $own.enableLifecycle "LOG_LEVELS" $own.enableLogLevels "ENDING_QUERIES" $own.enableEndingQueries }}
{{- range $route, $isOn := $switches }}{{ $_ := set $defaults (printf "WEB_ENABLE_%s" $route) $isOn }}{{ end }}
{{- if not $spec.externalUrl }}
{{- $_ := set $defaults "WEB_EXTERNAL_URL" (include "ringwood.entranceUrl" (dict "root" . "values" .Values.prometheus "prefix" $prefix)) }}
{{- end }}
{{- $checksum := include "ringwood.configFiles" . }}
{{- with .defaultRules.standard }}
{{- $checksum = cat $checksum (toJson .) }}
{{- $rules := include "ringwood.ruleFolder" $ | fromJson | include "ringwood.folderVolume" | fromYaml }}
{{- $_ := set $files "volumes" (append $files.volumes (set $rules "name" "default-rules")) }}
{{- $_ := set $files "mounts" (append $files.mounts (dict "name" "default-rules" "mountPath" "/etc/ringwood-rules" "readOnly" true)) }}
{{- end }}
{{- $process := merge (dict "args" $args "ports" $ports "defaults" $defaults "usesBucket" true "checksum" $checksum "prefix" $prefix) $files $object }}
{{- if include "ringwood.metricsApis" . }}
{{- range $key, $items := include "ringwood.metricsApiPod" . | fromYaml }}{{ $_ := set $process $key (concat (get $process $key | default list) $items) }}{{ end }}
{{- /* Invalid rules stop the rollout, instead of the next restart. */}}
{{- $_ := set $process "checksum" (cat $process.checksum (include "ringwood.metricsApiRules" .)) }}
{{- end }}
{{- $service := .Values.prometheus.service }}
{{- $labelled := deepCopy $service }}
{{- if include "ringwood.isOn" $service.discoveryLabels }}
{{- /* Lens, Headlamp and KRR search for these. KRR tries this `app` after those of the charts of Prometheus. */}}
{{- $labels := dict "operated-prometheus" "true" "headlamp-prometheus" "true" "app" "prometheus-prometheus" }}
{{- $_ := set $labelled "labels" (merge (dict) ($service.labels | default dict) $labels) }}
{{- end }}
{{ include "ringwood.service" (merge (dict "service" $labelled "port" 9090 "nodePort" 30090 "otherPorts" $servicePorts) $object) }}
---
{{- range $service.aliases }}
{{ include "ringwood.service" (merge (dict "name" . "service" (pick $service "port" "annotations") "port" 9090) $object) }}
---
{{- end }}
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "ringwood.metadata" $object | nindent 2 }}
spec:
  {{- include "ringwood.replicas" $object | nindent 2 }}
  selector:
    matchLabels:
      {{- include "ringwood.selector" $object | nindent 6 }}
  template:
    {{- include "ringwood.pod" $process | nindent 4 }}
{{ include "ringwood.autoscaler" $object }}
{{ include "ringwood.budget" $object }}
{{- include "ringwood.entrances" (merge (dict "values" .Values.prometheus "port" $service.port "prefix" $prefix) $object) }}
{{- end }}
