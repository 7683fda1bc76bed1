{{- $own := .Values.grafana }}
{{- if and (eq .Values.mode "cluster") (include "ringwood.hasGrafana" .) }}
{{- $full := include "ringwood.fullname" . }}
{{- $name := printf "%s-grafana" $full }}
{{- $object := dict "root" . "component" "grafana" "name" $name "own" $own }}
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "ringwood.metadata" $object | nindent 2 }}
data:
  dashboards.yaml: |
    apiVersion: 1
    providers:
      - {name: ringwood, type: file, options: {path: /etc/grafana/dashboards}}
{{- with $own.adminPassword }}
---
apiVersion: v1
kind: Secret
metadata:
  {{- include "ringwood.metadata" $object | nindent 2 }}
stringData:
  admin-password: {{ . | quote }}
{{- end }}
{{- if $own.persistence.enabled }}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  {{- include "ringwood.metadata" $object | nindent 2 }}
spec:
  accessModes: {{ $own.persistence.accessModes | default (list "ReadWriteOnce") | toJson }}
  {{- with $own.persistence.storageClassName }}
  storageClassName: {{ . }}
  {{- end }}
  resources:
    requests:
      storage: {{ $own.persistence.size }}
{{- end }}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "ringwood.metadata" $object | nindent 2 }}
spec:
  selector:
    {{- include "ringwood.selector" $object | nindent 4 }}
  ports:
    - {name: http-web, port: 80, targetPort: http-web}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "ringwood.metadata" $object | nindent 2 }}
spec:
  replicas: 1
  strategy: {type: Recreate}
  selector:
    matchLabels:
      {{- include "ringwood.selector" $object | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "ringwood.labels" $object | nindent 8 }}
    spec:
      automountServiceAccountToken: false
      securityContext:
        {{- include "ringwood.podSecurity" (dict "root" . "user" 472) | nindent 8 }}
      {{- include "ringwood.scheduling" $object | nindent 6 }}
      containers:
        - name: grafana
          image: {{ include "ringwood.image" (dict "root" . "image" $own.image) }}
          imagePullPolicy: {{ $own.image.pullPolicy }}
          env:
            - {name: GF_USERS_DEFAULT_THEME, value: system}
            - {name: GF_DATE_FORMATS_DEFAULT_TIMEZONE, value: {{ $own.defaultDashboardsTimezone | quote }}}
            {{- if ($own.admin | default dict).existingSecret }}
            - name: GF_SECURITY_ADMIN_USER
              valueFrom: {secretKeyRef: {name: {{ $own.admin.existingSecret }}, key: {{ $own.admin.userKey }}}}
            - name: GF_SECURITY_ADMIN_PASSWORD
              valueFrom: {secretKeyRef: {name: {{ $own.admin.existingSecret }}, key: {{ $own.admin.passwordKey }}}}
            {{- else if $own.adminPassword }}
            - name: GF_SECURITY_ADMIN_PASSWORD
              valueFrom: {secretKeyRef: {name: {{ $name }}, key: admin-password}}
            {{- end }}
          ports:
            - {name: http-web, containerPort: 3000}
          readinessProbe:
            httpGet: {path: /api/health, port: http-web}
          securityContext:
            {{- include "ringwood.containerSecurity" . | nindent 12 }}
          resources:
            {{- toYaml $own.resources | nindent 12 }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/grafana}
            - {name: tmp, mountPath: /tmp}
            - {name: provider, mountPath: /etc/grafana/provisioning/dashboards}
            {{- if $own.defaultDashboardsEnabled }}
            - {name: datasource, mountPath: /etc/grafana/provisioning/datasources}
            - {name: dashboards, mountPath: /etc/grafana/dashboards}
            {{- end }}
      volumes:
        - name: data
          {{- if $own.persistence.enabled }}
          persistentVolumeClaim: {claimName: {{ $name }}}
          {{- else }}
          emptyDir: {}
          {{- end }}
        - {name: tmp, emptyDir: {}}
        - {name: provider, configMap: {name: {{ $name }}}}
        {{- if $own.defaultDashboardsEnabled }}
        - {name: datasource, configMap: {name: {{ $full }}-datasource}}
        - name: dashboards
          projected:
            sources:
              {{- range $path, $_ := .Files.Glob "dashboards/*.json" }}
              - configMap: {name: {{ $full }}-dashboard-{{ trimSuffix ".json" (base $path) }}}
              {{- end }}
        {{- end }}
{{- if $own.ingress.enabled }}
---
{{ include "ringwood.ingress" (merge (dict "ingress" $own.ingress "port" 80) $object) }}
{{- end }}
{{- end }}
