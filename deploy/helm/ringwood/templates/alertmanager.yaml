{{- if include "ringwood.hasAlertmanager" . }}
{{- $own := .Values.alertmanager }}
{{- $spec := $own.alertmanagerSpec }}
{{- $name := printf "%s-alertmanager" (include "ringwood.fullname" .) }}
{{- $set := include "ringwood.alertmanagerSet" . }}
{{- $prefix := include "ringwood.alertmanagerPrefix" . }}
{{- $object := dict "root" . "component" "alertmanager" "name" $name "own" $own "spread" true }}
{{- $workload := merge (dict "name" (printf "%s-%s" (include "ringwood.fullname" .) $set)) $object }}
{{- $hasClaim := get (include "ringwood.claims" . | fromYaml) $set }}
{{- $config := dict }}
{{- if not $spec.configSecret }}
{{- $config = merge (dict "alertmanager.yaml" (include "ringwood.alertmanagerConfig" .)) ($own.templateFiles | default dict) }}
{{- end }}
{{- $paths := list }}
{{- range $spec.secrets }}{{ $paths = append $paths (printf "/etc/alertmanager/secrets/%s" (tpl . $)) }}{{ end }}
{{- range $spec.configMaps }}{{ $paths = append $paths (printf "/etc/alertmanager/configmaps/%s" (tpl . $)) }}{{ end }}
{{- $configMount := dict "name" "config" "mountPath" "/etc/alertmanager/config" "readOnly" true }}
{{- $theirs := include "ringwood.renameVolumes" (dict "volumes" $spec.volumes "mounts" $spec.volumeMounts "taken" (list "config" "data" "kube-api-access")) | fromYaml }}
{{- $volumes := prepend $theirs.volumes (dict "name" "config" "secret" (dict "secretName" (tpl ($spec.configSecret | default $name) .))) }}
{{- $files := include "ringwood.mountFolders" (dict "paths" $paths "volumes" $volumes "mounts" (prepend $theirs.mounts $configMount)) | fromYaml }}
{{- /* From v0.33 on, Alertmanager does not start with this former feature. */}}
{{- $features := without ($own.enableFeatures | default list) "auto-gomaxprocs" }}
{{- $flags := dict
  "data.retention" $spec.retention
  "web.route-prefix" ($prefix | default "/")
  "web.external-url" (tpl ($spec.externalUrl | default "") . | default (include "ringwood.entranceUrl" (dict "root" . "values" $own "prefix" $prefix)))
  "log.level" $spec.logLevel
  "log.format" $spec.logFormat
  "enable-feature" (join "," $features)
  "cluster.label" $spec.clusterLabel
  "cluster.gossip-interval" $spec.clusterGossipInterval
  "cluster.peer-timeout" $spec.clusterPeerTimeout
  "cluster.pushpull-interval" $spec.clusterPushpullInterval }}
{{- /* By default, the address of a replaced pod is a failed peer for six hours. */}}
{{- if gt (int $spec.replicas) 1 }}{{ $_ := set $flags "cluster.reconnect-timeout" "5m" }}{{ end }}
{{- range $spec.additionalArgs }}{{ $_ := unset $flags .name }}{{ end }}
{{- $account := $own.serviceAccount | default dict }}
{{- $readsObjects := include "ringwood.readsConfigObjects" . }}
{{- $hasAccount := or $account.name $account.annotations $readsObjects }}
{{- if $readsObjects }}
{{- if not (or $account.name (include "ringwood.isOn" $account.create)) }}
{{- fail "alertmanager.serviceAccount: AlertmanagerConfig objects need an account that may read Secrets. Set its name, or create: true" }}
{{- end }}
{{- $rules := list
  (dict "apiGroups" (list "monitoring.coreos.com") "resources" (list "alertmanagerconfigs") "verbs" (list "list" "watch"))
  (dict "apiGroups" (list "") "resources" (list "namespaces") "verbs" (list "list" "watch"))
  (dict "apiGroups" (list "") "resources" (list "secrets" "configmaps") "verbs" (list "get"))
  (dict "apiGroups" (list "") "resources" (list "events") "verbs" (list "create")) }}
{{ include "ringwood.clusterRights" (merge (dict "account" $account.name "rules" $rules) $object) }}
---
{{- end }}
{{- if and $hasAccount (include "ringwood.isOn" $account.create) }}
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "ringwood.metadata" (merge (dict "name" ($account.name | default $name) "extra" (pick $account "annotations")) $object) | nindent 2 }}
---
{{- end }}
{{- with $config }}
apiVersion: v1
kind: Secret
metadata:
  {{- $annotations := include "ringwood.applyAnnotations" (dict "data" . "annotations" ($own.secret).annotations) | fromYaml }}
  {{- include "ringwood.metadata" (merge (dict "extra" (dict "annotations" $annotations)) $object) | nindent 2 }}
stringData:
  {{- toYaml . | nindent 2 }}
---
{{- end }}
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
    - {name: cluster, port: 9094, targetPort: cluster, appProtocol: tcp}
