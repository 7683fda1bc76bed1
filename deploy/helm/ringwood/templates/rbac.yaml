{{- $name := include "ringwood.fullname" . }}
{{- $account := dict "kind" "ServiceAccount" "name" (include "ringwood.serviceAccountName" .) "namespace" (include "ringwood.namespace" .) }}
{{- $scraper := merge (dict "name" (include "ringwood.scraperAccountName" .)) $account }}
{{- $object := dict "root" . "component" "access" "name" $name }}
{{- $clusterName := printf "%s-%s" (include "ringwood.namespace" .) $name }}
{{- if (include "ringwood.account" . | fromYaml).create }}
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "ringwood.metadata" (merge (dict "name" (include "ringwood.serviceAccountName" .)) $object) | nindent 2 }}
  {{- with include "ringwood.accountAnnotations" . | fromYaml }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "ringwood.metadata" (merge (dict "name" $scraper.name) $object) | nindent 2 }}
  {{- /* In kube-prometheus-stack, this identity is also that for the discovery of a cloud's machines. */}}
  {{- with (.Values.prometheus.serviceAccount | default dict).annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
---
{{- end }}
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $clusterName }}
  labels:
    {{- include "ringwood.labels" $object | nindent 4 }}
rules:
  - apiGroups: [""]
    resources: [nodes, services, endpoints, pods, namespaces]
    verbs: [get, list, watch]
  - apiGroups: [""]
    resources: [nodes/metrics]
    verbs: [get]
  - apiGroups: [discovery.k8s.io]
    resources: [endpointslices]
    verbs: [get, list, watch]
  - apiGroups: [networking.k8s.io]
    resources: [ingresses]
    verbs: [get, list, watch]
  - apiGroups: [monitoring.coreos.com]
    resources: [prometheuses, servicemonitors, podmonitors, probes, scrapeconfigs{{ if eq .Values.mode "edge" }}, prometheusrules, alertmanagerconfigs{{ end }}]
    verbs: [get, list, watch]
  - apiGroups: [""]
    resources: [events]
    verbs: [create]
  {{- if (.Values.crds | default dict).enabled }}
  - apiGroups: [apiextensions.k8s.io]
    resources: [customresourcedefinitions]
    verbs: [create]
  {{- end }}
  {{- if eq (toString .Values.platform) "eks" }}
  - apiGroups: [metrics.eks.amazonaws.com]
    resources: [kcm/metrics, ksh/metrics]
    verbs: [get]
  {{- end }}
  - nonResourceURLs: [/metrics, /metrics/cadvisor, /metrics/probes]
    verbs: [get]
  {{- range .Values.prometheus.additionalRulesForClusterRole }}
  - {{ toJson . }}
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $clusterName }}
  labels:
    {{- include "ringwood.labels" $object | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ $clusterName }}}
subjects:
  - {{ $scraper | toJson }}
{{- if .Values.scraper.readSecrets }}
{{- $reader := merge (dict "name" (printf "%s-secret-reader" $name)) $object }}
---
# Targets get the token of the scrapers' account. So another account reads the Secrets that monitors refer to.
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "ringwood.metadata" $reader | nindent 2 }}
---
# Kubernetes fills in the token. A short-lived token is available only for the account of the pod itself.
apiVersion: v1
kind: Secret
type: kubernetes.io/service-account-token
metadata:
  {{- $annotations := dict "kubernetes.io/service-account.name" $reader.name }}
  {{- include "ringwood.metadata" (merge (dict "extra" (dict "annotations" $annotations)) $reader) | nindent 2 }}
---
{{- $rule := dict "apiGroups" (list "") "resources" (list "secrets" "configmaps") "verbs" (list "get" "list" "watch") }}
{{ include "ringwood.clusterRights" (merge (dict "rules" (list $rule)) $reader) }}
{{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $clusterName }}-rules
  labels:
    {{- include "ringwood.labels" $object | nindent 4 }}
rules:
  - apiGroups: [monitoring.coreos.com]
    resources: [prometheusrules]
    verbs: [get, list, watch]
  # An invalid PrometheusRule gets an event.
  - apiGroups: [""]
    resources: [events]
    verbs: [create]
  # A process reads the zone of its node.
  - apiGroups: [""]
    resources: [nodes]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $clusterName }}-rules
  labels:
    {{- include "ringwood.labels" $object | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ $clusterName }}-rules}
subjects:
  - {{ $account | toJson }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  {{- include "ringwood.metadata" $object | nindent 2 }}
rules:
  # Ingesters read the number of shards, and a pod that stops asks whether it was removed by scaling down.
  - apiGroups: [apps]
    resources: [statefulsets]
    verbs: [get, list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  {{- include "ringwood.metadata" $object | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}}
subjects:
  - {{ $account | toJson }}
