{{- /* A pod makes the APIServices, because Helm can't always see whether something else has them. */ -}}
{{- if include "ringwood.metricsApis" . }}
{{- $apis := include "ringwood.metricsApis" . | splitList "," }}
{{- $namespace := include "ringwood.namespace" . }}
{{- $name := printf "%s-metrics-api" (include "ringwood.fullname" .) }}
{{- $clusterName := printf "%s-%s" $namespace $name }}
{{- $object := dict "root" . "component" "metrics-api" "name" $name "own" dict }}
{{- $account := dict "kind" "ServiceAccount" "name" $name "namespace" $namespace }}
{{- $services := dict
  "custom" (list "v1beta1.custom.metrics.k8s.io" "v1beta2.custom.metrics.k8s.io")
  "external" (list "v1beta1.external.metrics.k8s.io")
  "resource" (list "v1beta1.metrics.k8s.io") }}
apiVersion: v1
kind: Service
metadata:
  {{- include "ringwood.metadata" $object | nindent 2 }}
spec:
  selector:
    {{- include "ringwood.selector" (dict "root" . "component" "querier") | nindent 4 }}
  ports:
    - {name: https, port: 443, targetPort: metrics-api}
---
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "ringwood.metadata" $object | nindent 2 }}
data:
  rules.yaml: |
    {{- include "ringwood.metricsApiRules" . | nindent 4 }}
---
# What queriers need to serve the APIs.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $clusterName }}
  labels:
    {{- include "ringwood.labels" $object | nindent 4 }}
rules:
  - apiGroups: [authorization.k8s.io]
    resources: [subjectaccessreviews]
    verbs: [create]
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: [extension-apiserver-authentication]
    verbs: [get, list, watch]
  {{- if without $apis "external" }}
  - apiGroups: [""]
    resources: [nodes, pods{{ if has "custom" $apis }}, namespaces, services, persistentvolumeclaims{{ end }}]
    verbs: [list]
  {{- end }}
  {{- if has "custom" $apis }}
  - apiGroups: [apps]
    resources: [deployments, statefulsets]
    verbs: [list]
  - apiGroups: [networking.k8s.io]
    resources: [ingresses]
    verbs: [list]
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
  - {kind: ServiceAccount, name: {{ include "ringwood.serviceAccountName" . }}, namespace: {{ $namespace }}}
{{- if has "resource" $apis }}
---
# A user who may view pods may run `kubectl top`.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $clusterName }}-view
  labels:
    {{- include "ringwood.labels" $object | nindent 4 }}
    rbac.authorization.k8s.io/aggregate-to-view: "true"
rules:
  - apiGroups: [metrics.k8s.io]
    resources: [nodes, pods]
    verbs: [get, list]
{{- end }}
{{- range $apis }}
---
# It also owns the APIServices, so that Kubernetes deletes them when the API is switched off or the release is uninstalled.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $clusterName }}-{{ . }}
  labels:
    {{- include "ringwood.labels" $object | nindent 4 }}
rules:
  - apiGroups: [apiregistration.k8s.io]
    resources: [apiservices]
    verbs: [create]
  - apiGroups: [apiregistration.k8s.io]
    resources: [apiservices]
    resourceNames: {{ get $services . | toJson }}
    verbs: [get, update]
  - apiGroups: [rbac.authorization.k8s.io]
    resources: [clusterroles]
    resourceNames: [{{ $clusterName }}-{{ . }}]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $clusterName }}-{{ . }}
  labels:
    {{- include "ringwood.labels" $object | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ $clusterName }}-{{ . }}}
subjects:
  - {{ $account | toJson }}
{{- end }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "ringwood.metadata" $object | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  {{- include "ringwood.metadata" $object | nindent 2 }}
rules:
  - apiGroups: [""]
    resources: [secrets]
    verbs: [create]
  - apiGroups: [""]
    resources: [secrets]
    resourceNames: [{{ $name }}-authority, {{ $name }}-tls]
    verbs: [get, update]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  {{- include "ringwood.metadata" $object | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}}
subjects:
  - {{ $account | toJson }}
---
# Registers the APIs that nothing else serves, and renews their certificate. Queriers start when that exists.
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "ringwood.metadata" $object | nindent 2 }}
spec:
  replicas: 1
  selector:
    matchLabels:
      {{- include "ringwood.selector" $object | nindent 6 }}
  template:
    metadata:
      {{- include "ringwood.podMetadata" $object | nindent 6 }}
    spec:
      serviceAccountName: {{ $name }}
      enableServiceLinks: false
      securityContext:
        {{- include "ringwood.podSecurity" (dict "root" . "user" 10001) | nindent 8 }}
      {{- include "ringwood.scheduling" $object | indent 6 }}
      containers:
        - name: ringwood
          image: {{ include "ringwood.image" (dict "root" . "image" .Values.image) }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args:
            - tool
            - kubernetes-metrics-api
            {{- toYaml $apis | nindent 12 }}
            - --service={{ $namespace }}/{{ $name }}
            - --owner={{ $clusterName }}
          securityContext:
            {{- include "ringwood.containerSecurity" . | nindent 12 }}
          resources:
            requests: {cpu: 10m, memory: 16Mi}
{{- end }}
