{{- define "ringwood.name" -}}
{{- default .Chart.Name .Values.nameOverride | trunc 40 | trimSuffix "-" -}}
{{- end -}}

{{- define "ringwood.fullname" -}}
{{- if .Values.fullnameOverride -}}
{{- .Values.fullnameOverride | trunc 40 | trimSuffix "-" -}}
{{- else if contains (include "ringwood.name" .) .Release.Name -}}
{{- .Release.Name | trunc 40 | trimSuffix "-" -}}
{{- else -}}
{{- printf "%s-%s" .Release.Name (include "ringwood.name" .) | trunc 40 | trimSuffix "-" -}}
{{- end -}}
{{- end -}}

{{- define "ringwood.namespace" -}}
{{- default .Release.Namespace .Values.namespaceOverride -}}
{{- end -}}

{{/* Labels that never change: selectors and volume claims have only these. Arguments: root, component. */}}
{{- define "ringwood.selector" -}}
app.kubernetes.io/name: {{ include "ringwood.name" .root }}
app.kubernetes.io/instance: {{ .root.Release.Name }}
app.kubernetes.io/component: {{ .component }}
{{- end -}}

{{- define "ringwood.labels" -}}
{{ include "ringwood.selector" . }}
app.kubernetes.io/version: {{ .root.Chart.AppVersion | quote }}
app.kubernetes.io/part-of: ringwood
app.kubernetes.io/managed-by: {{ .root.Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .root.Chart.Name .root.Chart.Version }}
{{- with .root.Values.commonLabels }}
{{ toYaml . }}
{{- end }}
{{- end -}}

{{/* The metadata of an object. Arguments: root, component, name. */}}
{{- define "ringwood.metadata" -}}
name: {{ .name }}
namespace: {{ include "ringwood.namespace" .root }}
labels:
  {{- include "ringwood.labels" . | nindent 2 }}
{{- end -}}

{{/* Arguments: root, image, and its default registry if that is not Docker Hub. */}}
{{- define "ringwood.image" -}}
{{- $registry := .image.registry | default .root.Values.global.imageRegistry | default .registry | default "" -}}
{{- $tag := .image.tag | default .root.Chart.AppVersion -}}
{{- $name := ternary (printf "%s/%s" $registry .image.repository) .image.repository (ne $registry "") -}}
{{- if .image.digest }}{{ printf "%s@%s" $name .image.digest }}{{ else }}{{ printf "%s:%v" $name $tag }}{{ end -}}
{{- end -}}

{{- define "ringwood.serviceAccountName" -}}
{{- if .Values.serviceAccount.create -}}
{{- default (include "ringwood.fullname" .) .Values.serviceAccount.name -}}
{{- else -}}
{{- default "default" .Values.serviceAccount.name -}}
{{- end -}}
{{- end -}}

{{- define "ringwood.accountAnnotations" -}}
{{- merge (dict) .Values.serviceAccount.annotations ((.Values.prometheus.serviceAccount | default dict).annotations | default dict) | toYaml -}}
{{- end -}}

{{/* Scrapers have an account of their own: only they may read the objects of the cluster. */}}
{{- define "ringwood.scraperAccountName" -}}
{{- if .Values.serviceAccount.create }}{{ include "ringwood.fullname" . }}-scraper{{ else }}{{ include "ringwood.serviceAccountName" . }}{{ end -}}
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

{{/* The address of a pod as the host of a URL. */}}
{{- define "ringwood.podHost" -}}
{{- eq (toString .Values.ipFamily) "IPv6" | ternary "[$(POD_IP)]" "$(POD_IP)" -}}
{{- end -}}

{{- define "ringwood.ingesterVolumeSize" -}}
{{- dig "volumeClaimTemplate" "spec" "resources" "requests" "storage" .Values.ingester.persistentVolume.size (.Values.prometheus.prometheusSpec.storageSpec | default dict) -}}
{{- end -}}

