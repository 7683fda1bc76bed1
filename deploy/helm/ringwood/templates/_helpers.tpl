{{- define "ringwood.namespace" -}}
{{- default .Release.Namespace .Values.namespaceOverride -}}
{{- end -}}

{{/* Labels that never change: selectors and volume claims have only these. Arguments: root, component. */}}
{{- define "ringwood.selector" -}}
app.kubernetes.io/name: {{ include "ringwood.name" .root }}
app.kubernetes.io/instance: {{ quote .root.Release.Name }}
app.kubernetes.io/component: {{ .component }}
{{- end -}}

{{/* Pods lack the chart's version: Flux changes it with each commit, which would restart them. Arguments: root, component. */}}
{{- define "ringwood.podLabels" -}}
{{ include "ringwood.selector" . }}
app.kubernetes.io/version: {{ include "ringwood.labelValue" .root.Chart.AppVersion }}
app.kubernetes.io/part-of: ringwood
app.kubernetes.io/managed-by: {{ .root.Release.Service }}
{{- with .root.Values.commonLabels }}
{{ toYaml . }}
{{- end }}
{{- end -}}

{{- define "ringwood.labels" -}}
{{ include "ringwood.podLabels" . }}
helm.sh/chart: {{ include "ringwood.labelValue" (printf "%s-%s" .root.Chart.Name .root.Chart.Version) }}
{{- end -}}

{{- define "ringwood.labelValue" -}}
{{- replace "+" "_" . | trunc 63 | trimAll "-_." | quote -}}
{{- end -}}

{{/* The metadata of an object. Arguments: root, component, name; optional: namespace, and extra with labels and annotations. */}}
{{- define "ringwood.metadata" -}}
name: {{ .name }}
namespace: {{ .namespace | default (include "ringwood.namespace" .root) }}
labels:
  {{- merge (include "ringwood.labels" . | fromYaml) ((.extra).labels | default dict) | toYaml | nindent 2 }}
{{- with (.extra).annotations }}
annotations:
  {{- include "ringwood.expand" (list $.root .) | nindent 2 }}
{{- end }}
{{- end -}}

{{/* A value as YAML, with the templates in it evaluated if they refer to the release. The argument is the list of root and value. */}}
{{- define "ringwood.expand" -}}
{{- $text := toYaml (last .) -}}
{{- if regexMatch `\{\{[^}]*(\.Release|\.Values|"kube-prometheus-stack\.)` $text }}{{ tpl $text (first .) }}{{ else }}{{ $text }}{{ end -}}
{{- end -}}

{{/* Templates in values files use these names. */}}
{{- define "kube-prometheus-stack.name" }}{{ include "ringwood.name" . }}{{ end -}}
{{- define "kube-prometheus-stack.fullname" }}{{ include "ringwood.fullname" . }}{{ end -}}
{{- define "kube-prometheus-stack.namespace" }}{{ include "ringwood.namespace" . }}{{ end -}}

{{/* Whether a switch is on that is on unless it is false. */}}
{{- define "ringwood.isOn" -}}
{{- if ne (toString .) "false" }}yes{{ end -}}
{{- end -}}

{{/* Arguments: root, image; optional: the default registry and tag. */}}
{{- define "ringwood.image" -}}
{{- $registry := .image.registry | default .root.Values.global.imageRegistry | default .registry | default "" -}}
{{- $tag := .image.tag | default .tag | default .root.Chart.AppVersion -}}
{{- $name := ternary (printf "%s/%s" $registry .image.repository) .image.repository (ne $registry "") -}}
{{- $digest := .image.digest | default (and .image.sha (printf "sha256:%s" (trimPrefix "sha256:" .image.sha))) -}}
{{- if $digest }}{{ printf "%s@%s" $name $digest }}{{ else }}{{ printf "%s:%v" $name $tag }}{{ end -}}
{{- end -}}

{{/* The service account of Ringwood's pods: {create, name}. */}}
{{- define "ringwood.account" -}}
{{- $account := .Values.serviceAccount -}}
{{- $theirs := .Values.prometheus.serviceAccount -}}
{{- if and ($theirs).name (not $account.name) -}}
{{- $account = dict "name" $theirs.name "create" (and $account.create (include "ringwood.isOn" $theirs.create)) -}}
{{- end -}}
{{- $name := $account.name | default (empty $account.create | ternary "default" (include "ringwood.fullname" .)) -}}
{{- dict "create" $account.create "name" $name | toYaml -}}
{{- end -}}

