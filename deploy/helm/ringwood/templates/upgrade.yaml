{{- /* The steps of an upgrade or rollback that Helm can't take: see `ringwood tool kubernetes-upgrade --help`. */ -}}
{{- if include "ringwood.isOn" (.Values.upgradeJob).enabled }}
{{- $full := include "ringwood.fullname" . }}
{{- $name := printf "%s-upgrade" $full }}
{{- $object := dict "root" . "component" "upgrade" "name" $name }}
{{- $hook := dict "helm.sh/hook" "pre-upgrade,pre-rollback" "helm.sh/hook-weight" "-1" "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" }}
{{- $args := list "tool" "kubernetes-upgrade" (printf "--namespace=%s" (include "ringwood.namespace" .)) (printf "--prefix=%s" $full) }}
{{- $args = concat $args (include "ringwood.upgradeChecks" . | fromYamlArray) }}
{{- $claims := include "ringwood.claims" . | fromYaml }}
{{- if include "ringwood.hasAlertmanager" . }}{{ $claims = merge $claims (dict (include "ringwood.alertmanagerSet" .) dict) }}{{ end }}
{{- range $set, $spec := $claims }}
{{- $args = append $args (printf "--claim=%s=%s" $set (toJson $spec)) }}
{{- end }}
{{- $workloads := include "ringwood.workloadsWithReplicas" . | fromYaml }}
{{- range $plural, $names := $workloads }}
{{- range $names }}{{ $args = append $args (printf "--replicas-of=%s/%s" $plural .) }}{{ end }}
{{- end }}
{{- if eq .Values.mode "cluster" }}
{{- $args = append $args (printf "--ingesters=%d" (int .Values.ingester.replicas)) }}
{{- with include "ringwood.shortGracePeriod" . }}
{{- $args = append $args (printf "--drain-seconds=%s" .) }}
{{- end }}
{{- if .Values.objectStorage.url }}
{{- $args = concat $args (include "ringwood.bucketArgs" . | fromYamlArray) }}
{{- end }}
{{- end }}
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "ringwood.metadata" $object | nindent 2 }}
  annotations:
    {{- merge (dict) $hook (include "ringwood.accountAnnotations" . | fromYaml) | toYaml | nindent 4 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  {{- include "ringwood.metadata" $object | nindent 2 }}
  annotations:
    {{- toYaml $hook | nindent 4 }}
rules:
  # The checks find workloads and pods by their labels, because the upgrade may change their names.
  - apiGroups: [apps]
    resources: [statefulsets, deployments]
    verbs: [list]
  - apiGroups: [apps]
    resources: [statefulsets]
    resourceNames: [{{ $full }}-ingester, {{ $full }}-scraper, {{ $full }}-pv-scraper, {{ $full }}-store, {{ $full }}-{{ include "ringwood.alertmanagerSet" . }}]
    verbs: [get, delete]
  # The Job returns the number of pods to Helm, and changes the variables of the stand-in.
  {{- range $plural, $names := $workloads }}
  - apiGroups: [apps]
    resources: [{{ $plural }}]
    resourceNames: {{ toJson $names }}
    verbs: [get, patch]
  {{- end }}
  - apiGroups: [""]
    resources: [persistentvolumeclaims]
    verbs: [list, patch, delete]
  # A pending claim is replaced together with its pod.
  - apiGroups: [""]
    resources: [pods]
    verbs: [get, list, delete]
  # The Job copies the stand-in with its key, and makes it accept the former key and the generated one during a rollout.
  - apiGroups: [""]
    resources: [secrets]
    resourceNames: [{{ $full }}-store-keys, {{ $full }}-store-users]
    verbs: [get, update]
  - apiGroups: [""]
    resources: [secrets]
    verbs: [create]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  {{- include "ringwood.metadata" $object | nindent 2 }}
  annotations:
    {{- toYaml $hook | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}}
subjects:
  - {kind: ServiceAccount, name: {{ $name }}, namespace: {{ include "ringwood.namespace" . }}}
{{- $pod := include "ringwood.toolSpec" (dict "root" . "account" $name "args" $args) | fromYaml }}
{{- with (.Values.access).secret }}
{{- $container := first $pod.containers }}
{{- $token := dict "name" "RINGWOOD_PROCESS_TOKEN" "valueFrom" (dict "secretKeyRef" (dict "name" . "key" "ringwood")) }}
{{- $_ := set $container "env" (include "ringwood.env" (list (dict "root" $) (append $container.env $token)) | fromYamlArray) }}
{{- end }}
{{- include "ringwood.detachHook" (dict "root" . "name" $name "hook" $hook "pod" $pod) }}
{{- range $event, $arguments := dict "upgrade" $args "rollback" (append $args "--rollback") }}
---
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "ringwood.metadata" (merge (dict "name" (printf "%s-%s" $full $event)) $object) | nindent 2 }}
  annotations:
    helm.sh/hook: pre-{{ $event }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  template:
    metadata:
      {{- include "ringwood.toolMetadata" $object | nindent 6 }}
    spec:
      {{- $_ := set (first $pod.containers) "args" $arguments }}
      {{- toYaml $pod | nindent 6 }}
{{- end }}
{{- end }}
