{{/* The default rules: docs/kubernetes-rules.md. These templates change rules in place, since YAML for each rule would be slow. */}}

{{/* The name of the release's own cluster, if the values have one. */}}
{{- define "ringwood.ownCluster" -}}
{{- (include "ringwood.expand" (list . (.Values.prometheus.prometheusSpec.externalLabels | default dict)) | fromYaml).cluster | default .Values.clusterName -}}
{{- end -}}

{{/* Whether other clusters send their samples to this release. */}}
{{- define "ringwood.hasSites" -}}
{{- if and (eq .Values.mode "cluster") (or .Values.gateway.enabled .Values.alertmanager.separateSites) }}yes{{ end -}}
{{- end -}}

{{/*
The values of a single cluster may give its name as a rule label, which would rename all others. This keeps that label to the alerts
of the own cluster. A template is left alone. Arguments: root, rule.
*/}}
{{- define "ringwood.keepSiteLabel" -}}
{{- $name := toString .rule.labels.cluster -}}
{{- if and (include "ringwood.hasSites" .root) (not (contains "{{" $name)) -}}
{{- $own := include "ringwood.ownCluster" .root -}}
{{- if or .rule.record (eq $name $own) (not .rule.labels.cluster) -}}
{{- $_ := unset .rule.labels "cluster" -}}
{{- else -}}
{{- $_ := set .rule.labels "cluster" (printf `{{ if eq $labels.cluster "" %q }}%s{{ else }}{{ $labels.cluster }}{{ end }}` $own $name) -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/* The values that give the results of rules a fixed label `cluster`, as {defaults, others} with their paths. */}}
{{- define "ringwood.fixedSiteLabels" -}}
{{- $values := .Values.defaultRules -}}
{{- $labels := dict "defaults" (dict "defaultRules.additionalRuleLabels" $values.additionalRuleLabels) "others" dict -}}
{{- range $key, $value := $values.additionalRuleGroupLabels }}{{ $_ := set $labels.defaults (printf "defaultRules.additionalRuleGroupLabels.%s" $key) $value }}{{ end -}}
{{- $files := dict "additionalPrometheusRulesMap" .Values.additionalPrometheusRulesMap "additionalPrometheusRules" .Values.additionalPrometheusRules -}}
{{- range $path, $ofPath := $files }}{{ range $ofPath }}{{ range (. | default dict).groups -}}
{{- $group := .name -}}
{{- range prepend (.rules | default list) . }}{{ if (.labels).cluster }}{{ $_ := set $labels.others (printf "%s, group %v" $path $group) .labels }}{{ end }}{{ end -}}
{{- end }}{{ end }}{{ end -}}
{{- range $index, $step := .Values.prometheus.prometheusSpec.additionalAlertRelabelConfigs -}}
{{- if and (eq (toString .target_label) "cluster") (not .source_labels) -}}
{{- $_ := set $labels.others (printf "prometheus.prometheusSpec.additionalAlertRelabelConfigs[%d]" $index) (dict "cluster" .replacement) -}}
{{- end -}}
{{- end -}}
{{- $found := dict -}}
{{- range $kind, $byPath := $labels }}{{ range $path, $value := $byPath -}}
{{- with ($value).cluster }}{{ if not (contains "{{" (toString .)) }}{{ $_ := set $found $kind (append (get $found $kind | default list) $path) }}{{ end }}{{ end -}}
{{- end }}{{ end -}}
{{- toYaml $found -}}
{{- end -}}

{{/* Applies the values to an alert, or prints "disabled". Arguments: root, known, key (of its group), rule. */}}
{{- define "ringwood.changeAlert" -}}
{{- $values := .root.Values.defaultRules -}}
{{- $rule := .rule -}}
{{- if get ($values.disabled | default dict) $rule.alert }}disabled{{ end -}}
{{- $custom := get (.root.Values.customRules | default dict) $rule.alert | default dict -}}
{{- $_ := mergeOverwrite $rule (pick $custom "for") -}}
{{- with $values.keepFiringFor }}{{ $_ := set $rule "keep_firing_for" . }}{{ end -}}
{{- $_ := mergeOverwrite $rule.labels ($values.additionalRuleLabels | default dict) (get ($values.additionalRuleGroupLabels | default dict) .key | default dict) -}}
{{- with $custom.severity }}{{ $_ := set $rule.labels "severity" . }}{{ end -}}
{{- $_ := set $rule.annotations "runbook_url" (printf "{{ $externalURL }}/%s" $rule.annotations.runbook) -}}
{{- with $values.runbookUrl -}}
{{- $folder := get $.known.runbookFolders $.key | default "kubernetes" -}}
{{- $_ := set $rule.annotations "runbook_url" (printf "%s/%s/%s" (trimSuffix "/" .) $folder (lower $rule.alert)) -}}
{{- end -}}
{{- /* A text is for all alerts, and a map for the alert of that name. */ -}}
{{- $ofAlert := dict -}}
{{- range $name, $value := $values.additionalRuleAnnotations -}}
{{- if not (kindIs "map" $value) }}{{ $_ := set $rule.annotations $name $value }}{{ else if eq $name $rule.alert }}{{ $ofAlert = $value }}{{ end -}}
{{- end -}}
{{- $_ := mergeOverwrite $rule.annotations (get ($values.additionalRuleGroupAnnotations | default dict) .key | default dict) $ofAlert -}}
{{- end -}}

