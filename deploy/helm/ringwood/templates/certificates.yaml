{{- $roles := list "ingester" "querier" "scraper" "compactor" }}
{{- if .Values.gateway.enabled }}
{{- $roles = append $roles "gateway" }}
{{- end }}
{{- $rings := .Values.gateway.rings | default list }}
{{- $joins := include "ringwood.joins" . }}
{{- $signs := and (eq .Values.tls.provider "ringwood") (eq .Values.mode "cluster") }}
{{- $hasStore := and (eq .Values.mode "cluster") (not .Values.objectStorage.url) }}
{{- $grafanaPassword := include "ringwood.generatedGrafanaPassword" . }}
{{- if or $joins $signs $hasStore $grafanaPassword }}
{{- $full := include "ringwood.fullname" . }}
{{- $namespace := include "ringwood.namespace" . }}
{{- $name := printf "%s-certificates" $full }}
{{- $object := dict "root" . "component" "certificates" "name" $name "own" dict }}
{{- $secrets := list }}
{{- if $signs }}
{{- $secrets = list (printf "%s-authority" $full) }}
{{- range list "ingester" "querier" "scraper" "compactor" "gateway" }}
{{- $secrets = append $secrets (printf "%s-tls-%s" $full .) }}
{{- end }}
{{- range $rings }}
{{- $secrets = append $secrets (printf "%s-tls-ring-%s" $full .) }}
{{- end }}
{{- end }}
{{- if $hasStore }}
{{- $secrets = concat $secrets (list (include "ringwood.bucketKeys" .) (printf "%s-store-users" $full)) }}
{{- end }}
{{- with $grafanaPassword }}
{{- $secrets = append $secrets . }}
{{- end }}
{{- if $joins }}
{{- $secrets = list (printf "%s-ring-key" $full) (printf "%s-tls-edge" $full) }}
{{- end }}
{{- with .Values.edge.joinToken }}
apiVersion: v1
kind: Secret
metadata:
  {{- include "ringwood.metadata" (merge (dict "name" (printf "%s-join-token" $full)) $object) | nindent 2 }}
data:
  token: {{ b64enc . }}
---
{{- end }}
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
    resourceNames: {{ $secrets | toJson }}
    verbs: [get, update]
  {{- if $hasStore }}
  # The store's former key is withdrawn when no pod uses it.
  - apiGroups: [""]
    resources: [pods]
    verbs: [list]
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  {{- include "ringwood.metadata" $object | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}}
subjects:
  - {kind: ServiceAccount, name: {{ $name }}, namespace: {{ $namespace }}}
---
# Makes the certificates and passwords, and renews the certificates. Other pods start when theirs exist.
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
      securityContext:
        {{- include "ringwood.podSecurity" (dict "root" . "user" 10001) | nindent 8 }}
      {{- include "ringwood.scheduling" $object | indent 6 }}
      containers:
        - name: ringwood
          image: {{ include "ringwood.image" (dict "root" . "image" .Values.image) }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args:
            - tool
            {{- if $joins }}
            - join
            - {{ printf "--gateway=%s" .Values.edge.gateway | quote }}
            - {{ printf "--tenant=%s" (.Values.edge.tenant | default "anonymous") | quote }}
            - --token-file=/join/token
            {{- else }}
            - kubernetes-certificates
            {{- if $signs }}
            {{- range $roles }}
            - {{ . }}
            {{- end }}
            {{- range $rings }}
            - --edge-ring={{ . }}
            {{- end }}
            {{- end }}
            {{- if $hasStore }}
            - --store-key
            {{- end }}
            {{- if $grafanaPassword }}
            - --grafana-password
            {{- end }}
            {{- end }}
            - --secrets={{ $namespace }}/{{ $full }}
            - --ring={{ .Values.clusterName }}
          {{- with and $joins (include "ringwood.proxyEnv" . | fromYamlArray) }}
          env:
            {{- toYaml . | nindent 12 }}
          {{- end }}
          securityContext:
            {{- include "ringwood.containerSecurity" . | nindent 12 }}
          resources:
            requests: {cpu: 10m, memory: 16Mi}
      {{- if $joins }}
          volumeMounts:
            - {name: join, mountPath: /join, readOnly: true}
      volumes:
        # Renewals need no token.
        - name: join
          secret: {secretName: {{ .Values.edge.joinTokenSecret | default (printf "%s-join-token" $full) }}, optional: true, defaultMode: 288}
      {{- end }}
{{- end }}
{{- if and (eq .Values.tls.provider "cert-manager") (eq .Values.mode "cluster") }}
{{- $name := include "ringwood.fullname" . }}
{{- $object := dict "root" . "component" "certificates" }}
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  {{- include "ringwood.metadata" (merge (dict "name" (printf "%s-self-signed" $name)) $object) | nindent 2 }}
spec:
  selfSigned: {}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  {{- include "ringwood.metadata" (merge (dict "name" (printf "%s-authority" $name)) $object) | nindent 2 }}
spec:
  isCA: true
  commonName: Ringwood cluster authority
  duration: 87600h
  secretName: {{ $name }}-authority
  issuerRef: {name: {{ $name }}-self-signed, kind: Issuer}
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  {{- include "ringwood.metadata" (merge (dict "name" (printf "%s-authority" $name)) $object) | nindent 2 }}
spec:
  ca: {secretName: {{ $name }}-authority}
{{- range $rings }}
{{- $roles = append $roles (printf "ring-%s" .) }}
{{- end }}
{{- range $roles }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  {{- include "ringwood.metadata" (merge (dict "name" (printf "%s-tls-%s" $name .)) $object) | nindent 2 }}
spec:
  commonName: {{ . }}
  # What the process may do: see SECURITY.md.
  uris:
    {{- if hasPrefix "ring-" . }}
    - ringwood:scraper?ring={{ trimPrefix "ring-" . }}
    {{- else }}
    - {{ printf "ringwood:%s" . }}{{ if and (eq . "scraper") $.Values.clusterName }}?ring={{ $.Values.clusterName }}{{ end }}
    {{- end }}
    {{- if eq . "querier" }}
    # Queriers evaluate rules and receive samples, and store both.
    - ringwood:scraper?ring=_rulers
    - ringwood:scraper?ring=_receivers
    - ringwood:ruler
    {{- end }}
    {{- if eq . "ingester" }}
    # For `ringwood ctl` in a pod of the cluster.
    - ringwood:operator
    {{- end }}
  usages: [server auth, client auth]
  secretName: {{ $name }}-tls-{{ . }}
  issuerRef: {name: {{ $name }}-authority, kind: Issuer}
{{- end }}
{{- end }}
