{{- /* ConfigMaps for the sidecar of any Grafana. */ -}}
{{- $sidecar := .Values.grafana.sidecar | default dict }}
{{- $full := include "ringwood.fullname" . }}
{{- if and (eq .Values.mode "cluster") .Values.grafana.defaultDashboardsEnabled }}
{{- $labels := include "ringwood.sidecarLabel" (dict "sidecar" $sidecar.dashboards "label" "grafana_dashboard") | fromYaml }}
{{- $extra := dict "labels" $labels "annotations" ($sidecar.dashboards).annotations }}
{{- range $path, $_ := .Files.Glob "dashboards/*.json" }}
{{- $file := base $path }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "ringwood.metadata" (dict "root" $ "component" "grafana" "name" (printf "%s-dashboard-%s" $full (trimSuffix ".json" $file)) "extra" $extra) | nindent 2 }}
data:
  {{ $file }}: {{ $.Files.Get $path | fromJson | toJson | quote }}
{{- end }}
{{- end }}
{{- with include "ringwood.sharedDataSource" . }}
{{- $labels := include "ringwood.sidecarLabel" (dict "sidecar" $sidecar.datasources "label" "grafana_datasource") | fromYaml }}
{{- $extra := dict "labels" $labels "annotations" ($sidecar.datasources).annotations }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "ringwood.metadata" (dict "root" $ "component" "grafana" "name" (printf "%s-datasource" $full) "extra" $extra) | nindent 2 }}
data:
  ringwood.yaml: |
    {{- dict "apiVersion" 1 "datasources" (list (fromYaml .)) | toYaml | nindent 4 }}
{{- end }}
