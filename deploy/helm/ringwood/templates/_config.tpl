{{/* The configuration of scrapers and queriers. */}}

{{/* The global timeout of scrapes, or nothing. One above the interval would make the whole configuration invalid. */}}
{{- define "ringwood.scrapeTimeout" -}}
{{- $spec := .Values.prometheus.prometheusSpec -}}
{{- $interval := $spec.scrapeInterval | default "30s" -}}
{{- with $spec.scrapeTimeout }}{{ gt (include "ringwood.seconds" . | float64) (include "ringwood.seconds" $interval | float64) | ternary $interval . }}{{ end -}}
{{- end -}}

{{/* The Prometheus resource that selects the monitors, with only the fields that scrapers act on. */}}
{{- define "ringwood.resource" -}}
{{- $spec := .Values.prometheus.prometheusSpec -}}
{{- $resource := dict -}}
{{- range $key := (.Files.Get "known/applied.yaml" | fromYaml).resource -}}
{{- /* kube-prometheus-stack has false or "" for a field that is not set, whatever its type. */ -}}
{{- with get $spec $key }}{{ $_ := set $resource $key . }}{{ end -}}
{{- end -}}
{{- with include "ringwood.scrapeTimeout" . }}{{ $_ := set $resource "scrapeTimeout" . }}{{ end -}}
{{- /* kube-prometheus-stack also takes this list as a template. */ -}}
{{- if kindIs "string" $resource.excludedFromEnforcement -}}
{{- $excluded := tpl $resource.excludedFromEnforcement . | fromYamlArray -}}
{{- range $excluded }}{{ if not (kindIs "map" .) }}{{ fail (printf "prometheus.prometheusSpec.excludedFromEnforcement is not a list of objects: %v" .) }}{{ end }}{{ end -}}
{{- $_ := set $resource "excludedFromEnforcement" $excluded -}}
{{- end -}}
{{- range $kind := list "serviceMonitor" "podMonitor" "probe" "scrapeConfig" -}}
{{- $selector := printf "%sSelector" $kind -}}
{{- $byRelease := and (get $spec (printf "%sNilUsesHelmValues" $selector)) (dict "matchLabels" (dict "release" ($.Values.edge.exportersOf | default $.Release.Name))) -}}
{{- $_ := set $resource $selector (get $spec $selector | default $byRelease | default dict) -}}
{{- $namespaces := printf "%sNamespaceSelector" $kind -}}
{{- $_ := set $resource $namespaces (get $spec $namespaces | default dict) -}}
{{- end -}}
{{- if ($spec.additionalScrapeConfigsSecret).enabled -}}
{{- $_ := set $resource "additionalScrapeConfigs" (pick $spec.additionalScrapeConfigsSecret "name" "key" "optional") -}}
{{- end -}}
{{- $metadata := dict "namespace" (include "ringwood.namespace" .) "name" (include "ringwood.fullname" .) -}}
{{- include "ringwood.expand" (list . (dict "kind" "Prometheus" "metadata" $metadata "spec" $resource)) -}}
{{- end -}}

