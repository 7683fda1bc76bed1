{{- $isEdge := eq .Values.mode "edge" }}
{{- $set := include "ringwood.scraperSet" . }}
{{- $name := printf "%s-%s" (include "ringwood.fullname" .) $set }}
{{- $service := printf "%s-scraper" (include "ringwood.fullname" .) }}
{{- $own := deepCopy .Values.scraper }}
{{- if kindIs "invalid" $own.replicas }}{{ $_ := set $own "replicas" (max 2 (int .Values.prometheus.prometheusSpec.shards)) }}{{ end }}
{{- $object := dict "root" . "component" "scraper" "name" $name "own" $own }}
{{- $args := list
  "--role=scraper"
  "--config.file=/etc/ringwood/prometheus.yml"
  "--kubernetes.prometheus-file=/etc/ringwood/prometheus-resource.yaml"
  "--storage.path=/tmp/ringwood"
  "--scrape.buffer-path=/buffer"
  "--scrape.name=$(POD_NAME)"
  (printf "--scrape.ring=%s" .Values.clusterName)
  (printf "--web.advertise-address=%s:9090" (include "ringwood.podHost" .)) }}
{{- if (.Values.crds | default dict).enabled }}
{{- $args = append $args "--kubernetes.create-definitions" }}
{{- end }}
{{- $client := (include "ringwood.defaultScrapeClass" . | fromYaml).client }}
{{- $files := include "ringwood.files" (dict "root" . "sections" (toYaml $client)) | fromYaml }}
{{- $mounts := append $files.mounts (dict "name" "monitors" "mountPath" "/etc/monitors" "readOnly" true) }}
{{- $monitors := include "ringwood.monitorFolder" . | fromJson | include "ringwood.folderVolume" | fromYaml }}
{{- $volumes := append $files.volumes (set $monitors "name" "monitors") }}
{{- $defaults := dict "KUBERNETES_MONITORS_PATH" "/etc/monitors" "KUBERNETES_MONITOR_FILES" (join "," $own.monitorFiles) }}
{{- if $own.readSecrets }}
{{- $token := dict "secretName" (printf "%s-secret-reader" (include "ringwood.fullname" .)) "defaultMode" 288 "items" (list (dict "key" "token" "path" "token")) }}
{{- $volumes = append $volumes (dict "name" "secret-reader" "secret" $token) }}
{{- $mounts = append $mounts (dict "name" "secret-reader" "mountPath" "/etc/secret-reader" "readOnly" true) }}
{{- $_ := set $defaults "KUBERNETES_SECRETS_TOKEN_FILE" "/etc/secret-reader/token" }}
{{- end }}
{{- if not (include "ringwood.isOn" .Values.edge.enforceExternalLabels) }}
{{- $_ := set $defaults "SCRAPE_ENFORCE_EXTERNAL_LABELS" "false" }}
{{- else if $isEdge }}
{{- $_ := set $defaults "SCRAPE_ENFORCE_EXTERNAL_LABELS" "true" }}
{{- end }}
{{- $buffer := include "ringwood.buffer" . | fromYaml }}
{{- $mounts = append $mounts (dict "name" "buffer" "mountPath" "/buffer") }}
{{- $room := include "ringwood.bytes" $buffer.size | int64 }}
{{- if not $buffer.persistentVolume }}
{{- /* The kubelet evicts a pod that exceeds either limit. Logs count for that of the container, too. */}}
{{- $volumes = append $volumes (dict "name" "buffer" "emptyDir" (dict "sizeLimit" $buffer.size)) }}
{{- with get (($own.resources).limits | default dict) "ephemeral-storage" }}{{ $room = div (include "ringwood.bytes" .) 2 | min $room }}{{ end }}
{{- else if include "ringwood.isNominal" $buffer.size }}
{{- $room = include "ringwood.bytes" "1Gi" }}
{{- end }}
{{- $_ := set $defaults "SCRAPE_BUFFER_PATH_SIZE" (include "ringwood.shareOf" (dict "quantity" $room "share" 0.8)) }}
{{- $env := list }}
{{- if $isEdge }}
{{- $args = append $args (printf "--cluster.gateway=%s" .Values.edge.gateway) }}
{{- $args = append $args (printf "--kubernetes.rules=%s" (include "ringwood.ruleLabels" .)) }}
{{- $_ := set $defaults "SCRAPE_TENANT" .Values.edge.tenant }}
{{- $_ := set $defaults "RULES_ALERT_CHANGES" (include "ringwood.alertChanges" .) }}
{{- with .Values.edge.tlsSecret | default (and (include "ringwood.joins" .) (printf "%s-tls-edge" (include "ringwood.fullname" .))) }}
{{- $volumes = append $volumes (dict "name" "tls" "secret" (dict "secretName" . "defaultMode" 288)) }}
{{- $mounts = append $mounts (dict "name" "tls" "mountPath" "/tls" "readOnly" true) }}
{{- $env = include "ringwood.tlsEnv" $ | fromYamlArray }}
{{- end }}
{{- $env = concat $env (include "ringwood.proxyEnv" . | fromYamlArray) | default list }}
{{- else }}
{{- $args = append $args (printf "--cluster.peers=%s" (include "ringwood.peers" .)) }}
{{- end }}
{{- $checksum := pick (include "ringwood.configFiles" . | fromYaml) "prometheus.yml" "prometheus-resource.yaml" | toJson }}
{{- $process := merge (dict "args" $args "env" $env "defaults" $defaults "mounts" $mounts "volumes" $volumes "isEdge" $isEdge "checksum" $checksum) $object }}
apiVersion: v1
kind: Service
metadata:
  {{- include "ringwood.metadata" (merge (dict "name" $service) $object) | nindent 2 }}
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
  serviceName: {{ $service }}
  {{- include "ringwood.replicas" $object | nindent 2 }}
  podManagementPolicy: Parallel
  # A new scraper reads the monitors and finds its targets before the next one is replaced.
  minReadySeconds: 20
  selector:
    matchLabels:
      {{- include "ringwood.selector" $object | nindent 6 }}
  template:
    {{- include "ringwood.pod" $process | nindent 4 }}
  {{- if $buffer.persistentVolume }}
  {{- include "ringwood.claimTemplate" (merge (dict "volume" "buffer" "set" $set) $object) | nindent 2 }}
  {{- end }}
{{ include "ringwood.autoscaler" $object }}
{{ include "ringwood.budget" $object }}
