{{/* The kinds of objects that kube-state-metrics reports. Names that it does not have are left out, because it would not start. */}}
{{- define "ringwood.collectors" -}}
{{- $theirs := get .Values "kube-state-metrics" | default dict -}}
{{- $groups := .Files.Get "known/collectors.yaml" | fromYaml -}}
{{- $known := list -}}
{{- range $groups.default }}{{ $known = concat $known . }}{{ end -}}
{{- $wanted := concat (kindIs "slice" $theirs.collectors | ternary $theirs.collectors $known) ($theirs.collectorsExtra | default list) -}}
{{- range $groups.further }}{{ $known = concat $known . }}{{ end -}}
{{- $collectors := list -}}
{{- range uniq $wanted }}{{ if and (has . $known) (not (has . ($theirs.collectorsExclude | default list))) }}{{ $collectors = append $collectors . }}{{ end }}{{ end -}}
{{- toYaml $collectors -}}
{{- end -}}

{{/* The variables of a container in node-exporter's pod. The argument is the list of its object and a map of further variables. */}}
{{- define "ringwood.exporterEnv" -}}
{{- $env := list (dict "name" "POD_IP" "valueFrom" (dict "fieldRef" (dict "fieldPath" "status.podIP"))) -}}
{{- range $name, $value := last . }}{{ $env = append $env (dict "name" $name "value" (kindIs "invalid" $value | ternary "" (toString $value))) }}{{ end -}}
{{- include "ringwood.env" (list (first .) $env) -}}
{{- end -}}

{{/* The level of Pod Security that the namespace of node-exporter enforces, if that refuses its pods. */}}
{{- define "ringwood.refusingLevel" -}}
{{- $namespace := (get .Values "prometheus-node-exporter" | default dict).namespaceOverride | default (include "ringwood.namespace" .) -}}
{{- $level := get (((lookup "v1" "Namespace" "" $namespace).metadata).labels | default dict) "pod-security.kubernetes.io/enforce" -}}
{{- if has $level (list "baseline" "restricted") }}{{ $level }}{{ end -}}
{{- end -}}
