{{- if eq .Values.mode "cluster" }}
{{- $name := printf "%s-ingester" (include "ringwood.fullname" .) }}
{{- $domain := printf "%s.%s.svc" $name (include "ringwood.namespace" .) }}
{{- include "ringwood.checkScaleDown" . }}
{{- $own := set (deepCopy .Values.ingester) "terminationGracePeriodSeconds" (include "ringwood.ingesterGracePeriod" . | int) }}
{{- $object := dict "root" . "component" "ingester" "name" $name "own" $own }}
{{- $expect := min 3 (int $own.replicas) }}
{{- $args := list
  "--role=ingester"
  "--storage.path=/data"
  (printf "--cluster.peers=%s" (include "ringwood.peers" .))
  (printf "--cluster.bootstrap-expect=%d" $expect)
  (printf "--cluster.advertise-address=$(POD_NAME).%s:9095" $domain)
  (printf "--web.advertise-address=$(POD_NAME).%s:9090" $domain)
  (printf "--cluster.zone=$(%s)" (ternary "ZONE" "NODE_NAME" (ne $own.zoneLabel "")))
  (printf "--kubernetes.statefulset=%s/%s" (include "ringwood.namespace" .) $name) }}
{{- $args = concat $args (include "ringwood.bucketArgs" . | fromYamlArray) (include "ringwood.retentionArgs" . | fromYamlArray) }}
{{- $env := list }}
{{- if not .Values.objectStorage.url }}
{{- /* For commands that are run in this pod. See store.yaml for the empty values. */}}
{{- range list "AWS_ACCESS_KEY_ID" "AWS_SECRET_ACCESS_KEY" }}
{{- $env = append $env (dict "name" . "value" "" "valueFrom" (dict "secretKeyRef" (dict "name" (include "ringwood.bucketKeys" $) "key" .))) }}
{{- end }}
{{- end }}
{{- with $own.zoneLabel }}
{{- $env = append $env (dict "name" "ZONE" "valueFrom" (dict "fieldRef" (dict "fieldPath" (printf "metadata.labels['%s']" .)))) }}
{{- end }}
{{- if and $own.nodeZoneLabel (not $own.zoneLabel) }}
{{- $args = append $args (printf "--kubernetes.zone-label=%s" $own.nodeZoneLabel) }}
{{- end }}
{{- if and (or (.Values.downsampling).enabled (.Values.downsampling).approximate) (not (has "--compaction.downsample" ($own.extraArgs | default list))) }}
{{- $args = append $args "--compaction.downsample" }}
{{- end }}
{{- $defaults := dict "TENANTS_FILE" "/etc/tenants/tenants.yml" }}
{{- $tracing := pick (.Values.querier.extraConfig | default dict) "tracing" }}
{{- with $tracing }}
{{- $_ := set $defaults "CONFIG_FILE" "/etc/tenants/tracing.yml" }}
{{- $env = append $env (dict "name" "TRACING_CHECKSUM" "value" (toJson . | sha256sum)) }}
{{- end }}
{{- $size := (include "ringwood.claims" . | fromYaml).ingester.resources.requests.storage }}
{{- if not (include "ringwood.isNominal" $size) }}
{{- $_ := set $defaults "STORAGE_DISK_LIMIT" (include "ringwood.shareOf" (dict "quantity" $size "share" 0.8)) }}
{{- end }}
{{- $_ := set $defaults "BUCKET_VOLUME_SIZE" (include "ringwood.limitedVolume" .) }}
{{- $resources := include "ringwood.ingesterResources" . | include "ringwood.withoutNulls" | fromYaml }}
{{- /* The limit is only checked. The process reads it from its cgroup, because a pod can be resized. */}}
{{- with ($resources.limits).memory }}
{{- $_ := include "ringwood.bytes" . }}
{{- end }}
{{- $tenants := printf "%s-tenants" (include "ringwood.fullname" .) }}
{{- $volumes := list (dict "name" "tenants" "secret" (dict "secretName" $tenants)) }}
{{- $mounts := list (dict "name" "data" "mountPath" "/data") (dict "name" "tenants" "mountPath" "/etc/tenants" "readOnly" true) }}
{{- if include "ringwood.takesJoinTokens" . }}
{{- $volumes = append $volumes (dict "name" "authority" "secret" (dict "secretName" (printf "%s-authority" (include "ringwood.fullname" .)) "defaultMode" 288)) }}
{{- $mounts = append $mounts (dict "name" "authority" "mountPath" "/authority" "readOnly" true) }}
{{- $defaults = merge $defaults (dict "JOIN_AUTHORITY_CERT" "/authority/tls.crt" "JOIN_AUTHORITY_KEY" "/authority/tls.key" "INVITE_SET_STRING" (include "ringwood.imageValues" .)) }}
{{- end }}
{{- $process := merge (dict "args" $args "env" $env "defaults" $defaults "resources" $resources "usesBucket" true "volumes" $volumes "mounts" $mounts) $object }}
# The URLs of Alertmanagers may have passwords.
apiVersion: v1
kind: Secret
metadata:
  {{- $settings := .Values.tenants | default dict | toYaml | b64enc }}
  {{- $annotations := include "ringwood.applyAnnotations" (dict "data" $settings) | fromYaml }}
  {{- include "ringwood.metadata" (dict "root" . "component" "ingester" "name" $tenants "extra" (dict "annotations" $annotations)) | nindent 2 }}
data:
  tenants.yml: {{ $settings }}
  {{- with $tracing }}
  tracing.yml: {{ toYaml . | b64enc }}
  {{- end }}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "ringwood.metadata" $object | nindent 2 }}
spec:
  clusterIP: None
  # Ingesters find each other before they are ready.
  publishNotReadyAddresses: true
  selector:
    {{- include "ringwood.selector" $object | nindent 4 }}
  ports:
    - {name: grpc, port: 9095, targetPort: grpc, appProtocol: {{ include "ringwood.grpcProtocol" . }}}
    - {name: http-web, port: 9090, targetPort: http-web}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "ringwood.metadata" $object | nindent 2 }}
  {{- with $own.shards }}
  annotations:
    ringwood/shards: {{ toString . | quote }}
  {{- end }}
spec:
  serviceName: {{ $name }}
  replicas: {{ $own.replicas }}
  podManagementPolicy: Parallel
  # A new pod catches up, and its address reaches all DNS caches, before the next one is replaced.
  minReadySeconds: 30
  selector:
    matchLabels:
      {{- include "ringwood.selector" $object | nindent 6 }}
  template:
    {{- include "ringwood.pod" $process | nindent 4 }}
  {{- include "ringwood.claimTemplate" (merge (dict "volume" "data") $object) | nindent 2 }}
{{ include "ringwood.budget" $object }}
{{- end }}
