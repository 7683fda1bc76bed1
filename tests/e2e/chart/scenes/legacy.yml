# tests/e2e/chart/scenes.rs describes the format.

- alert: TargetsDown
  legacy: true
  minutes: 16
  labels: {job: shop}
  series:
    - 'up 1 | 0'
  fires: [{severity: warning}]

- alert: ObjectsReportedTwice
  legacy: true
  minutes: 21
  labels: {}
  series:
    - 'kube_node_info{node="a", instance="a"} _ | 1'
    - 'kube_node_info{node="a", instance="b"} _ | 1'
  fires: [{severity: warning}]

- alert: NodeNotReady
  legacy: true
  minutes: 16
  labels: {node: a}
  series:
    - 'kube_node_status_condition{condition="Ready", status="true"} 0'
    - 'kube_node_spec_unschedulable 1 | 0'
  fires: [{severity: warning}]

- alert: NodeDiskFilling
  legacy: true
  minutes: 36
  labels: {instance: a, device: sda}
  series:
    - 'node_filesystem_size_bytes{job="node-exporter"} 10000'
    - 'node_filesystem_avail_bytes{job="node-exporter"} 900 | 900-5x70'
  fires: [{severity: warning}]

- alert: NodeMemoryExhausted
  legacy: true
  minutes: 21
  labels: {job: node-exporter, instance: a}
  series:
    - 'node_memory_MemAvailable_bytes 6 | 4'
    - 'node_memory_MemTotal_bytes 100'
  fires: [{severity: warning}]

- alert: NodeClockWrong
  legacy: true
  minutes: 21
  labels: {job: node-exporter, instance: a}
  series:
    - 'node_timex_offset_seconds 0.05 | -0.2'
  fires: [{severity: warning}]

- alert: PodCrashLooping
  legacy: true
  minutes: 21
  labels: {namespace: shop, pod: web, container: app}
  series:
    - 'kube_pod_container_status_waiting_reason{reason="CrashLoopBackOff"} _ | 1'
  fires: [{severity: warning}]

- alert: PodNotReady
  legacy: true
  minutes: 21
  labels: {namespace: shop, pod: web}
  series:
    - 'kube_pod_status_phase{phase="Pending"} 1'
    - 'kube_pod_owner{owner_kind="Job"} 1 | _'
  fires: [{severity: warning}]

- alert: DeploymentReplicasMissing
  legacy: true
  minutes: 21
  labels: {job: kube-state-metrics, namespace: shop, deployment: web}
  series:
    - 'kube_deployment_spec_replicas 50'
    - 'kube_deployment_status_replicas_available 49'
    - 'kube_deployment_status_replicas_updated +1 | 50'
  fires: [{severity: warning}]

- alert: StatefulSetReplicasMissing
  legacy: true
  minutes: 21
  labels: {job: kube-state-metrics, namespace: shop, statefulset: web}
  series:
    - 'kube_statefulset_replicas 50'
    - 'kube_statefulset_status_replicas_ready 49'
    - 'kube_statefulset_status_replicas_updated +1 | 50'
  fires: [{severity: warning}]

- alert: DaemonSetPodsMissing
  legacy: true
  minutes: 21
  labels: {job: kube-state-metrics, namespace: shop, daemonset: web}
  series:
    - 'kube_daemonset_status_desired_number_scheduled 50'
    - 'kube_daemonset_status_number_available 49'
    - 'kube_daemonset_status_updated_number_scheduled +1 | 50'
  fires: [{severity: warning}]

- alert: JobFailed
  legacy: true
  minutes: 11
  labels: {job: kube-state-metrics, namespace: shop, job_name: web, condition: "true"}
  series:
    - 'kube_job_failed 0 | 1'
  fires: [{severity: warning}]

- alert: VolumeFilling
  legacy: true
  minutes: 66
  labels: {namespace: shop, persistentvolumeclaim: data}
  series:
    - 'kubelet_volume_stats_capacity_bytes 10000'
    - 'kubelet_volume_stats_available_bytes 1000 | 300-1x70'
  fires: [{severity: warning}]

- alert: ApiServerErrors
  legacy: true
  minutes: 16
  labels: {}
  series:
    - 'apiserver_request_total{job="apiserver", verb="GET", code="200"} +600 | +540'
    - 'apiserver_request_total{job="apiserver", verb="GET", code="500"} 0 | +60'
  fires: [{severity: critical}]

# Another ReplicaSet has a new owner, and one kube-state-metrics has not seen that yet.
- minutes: 6
  legacy: true
  labels: {namespace: shop}
  series:
    - 'kube_pod_owner{pod="a", owner_kind="StatefulSet", owner_name="db"} 1'
    - 'kube_pod_owner{pod="b", owner_kind="ReplicaSet", owner_name="web-1"} 1'
    - 'kube_replicaset_owner{replicaset="web-1", owner_kind="Deployment", owner_name="web"} 1'
    - 'kube_replicaset_owner{replicaset="old-1", owner_kind="Deployment", owner_name="old"} 1'
    - 'kube_replicaset_owner{replicaset="old-1", owner_kind="Deployment", owner_name="new"} 1'
  records:
    - 'namespace_workload_pod:kube_pod_owner:relabel{pod="a", workload="db", workload_type="statefulset"} 1'
    - 'namespace_workload_pod:kube_pod_owner:relabel{pod="b", workload="web", workload_type="deployment"} 1'

