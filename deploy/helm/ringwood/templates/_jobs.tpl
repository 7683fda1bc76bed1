{{/* The jobs for the cluster itself. Jobs and labels have the names of kube-prometheus, for which dashboards and rules exist. */}}

{{/* Settings for servers that accept the token of the service account. The argument is the monitor's values. */}}
{{- define "ringwood.withToken" -}}
scheme: https
tls_config:
  ca_file: {{ .caFile | default "/var/run/secrets/kubernetes.io/serviceaccount/ca.crt" | quote }}
  insecure_skip_verify: {{ kindIs "bool" .insecureSkipVerify | ternary .insecureSkipVerify (empty .caFile) }}
  {{- range $key, $value := pick . "serverName" "certFile" "keyFile" }}
  {{- with $value }}
  {{ snakecase $key }}: {{ quote . }}
  {{- end }}
  {{- end }}
authorization:
  credentials_file: /var/run/secrets/kubernetes.io/serviceaccount/token
{{- end -}}

{{/*
The targets of pods. Arguments: namespace, selector; optional: isBare. Further arguments choose the port:
- portName: the one that a container declares with this name.
- port and container: this number, whatever the pod declares. The label `container` gets that name.
- all three: the one with this name, and this number if the pod declares it or has that container.
*/}}
{{- define "ringwood.podTargets" -}}
kubernetes_sd_configs:
  - role: pod
    namespaces: {names: [{{ quote .namespace }}]}
    selectors: [{role: pod, label: {{ quote .selector }}}]
relabel_configs:
  - {source_labels: [__meta_kubernetes_pod_phase], regex: (Failed|Succeeded), action: drop}
  {{- if .port }}
  - {source_labels: [__meta_kubernetes_pod_container_init], regex: "true", action: drop}
  - {source_labels: [__meta_kubernetes_pod_ip], target_label: __tmp_host}
  {{- if .portName }}
  - source_labels: [__meta_kubernetes_pod_container_name, __meta_kubernetes_pod_container_port_name, __meta_kubernetes_pod_container_port_number]
    regex: {{ printf "%s;.*|.*;%s;.*|.*;%d" .container .portName (int .port) | quote }}
    action: keep
  - {source_labels: [__meta_kubernetes_pod_container_port_name], regex: {{ quote .portName }}, target_label: __tmp_host, replacement: ""}
  {{- end }}
  - {source_labels: [__tmp_host], regex: "(.+)", target_label: __address__, replacement: {{ printf "${1}:%d" (int .port) | quote }}}
  - {source_labels: [__tmp_host], regex: "(.*:.*)", target_label: __address__, replacement: {{ printf "[${1}]:%d" (int .port) | quote }}}
  - {regex: __tmp_host, action: labeldrop}
  {{- else }}
  - {source_labels: [__meta_kubernetes_pod_container_port_name], regex: {{ quote .portName }}, action: keep}
  {{- end }}
  {{- if not .isBare }}
  - {source_labels: [__meta_kubernetes_namespace], target_label: namespace}
  - {source_labels: [__meta_kubernetes_pod_name], target_label: pod}
  {{- if .portName }}
  - {source_labels: [__meta_kubernetes_pod_container_name], target_label: container}
  {{- else }}
  # With the name of each container, a pod with a sidecar would be two targets.
  - {target_label: container, replacement: {{ .container }}}
  {{- end }}
  - {source_labels: [__meta_kubernetes_pod_node_name], target_label: node}
  {{- end }}
{{- end -}}

{{/* The targets of pods of this release. Arguments: root, components, portName; optional: namespace, isBare, and another release. */}}
{{- define "ringwood.ownTargets" -}}
{{- $selector := printf "app.kubernetes.io/name=%s,app.kubernetes.io/instance=%s,app.kubernetes.io/component in (%s)" (include "ringwood.name" .root) (.release | default .root.Release.Name) .components -}}
{{- include "ringwood.podTargets" (merge (omit . "root") (dict "selector" $selector "namespace" (include "ringwood.namespace" .root))) -}}
{{- end -}}

