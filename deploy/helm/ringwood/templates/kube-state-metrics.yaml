{{- if and .Values.kubeStateMetrics.enabled (not .Values.edge.exportersOf) }}
{{- $own := .Values.kubeStateMetrics }}
{{- $name := printf "%s-kube-state-metrics" (include "ringwood.fullname" .) }}
{{- $clusterName := printf "%s-%s" (include "ringwood.namespace" .) $name }}
{{- $object := dict "root" . "component" "kube-state-metrics" "name" $name "own" $own }}
{{- $theirs := get .Values "kube-state-metrics" | default dict }}
{{- $groups := .Files.Get "known/collectors.yaml" | fromYaml }}
{{- $collectors := include "ringwood.collectors" . | fromYamlArray }}
{{- $custom := and ($theirs.customResourceState).enabled $theirs.customResourceState | default dict }}
{{- $customKey := $custom.key | default "config.yaml" }}
{{- $namespaces := $theirs.namespaces | default list | join "," | splitList "," }}
{{- if $theirs.releaseNamespace }}{{ $namespaces = append $namespaces (include "ringwood.namespace" .) }}{{ end }}
{{- /* The defaults of kube-state-metrics change with its version, so the chart names the kinds. Repeated flags would add up. */}}
{{- $hasOwnFlag := regexMatch `--(resources|custom-resource-state-only)\b` (toJson $theirs.extraArgs) }}
{{- $isChosen := or (kindIs "slice" $theirs.collectors) $theirs.collectorsExclude $theirs.collectorsExtra }}
{{- $flags := dict
  "resources" (and (or $isChosen (not $hasOwnFlag)) $collectors)
  "metric-labels-allowlist" $theirs.metricLabelsAllowlist
  "metric-annotations-allowlist" $theirs.metricAnnotationsAllowList
  "metric-allowlist" $theirs.metricAllowlist
  "metric-denylist" $theirs.metricDenylist
  "namespaces" (compact $namespaces)
  "namespaces-denylist" $theirs.namespacesDenylist
  "custom-resource-state-config-file" (and $custom (printf "/etc/custom/%s" $customKey)) }}
{{- /* Without the flag, it reads EndpointSlices and admission policies. */}}
{{- $readable := $flags.resources | default (concat $collectors (list "endpointslices") (get $groups.further "admissionregistration.k8s.io")) }}
{{- $args := list }}
{{- range $flag, $value := $flags }}{{ with $value }}{{ $args = append $args (printf "--%s=%s" $flag (join "," .)) }}{{ end }}{{ end }}
{{- if and (kindIs "slice" $theirs.collectors) (not $collectors) $custom }}{{ $args = append $args "--custom-resource-state-only" }}{{ end }}
{{- if and $custom (include "ringwood.isOn" $custom.create) }}
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "ringwood.metadata" (merge (dict "name" $custom.name) $object) | nindent 2 }}
data:
  {{ $customKey }}: |
    {{- toYaml ($custom.config | default dict) | nindent 4 }}
---
{{- end }}
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "ringwood.metadata" $object | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $clusterName }}
  labels:
    {{- include "ringwood.labels" $object | nindent 4 }}
rules:
  {{- range $group, $names := merge (dict) $groups.default $groups.further }}
  {{- $wanted := get $groups.default $group | default list }}
  {{- range get $groups.further $group | default list }}{{ if has . $readable }}{{ $wanted = append $wanted . }}{{ end }}{{ end }}
  {{- with $wanted }}
  - apiGroups: [{{ $group | quote }}]
    resources: {{ toJson . }}
    verbs: [list, watch]
  {{- end }}
  {{- end }}
  {{- if $custom }}
  - apiGroups: [apiextensions.k8s.io]
    resources: [customresourcedefinitions]
    verbs: [list, watch]
  {{- end }}
  {{- range ($theirs.rbac).extraRules }}
  - {{ toJson . }}
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $clusterName }}
  labels:
    {{- include "ringwood.labels" $object | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ $clusterName }}}
subjects:
  - {kind: ServiceAccount, name: {{ $name }}, namespace: {{ include "ringwood.namespace" . }}}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "ringwood.metadata" $object | nindent 2 }}
spec:
  replicas: 1
  # Two would report everything twice.
  strategy: {type: Recreate}
  selector:
    matchLabels:
      {{- include "ringwood.selector" $object | nindent 6 }}
  template:
    metadata:
      {{- include "ringwood.podMetadata" $object | nindent 6 }}
    spec:
      serviceAccountName: {{ $name }}
      securityContext:
        {{- include "ringwood.podSecurity" (dict "root" . "user" 65534) | nindent 8 }}
      {{- include "ringwood.scheduling" $object | indent 6 }}
      containers:
        - name: kube-state-metrics
          image: {{ include "ringwood.image" (dict "root" . "image" $own.image "registry" "registry.k8s.io" "tag" "v2.21.0") }}
          imagePullPolicy: {{ $own.image.pullPolicy }}
          {{- with concat $args ($theirs.extraArgs | default list) }}
          args:
            {{- include "ringwood.expand" (list $ .) | nindent 12 }}
          {{- end }}
          ports:
            - {name: http, containerPort: 8080}
            - {name: telemetry, containerPort: 8081}
          readinessProbe:
            httpGet: {path: /readyz, port: telemetry}
            timeoutSeconds: 5
          securityContext:
            {{- include "ringwood.containerSecurity" . | nindent 12 }}
          resources:
            {{- include "ringwood.stateMetricsResources" . | nindent 12 }}
          {{- $volumes := $theirs.volumes | default list }}
          {{- $mounts := $theirs.volumeMounts | default list }}
          {{- if $custom }}
          {{- $volumes = append $volumes (dict "name" "custom" "configMap" (dict "name" ($custom.name | default $name))) }}
          {{- $mounts = append $mounts (dict "name" "custom" "mountPath" "/etc/custom" "readOnly" true) }}
          {{- end }}
          volumeMounts: {{ toJson $mounts }}
      volumes: {{ toJson $volumes }}
{{- end }}
