{{/* The ways to a component's HTTP port. */}}

{{/* A Service. Arguments: root, component, name, service, port; optional: the default nodePort, otherPorts. */}}
{{- define "ringwood.service" -}}
{{- $service := .service | default dict -}}
{{- $type := $service.type | default "ClusterIP" -}}
{{- $fields := pick $service "externalIPs" "sessionAffinity" -}}
{{- if eq (toString $service.sessionAffinity) "ClientIP" }}{{ $fields = merge $fields (pick $service "sessionAffinityConfig") }}{{ end -}}
{{- if ne $type "ClusterIP" }}{{ $fields = merge $fields (pick $service "externalTrafficPolicy") }}{{ end -}}
{{- if eq $type "LoadBalancer" }}{{ $fields = merge $fields (pick $service "loadBalancerIP" "loadBalancerSourceRanges") }}{{ end -}}
{{- $fields = merge $fields (pick $service "clusterIP" "ipFamilies" "ipFamilyPolicy") -}}
{{- if eq $type "LoadBalancer" }}{{ $fields = merge $fields (pick $service "loadBalancerClass") }}{{ end -}}
{{- if ($service.ipDualStack).enabled -}}
{{- $fields = merge $fields (omit $service.ipDualStack "enabled") (dict "ipFamilies" (list "IPv6" "IPv4") "ipFamilyPolicy" "PreferDualStack") -}}
{{- end -}}
apiVersion: v1
kind: Service
metadata:
  {{- include "ringwood.metadata" (dict "root" .root "component" .component "name" .name "extra" $service) | nindent 2 }}
spec:
  type: {{ $type }}
  {{- range $key, $value := $fields }}
  {{- with $value }}
  {{- dict $key . | toYaml | nindent 2 }}
  {{- end }}
  {{- end }}
  selector:
    {{- include "ringwood.selector" . | nindent 4 }}
  ports:
    - name: http-web
      port: {{ $service.port | default .port }}
      targetPort: http-web
      {{- with and (ne $type "ClusterIP") ($service.nodePort | default (and (eq $type "NodePort") .nodePort)) }}
      nodePort: {{ . }}
      {{- end }}
    {{- range .otherPorts }}
    - {{ toJson . }}
    {{- end }}
{{- end -}}

{{/* What a service mesh is told about the port `grpc`. By its name alone, Istio would take it for HTTP/2 in plain text. */}}
{{- define "ringwood.grpcProtocol" -}}
{{- eq .Values.tls.provider "none" | ternary "tcp" "tls" -}}
{{- end -}}

{{/* The URL of the first host of an Ingress or of the main route, or nothing. Arguments: root, values, prefix. */}}
{{- define "ringwood.entranceUrl" -}}
{{- $ingress := .values.ingress | default dict -}}
{{- $route := (.values.route).main | default dict -}}
{{- $hosts := and $ingress.enabled $ingress.hosts -}}
{{- $scheme := and $hosts $ingress.tls | empty | ternary "http" "https" -}}
{{- with $hosts | default (and $route.enabled $route.hostnames) -}}
{{- $host := tpl (first . | default "") $.root -}}
{{- if and $host (not (contains "*" $host)) }}{{ $scheme }}://{{ $host }}{{ $.prefix }}{{ end -}}
{{- end -}}
{{- end -}}

{{/* The Ingress and the routes of the Gateway API to a Service. Arguments: root, component, name, port, values; optional: pathType, prefix. */}}
{{- define "ringwood.entrances" -}}
{{- if (.values.ingress).enabled }}
---
{{ include "ringwood.ingress" (set (omit . "values") "ingress" (include "ringwood.expand" (list .root .values.ingress) | fromYaml)) }}
{{- end }}
{{- range $key, $route := .values.route }}
{{- if and (kindIs "map" $route) $route.enabled }}
---
{{ include "ringwood.route" (merge (dict "key" $key "route" (include "ringwood.expand" (list $.root $route) | fromYaml)) (omit $ "values")) }}
{{- end }}
{{- end }}
{{- end -}}

{{- define "ringwood.ingress" -}}
{{- $path := .ingress.path | default .prefix | default "/" -}}
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  {{- include "ringwood.metadata" (dict "root" .root "component" .component "name" .name "extra" .ingress) | nindent 2 }}
spec:
  {{- with .ingress.ingressClassName }}
  ingressClassName: {{ . }}
  {{- end }}
  rules:
    {{- range $host := .ingress.hosts | default (list "") }}
    - http:
        paths:
          {{- with $.ingress.extraPaths }}
          {{- toYaml . | nindent 10 }}
          {{- end }}
          {{- range $.ingress.paths | default (list $path) }}
          - path: {{ . | quote }}
            pathType: {{ $.ingress.pathType | default $.pathType | default "ImplementationSpecific" }}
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

{{- define "ringwood.route" -}}
{{- $route := .route -}}
{{- $rule := dict "backendRefs" (list (dict "group" "" "kind" "Service" "name" .name "port" .port "weight" 1)) -}}
{{- range $key, $value := pick $route "filters" "matches" "sessionPersistence" "timeouts" }}{{ with $value }}{{ $_ := set $rule $key . }}{{ end }}{{ end -}}
{{- if $route.httpsRedirect -}}
{{- $rule = dict "filters" (list (dict "type" "RequestRedirect" "requestRedirect" (dict "scheme" "https" "statusCode" 301))) -}}
{{- end -}}
{{- $name := eq .key "main" | ternary .name (printf "%s-%s" .name .key) -}}
apiVersion: {{ $route.apiVersion | default "gateway.networking.k8s.io/v1" }}
kind: {{ $route.kind | default "HTTPRoute" }}
metadata:
  {{- include "ringwood.metadata" (dict "root" .root "component" .component "name" $name "extra" $route) | nindent 2 }}
spec:
  {{- range $key, $value := pick $route "parentRefs" "hostnames" }}
  {{- with $value }}
  {{- dict $key . | toYaml | nindent 2 }}
  {{- end }}
  {{- end }}
  rules:
    {{- append ($route.additionalRules | default list) $rule | toYaml | nindent 4 }}
{{- end -}}
