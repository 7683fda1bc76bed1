{{/*
Helm 4 uses server-side apply. That refuses to change a field that another client has written, and refuses a list in which a key
repeats.
*/}}

{{/* Whether the manifest has the number of pods of a component that may have an autoscaler. Arguments: root, component, name, own. */}}
{{- define "ringwood.hasReplicas" -}}
{{- $scaling := .own.autoscaling | default dict -}}
{{- $hasReplicas := not $scaling.enabled -}}
{{- if and $scaling.enabled $scaling.keepReplicas -}}
{{- $hasReplicas = true -}}
{{- /* Leaving the field out resets it to 1, unless Helm applies on the server and the autoscaler has taken the field over. */ -}}
{{- $present := lookup "apps/v1" (include "ringwood.scaledKind" .component) (include "ringwood.namespace" .root) .name -}}
{{- range ($present.metadata).managedFields -}}
{{- if and (eq .manager "helm") (eq .operation "Apply") }}{{ $hasReplicas = hasKey (dig "fieldsV1" "f:spec" dict .) "f:replicas" }}{{ end -}}
{{- end -}}
{{- end -}}
{{- if $hasReplicas }}yes{{ end -}}
{{- end -}}

{{/* That field, or nothing. The arguments are the same. */}}
{{- define "ringwood.replicas" -}}
{{- if include "ringwood.hasReplicas" . }}replicas: {{ .own.replicas }}{{ end -}}
{{- end -}}

{{/* The kind of the workload of such a component. */}}
{{- define "ringwood.scaledKind" -}}
{{- eq . "scraper" | ternary "StatefulSet" "Deployment" -}}
{{- end -}}

{{/*
The workloads whose number of pods the values set, if they exist: {statefulsets, deployments}. The upgrade Job returns that field to
Helm after `kubectl scale`.
*/}}
{{- define "ringwood.workloadsWithReplicas" -}}
{{- $full := include "ringwood.fullname" . -}}
{{- $names := dict "statefulsets" list "deployments" list -}}
{{- $deployments := list "certificates" "grafana" "kube-state-metrics" -}}
{{- if include "ringwood.metricsApis" . }}{{ $deployments = append $deployments "metrics-api" }}{{ end -}}
{{- range $plural, $ends := dict
  "statefulsets" (list "ingester" "store" (include "ringwood.alertmanagerSet" .))
  "deployments" $deployments -}}
{{- range $ends }}{{ $_ := set $names $plural (append (get $names $plural) (printf "%s-%s" $full .)) }}{{ end -}}
{{- end -}}
{{- range $component, $end := dict "querier" "" "scraper" (include "ringwood.scraperSet" .) "compactor" "compactor" "gateway" "gateway" -}}
{{- $name := list $full $end | compact | join "-" -}}
{{- if include "ringwood.hasReplicas" (dict "root" $ "component" $component "name" $name "own" (get $.Values $component | default dict)) -}}
{{- $plural := include "ringwood.scaledKind" $component | lower | printf "%ss" -}}
{{- $_ := set $names $plural (append (get $names $plural) $name) -}}
{{- end -}}
{{- end -}}
{{- toYaml $names -}}
{{- end -}}

{{/* Whether two items of a list have the same value in a field. The argument is the list of items and field. */}}
{{- define "ringwood.hasRepeats" -}}
{{- $keys := list -}}
{{- range first . }}{{ $keys = append $keys (get . (last $) | toString) }}{{ end -}}
{{- if ne (len $keys) (uniq $keys | len) }}yes{{ end -}}
{{- end -}}

{{/*
Whether the repeats in a list are to be removed. They stay while the workload has repeats in such a list, which only a client-side
apply can have written: if that removes one of two items with the same key, it removes both.
Arguments: items, field, key; object, with root and optionally the name and namespace of the workload.
*/}}
{{- define "ringwood.dropsRepeats" -}}
{{- $drops := include "ringwood.hasRepeats" (list .items .key) -}}
{{- if and $drops .object.name -}}
{{- range $kind := list "StatefulSet" "Deployment" "DaemonSet" -}}
{{- $namespace := $.object.namespace | default (include "ringwood.namespace" $.object.root) -}}
{{- $pod := lookup "apps/v1" $kind $namespace $.object.name | dig "spec" "template" "spec" dict -}}
{{- range append ($pod.containers | default list) $pod -}}
{{- if include "ringwood.hasRepeats" (list (get . $.field | default list) $.key) }}{{ $drops = "" }}{{ end -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- $drops -}}
{{- end -}}

{{/*
The variables of a container, of which the last one with a name counts. A replaced variable gets another name if a `$(NAME)` refers to
it, as in PATH=$(PATH):/opt. The argument is the list of the workload's object and the variables.
*/}}
{{- define "ringwood.env" -}}
{{- $env := last . | default list | deepCopy -}}
{{- if include "ringwood.dropsRepeats" (dict "object" (first .) "items" $env "field" "env" "key" "name") -}}
{{- $kept := list -}}
{{- range $index, $variable := $env -}}
{{- $reference := printf "$(%v)" $variable.name -}}
{{- $isReplaced := false -}}
{{- $readers := list -}}
{{- range slice $env (add1 $index) -}}
{{- if and (not $isReplaced) (contains $reference (toString .value)) }}{{ $readers = append $readers . }}{{ end -}}
{{- $isReplaced = or $isReplaced (eq .name $variable.name) -}}
{{- end -}}
{{- if and $isReplaced $readers -}}
{{- $_ := set $variable "name" (printf "REPLACED_%d_%v" $index $variable.name) -}}
{{- range $readers }}{{ $_ := set . "value" (replace $reference (printf "$(%s)" $variable.name) .value) }}{{ end -}}
{{- end -}}
{{- if or (not $isReplaced) $readers }}{{ $kept = append $kept $variable }}{{ end -}}
{{- end -}}
{{- $env = $kept -}}
{{- end -}}
{{- toYaml $env -}}
{{- end -}}

{{/* The hostAliases of a pod, with one item for each address. The argument is the list of the workload's object and the aliases. */}}
{{- define "ringwood.hostAliases" -}}
{{- $aliases := last . | default list -}}
{{- if include "ringwood.dropsRepeats" (dict "object" (first .) "items" $aliases "field" "hostAliases" "key" "ip") -}}
{{- $names := dict -}}
{{- $addresses := list -}}
{{- range $aliases -}}
{{- $addresses = append $addresses .ip -}}
{{- $_ := set $names .ip (concat (get $names .ip | default list) (.hostnames | default list)) -}}
{{- end -}}
{{- $aliases = list -}}
{{- range uniq $addresses }}{{ $aliases = append $aliases (dict "ip" . "hostnames" (get $names .)) }}{{ end -}}
{{- end -}}
{{- toYaml $aliases -}}
{{- end -}}
