{{- $own := .Values.alertmanager }}
{{- if and (eq .Values.mode "cluster") $own.enabled }}
{{- $spec := $own.alertmanagerSpec }}
{{- $name := printf "%s-alertmanager" (include "ringwood.fullname" .) }}
{{- $domain := printf "%s.%s.svc" $name (include "ringwood.namespace" .) }}
{{- $object := dict "root" . "component" "alertmanager" "name" $name "own" $own }}
{{- $claim := dig "volumeClaimTemplate" "spec" dict ($spec.storage | default dict) }}
{{- $config := deepCopy $own.config }}
{{- if not (contains "Watchdog" (toYaml $config.route)) }}
{{- $route := dict "receiver" "ringwood-discard" "matchers" (list "alertname=Watchdog") }}
{{- $_ := set $config.route "routes" (append ($config.route.routes | default list) $route) }}
{{- $_ := set $config "receivers" (append $config.receivers (dict "name" $route.receiver)) }}
{{- end }}
{{- $files := dict "alertmanager.yaml" (toYaml $config) }}
{{- range $file, $text := $own.templateFiles }}
{{- $_ := set $files $file $text }}
{{- end }}
apiVersion: v1
kind: Secret
metadata:
  {{- include "ringwood.metadata" $object | nindent 2 }}
stringData:
  {{- toYaml $files | nindent 2 }}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "ringwood.metadata" $object | nindent 2 }}
spec:
  clusterIP: None
  # Alertmanagers find each other before they are ready.
  publishNotReadyAddresses: true
  selector:
    {{- include "ringwood.selector" $object | nindent 4 }}
  ports:
    - {name: http-web, port: 9093, targetPort: http-web}
    - {name: cluster, port: 9094, targetPort: cluster}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "ringwood.metadata" $object | nindent 2 }}
spec:
  serviceName: {{ $name }}
  replicas: {{ $spec.replicas }}
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      {{- include "ringwood.selector" $object | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "ringwood.labels" $object | nindent 8 }}
      annotations:
        checksum/config: {{ toYaml $files | sha256sum | trunc 16 }}
    spec:
      automountServiceAccountToken: false
      securityContext:
        {{- include "ringwood.podSecurity" (dict "root" . "user" 65534) | nindent 8 }}
      {{- include "ringwood.scheduling" $object | nindent 6 }}
      containers:
        - name: alertmanager
          image: {{ include "ringwood.image" (dict "root" . "image" $own.image) }}
          imagePullPolicy: {{ $own.image.pullPolicy }}
          args:
            - --config.file=/etc/alertmanager/config/alertmanager.yaml
            - --storage.path=/alertmanager
            - --data.retention={{ $spec.retention }}
            - --web.route-prefix={{ $spec.routePrefix | default "/" }}
            {{- with $spec.externalUrl }}
            - --web.external-url={{ . }}
            {{- end }}
            {{- if gt (int $spec.replicas) 1 }}
            - --cluster.listen-address={{ include "ringwood.podHost" . }}:9094
            {{- range $ordinal := until (int $spec.replicas) }}
            - --cluster.peer={{ $name }}-{{ $ordinal }}.{{ $domain }}:9094
            {{- end }}
            {{- else }}
            - --cluster.listen-address=
            {{- end }}
          env:
            - name: POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
          ports:
            - {name: http-web, containerPort: 9093}
            - {name: cluster, containerPort: 9094}
          readinessProbe:
            httpGet: {path: {{ $spec.routePrefix | default "" | trimSuffix "/" }}/-/ready, port: http-web}
          securityContext:
            {{- include "ringwood.containerSecurity" . | nindent 12 }}
          resources:
            {{- toYaml ($spec.resources | default $own.resources) | nindent 12 }}
          volumeMounts:
            - {name: data, mountPath: /alertmanager}
            - {name: config, mountPath: /etc/alertmanager/config, readOnly: true}
      volumes:
        - {name: config, secret: {secretName: {{ $name }}}}
        {{- if not $claim }}
        - {name: data, emptyDir: {}}
        {{- end }}
  {{- with $claim }}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        {{- toYaml . | nindent 8 }}
  {{- end }}
{{- if $own.ingress.enabled }}
---
{{ include "ringwood.ingress" (merge (dict "ingress" $own.ingress "port" 9093) $object) }}
{{- end }}
{{- end }}
