{{- if .Values.kubeStateMetrics.enabled }}
{{- $own := .Values.kubeStateMetrics }}
{{- $name := printf "%s-kube-state-metrics" (include "ringwood.fullname" .) }}
{{- $clusterName := printf "%s-%s" (include "ringwood.namespace" .) $name }}
{{- $object := dict "root" . "component" "kube-state-metrics" "name" $name "own" $own }}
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
  {{- $resources := dict
    "" (list "configmaps" "endpoints" "limitranges" "namespaces" "nodes" "persistentvolumeclaims" "persistentvolumes" "pods" "replicationcontrollers" "resourcequotas" "secrets" "services")
    "apps" (list "daemonsets" "deployments" "replicasets" "statefulsets")
    "batch" (list "cronjobs" "jobs")
    "autoscaling" (list "horizontalpodautoscalers")
    "policy" (list "poddisruptionbudgets")
    "certificates.k8s.io" (list "certificatesigningrequests")
    "storage.k8s.io" (list "storageclasses" "volumeattachments")
    "admissionregistration.k8s.io" (list "mutatingwebhookconfigurations" "validatingwebhookconfigurations")
    "networking.k8s.io" (list "networkpolicies" "ingresses")
    "coordination.k8s.io" (list "leases") }}
  {{- range $group, $names := $resources }}
  - apiGroups: [{{ $group | quote }}]
    resources: {{ $names | toJson }}
    verbs: [list, watch]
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
      labels:
        {{- include "ringwood.labels" $object | nindent 8 }}
    spec:
      serviceAccountName: {{ $name }}
      securityContext:
        {{- include "ringwood.podSecurity" (dict "root" . "user" 65534) | nindent 8 }}
      {{- include "ringwood.scheduling" $object | nindent 6 }}
      containers:
        - name: kube-state-metrics
          image: {{ include "ringwood.image" (dict "root" . "image" $own.image "registry" "registry.k8s.io") }}
          imagePullPolicy: {{ $own.image.pullPolicy }}
          ports:
            - {name: http, containerPort: 8080}
            - {name: telemetry, containerPort: 8081}
          readinessProbe:
            httpGet: {path: /readyz, port: telemetry}
          securityContext:
            {{- include "ringwood.containerSecurity" . | nindent 12 }}
          resources:
            {{- toYaml $own.resources | nindent 12 }}
{{- end }}
