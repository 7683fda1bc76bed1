{{/* The metrics APIs of Kubernetes, which the queriers serve. */}}

{{/* The enabled APIs, separated by commas. */}}
{{- define "ringwood.metricsApis" -}}
{{- $apis := list -}}
{{- range list "custom" "external" "resource" }}{{ if dig . "enabled" false ($.Values.metricsApi | default dict) }}{{ $apis = append $apis . }}{{ end }}{{ end -}}
{{- join "," $apis -}}
{{- end -}}

{{/* The file with the rules. Its templates are not Helm's. */}}
{{- define "ringwood.metricsApiRules" -}}
{{- $file := dict -}}
{{- range $value, $key := dict "custom" "rules" "external" "externalRules" "resource" "resourceRules" -}}
{{- with get ($.Values.metricsApi.rules | default dict) $value }}{{ $_ := set $file $key . }}{{ end -}}
{{- end -}}
{{- toYaml $file -}}
{{- end -}}

{{/* What the APIs add to the pod of a querier: {args, ports, volumes, mounts}. */}}
{{- define "ringwood.metricsApiPod" -}}
{{- $own := .Values.metricsApi -}}
{{- $name := printf "%s-metrics-api" (include "ringwood.fullname" .) -}}
{{- $port := int ($own.port | default 6443) -}}
args:
  - --metrics-api.listen-address=:{{ $port }}
  - --metrics-api.apis={{ include "ringwood.metricsApis" . }}
  - --metrics-api.tls-cert=/etc/metrics-api/tls/tls.crt
  - --metrics-api.tls-key=/etc/metrics-api/tls/tls.key
  - --metrics-api.rules-file=/etc/metrics-api/rules/rules.yaml
  {{- if not (include "ringwood.isOn" ($own.rules).default) }}
  - --metrics-api.default-rules=false
  {{- end }}
  {{- with .Values.clusterName }}
  - --metrics-api.ring={{ . }}
  {{- end }}
  {{- with $own.selector }}
  - {{ printf "--metrics-api.selector=%s" . | quote }}
  {{- end }}
ports:
  - {name: metrics-api, containerPort: {{ $port }}}
volumes:
  - {name: metrics-api-tls, secret: {secretName: {{ $name }}-tls, defaultMode: 288}}
  - {name: metrics-api-rules, configMap: {name: {{ $name }}}}
mounts:
  - {name: metrics-api-tls, mountPath: /etc/metrics-api/tls, readOnly: true}
  - {name: metrics-api-rules, mountPath: /etc/metrics-api/rules, readOnly: true}
{{- end -}}
