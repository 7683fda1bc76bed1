{{- if and .Values.nodeExporter.enabled (not .Values.edge.exportersOf) }}
{{- $theirs := get .Values "prometheus-node-exporter" | default dict }}
{{- $own := deepCopy .Values.nodeExporter }}
{{- if not (or $own.tolerations $theirs.tolerations) }}{{ $_ := set $own "tolerations" (list (dict "operator" "Exists" "effect" "NoSchedule")) }}{{ end }}
{{- if not (or $own.affinity $theirs.affinity) }}
{{- $nodes := list (dict "key" "eks.amazonaws.com/compute-type" "operator" "NotIn" "values" (list "fargate")) (dict "key" "kubernetes.io/os" "operator" "In" "values" (list "linux")) }}
{{- $_ := set $own "affinity" (dict "nodeAffinity" (dict "requiredDuringSchedulingIgnoredDuringExecution" (dict "nodeSelectorTerms" (list (dict "matchExpressions" $nodes))))) }}
{{- end }}
{{- $name := printf "%s-node-exporter" (include "ringwood.fullname" .) }}
{{- $object := dict "root" . "component" "node-exporter" "name" $name "namespace" $theirs.namespaceOverride "own" $own "onAllNodes" true }}
{{- $port := eq (int $own.port) 9100 | ternary (($theirs.service).port | default 9100) $own.port | int }}
{{- /* The node-exporter of OpenShift has the ports 9100 and 9101 of each node. */}}
{{- if and .Values.openshift.enabled (eq $port 9100) }}{{ $port = 9110 }}{{ end }}
{{- $host := include "ringwood.isOn" ($theirs.service).listenOnAllInterfaces | empty | ternary (include "ringwood.podHost" .) "" }}
{{- $hasRoot := include "ringwood.isOn" ($theirs.hostRootFsMount).enabled }}
{{- $proxy := and ($theirs.kubeRBACProxy).enabled $theirs.kubeRBACProxy }}
{{- $address := printf "%s:%d" $host $port }}
{{- with $proxy }}{{ $address = printf "127.0.0.1:%d" (int (.port | default 8100)) }}{{ end }}
{{- $defaults := list (printf "--web.listen-address=%s" $address) "--path.procfs=/host/proc" "--path.sysfs=/host/sys" }}
{{- if $hasRoot }}{{ $defaults = concat $defaults (list "--path.rootfs=/host/root" "--path.udev.data=/host/root/run/udev/data") }}{{ end }}
{{- /* node-exporter refuses a flag twice, and two filters of one collector. */}}
{{- $extra := $theirs.extraArgs | default list }}
{{- $args := list }}
{{- range $defaults }}{{ if not (contains (regexFind "^[^=]+" .) (join " " $extra)) }}{{ $args = append $args . }}{{ end }}{{ end }}
{{- $virtual := "^(veth.*|cali.*|lxc.*|[a-f0-9]{15})$" }}
{{- range $pattern, $flag := dict
  "filesystem.(mount-points-|ignored-mount-points)" "filesystem.mount-points-exclude=^/(dev|proc|sys|run/containerd/.+|var/lib/docker/.+|var/lib/kubelet/.+)($|/)"
  "netclass.ignored-devices" (printf "netclass.ignored-devices=%s" $virtual)
  "netdev.(device-|ignored-devices|accept-devices)" (printf "netdev.device-exclude=%s" $virtual) }}
{{- if not (regexMatch $pattern (join " " $extra)) }}{{ $args = append $args (printf "--collector.%s" $flag) }}{{ end }}
{{- end }}
{{- $volumes := $theirs.extraVolumes | default list }}
{{- $mounts := $theirs.extraVolumeMounts | default list }}
{{- range $theirs.extraHostVolumeMounts }}{{ $volumes = append $volumes (dict "name" .name "hostPath" (merge (dict "path" .hostPath) (pick . "type"))) }}{{ end }}
{{- range $theirs.configmaps }}{{ $volumes = append $volumes (dict "name" .name "configMap" (dict "name" .name)) }}{{ end }}
{{- range $theirs.secrets }}{{ $volumes = append $volumes (dict "name" .name "secret" (dict "secretName" .name)) }}{{ end }}
{{- range $key := list "extraHostVolumeMounts" "configmaps" "secrets" }}
{{- range get $theirs $key | default list }}{{ $mounts = append $mounts (pick . "name" "mountPath" "readOnly" "mountPropagation") }}{{ end }}
{{- end }}
{{- if $proxy }}
{{- $rules := list
  (dict "apiGroups" (list "authentication.k8s.io") "resources" (list "tokenreviews") "verbs" (list "create"))
  (dict "apiGroups" (list "authorization.k8s.io") "resources" (list "subjectaccessreviews") "verbs" (list "create")) }}
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "ringwood.metadata" $object | nindent 2 }}
---
{{ include "ringwood.clusterRights" (merge (dict "rules" $rules) $object) }}
---
{{- end }}
apiVersion: apps/v1
kind: DaemonSet
metadata:
  {{- include "ringwood.metadata" $object | nindent 2 }}
