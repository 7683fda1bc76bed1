{{- if eq .Values.mode "cluster" }}
{{- $name := printf "%s-compactor" (include "ringwood.fullname" .) }}
{{- $own := include "ringwood.compactor" . | fromYaml }}
{{- $object := dict "root" . "component" "compactor" "name" $name "own" $own }}
{{- $access := include "ringwood.ingesterBucketAccess" (list . $own) | fromYaml }}
{{- $args := list
  "--role=compactor"
  "--storage.path=/tmp/ringwood"
  (printf "--cluster.peers=%s" (include "ringwood.peers" .))
  (printf "--web.advertise-address=%s:9090" (include "ringwood.podHost" .)) }}
{{- $args = concat $args (include "ringwood.bucketArgs" . | fromYamlArray) $access.args }}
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
    {{- include "ringwood.pod" (merge (dict "args" $args "env" $access.env "usesBucket" true) $object) | nindent 4 }}
{{ include "ringwood.autoscaler" $object }}
{{ include "ringwood.budget" $object }}
{{- end }}