- minutes: 6
  legacy: true
  labels: {node: a, namespace: shop, pod: web, container: app}
  series:
    - 'container_memory_working_set_bytes{job="kubelet", metrics_path="/metrics/cadvisor", image="a"} 1 | 4'
    - 'container_memory_rss{job="kubelet", metrics_path="/metrics/cadvisor", image="a"} 2 | 5'
    - 'container_memory_cache{job="kubelet", metrics_path="/metrics/cadvisor", image="a"} 3 | 6'
    - 'kube_pod_info 1'
  records:
    - 'node_namespace_pod_container:container_memory_working_set_bytes 1 | 4'
    - 'node_namespace_pod_container:container_memory_rss 2 | 5'
    - 'node_namespace_pod_container:container_memory_cache 3 | 6'

- minutes: 6
  legacy: true
  sums_scrapes: true
  labels: {node: a, namespace: shop, pod: web, container: app}
  series:
    - 'container_cpu_usage_seconds_total{job="kubelet", metrics_path="/metrics/cadvisor", image="a"} +60 | +120'
    - 'kube_pod_info 1'
  records:
    - 'node_namespace_pod_container:container_cpu_usage_seconds_total:sum_rate5m 1 | 2'

- minutes: 6
  legacy: true
  labels: {namespace: shop}
  series:
    - 'kube_pod_container_resource_requests{pod="web", resource="cpu"} 1 | 5'
    - 'kube_pod_container_resource_limits{pod="web", resource="cpu"} 2 | 6'
    - 'kube_pod_container_resource_requests{pod="web", resource="memory"} 3 | 7'
    - 'kube_pod_container_resource_limits{pod="web", resource="memory"} 4 | 8'
    - 'kube_pod_status_phase{pod="web", phase="Running"} 1'
  records:
    - 'cluster:namespace:pod_cpu:active:kube_pod_container_resource_requests{pod="web", resource="cpu"} 1 | 5'
    - 'cluster:namespace:pod_cpu:active:kube_pod_container_resource_limits{pod="web", resource="cpu"} 2 | 6'
    - 'cluster:namespace:pod_memory:active:kube_pod_container_resource_requests{pod="web", resource="memory"} 3 | 7'
    - 'cluster:namespace:pod_memory:active:kube_pod_container_resource_limits{pod="web", resource="memory"} 4 | 8'
    - 'namespace_cpu:kube_pod_container_resource_requests:sum 1 | 5'
    - 'namespace_cpu:kube_pod_container_resource_limits:sum 2 | 6'
    - 'namespace_memory:kube_pod_container_resource_requests:sum 3 | 7'
    - 'namespace_memory:kube_pod_container_resource_limits:sum 4 | 8'

- minutes: 6
  legacy: true
  labels: {job: node-exporter, instance: a}
  series:
    - 'node_cpu_seconds_total{cpu="0", mode="idle"} +30'
    - 'node_cpu_seconds_total{cpu="1", mode="idle"} +30'
    - 'node_load1 1 | 4'
    - 'node_memory_MemAvailable_bytes 75 | 10'
    - 'node_memory_MemTotal_bytes 100'
    - 'node_disk_io_time_seconds_total{device="sda"} +6 | +30'
    - 'node_disk_io_time_weighted_seconds_total{device="sda"} +60 | +120'
  records:
    - 'instance:node_num_cpu:sum 2'
    - 'instance:node_load1_per_cpu:ratio 0.5 | 2'
    - 'instance:node_memory_utilisation:ratio 0.25 | 0.9'
    - 'instance_device:node_disk_io_time_seconds:rate5m{device="sda"} 0.1 | 0.5'
    - 'instance_device:node_disk_io_time_weighted_seconds:rate5m{device="sda"} 1 | 2'
    - 'instance:node_cpu_utilisation:rate5m 0.5'
    - 'cluster:node_cpu:ratio_rate5m{job="", instance=""} 0.5'

- minutes: 6
  legacy: true
  sums_scrapes: true
  labels: {verb: read}
  series:
    - 'apiserver_request_total{job="apiserver", verb="GET", code="200"} +600 | +540'
    - 'apiserver_request_total{job="apiserver", verb="GET", code="500"} 0 | +60'
  records:
    - 'code_resource:apiserver_request_total:rate5m{code="200"} 10 | 9'
    - 'code_resource:apiserver_request_total:rate5m{code="500"} 0 | 1'

- minutes: 6
  legacy: true
  labels: {job: shop, instance: a}
  series:
    - 'up 1 | 1x2 stale'
  records:
    - 'target:lost:timestamp_seconds _ | 120'
