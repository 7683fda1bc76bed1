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
{{- /* Without their effect, these would leave the API open, or samples without the storage that was meant for them. */ -}}
{{- $refused := dict
  "prometheus.prometheusSpec.web.tlsConfig" "the API would be plain HTTP. Use prometheus.ingress.tls"
  "prometheus.prometheusSpec.web.basicAuthUsers" "the API would have no passwords. Authenticate at the ingress"
  "prometheus.prometheusSpec.listenLocal" "the API would be open to all pods. Restrict it with a NetworkPolicy in extraManifests"
  "prometheus.networkPolicy.enabled" "the API would be open to all pods. Put the policy into extraManifests"
  "ingester.persistentVolume.existingClaim" "each ingester gets a new claim of its own"
  "store.persistentVolume.existingClaim" "the stand-in gets a new claim" }}
{{- if not .Values.objectStorage.url }}
{{- $_ := set $refused "prometheus.prometheusSpec.thanos.objectStorageConfig" "blocks would not reach that bucket. Set objectStorage.url" }}
{{- end }}
{{- range $path, $why := $refused }}
{{- $value := $.Values.AsMap }}
{{- range splitList "." $path }}{{ $value = get ($value | default dict) . }}{{ end }}
{{- if $value }}{{ fail (printf "%s is not supported: %s" $path $why) }}{{ end }}
{{- end }}
