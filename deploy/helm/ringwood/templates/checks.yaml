{{- /* Values that can't work, with what to do instead. */ -}}
{{- range $key, $instead := dict "server" "prometheus and ingester" "pushgateway" "a Pushgateway of its own" "serverFiles" "prometheus.prometheusSpec.additionalScrapeConfigs" "extraScrapeConfigs" "prometheus.prometheusSpec.additionalScrapeConfigs" }}
{{- if hasKey $.Values $key }}
{{- fail (printf "%s: this is a value of the chart `prometheus`. This chart has the names of kube-prometheus-stack: use %s" $key $instead) }}
{{- end }}
{{- end }}
{{- if and (eq .Values.mode "edge") (or (not .Values.edge.gateway) (not .Values.clusterName)) }}
{{- fail "mode: edge needs edge.gateway, the address of the gateway, and clusterName, which tells the clusters apart" }}
{{- end }}
{{- if and (eq .Values.mode "cluster") (eq (int .Values.ingester.replicas) 2) }}
{{- fail "ingester.replicas: with 2, the loss of one stops the cluster. Use 1, or 3 or more" }}
{{- end }}
{{- if and (eq .Values.mode "cluster") (lt (include "ringwood.bytes" (include "ringwood.buffer" . | fromYaml).size | int64) 67108864) (not (.Values.scraper.buffer).persistentVolume) }}
{{- fail "scraper.buffer.size: an emptyDir needs at least 64Mi" }}
{{- end }}
{{- if and (eq .Values.mode "edge") (include "ringwood.metricsApis" .) }}
{{- fail "metricsApi: queriers serve these APIs, and mode: edge has none" }}
{{- end }}
{{- $refused := list }}
{{- range include "ringwood.refusals" . | fromYamlArray }}
{{- if or .always (not (include "ringwood.isEarlier" $)) }}{{ $refused = append $refused (printf "%s is not supported: %s" .path .why) }}{{ end }}
{{- end }}
{{- with $refused }}{{ fail (join "\n" .) }}{{ end }}