{{/* A share of a Kubernetes quantity, as a size for a flag. Arguments: quantity, share. */}}
{{- define "ringwood.shareOf" -}}
{{- $unit := regexFind "[A-Za-z]*$" (toString .quantity) -}}
{{- $factors := dict "" 1 "m" 1e-3 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "Ki" 1024 "Mi" 1048576 "Gi" 1073741824 "Ti" 1099511627776 -}}
{{- if not (hasKey $factors $unit) }}{{ fail (printf "%v is not a size such as 4Gi" .quantity) }}{{ end -}}
{{- divf (mulf (toString .quantity | trimSuffix $unit) (get $factors $unit) .share) 1048576 | int64 }}MiB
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

{{- define "ringwood.pullSecrets" -}}
{{- with .Values.global.imagePullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ kindIs "map" . | ternary (get (kindIs "map" . | ternary . dict) "name") . }}
  {{- end }}
{{- end }}
{{- end -}}

{{/* Where a pod may run. Arguments: root, own. */}}
{{- define "ringwood.scheduling" -}}
{{- include "ringwood.pullSecrets" .root }}
{{- with .own.priorityClassName }}
priorityClassName: {{ . }}
{{- end }}
{{- with merge (dict) (.own.nodeSelector | default dict) .root.Values.global.nodeSelector }}
nodeSelector:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- with concat (.own.tolerations | default list) .root.Values.global.tolerations }}
tolerations:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .own.affinity }}
affinity:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end -}}

