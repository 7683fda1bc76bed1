{{/* The external label `cluster` of a cluster without a name: the UID of the namespace kube-system. */}}
{{- define "ringwood.defaultCluster" -}}
{{- if and .Values.defaultClusterLabel (not .Values.clusterName) -}}
{{- lookup "v1" "Namespace" "" "kube-system" | dig "metadata" "uid" "" -}}
{{- end -}}
{{- end -}}
