{{- if .Values.networkPolicy.enabled }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- include "ringwood.metadata" (dict "root" . "component" "network" "name" (include "ringwood.fullname" .)) | nindent 2 }}
spec:
  podSelector:
    matchExpressions:
      - {key: app.kubernetes.io/component, operator: In, values: [ingester, scraper, querier, compactor]}
    matchLabels:
      app.kubernetes.io/name: {{ include "ringwood.name" . }}
      app.kubernetes.io/instance: {{ quote .Release.Name }}
  ingress:
    - ports: [{port: http-web}]
    {{- if .Values.querier.enableOTLPOverGRPC }}
    - ports: [{port: otlp-grpc}]
    {{- end }}
    {{- if include "ringwood.metricsApis" . }}
    # No selector fits the API server. The port checks its certificate.
    - ports: [{port: metrics-api}]
    {{- end }}
    - ports: [{port: grpc}]
      from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: {{ include "ringwood.name" . }}
              app.kubernetes.io/instance: {{ quote .Release.Name }}
{{- end }}
{{- if and (.Values.networkPolicy.alertmanager).enabled (include "ringwood.hasAlertmanager" .) }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- include "ringwood.metadata" (dict "root" . "component" "network" "name" (printf "%s-alertmanager" (include "ringwood.fullname" .))) | nindent 2 }}
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/component: alertmanager
      app.kubernetes.io/instance: {{ quote .Release.Name }}
  ingress:
    - from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/instance: {{ quote .Release.Name }}
    {{- with .Values.networkPolicy.alertmanager.from }}
    - ports: [{port: http-web}]
      from: {{ toJson . }}
    {{- end }}
{{- end }}
