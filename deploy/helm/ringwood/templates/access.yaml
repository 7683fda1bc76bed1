{{- if and (.Values.access).oidc (not (include "ringwood.hasAccess" .)) }}
{{- fail "access.oidc: there would be no access control, since access.users is empty" }}
{{- end }}
{{- if include "ringwood.hasAccess" . }}
{{- $own := .Values.access }}
{{- $name := include "ringwood.fullname" . }}
{{- if not $own.secret }}
{{- fail "access.secret: name a Secret whose key `ringwood` has a token for the requests between Ringwood's processes" }}
{{- end }}
{{- $hasGrafana := false }}
{{- $hasAccounts := false }}
{{- range $index, $user := $own.users }}
{{- if has "secrets/grafana" (.token_files | default list) }}{{ $hasGrafana = true }}{{ end }}
{{- if .service_accounts }}{{ $hasAccounts = true }}{{ end }}
{{- if eq (toString .name) "ringwood" }}{{ fail (printf "access.users[%d]: the name ringwood is that of Ringwood's processes" $index) }}{{ end }}
{{- end }}
{{- if and (include "ringwood.hasGrafana" .) (not $hasGrafana) }}
{{- fail "access.users: Grafana could read nothing. Add an entry with token_files: [secrets/grafana], or set grafana.enabled: false" }}
{{- end }}
apiVersion: v1
kind: ConfigMap
metadata:
  {{- $annotations := include "ringwood.applyAnnotations" (dict "data" (include "ringwood.accessFiles" . | fromYaml)) | fromYaml }}
  {{- include "ringwood.metadata" (dict "root" . "component" "access" "name" (printf "%s-access" $name) "extra" (dict "annotations" $annotations)) | nindent 2 }}
data:
  {{- include "ringwood.accessFiles" . | nindent 2 }}
{{- if and $hasAccounts (eq .Values.mode "cluster") }}
{{- $clusterName := printf "%s-%s-tokens" (include "ringwood.namespace" .) $name }}
{{- $labels := include "ringwood.labels" (dict "root" . "component" "access") }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $clusterName }}
  labels:
    {{- $labels | nindent 4 }}
rules:
  - apiGroups: [authentication.k8s.io]
    resources: [tokenreviews]
    verbs: [create]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $clusterName }}
  labels:
    {{- $labels | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ $clusterName }}}
subjects:
  - {kind: ServiceAccount, name: {{ include "ringwood.serviceAccountName" . }}, namespace: {{ include "ringwood.namespace" . }}}
{{- end }}
{{- end }}
