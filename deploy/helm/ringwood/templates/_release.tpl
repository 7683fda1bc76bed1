{{/*
The first generation of this chart applied fewer values. A release that it installed is an "earlier release": it keeps its claims and
its data source, and gets warnings where a new release is refused. The ConfigMap of the monitors records the generation.
*/}}

{{/* The recorded generation: 1, 2, "none" if there is no record, or empty if Helm can't see the release. It is looked up once. */}}
{{- define "ringwood.recordedGeneration" -}}
{{- if not (hasKey . "recordedGeneration") -}}
{{- $found := and .Release.IsUpgrade (lookup "v1" "ConfigMap" (include "ringwood.namespace" .) (printf "%s-monitors" (include "ringwood.fullname" .))) -}}
{{- $_ := set . "recordedGeneration" (and $found (dig "metadata" "annotations" "ringwood/installed-by-generation" "none" $found) | default "") -}}
{{- end -}}
{{- .recordedGeneration -}}
{{- end -}}

{{- define "ringwood.isEarlier" -}}
{{- if or .Values.earlierRelease (and .Release.IsUpgrade (ne (include "ringwood.recordedGeneration" .) "2") (not (include "ringwood.installedWith" .))) }}yes{{ end -}}
{{- end -}}

{{/* Whether this upgrade replaces the first generation. */}}
{{- define "ringwood.leavesFirstGeneration" -}}
{{- if and .Release.IsUpgrade (has (include "ringwood.recordedGeneration" .) (list "" "none")) (not (include "ringwood.installedWith" .)) }}yes{{ end -}}
{{- end -}}

{{/*
Whether a part runs that kube-prometheus-stack has by default. An earlier release gets it only if it has values for it.
Arguments: root, enabled, configured.
*/}}
{{- define "ringwood.inherits" -}}
{{- if kindIs "bool" .enabled }}{{ if .enabled }}yes{{ end -}}
{{- else if or .configured (not (include "ringwood.isEarlier" .root)) }}yes{{ end -}}
{{- end -}}

{{/*
The external label `cluster` of a cluster without a name: the UID of the namespace kube-system. A release that was installed without
it does not get it, because that would change the labels of its alerts and of the series that it sends.
*/}}
{{- define "ringwood.defaultCluster" -}}
{{- if and .Values.defaultClusterLabel (not .Values.clusterName) -}}
{{- $namespace := include "ringwood.namespace" . -}}
{{- $name := printf "%s-config" (include "ringwood.fullname" .) -}}
{{- $config := lookup "v1" "ConfigMap" $namespace $name | dig "data" "prometheus.yml" "" -}}
{{- $config = $config | default (lookup "v1" "Secret" $namespace $name | dig "data" "prometheus.yml" "" | b64dec) -}}
{{- if or (not $config) (((fromYaml $config).global).external_labels).cluster -}}
{{- lookup "v1" "Namespace" "" "kube-system" | dig "metadata" "uid" "" -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/*
Which chart installed the release: "current", "previous" (one without this record), or "unknown" if Helm can't see the cluster, as
under Argo CD, and the value installedWith is not set. "current" is 0.3 or later, and only such a release has the defaults of 0.3.
It is looked up once.
*/}}
{{- define "ringwood.origin" -}}
{{- if not (hasKey . "origin") -}}
{{- $namespace := include "ringwood.namespace" . -}}
{{- $record := lookup "v1" "ConfigMap" $namespace (printf "%s-monitors" (include "ringwood.fullname" .)) -}}
{{- $origin := "unknown" -}}
{{- $new := .Values.installedWith | default "0.5" | toString -}}
{{- if $record -}}
{{- $origin = dig "metadata" "annotations" "ringwood/origin" "previous" $record -}}
{{- /* Every namespace has this ConfigMap. With --create-namespace, the namespace does not exist yet. */ -}}
{{- else if or (lookup "v1" "ConfigMap" $namespace "kube-root-ca.crt") (and .Values.defaultClusterLabel (lookup "v1" "Namespace" "" "kube-system")) -}}
{{- $origin = or .Release.IsUpgrade .Values.earlierRelease | empty | ternary "current" "previous" -}}
{{- else if .Values.installedWith -}}
{{- $origin = "current" -}}
{{- end -}}
{{- $version := and (not $record) (eq $origin "current") | ternary $new (dig "metadata" "annotations" "ringwood/installed-with" "" $record) -}}
{{- $_ := set . "installedWith" $version -}}
{{- $_ := set . "origin" $origin -}}
{{- end -}}
{{- .origin -}}
{{- end -}}

{{/* The version of the chart that installed the release, or nothing if that is unknown or before 0.4. Later defaults depend on it. */}}
{{- define "ringwood.installedWith" -}}
{{- $_ := include "ringwood.origin" . -}}
{{- .installedWith -}}
{{- end -}}

{{/* A sentence if the name of Alertmanager's StatefulSet is too long. Its pods have a label with that name and a hash of up to ten characters. */}}
{{- define "ringwood.longName" -}}
{{- $name := printf "%s-alertmanager" (include "ringwood.fullname" .) -}}
{{- if and (include "ringwood.hasAlertmanager" .) (gt (len $name) 52) -}}
The StatefulSet {{ $name }} has a name of more than 52 characters, so Kubernetes may refuse its pods
{{- end -}}
{{- end -}}