{{/* An Ingress. Arguments: root, component, name, ingress, port. */}}
{{- define "ringwood.ingress" -}}
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  {{- include "ringwood.metadata" . | nindent 2 }}
    {{- with .ingress.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  {{- with .ingress.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  {{- with .ingress.ingressClassName }}
  ingressClassName: {{ . }}
  {{- end }}
  rules:
    {{- $paths := .ingress.paths | default (list (.ingress.path | default "/")) }}
    {{- $hosts := .ingress.hosts | default (list "") }}
    {{- range $host := $hosts }}
    - http:
        paths:
          {{- range $paths }}
          - path: {{ . | quote }}
            pathType: {{ $.ingress.pathType | default "ImplementationSpecific" }}
            backend:
              service:
                name: {{ $.name }}
                port: {number: {{ $.port }}}
          {{- end }}
      {{- with $host }}
      host: {{ tpl . $.root | quote }}
      {{- end }}
    {{- end }}
  {{- with .ingress.tls }}
  tls:
    {{- toYaml . | nindent 4 }}
  {{- end }}
{{- end -}}

{{/* An Ingress for Grafana enables it: in kube-prometheus-stack, Grafana is on by default, so values files often have the Ingress only. */}}
{{- define "ringwood.hasGrafana" -}}
{{- if or .Values.grafana.enabled .Values.grafana.ingress.enabled }}yes{{ end -}}
{{- end -}}

{{/* The label selector of the PrometheusRule objects. */}}
{{- define "ringwood.ruleLabels" -}}
{{- $spec := .Values.prometheus.prometheusSpec -}}
{{- $labels := dig "matchLabels" dict ($spec.ruleSelector | default dict) -}}
{{- if and (not $labels) $spec.ruleSelectorNilUsesHelmValues -}}
{{- $labels = dict "release" .Release.Name -}}
{{- end -}}
{{- $pairs := list -}}
{{- range $name, $value := $labels }}{{ $pairs = append $pairs (printf "%s=%s" $name $value) }}{{ end -}}
{{- range dig "matchExpressions" list ($spec.ruleSelector | default dict) -}}
{{- $values := .values | default list | join "," -}}
{{- $forms := dict "In" (printf "%s in (%s)" .key $values) "NotIn" (printf "%s notin (%s)" .key $values) "Exists" .key "DoesNotExist" (printf "!%s" .key) -}}
{{- $pairs = append $pairs (get $forms .operator) -}}
{{- end -}}
{{- join "," $pairs -}}
{{- end -}}

{{/* Rule files by name. */}}
{{- define "ringwood.ruleFiles" -}}
{{- $files := dict -}}
{{- if ne (toString .Values.defaultRules.create) "false" -}}
{{- range $path, $text := .Files.Glob "rules/*.yml" -}}
{{- $file := toString $text | fromYaml -}}
{{- range $group := $file.groups -}}
{{- $rules := list -}}
{{- range $rule := $group.rules -}}
{{- if $rule.alert -}}
{{- $custom := get ($.Values.customRules | default dict) $rule.alert | default dict -}}
{{- $labels := merge (pick $custom "severity") ($.Values.defaultRules.additionalRuleLabels | default dict) $rule.labels -}}
{{- $rule = merge (dict "labels" $labels) (pick $custom "for") $rule -}}
{{- end -}}
{{- if not (get ($.Values.defaultRules.disabled | default dict) ($rule.alert | default "")) }}{{ $rules = append $rules $rule }}{{ end -}}
{{- end -}}
{{- $_ := set $group "rules" $rules -}}
{{- end -}}
{{- $_ := set $files (trimSuffix ".yml" (base $path)) $file -}}
{{- end -}}
{{- end -}}
{{- range $name, $file := .Values.additionalPrometheusRulesMap | default dict -}}
{{- $_ := set $files $name (dict "groups" $file.groups) -}}
{{- end -}}
{{- range .Values.additionalPrometheusRules | default list -}}
{{- $_ := set $files .name (dict "groups" .groups) -}}
{{- end -}}
{{- toYaml $files -}}
{{- end -}}

{{/* The Alertmanagers that alerts are sent to. */}}
{{- define "ringwood.alertmanagers" -}}
{{- $spec := .Values.prometheus.prometheusSpec -}}
{{- $all := list -}}
{{- if .Values.alertmanager.enabled -}}
{{- $name := printf "%s-alertmanager" (include "ringwood.fullname" .) -}}
{{- $targets := list -}}
{{- range $ordinal := until (int .Values.alertmanager.alertmanagerSpec.replicas) -}}
{{- $targets = append $targets (printf "%s-%d.%s.%s.svc:9093" $name $ordinal $name (include "ringwood.namespace" $)) -}}
{{- end -}}
{{- $all = append $all (dict "static_configs" (list (dict "targets" $targets)) "path_prefix" (.Values.alertmanager.alertmanagerSpec.routePrefix | default "/")) -}}
{{- end -}}
{{- range $spec.alertingEndpoints | default list -}}
{{- $host := printf "%s.%s.svc" .name (.namespace | default (include "ringwood.namespace" $)) -}}
{{- $port := .port | default 9093 | toString -}}
{{- $found := dict "scheme" (.scheme | default "http") "path_prefix" (.pathPrefix | default "/") -}}
{{- if regexMatch "^[0-9]+$" $port -}}
{{- $_ := set $found "static_configs" (list (dict "targets" (list (printf "%s:%s" $host $port)))) -}}
{{- else -}}
{{- $_ := set $found "dns_sd_configs" (list (dict "names" (list (printf "_%s._tcp.%s" $port $host)) "type" "SRV")) -}}
{{- end -}}
{{- $all = append $all $found -}}
{{- end -}}
{{- toYaml (concat $all ($spec.additionalAlertManagerConfigs | default list)) -}}
{{- end -}}

{{/* The retention of blocks as flags. */}}
{{- define "ringwood.retentionArgs" -}}
{{- $spec := .Values.prometheus.prometheusSpec -}}
{{- $args := list -}}
{{- with $spec.retention }}{{ $args = append $args (printf "--storage.tsdb.retention.time=%s" .) }}{{ end -}}
{{- with $spec.retentionSize }}{{ $args = append $args (printf "--storage.tsdb.retention.size=%s" .) }}{{ end -}}
{{- toYaml $args -}}
{{- end -}}

{{/*
The external label `cluster` of a cluster without a name: the UID of the namespace kube-system. A release that was installed without
it does not get it, because that would change the labels of its alerts and of the series that it sends.
*/}}
{{- define "ringwood.defaultCluster" -}}
{{- if and .Values.defaultClusterLabel (not .Values.clusterName) }}
{{- $config := lookup "v1" "ConfigMap" (include "ringwood.namespace" .) (printf "%s-config" (include "ringwood.fullname" .)) }}
{{- $former := $config | dig "data" "prometheus.yml" "" | fromYaml | dig "global" "external_labels" dict | default dict }}
{{- if or (not $config) $former.cluster }}
{{- lookup "v1" "Namespace" "" "kube-system" | dig "metadata" "uid" "" }}
{{- end }}
{{- end }}
{{- end }}
