{{/* `remoteWrite` and `remoteRead` of the Prometheus resource, in the form of prometheus.yml. */}}

{{/* A map with its keys in snake case. */}}
{{- define "ringwood.snakeKeys" -}}
{{- $irregular := dict "retryOnRateLimit" "retry_on_http_429" "enableHTTP2" "enable_http2" "roundRobinDNS" "round_robin_dns" "convertHistogramsToNHCB" "convert_histograms_to_nhcb" "useFIPSSTSEndpoint" "use_fips_sts_endpoint" -}}
{{- $converted := dict -}}
{{- range $key, $value := . }}{{ $_ := set $converted (get $irregular $key | default (snakecase $key)) $value }}{{ end -}}
{{- toYaml $converted -}}
{{- end -}}

{{/* A list of relabelling rules. */}}
{{- define "ringwood.relabelings" -}}
{{- $rules := list -}}
{{- range . }}{{ $rules = append $rules (include "ringwood.snakeKeys" . | fromYaml) }}{{ end -}}
{{- toYaml $rules -}}
{{- end -}}

{{/* The file for a key of a Secret or ConfigMap. "ringwood.files" mounts what these paths name. Arguments: reference, path. */}}
{{- define "ringwood.referencedFile" -}}
{{- $reference := kindIs "map" .reference | ternary .reference dict -}}
{{- $selector := $reference.configMap | default $reference.secret | default $reference -}}
{{- if not (and $selector.name $selector.key) }}{{ fail (printf "%s: must have the name and the key of a Secret" .path) }}{{ end -}}
/etc/prometheus/{{ if $reference.configMap }}configmaps{{ else }}secrets{{ end }}/{{ $selector.name }}/{{ $selector.key }}
{{- end -}}

{{/* One endpoint. Arguments: endpoint, path. */}}
{{- define "ringwood.remote" -}}
{{- $endpoint := .endpoint -}}
{{- range list "oauth2" "azureAd" "proxyConnectHeader" -}}
{{- if get $endpoint . }}{{ fail (printf "%s.%s is not supported: write this endpoint as in prometheus.yml, in querier.extraConfig" $.path .) }}{{ end -}}
{{- end -}}
{{- if pick ($endpoint.sigv4 | default dict) "accessKey" "secretKey" -}}
{{- fail (printf "%s.sigv4: keys from a Secret are not supported: use serviceAccount.annotations, or write this endpoint as in prometheus.yml, in querier.extraConfig" .path) -}}
{{- end -}}
{{- $converted := include "ringwood.snakeKeys" (omit $endpoint "messageVersion" "sigv4") | fromYaml -}}
{{- $files := dict "username" "username_file" "password" "password_file" "credentials" "credentials_file" "ca" "ca_file" "cert" "cert_file" "keySecret" "key_file" -}}
{{- range $name, $section := pick $endpoint "basicAuth" "authorization" "tlsConfig" "queueConfig" "metadataConfig" "sigv4" -}}
{{- $settings := dict -}}
{{- /* The operator accepts maxRetries, which Prometheus does not have. */ -}}
{{- range $key, $value := omit ($section | default dict) "maxRetries" -}}
{{- if not (hasKey $files $key) -}}
{{- $_ := set $settings $key $value -}}
{{- else if $value -}}
{{- $_ := set $settings (get $files $key) (include "ringwood.referencedFile" (dict "reference" $value "path" (printf "%s.%s.%s" $.path $name $key))) -}}
{{- end -}}
{{- end -}}
{{- $_ := set $converted (eq $name "sigv4" | ternary $name (snakecase $name)) (include "ringwood.snakeKeys" $settings | fromYaml) -}}
{{- end -}}
{{- with $endpoint.writeRelabelConfigs }}{{ $_ := set $converted "write_relabel_configs" (include "ringwood.relabelings" . | fromYamlArray) }}{{ end -}}
{{- if eq (toString $endpoint.messageVersion) "V2.0" }}{{ $_ := set $converted "protobuf_message" "io.prometheus.write.v2.Request" }}{{ end -}}
{{- toYaml $converted -}}
{{- end -}}

{{/* The sections of the configuration file that only queriers act on. */}}
{{- define "ringwood.querierSections" -}}
{{- $spec := .Values.prometheus.prometheusSpec -}}
{{- $sections := deepCopy (.Values.querier.extraConfig | default dict) -}}
{{- range $key, $section := dict "remoteWrite" "remote_write" "additionalRemoteWrite" "remote_write" "remoteRead" "remote_read" "additionalRemoteRead" "remote_read" -}}
{{- range $index, $endpoint := get $spec $key | default list -}}
{{- $converted := include "ringwood.remote" (dict "endpoint" (include "ringwood.expand" (list $ $endpoint) | fromYaml) "path" (printf "prometheus.prometheusSpec.%s[%d]" $key $index)) | fromYaml -}}
{{- $_ := set $sections $section (append (get $sections $section | default list) $converted) -}}
{{- end -}}
{{- end -}}
{{- with $spec.otlp }}{{ $sections = merge $sections (dict "otlp" (include "ringwood.snakeKeys" . | fromYaml)) }}{{ end -}}
{{- with ($spec.tsdb | default dict).outOfOrderTimeWindow -}}
{{- $sections = merge $sections (dict "storage" (dict "tsdb" (dict "out_of_order_time_window" .))) -}}
{{- end -}}
{{- toYaml $sections -}}
{{- end -}}
