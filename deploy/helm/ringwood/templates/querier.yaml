{{- if eq .Values.mode "cluster" }}
{{- $name := include "ringwood.fullname" . }}
{{- $own := .Values.querier }}
{{- $spec := .Values.prometheus.prometheusSpec }}
{{- $object := dict "root" . "component" "querier" "name" $name "own" $own }}
{{- $prefix := include "ringwood.routePrefix" . }}
{{- $args := list
  "--role=querier,ruler"
  "--config.file=/etc/ringwood/querier.yml"
  "--storage.path=/tmp/ringwood"
  (printf "--cluster.peers=%s" (include "ringwood.peers" .))
  (printf "--kubernetes.rules=%s" (include "ringwood.ruleLabels" .))
  (printf "--web.advertise-address=%s:9090%s" (include "ringwood.podHost" .) $prefix) }}
{{- $query := $spec.query | default dict }}
{{- $flags := dict
  "web.external-url" $spec.externalUrl
  "web.route-prefix" $spec.routePrefix
  "enable-feature" (join "," ($spec.enableFeatures | default list))
  "query.lookback-delta" $query.lookbackDelta
  "query.max-concurrency" $query.maxConcurrency
  "query.max-samples" $query.maxSamples
  "query.timeout" $query.timeout }}
{{- range $flag, $value := $flags }}
{{- if $value }}
{{- $args = append $args (printf "--%s=%v" $flag (kindIs "float64" $value | ternary (int64 (kindIs "float64" $value | ternary $value 0)) $value)) }}
{{- end }}
{{- end }}
{{- range $key, $flag := dict "enableOTLPReceiver" "web.enable-otlp-receiver" "enableRemoteWriteReceiver" "web.enable-remote-write-receiver" }}
{{- if get $spec $key }}
{{- $args = append $args (printf "--%s" $flag) }}
{{- end }}
{{- end }}
{{- $args = concat $args (include "ringwood.bucketArgs" . | fromYamlArray) (include "ringwood.retentionArgs" . | fromYamlArray) }}
{{- $files := include "ringwood.files" (dict "root" . "sections" (include "ringwood.querierSections" .)) | fromYaml }}
{{- $checksum := include (print $.Template.BasePath "/config.yaml") . }}
{{- $env := include "ringwood.bucketEnv" . | fromYamlArray }}
{{- $process := merge (dict "args" $args "env" $env "usesBucket" true "checksum" $checksum "prefix" $prefix) $files $object }}
{{- $service := .Values.prometheus.service }}
{{- range prepend ($service.aliases | default list) $name }}
apiVersion: v1
kind: Service
metadata:
  {{- include "ringwood.metadata" (merge (dict "name" .) $object) | nindent 2 }}
  {{- with $service.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ eq . $name | ternary $service.type "ClusterIP" }}
  {{- if and $service.loadBalancerSourceRanges (eq . $name) (eq $service.type "LoadBalancer") }}
  loadBalancerSourceRanges: {{ toJson $service.loadBalancerSourceRanges }}
  {{- end }}
  selector:
    {{- include "ringwood.selector" $object | nindent 4 }}
  ports:
    - name: http-web
      port: {{ $service.port }}
      targetPort: http-web
      {{- if and $service.nodePort (eq . $name) (ne $service.type "ClusterIP") }}
      nodePort: {{ $service.nodePort }}
      {{- end }}
---
{{- end }}
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "ringwood.metadata" $object | nindent 2 }}
spec:
  {{- include "ringwood.replicas" $own | nindent 2 }}
  selector:
    matchLabels:
      {{- include "ringwood.selector" $object | nindent 6 }}
  template:
    {{- include "ringwood.pod" $process | nindent 4 }}
{{ include "ringwood.autoscaler" $object }}
{{ include "ringwood.budget" $object }}
{{- if .Values.prometheus.ingress.enabled }}
---
{{ include "ringwood.ingress" (merge (dict "ingress" .Values.prometheus.ingress "port" $service.port) $object) }}
{{- end }}
{{- end }}