{{- define "ringwood.serviceAccountName" -}}
{{- (include "ringwood.account" . | fromYaml).name -}}
{{- end -}}

{{/* Scrapers have an account of their own: only they may read the objects of the cluster. */}}
{{- define "ringwood.scraperAccountName" -}}
{{- $account := include "ringwood.account" . | fromYaml -}}
{{- if $account.create }}{{ include "ringwood.fullname" . }}-scraper{{ else }}{{ $account.name }}{{ end -}}
{{- end -}}

{{- define "ringwood.accountAnnotations" -}}
{{- merge (dict) .Values.serviceAccount.annotations ((.Values.prometheus.serviceAccount | default dict).annotations | default dict) | toYaml -}}
{{- end -}}

{{/* The gRPC addresses of the first ingesters. */}}
{{- define "ringwood.peers" -}}
{{- $service := printf "%s-ingester" (include "ringwood.fullname" .) -}}
{{- $peers := list -}}
{{- range $ordinal := until (min 3 (int .Values.ingester.replicas) | int) -}}
{{- $peers = append $peers (printf "%s-%d.%s.%s.svc:9095" $service $ordinal $service (include "ringwood.namespace" $)) -}}
{{- end -}}
{{- join "," $peers -}}
{{- end -}}

{{- define "ringwood.bucket" -}}
{{- .Values.objectStorage.url | default "s3://ringwood" -}}
{{- end -}}

{{/* The prefix of the queriers' paths: empty, or with a slash at its beginning only. */}}
{{- define "ringwood.routePrefix" -}}
{{- with .Values.prometheus.prometheusSpec.routePrefix | default "" | trimAll "/" }}/{{ . }}{{ end -}}
{{- end -}}

{{/* The URL of the queriers in the cluster. */}}
{{- define "ringwood.url" -}}
http://{{ include "ringwood.fullname" . }}.{{ include "ringwood.namespace" . }}.svc:{{ .Values.prometheus.service.port }}{{ include "ringwood.routePrefix" . }}
{{- end -}}

{{/* The address of a pod before a port. IPv6 needs the brackets, and all programs of the chart also accept them around IPv4. */}}
{{- define "ringwood.podHost" -}}
[$(POD_IP)]
{{- end -}}

{{/* The security context of a container. */}}
{{- define "ringwood.containerSecurity" -}}
allowPrivilegeEscalation: false
readOnlyRootFilesystem: true
capabilities: {drop: [ALL]}
{{- end -}}

{{/* The security context of a pod. Arguments: root, user. */}}
{{- define "ringwood.podSecurity" -}}
runAsNonRoot: true
seccompProfile: {type: RuntimeDefault}
{{- if not .root.Values.openshift.enabled }}
runAsUser: {{ .user }}
runAsGroup: {{ .user }}
fsGroup: {{ .user }}
fsGroupChangePolicy: OnRootMismatch
{{- end }}
{{- end -}}

{{/* The retention of blocks as flags. */}}
{{- define "ringwood.retentionArgs" -}}
{{- $spec := .Values.prometheus.prometheusSpec -}}
{{- $args := list -}}
{{- with $spec.retention }}{{ $args = append $args (printf "--storage.tsdb.retention.time=%s" .) }}{{ end -}}
{{- with $spec.retentionSize }}{{ $args = append $args (printf "--storage.tsdb.retention.size=%s" .) }}{{ end -}}
{{- toYaml $args -}}
{{- end -}}

{{/* A ClusterRole, bound to one service account. Arguments: root, component, name, rules; optional: account, namespace. */}}
{{- define "ringwood.clusterRights" -}}
{{- $namespace := include "ringwood.namespace" .root -}}
{{- $metadata := dict "name" (printf "%s-%s" $namespace .name) "labels" (include "ringwood.labels" . | fromYaml) -}}
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {{ toJson $metadata }}
rules: {{ toJson .rules }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {{ toJson $metadata }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ $metadata.name }}}
subjects:
  - {kind: ServiceAccount, name: {{ .account | default .name }}, namespace: {{ .namespace | default $namespace }}}
{{- end -}}
