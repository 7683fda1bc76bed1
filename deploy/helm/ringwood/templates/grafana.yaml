{{- if include "ringwood.hasGrafana" . }}
{{- $own := .Values.grafana }}
{{- $full := include "ringwood.fullname" . }}
{{- $namespace := include "ringwood.namespace" . }}
{{- $name := printf "%s-grafana" $full }}
{{- $object := dict "root" . "component" "grafana" "name" $name "own" $own }}
{{- $persistence := $own.persistence | default dict }}
{{- $claim := include "ringwood.grafanaClaim" . }}
{{- $extra := include "ringwood.grafanaVolumes" . | fromYaml }}
{{- $hasSidecar := include "ringwood.hasDashboardSidecar" . }}
{{- $sidecar := ($own.sidecar).dashboards | default dict }}
{{- $loadsSources := include "ringwood.hasDataSourceSidecar" . }}
{{- $sources := ($own.sidecar).datasources | default dict }}
{{- $hasSecretSources := and $loadsSources (has $sources.resource (list "secret" "both")) }}
{{- $files := include "ringwood.grafanaFiles" . | fromYaml }}
{{- $secret := dict }}
{{- range $path, $text := $files }}{{ $_ := set $secret (replace "/" "_" $path) $text }}{{ end }}
{{- range $variable, $value := $own.envRenderSecret }}{{ $_ := set $secret (printf "env-%s" $variable) (include "ringwood.grafanaText" (list $ (toString $value))) }}{{ end }}
{{- with $own.adminPassword }}{{ $_ := set $secret "admin-password" (kindIs "string" . | ternary . (toJson .)) }}{{ end }}
# Settings and data sources may have passwords.
apiVersion: v1
kind: Secret
metadata:
  {{- $annotations := include "ringwood.applyAnnotations" (dict "data" $secret) | fromYaml }}
  {{- include "ringwood.metadata" (merge (dict "extra" (dict "annotations" $annotations)) $object) | nindent 2 }}