spec:
  selector:
    matchLabels:
      {{- include "ringwood.selector" $object | nindent 6 }}
  updateStrategy:
    rollingUpdate: {maxUnavailable: 10%}
  template:
    metadata:
      {{- include "ringwood.podMetadata" $object | nindent 6 }}
    spec:
      {{- if $proxy }}
      serviceAccountName: {{ $name }}
      {{- end }}
      automountServiceAccountToken: {{ not (empty $proxy) }}
      hostNetwork: {{ ne (toString $theirs.hostNetwork) "false" }}
      hostPID: {{ ne (toString $theirs.hostPID) "false" }}
      securityContext:
        {{- $user := dict "runAsNonRoot" true }}
        {{- if not .Values.openshift.enabled }}{{ $user = merge $user (dict "runAsUser" 65534 "runAsGroup" 65534) }}{{ end }}
        {{- mergeOverwrite $user ($theirs.securityContext | default dict) | toYaml | nindent 8 }}
      {{- include "ringwood.scheduling" $object | indent 6 }}
      containers:
        - name: node-exporter
          image: {{ include "ringwood.image" (dict "root" . "image" $own.image "tag" "v1.13.1") }}
          imagePullPolicy: {{ $own.image.pullPolicy }}
          args:
            {{- concat $args $extra | toYaml | nindent 12 }}
          env:
            {{- include "ringwood.exporterEnv" (list $object $theirs.env) | nindent 12 }}
          {{- if not $proxy }}
          ports:
            - {name: http-metrics, containerPort: {{ $port }}}
          readinessProbe:
            httpGet: {path: /, port: http-metrics}
            timeoutSeconds: 5
          {{- end }}
          securityContext:
            {{- $security := include "ringwood.containerSecurity" . | fromYaml }}
            {{- if ($theirs.containerSecurityContext).privileged }}{{ $security = omit $security "allowPrivilegeEscalation" }}{{ end }}
            {{- mergeOverwrite $security ($theirs.containerSecurityContext | default dict) | toYaml | nindent 12 }}
          resources:
            {{- include "ringwood.nodeExporterResources" . | nindent 12 }}
          volumeMounts:
            - {name: proc, mountPath: /host/proc, readOnly: true}
            - {name: sys, mountPath: /host/sys, readOnly: true}
            {{- if $hasRoot }}
            - {name: root, mountPath: /host/root, readOnly: true, mountPropagation: {{ ($theirs.hostRootFsMount).mountPropagation | default "HostToContainer" }}}
            {{- end }}
            {{- range $mounts }}
            - {{ toJson . }}
            {{- end }}
        {{- with $proxy }}
        {{- $image := merge (deepCopy (.image | default dict)) (dict "repository" "brancz/kube-rbac-proxy" "pullPolicy" "IfNotPresent") }}
        - name: kube-rbac-proxy
          image: {{ include "ringwood.image" (dict "root" $ "image" $image "tag" "v0.23.1" "registry" (regexMatch "^[^/]*[.:]" $image.repository | ternary "" "quay.io")) }}
          imagePullPolicy: {{ $image.pullPolicy }}
          args:
            - --secure-listen-address={{ $host }}:{{ $port }}
            - --upstream=http://{{ $address }}/
            {{- range .extraArgs }}
            - {{ quote . }}
            {{- end }}
          env:
            {{- include "ringwood.exporterEnv" (list $object .env) | nindent 12 }}
          ports:
            - {name: http-metrics, containerPort: {{ $port }}}
          readinessProbe:
            tcpSocket: {port: http-metrics}
            timeoutSeconds: 5
          securityContext:
            {{- mergeOverwrite (include "ringwood.containerSecurity" $ | fromYaml) (.containerSecurityContext | default dict) | toYaml | nindent 12 }}
          resources:
            {{- .resources | default (dict "requests" (dict "cpu" "5m" "memory" "24Mi")) | toYaml | nindent 12 }}
          volumeMounts: {{ .extraVolumeMounts | default list | toJson }}
        {{- end }}
      volumes:
        - {name: proc, hostPath: {path: /proc}}
        - {name: sys, hostPath: {path: /sys}}
        {{- if $hasRoot }}
        - {name: root, hostPath: {path: /}}
        {{- end }}
        {{- range $volumes }}
        - {{ toJson . }}
        {{- end }}
{{- end }}
