# tests/e2e/chart/scenes.rs describes the format.

- alert: KubeNodeNotReady
  minutes: 21
  labels: {job: kube-state-metrics, node: a}
  series:
    - 'kube_node_status_condition{condition="Ready", status="true"} 0'
    - 'kube_node_spec_unschedulable 1 | 0'
  fires: [{severity: warning, condition: Ready, status: "true"}]

- alert: KubeNodePressure
  minutes: 16
  labels: {job: kube-state-metrics, node: a}
  series:
    - 'kube_node_status_condition{condition="DiskPressure", status="true"} 0 | 1'
    - 'kube_node_spec_unschedulable 0'
  fires: [{severity: info, condition: DiskPressure, status: "true"}]

- alert: KubeNodeUnreachable
  minutes: 21
  labels: {job: kube-state-metrics, node: a}
  series:
    - 'kube_node_spec_taint{key="node.kubernetes.io/unreachable", effect="NoSchedule"} 1'
    - 'kube_node_spec_taint{key="ToBeDeletedByClusterAutoscaler", effect="NoSchedule"} 1 | _'
  fires: [{severity: warning, key: "node.kubernetes.io/unreachable", effect: NoSchedule}]

- alert: KubeNodeReadinessFlapping
  minutes: 21
  labels: {job: kube-state-metrics, node: a}
  series:
    - 'kube_node_status_condition{condition="Ready", status="true"} 1x5 0 1x30 | 1 0 1 0x2 1x2 0x2 1x2 0x2 1x5'
    - 'kube_node_spec_unschedulable 0'
  fires: [{severity: warning}]

- alert: KubeletTooManyPods
  minutes: 21
  labels: {job: kubelet, node: a, instance: a}
  series:
    - 'kubelet_running_pods 1 | 108'
    - 'kube_node_status_capacity{job="kube-state-metrics", resource="pods"} 1 | 110'
  fires: [{severity: info}]

# The job sets no label `node`.
- alert: KubeletTooManyPods
  minutes: 21
  labels: {job: kubelet, instance: a}
  series:
    - 'kubelet_running_pods 50 | 108'
    - 'kubelet_node_name{node="one"} 1'
    - 'kube_node_status_capacity{job="kube-state-metrics", node="one", resource="pods"} 110'
  fires: [{severity: info, node: one}]

- alert: KubeNodeEviction
  minutes: 6
  labels: {job: kubelet, node: a, instance: a}
  series:
    - 'kubelet_evictions{eviction_signal="memory"} 3 | +1'
  fires: [{severity: info, eviction_signal: memory}]

# The first eviction of a node.
- alert: KubeNodeEviction
  minutes: 20
  labels: {job: kubelet, node: a, instance: a}
  series:
    - 'kubelet_evictions 1 | _x18 1x5'
    - 'up{metrics_path="/metrics"} 1'
  fires: [{severity: info}]

- alert: KubeletPlegDurationHigh
  minutes: 11
  labels: {job: kubelet, node: a, instance: a}
  series:
    - 'kubelet_pleg_relist_duration_seconds_bucket{le="1"} +60 | 0'
    - 'kubelet_pleg_relist_duration_seconds_bucket{le="10"} +60 | 0'
    - 'kubelet_pleg_relist_duration_seconds_bucket{le="+Inf"} +60'
  fires: [{severity: warning, quantile: "0.99"}]

- alert: KubeletPodStartUpLatencyHigh
  minutes: 21
  labels: {job: kubelet, node: a, instance: a}
  series:
    - 'kubelet_pod_worker_duration_seconds_bucket{le="10"} +60 | 0'
    - 'kubelet_pod_worker_duration_seconds_bucket{le="120"} +60'
    - 'kubelet_pod_worker_duration_seconds_bucket{le="+Inf"} +60'
  fires: [{severity: warning}]

- alert: KubeletClientCertificateExpiration
  minutes: 6
  labels: {job: kubelet, node: a, instance: a, namespace: kube-system, service: kubelet, metrics_path: /metrics}
  series:
    - 'kubelet_certificate_manager_client_ttl_seconds 700000 | 80000'
  fires:
    - {severity: warning}
    - {severity: critical}

- alert: KubeletClientCertificateRenewalErrors
  minutes: 21
  labels: {job: kubelet, node: a, instance: a, namespace: kube-system, service: kubelet, metrics_path: /metrics}
  series:
    - 'kubelet_certificate_manager_client_expiration_renew_errors 2 | +1'
  fires: [{severity: warning}]

- alert: KubeletServerCertificateExpiration
  minutes: 6
  labels: {job: kubelet, node: a, instance: a, namespace: kube-system, service: kubelet, metrics_path: /metrics}
  series:
    - 'kubelet_certificate_manager_server_ttl_seconds 700000 | 80000'
  fires:
    - {severity: warning}
    - {severity: critical}

- alert: KubeletServerCertificateRenewalErrors
  minutes: 21
  labels: {job: kubelet, node: a, instance: a, namespace: kube-system, service: kubelet, metrics_path: /metrics}
  series:
    - 'kubelet_server_expiration_renew_errors 2 | +1'
  fires: [{severity: warning}]

- alert: KubeletDown
  minutes: 21
  labels: {job: kubelet}
  series:
    - 'up{job="apiserver"} 1'
    - 'up 1 | _'
  fires: [{severity: critical, job: kubelet}]

- alert: KubeletInstanceUnreachable
  minutes: 21
  labels: {job: kubelet, instance: a, namespace: kube-system, service: kubelet, metrics_path: /metrics}
  series:
    - 'up 1 | 0'
    - 'up{metrics_path="/metrics/probes"} 1'
    - 'up{instance="b"} 1'
  fires: [{severity: warning}]
