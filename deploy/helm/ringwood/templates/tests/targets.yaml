{{- if eq .Values.mode "cluster" }}
{{- $args := list "tool" "check-cluster" (printf "--server=%s" (include "ringwood.url" .)) }}
{{- range include "ringwood.jobs" . | fromYamlArray }}
{{- if not .mayBeEmpty }}{{ $args = append $args (printf "--job=%s" .job_name) }}{{ end }}
{{- end }}
{{- $args = concat $args (include "ringwood.bucketArgs" . | fromYamlArray) }}
apiVersion: v1
kind: Pod
metadata:
  name: {{ include "ringwood.fullname" . }}-test
  namespace: {{ include "ringwood.namespace" . }}
  {{- include "ringwood.toolMetadata" (dict "root" . "component" "test") | nindent 2 }}
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation
spec:
  {{- $hasAccess := include "ringwood.hasAccess" . }}
  {{- if $hasAccess }}{{ $args = append $args "--http.config.file=/etc/access/client.yml" }}{{ end }}
  {{- include "ringwood.toolSpec" (dict "root" . "account" (include "ringwood.serviceAccountName" .) "args" $args) | nindent 2 }}
      {{- if $hasAccess }}
      volumeMounts:
        - {name: access, mountPath: /etc/access, readOnly: true}
  volumes:
    - {{ include "ringwood.accessVolume" (dict "root" . "component" "test") | fromYaml | toJson }}
      {{- end }}
{{- end }}
