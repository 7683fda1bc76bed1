{{- $spec := .Values.prometheus.prometheusSpec }}
{{- $resource := omit $spec "additionalScrapeConfigs" "additionalScrapeConfigsSecret" "externalLabels" "remoteWrite" "remoteRead" "additionalRemoteWrite" "additionalRemoteRead" "tsdb" }}
{{- range $kind := list "serviceMonitor" "podMonitor" "probe" "scrapeConfig" }}
{{- $selector := printf "%sSelector" $kind }}
{{- if not (get $resource $selector) }}
{{- $byRelease := dict "matchLabels" (dict "release" $.Release.Name) }}
{{- $_ := set $resource $selector (get $resource (printf "%sNilUsesHelmValues" $selector) | ternary $byRelease dict) }}
{{- end }}
{{- $namespaces := printf "%sNamespaceSelector" $kind }}
{{- $_ := set $resource $namespaces (get $resource $namespaces | default dict) }}
{{- end }}
{{- with $spec.additionalScrapeConfigsSecret }}
{{- if .enabled }}
{{- $_ := set $resource "additionalScrapeConfigs" (dict "name" .name "key" .key) }}
{{- end }}
{{- end }}
{{- $labels := $spec.externalLabels }}
{{- with $labels.cluster | default .Values.clusterName | default (include "ringwood.defaultCluster" .) }}
{{- $labels = merge (dict "cluster" .) $labels }}
{{- end }}
{{- $global := dict "external_labels" $labels "scrape_interval" ($spec.scrapeInterval | default "30s") "evaluation_interval" ($spec.evaluationInterval | default "30s") }}
{{- with $spec.scrapeTimeout }}
{{- $_ := set $global "scrape_timeout" . }}
{{- end }}
{{- $more := $spec.additionalScrapeConfigs | default list }}
{{- if kindIs "string" $more }}
{{- $more = tpl $more . | fromYamlArray }}
{{- end }}
{{- $own := include "ringwood.jobs" . | fromYamlArray }}
{{- range concat $own $more }}
{{- if kindIs "string" . }}
{{- fail (printf "a scrape configuration is not valid YAML: %s" .) }}
{{- end }}
{{- end }}
{{- $jobs := concat $own $more }}
{{- $scraping := dict "global" $global "scrape_configs" $jobs }}
{{- $prometheus := deepCopy $scraping }}
{{- $files := include "ringwood.ruleFiles" . | fromYaml }}
{{- if $files }}
{{- $_ := set $prometheus "rule_files" (list "/etc/ringwood/rules-*.yml") }}
{{- end }}
{{- $alertmanagers := include "ringwood.alertmanagers" . | fromYamlArray }}
{{- if or $alertmanagers $spec.additionalAlertRelabelConfigs }}
{{- $_ := set $prometheus "alerting" (dict "alertmanagers" $alertmanagers "alert_relabel_configs" ($spec.additionalAlertRelabelConfigs | default list)) }}
{{- end }}
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "ringwood.metadata" (dict "root" . "component" "config" "name" (printf "%s-config" (include "ringwood.fullname" .))) | nindent 2 }}
data:
  prometheus.yml: |
    {{- toYaml $scraping | nindent 4 }}
  querier.yml: |
    {{- merge (include "ringwood.querierSections" . | fromYaml) $prometheus | toYaml | nindent 4 }}
  prometheus-resource.yaml: |
    {{- dict "kind" "Prometheus" "metadata" (dict "namespace" (include "ringwood.namespace" .) "name" (include "ringwood.fullname" .)) "spec" $resource | toYaml | nindent 4 }}
  {{- range $name, $file := $files }}
  {{ printf "rules-%s.yml" $name }}: |
    {{- toYaml $file | nindent 4 }}
  {{- end }}
