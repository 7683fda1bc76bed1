{{- if .Values.nodeExporter.enabled }}
{{- $own := .Values.nodeExporter }}
{{- $object := dict "root" . "component" "node-exporter" "name" (printf "%s-node-exporter" (include "ringwood.fullname" .)) "own" $own }}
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
      labels:
        {{- include "ringwood.labels" $object | nindent 8 }}
    spec:
      automountServiceAccountToken: false
      hostNetwork: true
      hostPID: true
      securityContext: {runAsNonRoot: true, runAsUser: 65534, runAsGroup: 65534}
      {{- include "ringwood.pullSecrets" . | nindent 6 }}
      tolerations:
        {{- $own.tolerations | default (list (dict "operator" "Exists" "effect" "NoSchedule")) | toYaml | nindent 8 }}
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms:
              - matchExpressions:
                  - {key: eks.amazonaws.com/compute-type, operator: NotIn, values: [fargate]}
                  - {key: kubernetes.io/os, operator: In, values: [linux]}
      containers:
        - name: node-exporter
          image: {{ include "ringwood.image" (dict "root" . "image" $own.image) }}
          imagePullPolicy: {{ $own.image.pullPolicy }}
          args:
            - --web.listen-address=:{{ $own.port }}
            - --path.procfs=/host/proc
            - --path.sysfs=/host/sys
            - --path.rootfs=/host/root
            - --path.udev.data=/host/root/run/udev/data
            - --collector.filesystem.mount-points-exclude=^/(dev|proc|sys|run/containerd/.+|var/lib/docker/.+|var/lib/kubelet/.+)($|/)
            - --collector.netclass.ignored-devices=^(veth.*|cali.*|lxc.*|[a-f0-9]{15})$
            - --collector.netdev.device-exclude=^(veth.*|cali.*|lxc.*|[a-f0-9]{15})$
          ports:
            - {name: http-metrics, containerPort: {{ $own.port }}}
          readinessProbe:
            httpGet: {path: /, port: http-metrics}
          securityContext:
            {{- include "ringwood.containerSecurity" . | nindent 12 }}
          resources:
            {{- toYaml $own.resources | nindent 12 }}
          volumeMounts:
            - {name: proc, mountPath: /host/proc, readOnly: true}
            - {name: sys, mountPath: /host/sys, readOnly: true}
            - {name: root, mountPath: /host/root, readOnly: true, mountPropagation: HostToContainer}
      volumes:
        - {name: proc, hostPath: {path: /proc}}
        - {name: sys, hostPath: {path: /sys}}
        - {name: root, hostPath: {path: /}}
{{- end }}
