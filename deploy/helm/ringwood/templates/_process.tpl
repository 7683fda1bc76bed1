{{/* The pod template of a Ringwood process. Arguments: root, component, own, args, env, defaults, ports, resources, volumes, mounts, checksum, prefix, usesBucket, isEdge. */}}
{{- define "ringwood.pod" -}}
{{- $values := .root.Values -}}
{{- $keys := and .usesBucket (include "ringwood.bucketKeys" .root) -}}
{{- /* A probe has its own grace period: that of an ingester is meant for moving its data, and is far longer. */ -}}
{{- $grace := .own.terminationGracePeriodSeconds | min 60 | max 1 -}}
{{- $hasAccess := include "ringwood.hasAccess" .root -}}
{{- $accessFile := include "ringwood.accessFileName" .component -}}
{{- $checksum := .checksum -}}
{{- if $hasAccess }}{{ $checksum = cat $checksum (get (include "ringwood.accessFiles" .root | fromYaml) $accessFile) }}{{ end -}}
metadata:
  {{- include "ringwood.podMetadata" (merge (dict "labels" (and .usesBucket $values.objectStorage.podLabels) "checksum" $checksum) .) | nindent 2 }}
spec:
  serviceAccountName: {{ include (eq .component "scraper" | ternary "ringwood.scraperAccountName" "ringwood.serviceAccountName") .root }}
  {{- if eq .component "gateway" }}
  # A gateway can be reached from outside, and needs nothing from the API server.
  automountServiceAccountToken: false
  {{- end }}
  # The variables for Services named ringwood-… could be taken for flags.
  enableServiceLinks: false
  terminationGracePeriodSeconds: {{ .own.terminationGracePeriodSeconds }}
  securityContext:
    {{- include "ringwood.podSecurity" (dict "root" .root "user" 10001) | nindent 4 }}
  {{- include "ringwood.scheduling" (merge (dict "spread" true) .) | indent 2 }}
  containers:
    - name: ringwood
      image: {{ include "ringwood.image" (dict "root" .root "image" $values.image) }}
      imagePullPolicy: {{ $values.image.pullPolicy }}
      args:
        {{- range .args }}
        - {{ . | quote }}
        {{- end }}
        {{- if $keys }}
        - --bucket.setting=credentials_path=/etc/bucket
        {{- end }}
        {{- range .own.extraArgs }}
        - {{ . | quote }}
        {{- end }}
      env:
        {{- include "ringwood.env" (list . (include "ringwood.processEnv" . | fromYamlArray)) | nindent 8 }}
      {{- if and .usesBucket $values.objectStorage.existingSecret }}
      envFrom:
        - secretRef: {name: {{ $values.objectStorage.existingSecret }}}
      {{- end }}
      ports:
        - {name: http-web, containerPort: 9090}
        {{- if ne .component "compactor" }}
        - {name: grpc, containerPort: 9095}
        {{- end }}
        {{- range .ports }}
        - {{ toJson . }}
        {{- end }}
      {{- if and (has .component (list "querier" "gateway")) (semverCompare ">=1.30-0" .root.Capabilities.KubeVersion.Version) }}
      # A Service sends requests to a pod for a moment after its deletion has begun.
      lifecycle:
        preStop: {sleep: {seconds: {{ min 5 .own.terminationGracePeriodSeconds }}}}
      {{- end }}
      # An ingester has an hour to find its cluster and to replay its log.
      startupProbe:
        httpGet: {path: {{ .prefix }}/-/healthy, port: http-web}
        periodSeconds: 5
        timeoutSeconds: 5
        failureThreshold: 720
        terminationGracePeriodSeconds: {{ $grace }}
      livenessProbe:
        httpGet: {path: {{ .prefix }}/-/healthy, port: http-web}
        periodSeconds: 15
        timeoutSeconds: 10
        failureThreshold: 8
        terminationGracePeriodSeconds: {{ $grace }}
      readinessProbe:
        httpGet: {path: {{ .prefix }}/-/ready, port: http-web}
        periodSeconds: 5
        timeoutSeconds: 5
      securityContext:
        {{- include "ringwood.containerSecurity" .root | nindent 8 }}
      resources:
        {{- include "ringwood.withMemoryLimit" (dict "own" .own "resources" (.resources | default .own.resources)) | nindent 8 }}
      volumeMounts:
        {{- if not (include "ringwood.mountsTmp" .mounts) }}
        - {name: tmp, mountPath: /tmp}
        {{- end }}
        {{- if and (ne $values.tls.provider "none") (not .isEdge) }}
        - {name: tls, mountPath: /tls, readOnly: true}
        - {name: revoked, mountPath: /etc/revoked, readOnly: true}
        {{- end }}
        {{- if $keys }}
        - {name: bucket, mountPath: /etc/bucket, readOnly: true}
        {{- end }}
        {{- if $hasAccess }}
        - {name: access, mountPath: /etc/access, readOnly: true}
        {{- end }}
        {{- with .mounts }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
  volumes:
    - {name: tmp, emptyDir: {}}
    {{- if and (ne $values.tls.provider "none") (not .isEdge) }}
    - name: tls
      secret: {secretName: {{ include "ringwood.fullname" .root }}-tls-{{ .component }}, defaultMode: 288}
    - name: revoked
      configMap: {name: {{ include "ringwood.fullname" .root }}-revoked}
    {{- end }}
    {{- with $keys }}
    - name: bucket
      secret: {secretName: {{ . }}, defaultMode: 288}
    {{- end }}
    {{- if $hasAccess }}
    - {{ include "ringwood.accessVolume" . | fromYaml | toJson }}
    {{- end }}
    {{- with .volumes }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
{{- end -}}

{{/* The variables of a Ringwood process. The arguments are those of its pod template. */}}
{{- define "ringwood.processEnv" -}}
{{- $values := .root.Values -}}
- name: POD_NAME
  valueFrom: {fieldRef: {fieldPath: metadata.name}}
- name: POD_IP
  valueFrom: {fieldRef: {fieldPath: status.podIP}}
- name: NODE_NAME
  valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
{{- /* These are variables, so that extraArgs and extraEnv can override them. */}}
{{- $spec := $values.prometheus.prometheusSpec }}
{{- $defaults := dict "LOG_LEVEL" $spec.logLevel "LOG_FORMAT" $spec.logFormat "ENABLE_FEATURE" (join "," ($spec.enableFeatures | default list)) }}
{{- /* An address without a host stands for IPv4 and IPv6. */}}
{{- $defaults = merge $defaults (dict "WEB_LISTEN_ADDRESS" ":9090" "GRPC_LISTEN_ADDRESS" ":9095") }}
{{- /* While certificates are being introduced, the values have --cluster.tls=optional. */}}
{{- $isOptional := regexMatch `--cluster\.tls[= ]optional` (join " " .own.extraArgs) }}
{{- if and (has .component (list "ingester" "gateway")) (or (eq $values.tls.provider "none") $isOptional) }}
{{- $_ := set $defaults "CLUSTER_INSECURE_FULL_ACCESS" "true" }}
{{- end }}
{{- if include "ringwood.hasAccess" .root }}
{{- $defaults = merge $defaults (dict "ACCESS_FILE" (printf "/etc/access/%s" (include "ringwood.accessFileName" .component)) "HTTP_CONFIG_FILE" "/etc/access/client.yml") }}
{{- end }}
{{- $defaults = merge $defaults (.defaults | default dict) }}
{{- range .own.extraEnv }}{{ $_ := unset $defaults (trimPrefix "RINGWOOD_" .name) }}{{ end }}
{{- range $name, $value := $defaults }}
{{- with $value }}
- {name: RINGWOOD_{{ $name }}, value: {{ quote . }}}
{{- end }}
{{- end }}
{{- if and (ne $values.tls.provider "none") (not .isEdge) }}
{{- include "ringwood.tlsEnv" . | nindent 0 }}
- {name: RINGWOOD_CLUSTER_TLS_REVOKED, value: /etc/revoked/revoked}
{{- end }}
{{- with include "ringwood.zoneEnv" . }}
{{- . | nindent 0 }}
{{- end }}
{{- with .env }}
{{- toYaml . | nindent 0 }}
{{- end }}
{{- with .own.extraEnv }}
{{- toYaml . | nindent 0 }}
{{- end }}
{{- end -}}

{{/*
The variable from which a process learns its zone, unless its values name one. Ingesters have flags for that, and the zones of an
edge site mean nothing to its cluster. Arguments: root, component, own, isEdge.
*/}}
{{- define "ringwood.zoneEnv" -}}
{{- $ingester := .root.Values.ingester -}}
{{- $hasFlag := regexMatch `(?i)(--|RINGWOOD_)(cluster.zone|kubernetes.zone.label)` (toJson (list .own.extraArgs .own.extraEnv)) -}}
{{- $label := $ingester.zoneLabel | default $ingester.nodeZoneLabel -}}
{{- if and $label (not (or $hasFlag .isEdge (eq .component "ingester"))) -}}
{{- /* A gateway has no token to read its node with. Since 1.35, Kubernetes copies the label topology.kubernetes.io/zone to pods. */ -}}
{{- if or $ingester.zoneLabel (eq .component "gateway") -}}
- name: RINGWOOD_CLUSTER_ZONE
  valueFrom: {fieldRef: {fieldPath: {{ printf "metadata.labels['%s']" $label | quote }}}}
{{- else -}}
- {name: RINGWOOD_KUBERNETES_ZONE_LABEL, value: {{ quote $label }}}
{{- end -}}
{{- end -}}
{{- end -}}

{{- define "ringwood.tlsEnv" -}}
- {name: RINGWOOD_CLUSTER_TLS_CERT, value: /tls/tls.crt}
- {name: RINGWOOD_CLUSTER_TLS_KEY, value: /tls/tls.key}
- {name: RINGWOOD_CLUSTER_TLS_CA, value: /tls/ca.crt}
- {name: RINGWOOD_CLUSTER_TLS, value: required}
{{- end -}}

{{/* The flags for the bucket. */}}
{{- define "ringwood.bucketArgs" -}}
- --bucket.url={{ include "ringwood.bucket" . }}
{{- range $name, $value := .Values.objectStorage.settings }}
- --bucket.setting={{ $name }}={{ $value }}
{{- end }}
{{- if not .Values.objectStorage.url }}
- --bucket.setting=aws_endpoint=http://{{ include "ringwood.fullname" . }}-store:9000
- --bucket.setting=aws_allow_http=true
- --bucket.setting=aws_region=us-east-1
{{- end }}
{{- end -}}

{{/* The Secret with the keys of the bucket, or nothing. Those of the stand-in are generated: see certificates.yaml. */}}
{{- define "ringwood.bucketKeys" -}}
{{- if .Values.objectStorage.url -}}
{{- .Values.objectStorage.existingSecret | default "" -}}
{{- else if eq .Values.mode "cluster" -}}
{{- include "ringwood.fullname" . }}-store-keys
{{- end -}}
{{- end -}}

{{/* A disruption budget. Arguments: root, component, name, own. */}}
{{- define "ringwood.budget" -}}
{{- if .own.podDisruptionBudget.enabled }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- include "ringwood.metadata" . | nindent 2 }}
spec:
  maxUnavailable: {{ .own.podDisruptionBudget.maxUnavailable }}
  selector:
    matchLabels:
      {{- include "ringwood.selector" . | nindent 6 }}
{{- end }}
{{- end -}}

{{/* A HorizontalPodAutoscaler. Arguments: root, component, name, own. */}}
{{- define "ringwood.autoscaler" -}}
{{- $scaling := .own.autoscaling | default dict -}}
{{- if $scaling.enabled }}
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  {{- include "ringwood.metadata" . | nindent 2 }}
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: {{ include "ringwood.scaledKind" .component }}, name: {{ .name }}}
  minReplicas: {{ $scaling.minReplicas }}
  maxReplicas: {{ $scaling.maxReplicas }}
  metrics:
    {{- with $scaling.targetCPUUtilizationPercentage }}
    - type: Resource
      resource:
        name: cpu
        target: {type: Utilization, averageUtilization: {{ . }}}
    {{- end }}
    {{- with $scaling.targetSamplesPerSecond }}
    - type: Pods
      pods:
        metric: {name: ringwood_scraper_samples_per_second}
        target: {type: AverageValue, averageValue: {{ int64 . | quote }}}
    {{- end }}
{{- end }}
{{- end -}}