{{- define "ringwood.apiServerTargets" -}}
kubernetes_sd_configs:
  - role: endpointslice
    namespaces: {names: [default]}
relabel_configs:
  - {source_labels: [__meta_kubernetes_service_name, __meta_kubernetes_endpointslice_port_name], regex: kubernetes;https, action: keep}
{{- end -}}

{{/* Each job has, beside its settings, `monitor` with the values of kube-prometheus-stack for it. One that `mayBeEmpty` is not tested. */}}
{{- define "ringwood.releaseJobs" -}}
- job_name: ringwood
  monitor: {{ .Values.prometheus.serviceMonitor | default dict | toJson }}
  {{- if include "ringwood.hasAccess" . }}
  authorization: {credentials_file: /etc/access/secrets/ringwood}
  {{- end }}
  {{- include "ringwood.ownTargets" (dict "root" . "components" "ingester, scraper, querier, compactor, gateway" "portName" "http-web") | nindent 2 }}
    - {source_labels: [__meta_kubernetes_pod_label_app_kubernetes_io_component], target_label: component}
    {{- with include "ringwood.routePrefix" . }}
    - {source_labels: [component], regex: querier, target_label: __metrics_path__, replacement: {{ . }}/metrics}
    {{- end }}
{{- if and (include "ringwood.hasAlertmanager" .) (include "ringwood.isOn" (.Values.alertmanager.serviceMonitor).selfMonitor) }}
- job_name: alertmanager
  monitor: {{ .Values.alertmanager.serviceMonitor | default dict | toJson }}
  mayBeEmpty: {{ not .Values.alertmanager.alertmanagerSpec.replicas }}
  metrics_path: {{ include "ringwood.alertmanagerPrefix" . }}/metrics
  {{- include "ringwood.ownTargets" (dict "root" . "components" "alertmanager" "portName" "http-web") | nindent 2 }}
{{- end }}
{{- if include "ringwood.hasGrafana" . }}
- job_name: grafana
  monitor: {{ .Values.grafana.serviceMonitor | default dict | toJson }}
  metrics_path: {{ (.Values.grafana.serviceMonitor).path | default "/metrics" | quote }}
  {{- if eq (include "ringwood.grafanaScheme" .) "https" }}
  scheme: https
  tls_config: {insecure_skip_verify: true}
  {{- end }}
  {{- include "ringwood.ownTargets" (dict "root" . "components" "grafana" "portName" "http-web") | nindent 2 }}
{{- end }}
{{- if .Values.nodeExporter.enabled }}
{{- $theirs := get .Values "prometheus-node-exporter" | default dict }}
- job_name: node-exporter
  monitor: {{ omit (($theirs.prometheus).monitor | default .Values.nodeExporter.serviceMonitor | default dict) "enabled" | toJson }}
  {{- if ($theirs.kubeRBACProxy).enabled }}
  {{- include "ringwood.withToken" dict | nindent 2 }}
  {{- end }}
  {{- include "ringwood.ownTargets" (dict "root" . "components" "node-exporter" "portName" "http-metrics" "namespace" $theirs.namespaceOverride "release" .Values.edge.exportersOf) | nindent 2 }}
{{- end }}
{{- if .Values.kubeStateMetrics.enabled }}
{{- $monitor := ((get .Values "kube-state-metrics" | default dict).prometheus).monitor | default .Values.kubeStateMetrics.serviceMonitor | default dict }}
- job_name: kube-state-metrics
  monitor: {{ omit (merge (deepCopy ($monitor.http | default dict)) $monitor) "enabled" | toJson }}
  honor_labels: true
  {{- $ports := ((get .Values "kube-state-metrics" | default dict).selfMonitor).enabled | empty | ternary "http" "http|telemetry" }}
  {{- include "ringwood.ownTargets" (dict "root" . "components" "kube-state-metrics" "portName" $ports "isBare" true "release" .Values.edge.exportersOf) | nindent 2 }}
{{- end }}
{{- end -}}

