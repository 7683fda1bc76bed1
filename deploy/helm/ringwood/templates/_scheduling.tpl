{{/* What the pods of all components have in common. Each has its own values, and those that kube-prometheus-stack has for its counterpart. */}}

{{/* The values of the counterpart that concern pods. Arguments: root, component. */}}
{{- define "ringwood.counterpart" -}}
{{- $values := .root.Values -}}
{{- $others := dict
  "alertmanager" $values.alertmanager.alertmanagerSpec
  "grafana" dict
  "kube-state-metrics" (get $values "kube-state-metrics")
  "node-exporter" (get $values "prometheus-node-exporter") -}}
{{- $theirs := hasKey $others .component | ternary (get $others .component) $values.prometheus.prometheusSpec | default dict -}}
{{- pick $theirs "affinity" "dnsConfig" "dnsPolicy" "hostAliases" "imagePullSecrets" "nodeSelector" "podAnnotations" "podAntiAffinity" "podAntiAffinityTopologyKey" "podLabels" "podMetadata" "priorityClassName" "schedulerName" "tolerations" "topologySpreadConstraints" | toYaml -}}
{{- end -}}

{{/* The metadata of a pod. Arguments: root, component, own; optional: labels, checksum. */}}
{{- define "ringwood.podMetadata" -}}
{{- $theirs := include "ringwood.counterpart" . | fromYaml -}}
{{- $labels := include "ringwood.podLabels" . | fromYaml -}}
{{- range list .own.podLabels .labels $theirs.podLabels ($theirs.podMetadata).labels }}{{ $labels = merge $labels (. | default dict) }}{{ end -}}
{{- $annotations := dict -}}
{{- with .checksum }}{{ $_ := set $annotations "checksum/config" (sha256sum . | trunc 16) }}{{ end -}}
{{- range list .own.podAnnotations $theirs.podAnnotations ($theirs.podMetadata).annotations }}{{ $annotations = merge $annotations (. | default dict) }}{{ end -}}
labels:
  {{- toYaml $labels | nindent 2 }}
{{- with $annotations }}
annotations:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end -}}

{{/* Where a pod may run, and how it resolves names. Arguments: root, component, own; optional: spread, onAllNodes. */}}
{{- define "ringwood.scheduling" -}}
{{- $global := .root.Values.global -}}
{{- $theirs := include "ringwood.counterpart" . | fromYaml -}}
{{- $pod := dict -}}
{{- range list "priorityClassName" "schedulerName" "dnsPolicy" "dnsConfig" "hostAliases" "affinity" -}}
{{- $_ := set $pod . (get $.own . | default (get $theirs .)) -}}
{{- end -}}
{{- $_ := set $pod "hostAliases" (include "ringwood.hostAliases" (list . $pod.hostAliases) | fromYamlArray) -}}
{{- $secrets := list -}}
{{- range concat ($global.imagePullSecrets | default list) ($theirs.imagePullSecrets | default list) ((.own.image).pullSecrets | default list) -}}
{{- $secrets = append $secrets (kindIs "map" . | ternary . (dict "name" .)) -}}
{{- end -}}
{{- $_ := set $pod "imagePullSecrets" (uniq $secrets) -}}
{{- if .onAllNodes }}{{ $global = dict }}{{ end -}}
{{- $_ := set $pod "nodeSelector" (merge (dict) (.own.nodeSelector | default $theirs.nodeSelector | default dict) ($global.nodeSelector | default dict)) -}}
{{- $_ := set $pod "tolerations" (concat (.own.tolerations | default list) ($theirs.tolerations | default list) ($global.tolerations | default list) | uniq) -}}
{{- $selector := dict "matchLabels" (include "ringwood.selector" . | fromYaml) -}}
{{- $constraints := list -}}
{{- /* Their selectors are for pods that do not exist here. */ -}}
{{- range $theirs.topologySpreadConstraints }}{{ $constraints = append $constraints (set . "labelSelector" $selector) }}{{ end -}}
{{- if .spread -}}
{{- $_ := set $pod "affinity" (include "ringwood.apart" (dict "affinity" $pod.affinity "theirs" $theirs "selector" $selector) | fromYaml) -}}
{{- /* No constraint names zones: the scheduler skips all constraints for a node that lacks the label of one. */ -}}
{{- $constraints = $constraints | default (list (dict "maxSkew" 1 "topologyKey" "kubernetes.io/hostname" "whenUnsatisfiable" "ScheduleAnyway" "labelSelector" $selector)) -}}
{{- end -}}
{{- if or .spread .own.topologySpreadConstraints -}}
{{- $_ := set $pod "topologySpreadConstraints" (.own.topologySpreadConstraints | default $constraints) -}}
{{- end -}}
{{- range $key, $value := $pod }}
{{- with $value }}
{{ dict $key . | toYaml }}
{{- end }}
{{- end }}
{{- end -}}

