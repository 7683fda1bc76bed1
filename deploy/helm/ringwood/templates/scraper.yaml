{{- $isEdge := eq .Values.mode "edge" }}
{{- $name := printf "%s-scraper" (include "ringwood.fullname" .) }}
{{- $own := .Values.scraper }}
{{- $object := dict "root" . "component" "scraper" "name" $name "own" $own }}
{{- $args := list
  "--role=scraper"
  "--config.file=/etc/ringwood/prometheus.yml"
  "--kubernetes.prometheus-file=/etc/ringwood/prometheus-resource.yaml"
  "--storage.path=/tmp/ringwood"
  "--scrape.name=$(POD_NAME)"
  (printf "--scrape.ring=%s" .Values.clusterName)
  (printf "--web.advertise-address=%s:9090" (include "ringwood.podHost" .)) }}
{{- if (.Values.crds | default dict).enabled }}
{{- $args = append $args "--kubernetes.create-definitions" }}
{{- end }}
{{- $files := include "ringwood.files" (dict "root" . "sections" "") | fromYaml }}
{{- $mounts := append $files.mounts (dict "name" "monitors" "mountPath" "/etc/monitors" "readOnly" true) }}
{{- $volumes := append $files.volumes (dict "name" "monitors" "configMap" (dict "name" (printf "%s-monitors" (include "ringwood.fullname" .)))) }}
{{- $defaults := dict "KUBERNETES_MONITORS_PATH" "/etc/monitors" }}
{{- $env := list }}
{{- if $isEdge }}
{{- $args = concat $args (list (printf "--cluster.gateway=%s" .Values.edge.gateway) "--scrape.buffer-path=/buffer") }}
{{- $args = append $args (printf "--kubernetes.rules=%s" (include "ringwood.ruleLabels" .)) }}
{{- $mounts = append $mounts (dict "name" "buffer" "mountPath" "/buffer") }}
{{- $_ := set $defaults "SCRAPE_BUFFER_PATH_SIZE" (include "ringwood.shareOf" (dict "quantity" .Values.edge.bufferSize "share" 0.8)) }}
{{- with .Values.edge.tlsSecret }}
{{- $volumes = append $volumes (dict "name" "tls" "secret" (dict "secretName" . "defaultMode" 288)) }}
{{- $mounts = append $mounts (dict "name" "tls" "mountPath" "/tls" "readOnly" true) }}
{{- $env = include "ringwood.tlsEnv" $ | fromYamlArray }}
{{- end }}
{{- else }}
{{- $args = append $args (printf "--cluster.peers=%s" (include "ringwood.peers" .)) }}
{{- end }}
{{- $checksum := pick (include (print $.Template.BasePath "/config.yaml") . | fromYaml).data "prometheus.yml" "prometheus-resource.yaml" | toJson }}
{{- $process := merge (dict "args" $args "env" $env "defaults" $defaults "mounts" $mounts "volumes" $volumes "isEdge" $isEdge "checksum" $checksum) $object }}
apiVersion: v1
kind: Service
metadata:
  {{- include "ringwood.metadata" $object | nindent 2 }}
spec:
  clusterIP: None
  selector:
    {{- include "ringwood.selector" $object | nindent 4 }}
  ports:
    - {name: http-web, port: 9090, targetPort: http-web}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "ringwood.metadata" $object | nindent 2 }}
spec:
  serviceName: {{ $name }}
  {{- include "ringwood.replicas" $own | nindent 2 }}
  podManagementPolicy: Parallel
  # A new scraper reads the monitors and finds its targets before the next one is replaced.
  minReadySeconds: 20
  selector:
    matchLabels:
      {{- include "ringwood.selector" $object | nindent 6 }}
  template:
    {{- include "ringwood.pod" $process | nindent 4 }}
  {{- if $isEdge }}
  volumeClaimTemplates:
    - metadata:
        name: buffer
        labels:
          {{- include "ringwood.selector" $object | nindent 10 }}
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: {{ .Values.edge.bufferSize }}
  {{- end }}
{{ include "ringwood.autoscaler" $object }}
{{ include "ringwood.budget" $object }}
