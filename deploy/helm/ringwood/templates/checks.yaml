{{- /* Values that can't work, with what to do instead. */ -}}
{{- range $key, $instead := dict "server" "prometheus and ingester" "pushgateway" "a Pushgateway of its own" "alertmanagerFiles" "alertmanager.config" "serverFiles" "prometheus.prometheusSpec.additionalScrapeConfigs" "extraScrapeConfigs" "prometheus.prometheusSpec.additionalScrapeConfigs" }}
{{- if hasKey $.Values $key }}
{{- fail (printf "%s: this is a value of the chart `prometheus`. This chart has the names of kube-prometheus-stack: use %s" $key $instead) }}
{{- end }}
{{- end }}
{{- if get .Values "kube-prometheus-stack" }}
{{- fail "kube-prometheus-stack: these are the values of a subchart, which would all be lost. Move them to the top level" }}
{{- end }}
{{- if and (eq .Values.mode "edge") (or (not .Values.edge.gateway) (not .Values.clusterName)) }}
{{- fail "mode: edge needs edge.gateway, the address of the gateway, and clusterName, which tells the clusters apart" }}
{{- end }}
{{- if gt (list .Values.edge.joinToken .Values.edge.joinTokenSecret .Values.edge.tlsSecret | compact | len) 1 }}
{{- fail "edge: set only one of joinToken, joinTokenSecret and tlsSecret" }}
{{- end }}
{{- if and (ne .Values.mode "edge") (or .Values.edge.joinToken .Values.edge.joinTokenSecret) }}
{{- fail "edge: a join token needs mode: edge" }}
{{- end }}
{{- if and .Values.edge.exportersOf (or (ne .Values.mode "edge") (eq .Values.edge.exportersOf .Release.Name)) }}
{{- fail "edge.exportersOf needs mode: edge, and the name of another release" }}
{{- end }}
{{- if and (eq .Values.mode "edge") (not .Values.edge.tlsSecret) (not (include "ringwood.joins" .)) .Release.IsUpgrade }}
{{- if lookup "v1" "Secret" (include "ringwood.namespace" .) (printf "%s-ring-key" (include "ringwood.fullname" .)) }}
{{- fail "edge: this cluster has joined with a token, and would lose its certificate. Keep edge.joinToken or edge.joinTokenSecret, even if the token has expired" }}
{{- end }}
{{- end }}
{{- if and .Values.gateway.joinTokens (eq .Values.tls.provider "none") }}
{{- fail "gateway.joinTokens needs certificates: choose another tls.provider" }}
{{- end }}
{{- if gt (int .Values.ingester.shards) 4096 }}
{{- fail "ingester.shards: there are only 4096 slots" }}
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
{{- /* Other unknown names are listed in the notes. kube-prometheus-stack ignores them, so that real values files have some. */}}
{{- $applied := .Files.Get "known/applied.yaml" | fromYaml }}
{{- $upstream := .Files.Get "known/kube-prometheus-stack.yaml" | fromYaml }}
{{- range $path := list "" "grafana.image" "grafana.ingress" "grafana.persistence" "prometheus" "prometheus.ingress" "prometheus.prometheusSpec" }}
{{- $given := $.Values.AsMap }}
{{- $theirs := $upstream }}
{{- range splitList "." $path | compact }}{{ $given = get $given . | default dict }}{{ $theirs = get $theirs . | default dict }}{{ end }}
{{- $names := concat (keys $theirs) (get $applied.own $path | default list) (eq $path "prometheus.prometheusSpec" | ternary $applied.resource list) }}
{{- if not $path }}{{ $names = concat $names (list "image" "ingester" "metricsApi" "store") }}{{ end }}
{{- range $key := keys $given | sortAlpha }}
{{- if not (has $key $names) }}
{{- range $name := sortAlpha $names }}
{{- if eq (include "ringwood.skeleton" $key) (include "ringwood.skeleton" $name) }}
{{- fail (printf "%s is misspelled: use %s" (printf "%s.%s" $path $key | trimPrefix ".") $name) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- $refused := list }}
{{- range include "ringwood.refusals" . | fromYamlArray }}
{{- $refused = append $refused (printf "%s is not supported: %s" .path .why) }}
{{- end }}
{{- with $refused }}{{ fail (join "\n" .) }}{{ end }}