{{- define "ringwood.kubeletJobs" -}}
{{- $monitor := .Values.kubelet.serviceMonitor | default dict }}
{{- $parts := list
  (dict "job" "kubelet" "path" "/metrics" "isOn" (include "ringwood.isOn" $monitor.kubelet))
  (dict "job" "kubelet-cadvisor" "path" "/metrics/cadvisor" "key" "cAdvisor" "isOn" (include "ringwood.isOn" $monitor.cAdvisor))
  (dict "job" "kubelet-probes" "path" "/metrics/probes" "key" "probes" "isOn" (include "ringwood.isOn" $monitor.probes))
  (dict "job" "kubelet-resource" "path" ($monitor.resourcePath | default "/metrics/resource") "key" "resource" "isOn" $monitor.resource) }}
{{- range $part := $parts }}
{{- if .isOn }}
{{- $own := deepCopy $monitor }}
{{- with .key }}
{{- $_ := set $own "relabelings" (get $monitor (printf "%sRelabelings" .)) }}
{{- $_ := set $own "metricRelabelings" (get $monitor (printf "%sMetricRelabelings" .)) }}
{{- $_ := set $own "interval" ($monitor.interval | default (get $monitor (printf "%sInterval" .))) }}
{{- end }}
- job_name: {{ .job }}
  monitor: {{ toJson $own }}
  metrics_path: {{ quote .path }}
  honor_labels: true
  {{- if has .key (list "cAdvisor" "resource") }}
  # These samples have timestamps, so an ended container would count for five more minutes.
  track_timestamps_staleness: true
  {{- end }}
  {{- if include "ringwood.isOn" $monitor.https }}
  {{- include "ringwood.withToken" (pick $monitor "insecureSkipVerify") | nindent 2 }}
  {{- end }}
  kubernetes_sd_configs: [{role: node}]
  relabel_configs:
    {{- if not (include "ringwood.isOn" $monitor.https) }}
    - {source_labels: [__address__], regex: "(.+):[0-9]+", target_label: __address__, replacement: "${1}:10255"}
    {{- end }}
    - {target_label: job, replacement: kubelet}
    - {source_labels: [__address__], target_label: instance}
    - {source_labels: [__metrics_path__], target_label: metrics_path}
    - {source_labels: [__meta_kubernetes_node_name], target_label: node}
    - {target_label: namespace, replacement: kube-system}
    - {target_label: service, replacement: kubelet}
    - {target_label: endpoint, replacement: https-metrics}
  {{- if and (eq .job "kubelet-cadvisor") (not (kindIs "slice" $own.metricRelabelings)) }}
  metric_relabel_configs:
    # Series that no bundled dashboard uses.
    - {source_labels: [__name__], regex: "container_(network_(tcp|udp)6?_usage_total|tasks_state|cpu_load_average_10s|memory_failures_total)", action: drop}
  {{- end }}
{{- end }}
{{- end }}
{{- end -}}