{{/* An affinity that also keeps the pods of a component in different zones and on different nodes. Arguments: affinity, theirs, selector. */}}
{{- define "ringwood.apart" -}}
{{- $affinity := deepCopy (.affinity | default dict) -}}
{{- $anti := $affinity.podAntiAffinity | default dict -}}
{{- $key := .theirs.podAntiAffinityTopologyKey | default "kubernetes.io/hostname" -}}
{{- $preferred := $anti.preferredDuringSchedulingIgnoredDuringExecution | default list -}}
{{- range $topology, $weight := merge (dict "topology.kubernetes.io/zone" 100 "kubernetes.io/hostname" 50) (dict $key 100) -}}
{{- $preferred = append $preferred (dict "weight" $weight "podAffinityTerm" (dict "topologyKey" $topology "labelSelector" $.selector)) -}}
{{- end -}}
{{- $_ := set $anti "preferredDuringSchedulingIgnoredDuringExecution" $preferred -}}
{{- if eq (toString .theirs.podAntiAffinity) "hard" -}}
{{- $required := $anti.requiredDuringSchedulingIgnoredDuringExecution | default list -}}
{{- $_ := set $anti "requiredDuringSchedulingIgnoredDuringExecution" (append $required (dict "topologyKey" $key "labelSelector" .selector)) -}}
{{- end -}}
{{- set $affinity "podAntiAffinity" $anti | toYaml -}}
{{- end -}}

{{/*
The resources of a container: its own if they were changed, otherwise those of its counterpart.
Arguments: own, theirs, and the cpu and memory that values.yaml requests.
*/}}
{{- define "ringwood.resources" -}}
{{- $isDefault := deepEqual (.own | default dict) (dict "requests" (dict "cpu" .cpu "memory" .memory)) -}}
{{- and $isDefault .theirs | default .own | default dict | toYaml -}}
{{- end -}}

{{/* The YAML of resources without null quantities. The API server drops those from the operator's objects, but reads them as 0 in a pod. */}}
{{- define "ringwood.withoutNulls" -}}
{{- regexReplaceAll `\n +\S+: null` . "" -}}
{{- end -}}

{{/*
The resources of a Ringwood process, with a memory limit. Without one, each process would plan with the memory of its node.
Arguments: own, resources.
*/}}
{{- define "ringwood.withMemoryLimit" -}}
{{- $resources := deepCopy (.resources | default dict) -}}
{{- $limits := $resources.limits | default dict -}}
{{- /* Kubernetes would take the limit for a missing request, and the budget of a flag may exceed it. */ -}}
{{- $request := ($resources.requests).memory -}}
{{- $hasFlag := regexMatch `(?i)(--|RINGWOOD_)(storage.)?memory.limit` (toJson (list .own.extraArgs .own.extraEnv)) -}}
{{- if and $request (not $limits.memory) (not $hasFlag) -}}
{{- $mebibytes := div (mul 3 (include "ringwood.bytes" $request)) 1048576 | max 2048 -}}
{{- $limit := mod $mebibytes 1024 | empty | ternary (printf "%dGi" (div $mebibytes 1024)) (printf "%dMi" $mebibytes) -}}
{{- $_ := set $resources "limits" (set $limits "memory" $limit) -}}
{{- end -}}
{{- toYaml $resources -}}
{{- end -}}

{{- define "ringwood.ingesterResources" -}}
{{- include "ringwood.resources" (dict "own" .Values.ingester.resources "theirs" .Values.prometheus.prometheusSpec.resources "cpu" "200m" "memory" "768Mi") -}}
{{- end -}}

{{- define "ringwood.nodeExporterResources" -}}
{{- include "ringwood.resources" (dict "own" .Values.nodeExporter.resources "theirs" (get .Values "prometheus-node-exporter" | default dict).resources "cpu" "20m" "memory" "32Mi") -}}
{{- end -}}

{{- define "ringwood.stateMetricsResources" -}}
{{- include "ringwood.resources" (dict "own" .Values.kubeStateMetrics.resources "theirs" (get .Values "kube-state-metrics" | default dict).resources "cpu" "20m" "memory" "64Mi") -}}
{{- end -}}

{{/* Volumes and mounts of the values, with another name where the chart has taken theirs: {volumes, mounts}. Arguments: volumes, mounts, taken. */}}
{{- define "ringwood.renameVolumes" -}}
{{- $lists := dict "volumes" (deepCopy (.volumes | default list)) "mounts" (deepCopy (.mounts | default list)) -}}
{{- /* A mount without a volume in the values means that of the chart. */ -}}
{{- range $volume := $lists.volumes -}}
{{- if has $volume.name $.taken -}}
{{- $name := $volume.name -}}
{{- range append $lists.mounts $volume }}{{ if eq .name $name }}{{ $_ := set . "name" (printf "values-%s" $name) }}{{ end }}{{ end -}}
{{- end -}}
{{- end -}}
{{- toYaml $lists -}}
{{- end -}}

{{/* Whether one of these mounts is at /tmp, where it replaces that of the chart. */}}
{{- define "ringwood.mountsTmp" -}}
{{- range . }}{{ if eq (clean (toString .mountPath)) "/tmp" }}yes{{ end }}{{ end -}}
{{- end -}}

{{/* Volumes for Secrets and ConfigMaps, each in a folder …/secrets/NAME or …/configmaps/NAME: {volumes, mounts}. Arguments: paths, volumes, mounts. */}}
{{- define "ringwood.mountFolders" -}}
{{- $volumes := .volumes | default list -}}
{{- $mounts := .mounts | default list -}}
{{- range $path := uniq .paths -}}
{{- $name := printf "files-%s" (sha256sum $path | trunc 8) -}}
{{- $source := eq (base (dir $path)) "secrets" | ternary (dict "secret" (dict "secretName" (base $path))) (dict "configMap" (dict "name" (base $path))) -}}
{{- $volumes = append $volumes (set $source "name" $name) -}}
{{- $mounts = append $mounts (dict "name" $name "mountPath" $path "readOnly" true) -}}
{{- end -}}
{{- dict "volumes" $volumes "mounts" $mounts | toYaml -}}
{{- end -}}
