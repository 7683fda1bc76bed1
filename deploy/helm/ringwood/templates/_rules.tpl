{{/* The label selector of the PrometheusRule objects. */}}
{{- define "ringwood.ruleLabels" -}}
{{- $spec := .Values.prometheus.prometheusSpec -}}
{{- $selector := include "ringwood.expand" (list . ($spec.ruleSelector | default dict)) | fromYaml -}}
{{- include "ringwood.selectorText" $selector | default (and $spec.ruleSelectorNilUsesHelmValues (printf "release=%s" (.Values.edge.exportersOf | default .Release.Name))) | default "" -}}
{{- end -}}

{{/* A label selector as the API server takes it in a query. */}}
{{- define "ringwood.selectorText" -}}
{{- $pairs := list -}}
{{- range $name, $value := .matchLabels }}{{ $pairs = append $pairs (printf "%s=%v" $name $value) }}{{ end -}}
{{- range .matchExpressions -}}
{{- $values := .values | default list | join "," -}}
{{- $forms := dict "In" (printf "%s in (%s)" .key $values) "NotIn" (printf "%s notin (%s)" .key $values) "Exists" .key "DoesNotExist" (printf "!%s" .key) -}}
{{- $pairs = append $pairs (get $forms .operator) -}}
{{- end -}}
{{- join "," $pairs -}}
{{- end -}}

{{/* Removes empty and unknown fields, as for a PrometheusRule. The argument is the list of a map and the known names. */}}
{{- define "ringwood.keepFields" -}}
{{- range $name, $value := first . }}{{ if or (not (has $name (rest $))) (eq (toString $value) "") }}{{ $_ := unset (first $) $name }}{{ end }}{{ end -}}
{{- end -}}

{{/*
The field `enforced_namespace` of a rule file of the values, or nothing. In kube-prometheus-stack such a file is a PrometheusRule in the
namespace of the release, whose name ends with that of the file. Arguments: root, name.
*/}}
{{- define "ringwood.enforcedNamespace" -}}
{{- $spec := (include "ringwood.resource" .root | fromYaml).spec -}}
{{- $namespace := include "ringwood.namespace" .root -}}
{{- $excluded := list -}}
{{- range $spec.excludedFromEnforcement }}{{ if and (eq (toString .resource) "prometheusrules") (eq (toString .namespace) $namespace) }}{{ $excluded = append $excluded (.name | default "") }}{{ end }}{{ end -}}
{{- range $spec.prometheusRulesExcludedFromEnforce }}{{ if and .ruleName (eq (toString .ruleNamespace) $namespace) }}{{ $excluded = append $excluded .ruleName }}{{ end }}{{ end -}}
{{- $label := $spec.enforcedNamespaceLabel -}}
{{- range $excluded }}{{ if or (not .) (hasSuffix (printf "-%v" $.name) (printf "-%v" .)) }}{{ $label = "" }}{{ end }}{{ end -}}
{{- with $label }}{{ dict "label" . "namespace" $namespace | toYaml }}{{ end -}}
{{- end -}}

{{/* Rule files by name. Those of the values come first, and a name that is taken gets a number. */}}
{{- define "ringwood.ruleFiles" -}}
{{- $all := list -}}
{{- range $name, $file := .Values.additionalPrometheusRulesMap }}{{ $all = append $all (dict "name" $name "groups" ($file).groups) }}{{ end -}}
{{- range .Values.additionalPrometheusRules }}{{ $all = append $all . }}{{ end -}}
{{- $all = deepCopy $all -}}
{{- range $all -}}
{{- range .groups -}}
{{- include "ringwood.keepFields" (list . "name" "interval" "query_offset" "limit" "labels" "rules") -}}
{{- range .rules }}{{ include "ringwood.keepFields" (list . "record" "alert" "expr" "for" "keep_firing_for" "labels" "annotations") }}{{ end -}}
{{- end -}}
{{- end -}}
{{- include "ringwood.loadDefaultRules" . -}}
{{- range $name, $groups := .defaultRules.inConfig }}{{ $all = append $all (dict "name" $name "groups" $groups "isDefault" true) }}{{ end -}}
{{- $files := dict -}}
{{- range $file := $all -}}
{{- $wanted := regexReplaceAll "[^A-Za-z0-9_.-]" (toString $file.name) "-" -}}
{{- $name := $wanted -}}
{{- range until (len $all) }}{{ if hasKey $files $name }}{{ $name = printf "%s-%d" $wanted (add . 2) }}{{ end }}{{ end -}}
{{- if $file.isDefault }}{{ $_ := set $.defaultRules "namesInConfig" (append ($.defaultRules.namesInConfig | default list) $name | uniq) }}{{ end -}}
{{- $_ := set $files $name (dict "groups" ($file.groups | default list)) -}}
{{- if not $file.isDefault -}}
{{- with include "ringwood.enforcedNamespace" (dict "root" $ "name" $file.name) }}{{ $_ := set (get $files $name) "enforced_namespace" (fromYaml .) }}{{ end -}}
{{- end -}}
{{- end -}}
{{- toYaml $files -}}
{{- end -}}
