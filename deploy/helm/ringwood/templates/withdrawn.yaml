{{- /*
Refuses values that the chart has removed, and values that lack its defaults. The former defaults of removed values pass,
because `--reuse-values` keeps them. Helm renders files in reverse alphabetical order, so these messages come before the errors
that such values cause elsewhere.
*/ -}}
{{- $found := list -}}
{{- range $key, $value := pick .Values.AsMap "installedWith" "earlierRelease" -}}
{{- if $value }}{{ $found = append $found (printf "%s was removed, because every release has the same defaults. Set the values that keep this release's choices, and remove it" $key) }}{{ end -}}
{{- end -}}
{{- if ne (.Values.ipFamily | default "IPv4" | toString) "IPv4" -}}
{{- $found = append $found "ipFamily was removed, because the chart works with IPv4 and with IPv6. Remove it" -}}
{{- end -}}
{{- if ne (.Values.defaultRules.alerts | default "standard" | toString) "standard" -}}
{{- $found = append $found "defaultRules.alerts was removed, because the chart has only the alerts of kube-prometheus-stack. Give routes and silences their names, and remove it" -}}
{{- end -}}
{{- $successors := .Files.Get "known/removed-alerts.yaml" | fromYaml -}}
{{- range $path, $alerts := dict "defaultRules.disabled" .Values.defaultRules.disabled "customRules" .Values.customRules -}}
{{- range $alert, $_ := $alerts -}}
{{- if hasKey $successors $alert -}}
{{- $names := get $successors $alert | join " and " -}}
{{- $found = append $found (printf "%s.%s names an alert that was removed. %s" $path $alert (empty $names | ternary "Remove it" (printf "Use %s" $names))) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- if not (.Values.import).attempt -}}
{{- $found = append $found "The values lack defaults of this chart, such as import.attempt. Use --reset-then-reuse-values instead of --reuse-values" -}}
{{- end -}}
{{- with $found }}{{ fail (printf "%s.\nThe steps are in CHANGELOG.md#upgrade-the-chart" (join ".\n" .)) }}{{ end -}}