{{/* The jobs for the pods in kube-system. Managed clusters hide some of them. The pods of kube-dns have another port `metrics`. */}}
{{- define "ringwood.systemJobs" -}}
{{- $parts := list
  (dict "key" "coreDns" "job" "coredns" "selector" "k8s-app=kube-dns" "port" 9153 "portName" "metrics")
  (dict "key" "kubeControllerManager" "job" "kube-controller-manager" "selector" "component=kube-controller-manager" "port" 10257 "secure" true "eks" "kcm")
  (dict "key" "kubeScheduler" "job" "kube-scheduler" "selector" "component=kube-scheduler" "port" 10259 "secure" true "eks" "ksh")
  (dict "key" "kubeEtcd" "job" "kube-etcd" "selector" "component=etcd" "port" 2381)
  (dict "key" "kubeProxy" "job" "kube-proxy" "selector" "k8s-app=kube-proxy" "port" 10249) }}
{{- range $parts }}
{{- $values := get $.Values .key | default dict }}
{{- $monitor := $values.serviceMonitor | default dict }}
{{- if include "ringwood.isOn" $values.enabled }}
- job_name: {{ .job }}
  monitor: {{ toJson $monitor }}
  mayBeEmpty: {{ not $values.enabled }}
  {{- if and .eks (eq (toString $.Values.platform) "eks") }}
  metrics_path: /apis/metrics.eks.amazonaws.com/v1/{{ .eks }}/container/metrics
  {{- include "ringwood.withToken" dict | nindent 2 }}
  {{- include "ringwood.apiServerTargets" $ | nindent 2 }}
  {{- else }}
  {{- if or (eq (toString $monitor.scheme) "https") (kindIs "bool" $monitor.https | ternary $monitor.https .secure) }}
  {{- include "ringwood.withToken" $monitor | nindent 2 }}
  {{- end }}
  {{- $port := int ($values.service).targetPort | default (int ($values.service).port) | default .port }}
  {{- if $values.endpoints }}
  static_configs:
    - labels: {namespace: kube-system}
      targets:
        {{- range $values.endpoints }}
        - {{ printf (contains ":" . | ternary "[%s]:%d" "%s:%d") . $port | quote }}
        {{- end }}
  {{- else }}
  {{- $labels := list }}
  {{- range $name, $value := ($values.service).selector }}{{ $labels = append $labels (printf "%s=%v" $name $value) }}{{ end }}
  {{- $targets := dict "namespace" "kube-system" "selector" (join "," $labels | default .selector) "port" $port }}
  {{- $_ := set $targets "container" (eq .job "kube-etcd" | ternary "etcd" .job) }}
  {{- $targetPort := ($values.service).targetPort }}
  {{- if and (kindIs "string" $targetPort) (regexMatch "[a-z]" (toString $targetPort)) }}
  {{- $targets = set (omit $targets "port") "portName" $targetPort }}
  {{- else if eq $port .port }}
  {{- $_ := set $targets "portName" .portName }}
  {{- end }}
  {{- include "ringwood.podTargets" $targets | nindent 2 }}
  {{- end }}
  {{- end }}
{{- end }}
{{- end }}
{{- end -}}

{{- define "ringwood.kubernetesJobs" -}}
{{- if .Values.kubelet.enabled }}
{{ include "ringwood.kubeletJobs" . }}
{{- end }}
{{- if .Values.kubeApiServer.enabled }}
- job_name: apiserver
  monitor: {{ .Values.kubeApiServer.serviceMonitor | default dict | toJson }}
  {{- $tls := pick (.Values.kubeApiServer.tlsConfig | default dict) "insecureSkipVerify" "serverName" }}
  {{- include "ringwood.withToken" (merge $tls (dict "insecureSkipVerify" false "serverName" "kubernetes")) | nindent 2 }}
  {{- include "ringwood.apiServerTargets" . | nindent 2 }}
    - {source_labels: [__meta_kubernetes_namespace], target_label: namespace}
    - {source_labels: [__meta_kubernetes_service_name], target_label: service}
    - {target_label: endpoint, replacement: https}
{{- end }}
{{ include "ringwood.systemJobs" . }}
{{- end -}}

{{/* The seconds of a duration such as 1m30s. */}}
{{- define "ringwood.seconds" -}}
{{- $factors := dict "ms" 0.001 "s" 1 "m" 60 "h" 3600 "d" 86400 "w" 604800 "y" 31536000 -}}
{{- $sum := 0.0 -}}
{{- range regexFindAll "[0-9]+[a-z]+" (toString .) -1 }}{{ $sum = addf $sum (mulf (regexFind "[0-9]+" .) (get $factors (regexFind "[a-z]+" .))) }}{{ end -}}
{{- $sum -}}
{{- end -}}