{{/* The files of /etc/ringwood by name. They are rendered once. */}}
{{- define "ringwood.configFiles" -}}
{{- if not (hasKey . "configFiles") -}}
{{- $spec := .Values.prometheus.prometheusSpec -}}
{{- $labels := include "ringwood.expand" (list . ($spec.externalLabels | default dict)) | fromYaml -}}
{{- with $labels.cluster | default .Values.clusterName | default (include "ringwood.defaultCluster" .) }}{{ $_ := set $labels "cluster" . }}{{ end -}}
{{- $global := dict "external_labels" $labels "scrape_interval" ($spec.scrapeInterval | default "30s") "evaluation_interval" ($spec.evaluationInterval | default "30s") -}}
{{- with include "ringwood.scrapeTimeout" . }}{{ $_ := set $global "scrape_timeout" . }}{{ end -}}
{{- with $spec.ruleQueryOffset }}{{ $_ := set $global "rule_query_offset" . }}{{ end -}}
{{- $jobs := list -}}
{{- range include "ringwood.jobs" . | fromYamlArray }}{{ $jobs = append $jobs (omit . "mayBeEmpty") }}{{ end -}}
{{- $scraping := dict "global" $global "scrape_configs" (concat $jobs (include "ringwood.additionalJobs" . | fromYamlArray)) -}}
{{- $files := dict "prometheus.yml" (toYaml $scraping) "prometheus-resource.yaml" (include "ringwood.resource" .) -}}
{{- $querying := merge (include "ringwood.querierSections" . | fromYaml) $scraping -}}
{{- range $name, $file := include "ringwood.ruleFiles" . | fromYaml -}}
{{- $_ := set $files (printf "rules-%s.yml" $name) (toYaml $file) -}}
{{- $_ := set $querying "rule_files" (append ($querying.rule_files | default list) "/etc/ringwood/rules-*.yml" | uniq) -}}
{{- end -}}
{{- if .defaultRules.standard }}{{ $_ := set $querying "rule_files" (append ($querying.rule_files | default list) "/etc/ringwood-rules/*.yml") }}{{ end -}}
{{- $alertmanagers := include "ringwood.alertmanagers" . | fromYamlArray -}}
{{- if or $alertmanagers $spec.additionalAlertRelabelConfigs -}}
{{- $querying = merge $querying (dict "alerting" (dict "alertmanagers" $alertmanagers "alert_relabel_configs" ($spec.additionalAlertRelabelConfigs | default list))) -}}
{{- end -}}
{{- $_ := set . "configFiles" (set $files "querier.yml" (toYaml $querying) | toYaml) -}}
{{- end -}}
{{- .configFiles -}}
{{- end -}}

{{/* Whether the configuration may have credentials in it, so that it belongs in a Secret. */}}
{{- define "ringwood.configIsSecret" -}}
{{- $text := get (include "ringwood.configFiles" . | fromYaml) "querier.yml" | cat (toYaml .Values.prometheus.prometheusSpec.apiserverConfig) -}}
{{- if regexMatch `(?i)(password|token|secret|credential|key)s?[:=]|(headers?|authorization): \S|headers?:\n|://[^/\s]+@` $text }}yes{{ end -}}
{{- end -}}

{{/*
The configuration and the files that it refers to, at the paths of prometheus-operator: {volumes, mounts}.
Arguments: root, and sections, whose Secrets and ConfigMaps are mounted in addition to the listed ones.
*/}}
{{- define "ringwood.files" -}}
{{- $spec := .root.Values.prometheus.prometheusSpec -}}
{{- $config := include "ringwood.configFolder" .root | fromJson | include "ringwood.folderVolume" | fromYaml -}}
{{- $taken := list "access" "bucket" "buffer" "config" "default-rules" "metrics-api-rules" "metrics-api-tls" "monitors" "revoked" "secret-reader" "tls" "tmp" -}}
{{- $theirs := include "ringwood.renameVolumes" (dict "volumes" $spec.volumes "mounts" $spec.volumeMounts "taken" $taken) | fromYaml -}}
{{- $volumes := prepend $theirs.volumes (set $config "name" "config") -}}
{{- $mounts := prepend $theirs.mounts (dict "name" "config" "mountPath" "/etc/ringwood" "readOnly" true) -}}
{{- $paths := regexFindAll "/etc/prometheus/(secrets|configmaps)/[a-z0-9.-]+" .sections -1 -}}
{{- range $spec.secrets }}{{ $paths = append $paths (printf "/etc/prometheus/secrets/%s" (tpl . $.root)) }}{{ end -}}
{{- range $spec.configMaps }}{{ $paths = append $paths (printf "/etc/prometheus/configmaps/%s" (tpl . $.root)) }}{{ end -}}
{{- /* The values may mount such a folder themselves. */ -}}
{{- range $spec.volumeMounts }}{{ $paths = without $paths (trimSuffix "/" .mountPath) }}{{ end -}}
{{- include "ringwood.mountFolders" (dict "paths" $paths "volumes" $volumes "mounts" $mounts) -}}
{{- end -}}
