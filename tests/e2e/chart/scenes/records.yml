# tests/e2e/chart/scenes.rs describes the format.

# The pod's cgroup, an ended container and a second scrape of the kubelet do not count.
- minutes: 6
  labels: {node: a, namespace: shop, pod: web, container: app}
  series:
    - 'container_cpu_usage_seconds_total{job="kubelet", metrics_path="/metrics/cadvisor", id="new"} +60 | +120'
    - 'container_cpu_usage_seconds_total{job="kubelet", metrics_path="/metrics/cadvisor", id="new", service="other"} +60 | +120'
    - 'container_cpu_usage_seconds_total{job="kubelet", metrics_path="/metrics/cadvisor", id="old"} 0+60x4 stale'
    - 'container_cpu_usage_seconds_total{job="kubelet", metrics_path="/metrics/cadvisor", container=""} +600'
    - 'container_memory_rss{job="kubelet", metrics_path="/metrics/cadvisor"} 5 | 7'
  records:
    - 'node_namespace_pod_container:container_cpu_usage_seconds_total:sum_rate5m 1 | 2'
    - 'node_namespace_pod_container:container_cpu_usage_seconds_total:sum_irate 1 | 2'
    - 'node_namespace_pod_container:container_memory_rss 5 | 7'

# An ended pod had the same name.
- minutes: 6
  labels: {namespace: shop}
  series:
    - 'kube_pod_container_resource_requests{job="kube-state-metrics", pod="web", uid="new", resource="cpu"} 1 | 2'
    - 'kube_pod_container_resource_requests{job="kube-state-metrics", pod="web", uid="old", resource="cpu"} 9'
    - 'kube_pod_status_phase{job="kube-state-metrics", pod="web", uid="new", phase="Running"} 1'
    - 'kube_pod_status_phase{job="kube-state-metrics", pod="web", uid="old", phase="Running"} 0'
  records:
    - 'namespace_cpu:kube_pod_container_resource_requests:sum 1 | 2'

# Each pod has one workload.
- minutes: 6
  labels: {namespace: shop}
  series:
    - 'kube_pod_owner{job="kube-state-metrics", pod="a", owner_kind="ReplicaSet", owner_name="web-1"} 1'
    - 'kube_pod_owner{job="kube-state-metrics", pod="b", owner_kind="ReplicaSet", owner_name="canary-1"} 1'
    - 'kube_pod_owner{job="kube-state-metrics", pod="c", owner_kind="ReplicaSet", owner_name="alone"} 1'
    - 'kube_pod_owner{job="kube-state-metrics", pod="d", owner_kind="StatefulSet", owner_name="db"} 1'
    - 'kube_pod_owner{job="kube-state-metrics", pod="e", owner_kind="DaemonSet", owner_name="logs"} 1'
    - 'kube_pod_owner{job="kube-state-metrics", pod="f", owner_kind="Job", owner_name="backup"} 1'
    - 'kube_pod_owner{job="kube-state-metrics", pod="g", owner_kind="Node", owner_name="a"} 1'
    - 'kube_pod_owner{job="kube-state-metrics", pod="h", owner_kind="", owner_name=""} 1'
    - 'kube_pod_owner{job="kube-state-metrics", pod="i", owner_kind="Workflow", owner_name="build"} 1'
    - 'kube_replicaset_owner{job="kube-state-metrics", replicaset="web-1", owner_kind="Deployment", owner_name="web"} 1'
    - 'kube_replicaset_owner{job="kube-state-metrics", replicaset="canary-1", owner_kind="Rollout", owner_name="canary"} 1'
    - 'kube_replicaset_owner{job="kube-state-metrics", replicaset="alone"} 1'
  records:
    - 'namespace_workload_pod:kube_pod_owner:relabel{pod="a", workload="web", workload_type="deployment"} 1'
    - 'namespace_workload_pod:kube_pod_owner:relabel{pod="b", workload="canary", workload_type="Rollout"} 1'
    - 'namespace_workload_pod:kube_pod_owner:relabel{pod="c", workload="alone", workload_type="replicaset"} 1'
    - 'namespace_workload_pod:kube_pod_owner:relabel{pod="d", workload="db", workload_type="statefulset"} 1'
    - 'namespace_workload_pod:kube_pod_owner:relabel{pod="e", workload="logs", workload_type="daemonset"} 1'
    - 'namespace_workload_pod:kube_pod_owner:relabel{pod="f", workload="backup", workload_type="job"} 1'
    - 'namespace_workload_pod:kube_pod_owner:relabel{pod="g", workload="g", workload_type="staticpod"} 1'
    - 'namespace_workload_pod:kube_pod_owner:relabel{pod="h", workload="h", workload_type="barepod"} 1'
    - 'namespace_workload_pod:kube_pod_owner:relabel{pod="i", workload="build", workload_type="Workflow"} 1'

# Both clusters have a node with this address. Its exporter has no label `node`.
- minutes: 6
  labels: {}
  series:
    - 'node_cpu_seconds_total{job="node-exporter", instance="a", pod="a", cpu="0", mode="idle"} +45 | +30'
    - 'node_cpu_seconds_total{job="node-exporter", instance="a", pod="a", cpu="0", mode="user"} +15 | +30'
    - 'node_cpu_seconds_total{job="node-exporter", instance="a", pod="a", cpu="1", mode="idle"} +45 | +30'
    - 'node_cpu_seconds_total{job="node-exporter", instance="a", pod="a", cpu="1", mode="user"} +15 | +30'
    - 'kube_pod_info{job="kube-state-metrics", pod="a", node="one"} 1'
  records:
    - 'instance:node_cpu_utilisation:rate5m{job="node-exporter", instance="a", pod="a"} 0.25 | 0.5'
    - 'instance:node_cpu:ratio{job="node-exporter", instance="a", pod="a"} 0.25 | 0.5'
    - 'instance:node_cpu:rate:sum{instance="a"} 0.5 | 1'
    - 'node:node_num_cpu:sum{node="one"} 2'
    - 'node:node_cpu_utilization:ratio_rate5m{node="one"} 0.25 | 0.5'
    - 'cluster:node_cpu:ratio 0.25 | 0.5'
    - 'cluster:node_cpu:ratio_rate5m 0.25 | 0.5'

# A tenth of the reads fail, and a fifth of the writes are slow.
- minutes: 6
  labels: {}
  series:
    - 'apiserver_request_total{job="apiserver", verb="GET", code="200"} +100 | +90'
    - 'apiserver_request_total{job="apiserver", verb="GET", code="500"} _ | +10'
    - 'apiserver_request_total{job="apiserver", verb="PUT", code="200"} +100'
    - 'apiserver_request_sli_duration_seconds_bucket{job="apiserver", verb="PUT", scope="resource", le="1.0"} +100 | +80'
    - 'apiserver_request_sli_duration_seconds_bucket{job="apiserver", verb="PUT", scope="resource", le="+Inf"} +100'
  records:
    - 'apiserver_request:burnrate3d{verb="read"} 0 | 0.1'
    - 'apiserver_request:burnrate3d{verb="write"} 0 | 0.2'
    - 'apiserver_request:availability30d{verb="read"} 1 | 0.9'
    - 'apiserver_request:availability30d{verb="write"} 1 | 0.8'
    - 'apiserver_request:availability30d{verb="all"} 1 | 0.85'
