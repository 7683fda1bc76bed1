{{/* The label selector of the PrometheusRule objects. */}}
{{- define "ringwood.ruleLabels" -}}
{{- $spec := .Values.prometheus.prometheusSpec -}}
{{- $selector := include "ringwood.expand" (list . ($spec.ruleSelector | default dict)) | fromYaml -}}
{{- $labels := $selector.matchLabels -}}
{{- if and (not $labels) (not $selector.matchExpressions) $spec.ruleSelectorNilUsesHelmValues -}}
{{- $labels = dict "release" .Release.Name -}}
{{- end -}}
{{- $pairs := list -}}
{{- range $name, $value := $labels }}{{ $pairs = append $pairs (printf "%s=%s" $name $value) }}{{ end -}}
{{- range $selector.matchExpressions -}}
{{- $values := .values | default list | join "," -}}
{{- $forms := dict "In" (printf "%s in (%s)" .key $values) "NotIn" (printf "%s notin (%s)" .key $values) "Exists" .key "DoesNotExist" (printf "!%s" .key) -}}
{{- $pairs = append $pairs (get $forms .operator) -}}
{{- end -}}
{{- join "," $pairs -}}
{{- end -}}

{{/* A default alert with the changes of the values, or nothing if it is disabled. Arguments: root, rule. */}}
{{- define "ringwood.defaultAlert" -}}
{{- $values := .root.Values.defaultRules -}}
{{- $alert := .rule.alert -}}
{{- $group := "" -}}
{{- range $name, $pattern := .root.Files.Get "known/rule-groups.yaml" | fromYaml }}{{ if regexMatch $pattern $alert }}{{ $group = $name }}{{ end }}{{ end -}}
{{- if and (not (get ($values.disabled | default dict) $alert)) (include "ringwood.isOn" (get ($values.rules | default dict) $group)) -}}
{{- $custom := get (.root.Values.customRules | default dict) $alert | default dict -}}
{{- $changes := pick $custom "for" -}}
{{- range $key, $kind := dict "labels" "Labels" "annotations" "Annotations" -}}
{{- $ofGroup := get (get $values (printf "additionalRuleGroup%s" $kind) | default dict) $group | default dict -}}
{{- $_ := set $changes $key (merge (dict) $ofGroup (get $values (printf "additionalRule%s" $kind) | default dict)) -}}
{{- end -}}
{{- with $custom.severity }}{{ $_ := set $changes.labels "severity" . }}{{ end -}}
{{- with $values.keepFiringFor }}{{ $_ := set $changes "keep_firing_for" . }}{{ end -}}
{{- merge $changes .rule | toYaml -}}
{{- end -}}
{{- end -}}

{{/* Rule files by name. Those of the values come first, and a name that is taken gets a number. */}}
{{- define "ringwood.ruleFiles" -}}
{{- $all := list -}}
{{- range $name, $file := .Values.additionalPrometheusRulesMap }}{{ $all = append $all (dict "name" $name "groups" ($file).groups) }}{{ end -}}
{{- range .Values.additionalPrometheusRules }}{{ $all = append $all . }}{{ end -}}
{{- if include "ringwood.isOn" .Values.defaultRules.create -}}
{{- range $path, $text := .Files.Glob "rules/*.yml" -}}
{{- $groups := (toString $text | fromYaml).groups -}}
{{- range $group := $groups -}}
{{- $rules := list -}}
{{- range $rule := $group.rules -}}
{{- if $rule.alert }}{{ $rule = include "ringwood.defaultAlert" (dict "root" $ "rule" $rule) | fromYaml }}{{ end -}}
{{- with $rule }}{{ $rules = append $rules . }}{{ end -}}
{{- end -}}
{{- $_ := set $group "rules" $rules -}}
{{- end -}}
{{- $all = append $all (dict "name" (trimSuffix ".yml" (base $path)) "groups" $groups) -}}
{{- end -}}
{{- end -}}
{{- $files := dict -}}
{{- range $file := $all -}}
{{- $wanted := regexReplaceAll "[^A-Za-z0-9_.-]" (toString $file.name) "-" -}}
{{- $name := $wanted -}}
{{- range until (len $all) }}{{ if hasKey $files $name }}{{ $name = printf "%s-%d" $wanted (add . 2) }}{{ end }}{{ end -}}
{{- $_ := set $files $name (dict "groups" ($file.groups | default list)) -}}
{{- end -}}
{{- toYaml $files -}}
{{- end -}}
