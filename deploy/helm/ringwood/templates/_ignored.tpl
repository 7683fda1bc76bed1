{{/* The settings of kube-prometheus-stack that are given and have no effect here, a line each. */}}
{{- define "ringwood.ignored" -}}
{{- $known := list "additionalAlertManagerConfigs" "additionalAlertRelabelConfigs" "additionalScrapeConfigs" "additionalScrapeConfigsSecret" "alertingEndpoints" "apiserverConfig" "arbitraryFSAccessThroughSMs" "bodySizeLimit" "convertClassicHistogramsToNHCB" "enableFeatures" "enableOTLPReceiver" "enableRemoteWriteReceiver" "enforcedBodySizeLimit" "enforcedKeepDroppedTargets" "enforcedLabelLimit" "enforcedLabelNameLengthLimit" "enforcedLabelValueLengthLimit" "enforcedNamespaceLabel" "enforcedSampleLimit" "enforcedTargetLimit" "evaluationInterval" "excludedFromEnforcement" "externalLabels" "externalUrl" "ignoreNamespaceSelectors" "keepDroppedTargets" "labelLimit" "labelNameLengthLimit" "labelValueLengthLimit" "nameEscapingScheme" "nameValidationScheme" "overrideHonorLabels" "overrideHonorTimestamps" "podMonitorNamespaceSelector" "podMonitorSelector" "podMonitorSelectorNilUsesHelmValues" "podTargetLabels" "probeNamespaceSelector" "probeSelector" "probeSelectorNilUsesHelmValues" "query" "retention" "retentionSize" "routePrefix" "ruleSelector" "ruleSelectorNilUsesHelmValues" "sampleLimit" "scrapeClasses" "scrapeClassicHistograms" "scrapeConfigNamespaceSelector" "scrapeConfigSelector" "scrapeConfigSelectorNilUsesHelmValues" "scrapeInterval" "scrapeNativeHistograms" "scrapeProtocols" "scrapeTimeout" "serviceDiscoveryRole" "serviceMonitorNamespaceSelector" "serviceMonitorSelector" "serviceMonitorSelectorNilUsesHelmValues" "storageSpec" "targetLimit" "remoteWrite" "remoteRead" "additionalRemoteWrite" "additionalRemoteRead" "tsdb" "secrets" "configMaps" "volumes" "volumeMounts" "logLevel" "logFormat" -}}
{{- $reasons := dict
  "replicas" "ingesters replicate samples: see ingester.replicas"
  "shards" "scrapers share all targets: see scraper.replicas"
  "resources" "see ingester.resources, scraper.resources and querier.resources"
  "thanos" "blocks are in object storage: see objectStorage" -}}
{{- range $key, $value := .Values.prometheus.prometheusSpec }}
{{- if and $value (not (has $key $known)) }}
  prometheus.prometheusSpec.{{ $key }}{{ with get $reasons $key }}: {{ . }}{{ end }}
{{- end }}
{{- end }}
{{- range $key, $_ := omit (.Values.prometheus.prometheusSpec.tsdb | default dict) "outOfOrderTimeWindow" }}
  prometheus.prometheusSpec.tsdb.{{ $key }}
{{- end }}
{{- if eq .Values.mode "edge" }}
{{- range $key, $value := pick .Values.prometheus.prometheusSpec "remoteWrite" "remoteRead" }}
{{- if $value }}
  prometheus.prometheusSpec.{{ $key }}: set it in the installation with the queriers
{{- end }}
{{- end }}
{{- end }}
{{- $rules := (.Files.Glob "rules/*.yml").AsConfig | fromYaml | values | join "" }}
{{- range $path, $alerts := dict "defaultRules.disabled" .Values.defaultRules.disabled "customRules" .Values.customRules }}
{{- range $alert, $_ := $alerts }}
{{- if not (contains (printf "alert: %s\n" $alert) $rules) }}
  {{ $path }}.{{ $alert }}: no default alert has this name
{{- end }}
{{- end }}
{{- end }}
{{- range $part := list "kubelet" "coreDns" "kubeControllerManager" "kubeScheduler" "kubeEtcd" "kubeProxy" "crds" }}
{{- range $key, $_ := omit (get $.Values $part | default dict) "enabled" }}
  {{ $part }}.{{ $key }}
{{- end }}
{{- end }}
{{- range $key, $_ := omit .Values.grafana "enabled" "image" "admin" "adminPassword" "defaultDashboardsEnabled" "defaultDashboardsTimezone" "persistence" "ingress" "resources" "nodeSelector" "tolerations" "affinity" "priorityClassName" }}
  grafana.{{ $key }}
{{- end }}
{{- range $key, $_ := omit .Values.alertmanager.alertmanagerSpec "replicas" "retention" "externalUrl" "routePrefix" "storage" "resources" }}
  alertmanager.alertmanagerSpec.{{ $key }}
{{- end }}
{{- range $key, $value := omit .Values.defaultRules "create" "disabled" "additionalRuleLabels" }}
{{- if $value }}
  defaultRules.{{ $key }}: the default rules are different ones
{{- end }}
{{- end }}
{{- range $key, $value := omit .Values.alertmanager "enabled" "image" "config" "templateFiles" "alertmanagerSpec" "ingress" "resources" }}
{{- if $value }}
  alertmanager.{{ $key }}
{{- end }}
{{- end }}
{{- range $key := list "prometheusOperator" "thanosRuler" "windowsMonitoring" "prometheus-windows-exporter" "kubeDns" "kubernetesServiceMonitors" "kube-state-metrics" "prometheus-node-exporter" "cleanPrometheusOperatorObjectNames" }}
{{- if get $.Values $key }}
  {{ $key }}
{{- end }}
{{- end }}
{{- range $key, $value := omit .Values.prometheus "service" "ingress" "prometheusSpec" "enabled" "serviceAccount" "additionalServiceMonitors" "additionalPodMonitors" }}
{{- if $value }}
  prometheus.{{ $key }}
{{- end }}
{{- end }}
{{- end -}}
