{{/* The external label `cluster` of a cluster without a name: the UID of the namespace kube-system. */}}
{{- define "ringwood.defaultCluster" -}}
{{- if and .Values.defaultClusterLabel (not .Values.clusterName) -}}
{{- lookup "v1" "Namespace" "" "kube-system" | dig "metadata" "uid" "" -}}
{{- end -}}
{{- end -}}

{{/* A sentence if the name of Alertmanager's StatefulSet is too long. Its pods have a label with that name and a hash of up to ten characters. */}}
{{- define "ringwood.longName" -}}
{{- $name := printf "%s-alertmanager" (include "ringwood.fullname" .) -}}
{{- if and (include "ringwood.hasAlertmanager" .) (gt (len $name) 52) -}}
The StatefulSet {{ $name }} has a name of more than 52 characters, so Kubernetes may refuse its pods
{{- end -}}
{{- end -}}
