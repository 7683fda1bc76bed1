{{- if and (eq .Values.mode "cluster") .Values.grafana.defaultDashboardsEnabled }}
{{- range $path, $_ := .Files.Glob "dashboards/*.json" }}
{{- $file := base $path }}
{{- $name := printf "%s-dashboard-%s" (include "ringwood.fullname" $) (trimSuffix ".json" $file) }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "ringwood.metadata" (dict "root" $ "component" "grafana" "name" $name) | nindent 2 }}
    grafana_dashboard: "1"
data:
  {{ $file }}: {{ $.Files.Get $path | fromJson | toJson | quote }}
{{- end }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "ringwood.metadata" (dict "root" . "component" "grafana" "name" (printf "%s-datasource" (include "ringwood.fullname" .))) | nindent 2 }}
    grafana_datasource: "1"
data:
  ringwood.yaml: |
    apiVersion: 1
    datasources:
      - name: Ringwood
        uid: prometheus
        type: prometheus
        access: proxy
        url: {{ include "ringwood.url" . }}
        isDefault: true
        jsonData: {httpMethod: POST, timeInterval: {{ .Values.prometheus.prometheusSpec.scrapeInterval | default "30s" }}}
{{- end }}