stringData:
  {{- toYaml $secret | nindent 2 }}
{{- if eq $claim $name }}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  {{- include "ringwood.metadata" (merge (dict "extra" (dict "annotations" $persistence.annotations "labels" $persistence.extraPvcLabels)) $object) | nindent 2 }}
spec:
  accessModes: {{ $persistence.accessModes | default (list "ReadWriteOnce") | toJson }}
  {{- with $persistence.storageClassName }}
  storageClassName: {{ eq . "-" | ternary "" . | quote }}
  {{- end }}
  {{- with $persistence.volumeName }}
  volumeName: {{ . }}
  {{- end }}
  {{- with $persistence.selectorLabels }}
  selector: {matchLabels: {{ toJson . }}}
  {{- end }}
  resources:
    requests:
      storage: {{ $persistence.size }}
{{- end }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "ringwood.metadata" (merge (dict "extra" (pick ($own.serviceAccount | default dict) "annotations" "labels")) $object) | nindent 2 }}
{{- if or $hasSidecar $loadsSources }}
{{- $readsSecrets := or (and $hasSidecar (has $sidecar.resource (list "secret" "both"))) (and $hasSecretSources $sources.searchNamespace) }}
{{- $kinds := empty $readsSecrets | ternary (list "configmaps") (list "configmaps" "secrets") }}
{{- $rule := dict "apiGroups" (list "") "resources" $kinds "verbs" (list "get" "list" "watch") }}
---
{{ include "ringwood.clusterRights" (merge (dict "rules" (list $rule)) $object) }}
{{- end }}
{{- if $hasSecretSources }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  {{- include "ringwood.metadata" $object | nindent 2 }}
rules:
  - {apiGroups: [""], resources: [secrets], verbs: [get, list, watch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  {{- include "ringwood.metadata" $object | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}}
subjects:
  - {kind: ServiceAccount, name: {{ $name }}, namespace: {{ $namespace }}}
{{- end }}
---
{{ include "ringwood.service" (merge (dict "service" $own.service "port" 80) $object) }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "ringwood.metadata" (merge (dict "extra" (pick $own "annotations" "labels")) $object) | nindent 2 }}
spec:
  replicas: 1
  strategy: {type: Recreate}
  selector:
    matchLabels:
      {{- include "ringwood.selector" $object | nindent 6 }}
  template:
    metadata:
      {{- include "ringwood.podMetadata" (merge (dict "checksum" (toYaml $secret)) $object) | nindent 6 }}
    spec:
      serviceAccountName: {{ $name }}
      automountServiceAccountToken: {{ not (empty (or $hasSidecar $loadsSources)) }}
      securityContext:
        {{- include "ringwood.podSecurity" (dict "root" . "user" 472) | nindent 8 }}
      {{- include "ringwood.scheduling" $object | indent 6 }}
      {{- if $loadsSources }}
      # A reload needs the password of the admin, who may have changed it. A start does not.
      initContainers:
        {{- include "ringwood.dataSourceContainer" (dict "root" . "method" "LIST") | nindent 8 }}
      {{- end }}
      containers:
        - name: grafana
          image: {{ include "ringwood.image" (dict "root" . "image" $own.image "tag" "13.2.3") }}
          imagePullPolicy: {{ $own.image.pullPolicy }}
          {{- include "ringwood.grafanaEnvironment" . | nindent 10 }}
          ports:
            - {name: http-web, containerPort: {{ ((get $own "grafana.ini" | default dict).server).http_port | default 3000 | int }}}
          readinessProbe:
            httpGet: {path: /api/health, port: http-web, scheme: {{ include "ringwood.grafanaScheme" . | upper }}}
            timeoutSeconds: 5
          securityContext:
            {{- include "ringwood.containerSecurity" . | nindent 12 }}
          resources:
            {{- toYaml $own.resources | nindent 12 }}
          volumeMounts:
            - name: data
              mountPath: /var/lib/grafana
              {{- with $persistence.subPath }}
              subPath: {{ quote . }}
              {{- end }}
            {{- if not (include "ringwood.mountsTmp" $extra.mounts) }}
            - {name: ringwood-tmp, mountPath: /tmp}
            {{- end }}
            - {name: ringwood-search, mountPath: /var/lib/grafana-search}
            - {name: ringwood-dashboards, mountPath: /etc/grafana/dashboards}
            {{- if $loadsSources }}
            - {name: ringwood-datasources, mountPath: /etc/grafana/provisioning/datasources}
            {{- end }}
            {{- range $path, $_ := $files }}
            - {name: ringwood-config, mountPath: /etc/grafana/{{ $path }}, subPath: {{ replace "/" "_" $path }}}
            {{- end }}
            {{- range $extra.mounts }}
            - {{ toJson . }}
            {{- end }}
        {{- if $hasSidecar }}
        - name: dashboards
          {{- include "ringwood.grafanaSidecar" . | nindent 10 }}
          env:
            - {name: METHOD, value: WATCH}
            - {name: FOLDER, value: /etc/grafana/dashboards}
            - {name: RESOURCE, value: {{ $sidecar.resource | default "configmap" }}}
            - {name: NAMESPACE, value: {{ include "ringwood.grafanaText" (list . ($sidecar.searchNamespace | default "ALL" | join ",")) | quote }}}
            - {name: LABEL, value: {{ $sidecar.label | default "grafana_dashboard" | quote }}}
            {{- with hasKey $sidecar "labelValue" | ternary $sidecar.labelValue "1" }}
            - {name: LABEL_VALUE, value: {{ quote . }}}
            {{- end }}
            {{- with $sidecar.folderAnnotation }}
            - {name: FOLDER_ANNOTATION, value: {{ quote . }}}
            {{- end }}
            # ConfigMaps of different charts have files of the same name.
            - {name: UNIQUE_FILENAMES, value: "true"}
          volumeMounts:
            - {name: ringwood-tmp, mountPath: /tmp}
            - {name: ringwood-dashboards, mountPath: /etc/grafana/dashboards}
        {{- end }}
        {{- if $loadsSources }}
        {{- include "ringwood.dataSourceContainer" (dict "root" . "method" "WATCH") | nindent 8 }}
        {{- end }}
      volumes:
        {{- if $loadsSources }}
        - {name: ringwood-datasources, emptyDir: {}}
        {{- end }}
        - name: data
          {{- if $claim }}
          persistentVolumeClaim: {claimName: {{ $claim }}}
          {{- else }}
          emptyDir: {}
          {{- end }}
        - {name: ringwood-tmp, emptyDir: {}}
        - {name: ringwood-search, emptyDir: {}}
        - {name: ringwood-config, secret: {secretName: {{ $name }}}}
        - name: ringwood-dashboards
          {{- if and $own.defaultDashboardsEnabled (not $hasSidecar) }}
          projected:
            sources:
              {{- range $path, $_ := .Files.Glob "dashboards/*.json" }}
              - configMap: {name: {{ $full }}-dashboard-{{ trimSuffix ".json" (base $path) }}}
              {{- end }}
          {{- else }}
          emptyDir: {}
          {{- end }}
        {{- range $extra.volumes }}
        - {{ toJson . }}
        {{- end }}
{{- include "ringwood.entrances" (merge (dict "values" $own "port" (($own.service).port | default 80) "pathType" "Prefix") $object) }}
{{- end }}