---
{{- if and $own.service (include "ringwood.isOn" $own.service.enabled) }}
{{ include "ringwood.service" (merge (dict "name" (printf "%s-web" $name) "service" $own.service "port" 9093 "nodePort" 30903) $object) }}
---
{{- end }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "ringwood.metadata" $workload | nindent 2 }}
spec:
  serviceName: {{ $name }}
  replicas: {{ $spec.replicas }}
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      {{- include "ringwood.selector" $object | nindent 6 }}
  template:
    metadata:
      {{- include "ringwood.podMetadata" (merge (dict "checksum" (toYaml $config)) $object) | nindent 6 }}
    spec:
      {{- if $hasAccount }}
      serviceAccountName: {{ $account.name | default (include "ringwood.isOn" $account.create | empty | ternary "default" $name) }}
      {{- end }}
      automountServiceAccountToken: false
      securityContext:
        {{- include "ringwood.podSecurity" (dict "root" . "user" 65534) | nindent 8 }}
      {{- include "ringwood.scheduling" $workload | indent 6 }}
      {{- if $readsObjects }}
      enableServiceLinks: false
      initContainers:
        {{- include "ringwood.configObjectContainer" (dict "root" .) | nindent 8 }}
      {{- end }}
      containers:
        - name: alertmanager
          {{- include "ringwood.alertmanagerImage" . | nindent 10 }}
          args:
            - --config.file=/etc/alertmanager/{{ if $readsObjects }}generated{{ else }}config{{ end }}/alertmanager.yaml
            - --storage.path=/alertmanager
            {{- range $flag, $value := $flags }}
            {{- with $value }}
            - {{ printf "--%s=%v" $flag . | quote }}
            {{- end }}
            {{- end }}
            {{- if or (gt (int $spec.replicas) 1) $spec.additionalPeers $spec.forceEnableClusterMode }}
            - --cluster.listen-address={{ include "ringwood.podHost" . }}:9094
            {{- range include "ringwood.alertmanagerHosts" . | fromYamlArray }}
            - --cluster.peer={{ . }}:9094
            {{- end }}
            {{- range $spec.additionalPeers }}
            - --cluster.peer={{ . }}
            {{- end }}
            {{- else }}
            - --cluster.listen-address=
            {{- end }}
            {{- range $spec.additionalArgs }}
            - {{ list .name .value | compact | join "=" | printf "--%s" | quote }}
            {{- end }}
          env:
            - name: POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
          ports:
            - {name: http-web, containerPort: 9093}
            - {name: cluster, containerPort: 9094}
          readinessProbe:
            httpGet: {path: {{ $prefix }}/-/ready, port: http-web}
            timeoutSeconds: 5
          securityContext:
            {{- include "ringwood.containerSecurity" . | nindent 12 }}
          resources:
            {{- toYaml ($spec.resources | default $own.resources) | include "ringwood.withoutNulls" | nindent 12 }}
          volumeMounts:
            - {name: data, mountPath: /alertmanager}
            {{- toYaml $files.mounts | nindent 12 }}
        {{- if $readsObjects }}
            - {name: ringwood-generated, mountPath: /etc/alertmanager/generated, readOnly: true}
        {{- include "ringwood.configObjectContainer" (dict "root" . "reloadUrl" (printf "http://127.0.0.1:9093%s/-/reload" $prefix)) | nindent 8 }}
        {{- else if $spec.configSecret }}
        # The Secret changes without an upgrade. A reload that fails is repeated.
        - name: reloader
          {{- include "ringwood.alertmanagerImage" . | nindent 10 }}
          command:
            - /bin/sh
            - -c
            - |
              trap exit TERM
              while :; do
                sleep 30 & wait
                found=$(cat /etc/alertmanager/config/* | md5sum)
                [ "$found" = "$loaded" ] || { wget -q -O /dev/null --post-data=reload http://127.0.0.1:9093{{ $prefix }}/-/reload && loaded=$found; }
              done
          securityContext:
            {{- include "ringwood.containerSecurity" . | nindent 12 }}
          resources:
            requests: {cpu: 1m, memory: 8Mi}
          volumeMounts:
            - {{ toJson $configMount }}
        {{- end }}
      volumes:
        {{- toYaml $files.volumes | nindent 8 }}
        {{- if $readsObjects }}
        - {name: ringwood-generated, emptyDir: {medium: Memory}}
        # Only the sidecar gets the token, since a receiver can send a file of Alertmanager anywhere.
        - name: kube-api-access
          projected:
            sources:
              - serviceAccountToken: {path: token}
              - configMap: {name: kube-root-ca.crt}
              - downwardAPI: {items: [{path: namespace, fieldRef: {fieldPath: metadata.namespace}}]}
        {{- end }}
        {{- if not $hasClaim }}
        - {name: data, emptyDir: {}}
        {{- end }}
  {{- if $hasClaim }}
  {{- include "ringwood.claimTemplate" (merge (dict "volume" "data" "set" $set) $object) | nindent 2 }}
  {{- end }}
{{- include "ringwood.entrances" (merge (dict "values" $own "port" 9093 "prefix" $prefix) $object) }}
{{- end }}