{{/* The texts in the expressions of rules/kubernetes that values replace, with their replacements. */}}
{{- define "ringwood.expressionChanges" -}}
{{- $values := .Values.defaultRules -}}
{{- $changes := dict "data-ringwood-store-0" (printf "data-%s-store-0" (include "ringwood.fullname" .)) -}}
{{- $_ := set $changes `namespace=~".*"` (printf `namespace%s"%s"` ($values.appNamespacesOperator | default "=~") ($values.appNamespacesTarget | default ".*")) -}}
{{- with ($values.node).fsSelector }}{{ $_ := set $changes `fstype!=""` . }}{{ end -}}
{{- range $side := list "client" "server" -}}
{{- $limits := get $values (printf "kubelet%sCertificateExpiration" (title $side)) | default dict -}}
{{- $comparison := printf `%s_ttl_seconds{job="kubelet"}[5m]) <` $side -}}
{{- range $severity, $default := dict "warning" 604800 "critical" 86400 -}}
{{- /* The parentheses keep one replacement from matching the other one's result. */ -}}
{{- if hasKey $limits $severity }}{{ $_ := set $changes (cat $comparison $default) (printf "%s (%v)" $comparison (get $limits $severity)) }}{{ end -}}
{{- end -}}
{{- end -}}
{{- /* A part that this release does not scrape is forgotten as soon as it has no targets, in its own cluster. */ -}}
{{- $absent := include "ringwood.absentParts" . | fromYamlArray -}}
{{- $unscraped := list -}}
{{- range $part, $job := dict "kube-state-metrics" "kube-state-metrics" "kubeScheduler" "kube-scheduler" "kubeControllerManager" "kube-controller-manager" "kubeProxy" "kube-proxy" -}}
{{- if or (has $part $absent) (not (include "ringwood.isOn" ((get $.Values $part | default dict).serviceMonitor).enabled)) }}{{ $unscraped = append $unscraped $job }}{{ end -}}
{{- end -}}
{{- with $unscraped -}}
{{- $form := "last_over_time(cluster_job:up:last_success_timestamp_seconds{%s}[2h])" -}}
{{- $kept := printf $form `job=~"kube-(state-metrics|scheduler|controller-manager|proxy)"` -}}
{{- $own := printf "cluster=~%q, job=~%q" (include "ringwood.ownCluster" $ | regexQuoteMeta | printf "|%s") (join "|" .) -}}
{{- range list $kept "last_over_time(cluster_job:up:last_success_timestamp_seconds[2h]) > time() - 86400" -}}
{{- $_ := set $changes . (printf "%s unless %s" . (printf $form $own)) -}}
{{- end -}}
{{- end -}}
{{- /* Labels that differ within a cluster would break the joins between its jobs. */ -}}
{{- with without ($values.additionalAggregationLabels | default list) "cluster" "job" "instance" "node" "namespace" "service" "endpoint" "pod" "container" "workload" -}}
{{- $labels := join ", " . -}}
{{- range list "by (cluster" "on (cluster" }}{{ $_ := set $changes . (printf "%s, %s" . $labels) }}{{ end -}}
{{- end -}}
{{- toYaml $changes -}}
{{- end -}}

{{/* The alerts that would be wrong in this release. */}}
{{- define "ringwood.needlessAlerts" -}}
{{- if .Values.objectStorage.url }}
- RingwoodStoreFilling
{{- end }}
{{- $absent := include "ringwood.absentParts" . | fromYamlArray }}
{{- range $part, $alert := dict "kubeApiServer" "KubeAPIDown" "kubelet" "KubeletDown" }}
{{- if or (has $part $absent) (not (include "ringwood.isOn" ((get $.Values $part).serviceMonitor).enabled)) }}
- {{ $alert }}
{{- end }}
{{- end }}
{{- end -}}

{{/* The paths of the default rules in a querier, as a regular expression. */}}
{{- define "ringwood.defaultRulePaths" -}}
{{- include "ringwood.loadDefaultRules" . -}}
{{- $_ := include "ringwood.configFiles" . -}}
{{- $paths := list "/etc/ringwood-rules/.*" -}}
{{- range .defaultRules.namesInConfig }}{{ $paths = append $paths (printf "/etc/ringwood/rules-%s.yml" . | regexQuoteMeta) }}{{ end -}}
{{- join "|" $paths -}}
{{- end -}}

