{{- if and .Values.gateway.enabled (eq .Values.mode "cluster") }}
{{- $name := printf "%s-gateway" (include "ringwood.fullname" .) }}
{{- $own := .Values.gateway }}
{{- $object := dict "root" . "component" "gateway" "name" $name "own" $own }}
{{- $args := list
  "--role=gateway"
  "--storage.path=/tmp/ringwood"
  (printf "--cluster.peers=%s" (include "ringwood.peers" .))
  (printf "--web.advertise-address=%s:9090" (include "ringwood.podHost" .)) }}
apiVersion: v1
kind: Service
metadata:
  {{- include "ringwood.metadata" $object | nindent 2 }}
  {{- with $own.service.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ $own.service.type }}
  {{- with $own.service.loadBalancerSourceRanges }}
  loadBalancerSourceRanges: {{ toJson . }}
  {{- end }}
  selector:
    {{- include "ringwood.selector" $object | nindent 4 }}
  ports:
    - {name: grpc, port: {{ $own.service.port }}, targetPort: grpc, appProtocol: {{ include "ringwood.grpcProtocol" . }}}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "ringwood.metadata" $object | nindent 2 }}
spec:
  {{- include "ringwood.replicas" $object | nindent 2 }}
  selector:
    matchLabels:
      {{- include "ringwood.selector" $object | nindent 6 }}
  template:
    {{- include "ringwood.pod" (merge (dict "args" $args) $object) | nindent 4 }}
{{ include "ringwood.autoscaler" $object }}
{{ include "ringwood.budget" $object }}
{{- end }}