{{/* The default scrape class, which applies to the chart's jobs as to monitors. Its `client` has TLS and authorization as in a job. */}}
{{- define "ringwood.defaultScrapeClass" -}}
{{- $path := "prometheus.prometheusSpec.scrapeClasses" -}}
{{- $classes := .Values.prometheus.prometheusSpec.scrapeClasses | default list -}}
{{- if not (kindIs "slice" $classes) }}{{ fail (printf "%s: must be a list" $path) }}{{ end -}}
{{- $found := dict -}}
{{- range $index, $class := include "ringwood.expand" (list . $classes) | fromYamlArray -}}
{{- if $class.default -}}
{{- if $found }}{{ fail (printf "%s: only one class may be the default" $path) }}{{ end -}}
{{- $client := dict "endpoint" (pick $class "authorization" "tlsConfig") "path" (printf "%s[%d]" $path $index) -}}
{{- $found = set $class "client" (include "ringwood.remote" $client | fromYaml) -}}
{{- end -}}
{{- end -}}
{{- toYaml $found -}}
{{- end -}}

{{/* Gives a job the settings of a class that it lacks. A job with its own TLS settings inherits only files. Arguments: job, class. */}}
{{- define "ringwood.inheritClass" -}}
{{- $job := .job -}}
{{- with (.class.client).tls_config -}}
{{- $_ := set $job "tls_config" (empty $job.tls_config | ternary . (merge (dict) ($job.tls_config | default dict) (pick . "ca_file" "cert_file" "key_file"))) -}}
{{- end -}}
{{- with $job.authorization | default (.class.client).authorization }}{{ $_ := set $job "authorization" . }}{{ end -}}
{{- with .class.fallbackScrapeProtocol }}{{ $_ := set $job "fallback_scrape_protocol" . }}{{ end -}}
{{- with .class.metricRelabelings -}}
{{- $_ := set $job "metric_relabel_configs" (concat (include "ringwood.relabelings" . | fromYamlArray) ($job.metric_relabel_configs | default list)) -}}
{{- end -}}
{{- if (.class.attachMetadata).node -}}
{{- range $job.kubernetes_sd_configs }}{{ if ne .role "node" }}{{ $_ := set . "attach_metadata" (dict "node" true) }}{{ end }}{{ end -}}
{{- end -}}
{{- end -}}