{{/* What an edge site changes in its default alerts, as JSON, or nothing. */}}
{{- define "ringwood.alertChanges" -}}
{{- $disabled := dict -}}
{{- $absent := include "ringwood.absentParts" . | fromYamlArray -}}
{{- range $part, $alert := dict "kubeApiServer" "KubeAPIDown" "kubelet" "KubeletDown" "kube-state-metrics" "KubeStateMetricsDown" "kubeScheduler" "KubeSchedulerDown" "kubeControllerManager" "KubeControllerManagerDown" "kubeProxy" "KubeProxyDown" -}}
{{- if or (has $part $absent) (not (include "ringwood.isOn" ((get $.Values $part | default dict).serviceMonitor).enabled)) }}{{ $_ := set $disabled $alert true }}{{ end -}}
{{- end -}}
{{- range $alert, $value := .Values.defaultRules.disabled }}{{ $_ := set $disabled $alert $value }}{{ end -}}
{{- $customs := .Values.customRules | default dict -}}
{{- $changes := dict -}}
{{- range $alert := keys $disabled $customs | uniq -}}
{{- $custom := get $customs $alert | default dict -}}
{{- $change := dict -}}
{{- if get $disabled $alert }}{{ $_ := set $change "disabled" true }}{{ end -}}
{{- if not (kindIs "invalid" $custom.for) }}{{ with toString $custom.for }}{{ $_ := set $change "for" . }}{{ end }}{{ end -}}
{{- with $custom.severity }}{{ $_ := set $change "severity" (toString .) }}{{ end -}}
{{- with $change }}{{ $_ := set $changes $alert . }}{{ end -}}
{{- end -}}
{{- with $changes }}{{ toJson . }}{{ end -}}
{{- end -}}

{{/*
Sets `defaultRules` of the root, once: {standard, inConfig} with the groups by file, and `alerts` with the names that values may use.
Of an alert that is in rules/ringwood.yml and in rules/kubernetes, the first file that keeps it wins.
*/}}
{{- define "ringwood.loadDefaultRules" -}}
{{- if not (hasKey . "defaultRules") -}}
{{- $loaded := dict "standard" dict "inConfig" dict "alerts" dict -}}
{{- $values := .Values.defaultRules -}}
{{- $known := .Files.Get "known/rule-groups.yaml" | fromYaml -}}
{{- $changes := include "ringwood.expressionChanges" . | fromYaml -}}
{{- $needless := include "ringwood.needlessAlerts" . | fromYamlArray -}}
{{- $paths := list "rules/ringwood.yml" -}}
{{- range $path, $_ := .Files.Glob "rules/kubernetes/*.yml" }}{{ $paths = append $paths $path }}{{ end -}}
{{- if not (and (eq .Values.mode "cluster") (include "ringwood.isOn" $values.create)) }}{{ $paths = list }}{{ end -}}
{{- if eq .Values.mode "edge" -}}
{{- range $path, $_ := .Files.Glob "rules/**.yml" -}}
{{- range regexFindAll `- alert: \w+` ($.Files.Get $path) -1 }}{{ $_ := set $loaded.alerts (trimPrefix "- alert: " .) true }}{{ end -}}
{{- end -}}
{{- end -}}
{{- $off := list -}}
{{- range $key, $value := $values.rules }}{{ if not (include "ringwood.isOn" $value) }}{{ $off = append $off $key }}{{ end }}{{ end -}}
{{- $owners := dict -}}
{{- range $path := $paths -}}
{{- $isStandard := hasPrefix "rules/kubernetes/" $path -}}
{{- $groups := list -}}
{{- range $group := required (printf "%s is no rule file" $path) ($.Files.Get $path | fromYaml).groups -}}
{{- $rules := list -}}
{{- range $rule := $group.rules -}}
{{- $name := $rule.alert | default $rule.record -}}
{{- $key := splitList "." $group.name | first -}}
{{- if $isStandard -}}
{{- range $old, $new := $changes }}{{ $_ := set $rule "expr" (replace $old $new $rule.expr) }}{{ end -}}
{{- else if $rule.alert -}}
{{- /* kube-prometheus-stack has its alerts about Prometheus under this key. */ -}}
{{- $key = "prometheus" -}}
{{- end -}}
{{- if $rule.alert -}}
{{- $_ := set $loaded.alerts $name true -}}
{{- if include "ringwood.changeAlert" (dict "root" $ "known" $known "key" $key "rule" $rule) }}{{ continue }}{{ end -}}
{{- else -}}
{{- with get ($values.additionalRuleGroupLabels | default dict) $key }}{{ $_ := set $rule "labels" (merge (dict) ($rule.labels | default dict) .) }}{{ end -}}
{{- end -}}
{{- if hasKey ($rule.labels | default dict) "cluster" }}{{ include "ringwood.keepSiteLabel" (dict "root" $ "rule" $rule) }}{{ end -}}
{{- if or (has $key $off) (has $name $needless) (ne (dig $name $path $owners) $path) }}{{ continue }}{{ end -}}
{{- $_ := set $owners $name $path -}}
{{- $rules = append $rules $rule -}}
{{- end -}}
{{- with $rules }}{{ $groups = append $groups (set $group "rules" .) }}{{ end -}}
{{- end -}}
{{- with $groups }}{{ $_ := set (ternary $loaded.standard $loaded.inConfig $isStandard) (base $path | trimSuffix ".yml") . }}{{ end -}}
{{- end -}}
{{- $_ := set . "defaultRules" $loaded -}}
{{- end -}}
{{- end -}}
