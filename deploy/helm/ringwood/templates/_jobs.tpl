{{/* Settings for servers that accept the token of the service account. */}}
{{- define "ringwood.withToken" -}}
scheme: https
tls_config:
  ca_file: /var/run/secrets/kubernetes.io/serviceaccount/ca.crt
  insecure_skip_verify: true
authorization:
  credentials_file: /var/run/secrets/kubernetes.io/serviceaccount/token
{{- end -}}

{{/* Labels of a pod's target. */}}
{{- define "ringwood.podLabels" -}}
- {source_labels: [__meta_kubernetes_namespace], target_label: namespace}
- {source_labels: [__meta_kubernetes_pod_name], target_label: pod}
- {source_labels: [__meta_kubernetes_pod_container_name], target_label: container}
- {source_labels: [__meta_kubernetes_pod_node_name], target_label: node}
{{- end -}}

{{/* The jobs for the cluster itself. Jobs and labels have the names of kube-prometheus, for which dashboards and rules exist. */}}
{{- define "ringwood.jobs" -}}
{{- $release := printf "app.kubernetes.io/name=%s,app.kubernetes.io/instance=%s" (include "ringwood.name" .) .Release.Name -}}
{{- $namespace := include "ringwood.namespace" . -}}
- job_name: ringwood
  kubernetes_sd_configs:
    - role: pod
      namespaces: {names: [{{ $namespace }}]}
      selectors: [{role: pod, label: {{ printf "%s,app.kubernetes.io/component in (ingester, scraper, querier, gateway)" $release | quote }}}]
  relabel_configs:
    - {source_labels: [__meta_kubernetes_pod_container_port_name], regex: http-web, action: keep}
    - {source_labels: [__meta_kubernetes_pod_label_app_kubernetes_io_component], target_label: component}
    {{- with include "ringwood.routePrefix" . }}
    - {source_labels: [component], regex: querier, target_label: __metrics_path__, replacement: {{ . }}/metrics}
    {{- end }}
    {{- include "ringwood.podLabels" . | nindent 4 }}
{{- if .Values.kubelet.enabled }}
{{- range $job, $path := dict "kubelet" "/metrics" "kubelet-cadvisor" "/metrics/cadvisor" "kubelet-probes" "/metrics/probes" }}
- job_name: {{ $job }}
  metrics_path: {{ $path }}
  honor_labels: true
  {{- include "ringwood.withToken" $ | nindent 2 }}
  kubernetes_sd_configs: [{role: node}]
  relabel_configs:
    - {target_label: job, replacement: kubelet}
    - {source_labels: [__address__], target_label: instance}
    - {source_labels: [__metrics_path__], target_label: metrics_path}
    - {source_labels: [__meta_kubernetes_node_name], target_label: node}
    - {target_label: namespace, replacement: kube-system}
    - {target_label: service, replacement: kubelet}
    - {target_label: endpoint, replacement: https-metrics}
  {{- if eq $job "kubelet-cadvisor" }}
  metric_relabel_configs:
    # Series that no bundled dashboard uses.
    - {source_labels: [__name__], regex: "container_(network_(tcp|udp)6?_usage_total|tasks_state|cpu_load_average_10s|memory_failures_total)", action: drop}
  {{- end }}
{{- end }}
{{- end }}
{{- if .Values.kubeApiServer.enabled }}
- job_name: apiserver
  {{- include "ringwood.withToken" . | nindent 2 }}
  kubernetes_sd_configs:
    - role: endpointslice
      namespaces: {names: [default]}
  relabel_configs:
    - {source_labels: [__meta_kubernetes_service_name, __meta_kubernetes_endpointslice_port_name], regex: kubernetes;https, action: keep}
    - {source_labels: [__meta_kubernetes_namespace], target_label: namespace}
    - {source_labels: [__meta_kubernetes_service_name], target_label: service}
    - {target_label: endpoint, replacement: https}
  {{- with (.Values.kubeApiServer.serviceMonitor | default dict).metricRelabelings }}
  metric_relabel_configs:
    {{- include "ringwood.relabelings" . | nindent 4 }}
  {{- end }}
{{- end }}
{{- if .Values.coreDns.enabled }}
- job_name: coredns
  kubernetes_sd_configs:
    - role: pod
      namespaces: {names: [kube-system]}
      selectors: [{role: pod, label: k8s-app=kube-dns}]
  relabel_configs:
    - {source_labels: [__meta_kubernetes_pod_container_port_name], regex: metrics, action: keep}
    {{- include "ringwood.podLabels" . | nindent 4 }}
{{- end }}
{{- $parts := list
  (dict "values" .Values.kubeControllerManager "job" "kube-controller-manager" "label" "component=kube-controller-manager" "port" 10257 "secure" true "eks" "kcm")
  (dict "values" .Values.kubeScheduler "job" "kube-scheduler" "label" "component=kube-scheduler" "port" 10259 "secure" true "eks" "ksh")
  (dict "values" .Values.kubeEtcd "job" "kube-etcd" "label" "component=etcd" "port" 2381 "secure" false)
  (dict "values" .Values.kubeProxy "job" "kube-proxy" "label" "k8s-app=kube-proxy" "port" 10249 "secure" false) }}
{{- range $parts }}
{{- if and .values.enabled .eks (eq (toString $.Values.platform) "eks") }}
- job_name: {{ .job }}
  metrics_path: /apis/metrics.eks.amazonaws.com/v1/{{ .eks }}/container/metrics
  {{- include "ringwood.withToken" $ | nindent 2 }}
  kubernetes_sd_configs:
    - role: endpointslice
      namespaces: {names: [default]}
  relabel_configs:
    - {source_labels: [__meta_kubernetes_service_name, __meta_kubernetes_endpointslice_port_name], regex: kubernetes;https, action: keep}
{{- else if .values.enabled }}
- job_name: {{ .job }}
  {{- if .secure }}
  {{- include "ringwood.withToken" $ | nindent 2 }}
  {{- end }}
  kubernetes_sd_configs:
    - role: pod
      namespaces: {names: [kube-system]}
      selectors: [{role: pod, label: {{ .label }}}]
  relabel_configs:
    # One target for each pod, whatever ports its containers declare.
    - {source_labels: [__meta_kubernetes_pod_ip], regex: "(.+)", target_label: __address__, replacement: {{ printf "${1}:%d" (int .port) | quote }}}
    - {source_labels: [__meta_kubernetes_pod_ip], regex: "(.*:.*)", target_label: __address__, replacement: {{ printf "[${1}]:%d" (int .port) | quote }}}
    {{- include "ringwood.podLabels" $ | nindent 4 }}
{{- end }}
{{- end }}
{{- if .Values.nodeExporter.enabled }}
- job_name: node-exporter
  kubernetes_sd_configs:
    - role: pod
      namespaces: {names: [{{ $namespace }}]}
      selectors: [{role: pod, label: {{ printf "%s,app.kubernetes.io/component=node-exporter" $release | quote }}}]
  relabel_configs:
    {{- include "ringwood.podLabels" . | nindent 4 }}
{{- end }}
{{- if .Values.kubeStateMetrics.enabled }}
- job_name: kube-state-metrics
  honor_labels: true
  kubernetes_sd_configs:
    - role: pod
      namespaces: {names: [{{ $namespace }}]}
      selectors: [{role: pod, label: {{ printf "%s,app.kubernetes.io/component=kube-state-metrics" $release | quote }}}]
  relabel_configs:
    - {source_labels: [__meta_kubernetes_pod_container_port_name], regex: http, action: keep}
{{- end }}
{{- end -}}