{{/* A job with the values of its monitor and of the scrape class applied. Arguments: root, job, class. */}}
{{- define "ringwood.withMonitor" -}}
{{- $job := omit .job "monitor" -}}
{{- /* The default of `authorization` in kube-prometheus-stack has a template that only that chart defines. */ -}}
{{- $monitor := include "ringwood.expand" (list .root (omit .job.monitor "authorization")) | fromYaml -}}
{{- range $key, $value := pick $monitor "sampleLimit" "targetLimit" "labelLimit" "labelNameLengthLimit" "labelValueLengthLimit" "proxyUrl" -}}
{{- with $value }}{{ $_ := set $job (snakecase $key) . }}{{ end -}}
{{- end -}}
{{- range $key, $value := pick $monitor "honorLabels" "honorTimestamps" "trackTimestampsStaleness" -}}
{{- if kindIs "bool" $value }}{{ $_ := set $job (snakecase $key) $value }}{{ end -}}
{{- end -}}
{{- with $monitor.interval }}{{ $_ := set $job "scrape_interval" . }}{{ end -}}
{{- with $monitor.scrapeTimeout -}}
{{- /* A timeout above the interval would make the whole configuration invalid. */ -}}
{{- $interval := $monitor.interval | default $.root.Values.prometheus.prometheusSpec.scrapeInterval | default "30s" -}}
{{- $_ := set $job "scrape_timeout" (gt (include "ringwood.seconds" . | float64) (include "ringwood.seconds" $interval | float64) | ternary $interval .) -}}
{{- end -}}
{{- /* Their rules are written for the endpoints of a Service. These jobs discover pods and nodes. */ -}}
{{- $isNode := hasPrefix "kubelet" $job.job_name -}}
{{- $rules := include "ringwood.relabelings" (concat (.class.relabelings | default list) ($monitor.relabelings | default list) | default list) -}}
{{- if or $isNode $job.static_configs }}{{ $rules = regexReplaceAll `\b__meta_kubernetes_namespace\b` $rules "namespace" }}{{ end -}}
{{- $rules = regexReplaceAll "__meta_kubernetes_endpoint(slice_endpoint)?_node_name" $rules ($isNode | ternary "__meta_kubernetes_node_name" "__meta_kubernetes_pod_node_name") -}}
{{- $rules = regexReplaceAll "__meta_kubernetes_endpoint(slice)?_address_target_name" $rules ($isNode | ternary "__meta_kubernetes_node_name" "__meta_kubernetes_pod_name") -}}
{{- with fromYamlArray $rules }}{{ $_ := set $job "relabel_configs" (concat ($job.relabel_configs | default list) .) }}{{ end -}}
{{- with $monitor.metricRelabelings }}{{ $_ := set $job "metric_relabel_configs" (include "ringwood.relabelings" . | fromYamlArray) }}{{ end -}}
{{- include "ringwood.inheritClass" (dict "job" $job "class" .class) -}}
{{- toYaml $job -}}
{{- end -}}

{{- define "ringwood.additionalJobs" -}}
{{- $jobs := .Values.prometheus.prometheusSpec.additionalScrapeConfigs | default list -}}
{{- if kindIs "string" $jobs }}{{ $jobs = tpl $jobs . }}{{ else }}{{ $jobs = include "ringwood.expand" (list . $jobs) }}{{ end -}}
{{- range fromYamlArray $jobs }}{{ if not (kindIs "map" .) }}{{ fail (printf "a scrape configuration is not valid YAML: %v" .) }}{{ end }}{{ end -}}
{{- $jobs -}}
{{- end -}}

{{/* The chart's jobs. One whose name the values use, or may use in a Secret, is named builtin/NAME, and keeps its label `job`. */}}
{{- define "ringwood.jobs" -}}
{{- $text := include "ringwood.releaseJobs" . -}}
{{- if include "ringwood.isOn" (.Values.kubernetesServiceMonitors).enabled }}{{ $text = printf "%s\n%s" $text (include "ringwood.kubernetesJobs" .) }}{{ end -}}
{{- $class := include "ringwood.defaultScrapeClass" . | fromYaml -}}
{{- $taken := list -}}
{{- range include "ringwood.additionalJobs" . | fromYamlArray }}{{ $taken = append $taken .job_name }}{{ end -}}
{{- $jobs := list -}}
{{- range fromYamlArray $text -}}
{{- if kindIs "string" . }}{{ fail (printf "a job of the chart is not valid YAML: %s" .) }}{{ end -}}
{{- if include "ringwood.isOn" .monitor.enabled -}}
{{- $job := include "ringwood.withMonitor" (dict "root" $ "job" . "class" $class) | fromYaml -}}
{{- if or (has .job_name $taken) ($.Values.prometheus.prometheusSpec.additionalScrapeConfigsSecret).enabled -}}
{{- $_ := set $job "relabel_configs" (prepend ($job.relabel_configs | default list) (dict "target_label" "job" "replacement" .job_name)) -}}
{{- $_ := set $job "job_name" (printf "builtin/%s" .job_name) -}}
{{- end -}}
{{- $jobs = append $jobs $job -}}
{{- end -}}
{{- end -}}
{{- toYaml $jobs -}}
{{- end -}}
