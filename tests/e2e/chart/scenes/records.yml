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

- minutes: 6
  labels: {namespace: shop}
  series:
    - 'container_memory_working_set_bytes{job="kubelet", metrics_path="/metrics/cadvisor", node="a", pod="web", container="app"} 1 | 4'
    - 'container_memory_cache{job="kubelet", metrics_path="/metrics/cadvisor", node="a", pod="web", container="app"} 2 | 5'
    - 'container_memory_swap{job="kubelet", metrics_path="/metrics/cadvisor", node="a", pod="web", container="app"} 3 | 6'
    - 'container_cpu_usage_seconds_total{job="kubelet", metrics_path="/metrics/cadvisor", node="a", pod="web", container="app"} +60 | +120'
  records:
    - 'node_namespace_pod_container:container_memory_working_set_bytes{node="a", pod="web", container="app"} 1 | 4'
    - 'node_namespace_pod_container:container_memory_cache{node="a", pod="web", container="app"} 2 | 5'
    - 'node_namespace_pod_container:container_memory_swap{node="a", pod="web", container="app"} 3 | 6'
    - 'namespace_cpu:container_usage:sum 1 | 2'
    - 'namespace_memory:container_usage:sum 1 | 4'

# The pod has moved, and one kube-state-metrics has not seen that yet.
- minutes: 6
  labels: {namespace: shop}
  series:
    - 'kube_pod_container_resource_requests{job="kube-state-metrics", instance="a", node="a", pod="web", resource="cpu"} 1 | 5'
    - 'kube_pod_container_resource_requests{job="kube-state-metrics", instance="b", node="b", pod="web", resource="cpu"} 1 | 5'
    - 'kube_pod_container_resource_limits{job="kube-state-metrics", instance="a", node="a", pod="web", resource="cpu"} 2 | 6'
    - 'kube_pod_container_resource_limits{job="kube-state-metrics", instance="b", node="b", pod="web", resource="cpu"} 2 | 6'
    - 'kube_pod_container_resource_requests{job="kube-state-metrics", instance="a", node="a", pod="web", resource="memory"} 3 | 7'
    - 'kube_pod_container_resource_requests{job="kube-state-metrics", instance="b", node="b", pod="web", resource="memory"} 3 | 7'
    - 'kube_pod_container_resource_limits{job="kube-state-metrics", instance="a", node="a", pod="web", resource="memory"} 4 | 8'
    - 'kube_pod_container_resource_limits{job="kube-state-metrics", instance="b", node="b", pod="web", resource="memory"} 4 | 8'
    - 'kube_pod_status_phase{job="kube-state-metrics", pod="web", phase="Running"} 1'
  records:
    - 'cluster:namespace:pod_cpu:active:kube_pod_container_resource_requests{job="kube-state-metrics", node="a", pod="web", resource="cpu"} 1 | 5'
    - 'cluster:namespace:pod_cpu:active:kube_pod_container_resource_requests{job="kube-state-metrics", node="b", pod="web", resource="cpu"} 1 | 5'
    - 'cluster:namespace:pod_cpu:active:kube_pod_container_resource_limits{job="kube-state-metrics", node="a", pod="web", resource="cpu"} 2 | 6'
    - 'cluster:namespace:pod_cpu:active:kube_pod_container_resource_limits{job="kube-state-metrics", node="b", pod="web", resource="cpu"} 2 | 6'
    - 'cluster:namespace:pod_memory:active:kube_pod_container_resource_requests{job="kube-state-metrics", node="a", pod="web", resource="memory"} 3 | 7'
    - 'cluster:namespace:pod_memory:active:kube_pod_container_resource_requests{job="kube-state-metrics", node="b", pod="web", resource="memory"} 3 | 7'
    - 'cluster:namespace:pod_memory:active:kube_pod_container_resource_limits{job="kube-state-metrics", node="a", pod="web", resource="memory"} 4 | 8'
    - 'cluster:namespace:pod_memory:active:kube_pod_container_resource_limits{job="kube-state-metrics", node="b", pod="web", resource="memory"} 4 | 8'
    - 'namespace_cpu:kube_pod_container_resource_requests:sum 1 | 5'
    - 'namespace_cpu:kube_pod_container_resource_limits:sum 2 | 6'
    - 'namespace_memory:kube_pod_container_resource_requests:sum 3 | 7'
    - 'namespace_memory:kube_pod_container_resource_limits:sum 4 | 8'

# Another pod has moved, and its recorded series with the former node has not ended.
- minutes: 6
  labels: {}
  series:
    - 'node_cpu_seconds_total{job="node-exporter", pod="a", cpu="0", mode="idle"} +45 | +30'
    - 'node_cpu_seconds_total{job="node-exporter", pod="a", cpu="0", mode="user"} +15 | +30'
    - 'kube_pod_info{job="kube-state-metrics", pod="a", node="one"} 1'
    - 'kube_pod_info{job="kube-state-metrics", pod="web", node="one"} 1'
    - 'node_namespace_pod:kube_pod_info:{pod="web", node="two"} 1'
  records:
    - 'node_namespace_pod:kube_pod_info:{pod="a", node="one"} 1'
    - 'node_namespace_pod:kube_pod_info:{pod="web", node="one"} 1'
    - 'node_namespace_pod:kube_pod_info:{pod="web", node="two"} 1'
    - 'node:node_num_cpu:sum{node="one"} 1'
    - 'node:node_cpu_utilization:ratio_rate5m{node="one"} 0.25 | 0.5'

# The last scrape of one node has failed.
- minutes: 6
  labels: {}
  series:
    - 'node_cpu_seconds_total{job="node-exporter", instance="a", cpu="0", mode="idle"} +30'
    - 'node_cpu_seconds_total{job="node-exporter", instance="a", cpu="0", mode="user"} +30'
    - 'node_cpu_seconds_total{job="node-exporter", instance="b", cpu="0", mode="idle"} +30 | 0+30x5 stale'
    - 'node_cpu_seconds_total{job="node-exporter", instance="b", cpu="0", mode="user"} +30 | 0+30x5 stale'
  records:
    - 'cluster:node_cpu:sum_rate5m 1'
    - 'cluster:node_cpu:ratio 0.5'

- minutes: 6
  labels: {job: node-exporter, instance: a}
  series:
    - 'node_cpu_seconds_total{cpu="0", mode="idle"} +30'
    - 'node_cpu_seconds_total{cpu="1", mode="idle"} +30'
    - 'node_load1 1 | 4'
    - 'node_memory_MemAvailable_bytes 75 | 10'
    - 'node_memory_MemTotal_bytes 100'
    - 'node_disk_io_time_seconds_total{device="sda"} +6 | +30'
    - 'node_disk_io_time_weighted_seconds_total{device="sda"} +60 | +120'
    - 'node_vmstat_pgmajfault +60 | +120'
  records:
    - 'instance:node_num_cpu:sum 2'
    - 'instance:node_load1_per_cpu:ratio 0.5 | 2'
    - 'instance:node_memory_utilisation:ratio 0.25 | 0.9'
    - 'instance_device:node_disk_io_time_seconds:rate5m{device="sda"} 0.1 | 0.5'
    - 'instance_device:node_disk_io_time_weighted_seconds:rate5m{device="sda"} 1 | 2'
    - 'instance:node_vmstat_pgmajfault:rate5m 1 | 2'
    - ':node_memory_MemAvailable_bytes:sum{job="", instance=""} 75 | 10'

- minutes: 6
  labels: {job: node-exporter, instance: a}
  series:
    - 'node_network_receive_bytes_total{device="eth0"} +60 | +300'
    - 'node_network_receive_bytes_total{device="veth1"} +600'
    - 'node_network_receive_bytes_total{device="lo"} +6000'
    - 'node_network_receive_drop_total{device="eth0"} +120 | +360'
    - 'node_network_receive_drop_total{device="veth1"} +600'
    - 'node_network_receive_drop_total{device="lo"} +6000'
    - 'node_network_transmit_bytes_total{device="eth0"} +180 | +420'
    - 'node_network_transmit_bytes_total{device="veth1"} +600'
    - 'node_network_transmit_bytes_total{device="lo"} +6000'
    - 'node_network_transmit_drop_total{device="eth0"} +240 | +480'
    - 'node_network_transmit_drop_total{device="veth1"} +600'
    - 'node_network_transmit_drop_total{device="lo"} +6000'
  records:
    - 'instance:node_network_receive_bytes_physical:rate5m 1 | 5'
    - 'instance:node_network_receive_bytes_excluding_lo:rate5m 11 | 15'
    - 'instance:node_network_receive_drop_physical:rate5m 2 | 6'
    - 'instance:node_network_receive_drop_excluding_lo:rate5m 12 | 16'
    - 'instance:node_network_transmit_bytes_physical:rate5m 3 | 7'
    - 'instance:node_network_transmit_bytes_excluding_lo:rate5m 13 | 17'
    - 'instance:node_network_transmit_drop_physical:rate5m 4 | 8'
    - 'instance:node_network_transmit_drop_excluding_lo:rate5m 14 | 18'

- minutes: 6
  labels: {instance: a}
  series:
    - 'node_network_receive_bytes_total{job="node-exporter", device="eth0"} +60 | +120'
    - 'node_network_transmit_bytes_total{job="node-exporter", device="eth0"} +60 | +120'
  records:
    - 'instance:node_network_receive_bytes:rate:sum 1 | 2'
    - 'instance:node_network_transmit_bytes:rate:sum 1 | 2'

- minutes: 6
  labels: {node: a, instance: a}
  series:
    - 'kubelet_pleg_relist_duration_seconds_bucket{job="kubelet", le="1"} +60 | 0'
    - 'kubelet_pleg_relist_duration_seconds_bucket{job="kubelet", le="2"} +60'
    - 'kubelet_pleg_relist_duration_seconds_bucket{job="kubelet", le="+Inf"} +60'
  records:
    - 'node_quantile:kubelet_pleg_relist_duration_seconds:histogram_quantile{quantile="0.5"} 0.5 | 1.5'
    - 'node_quantile:kubelet_pleg_relist_duration_seconds:histogram_quantile{quantile="0.9"} 0.9 | 1.9'
    - 'node_quantile:kubelet_pleg_relist_duration_seconds:histogram_quantile{quantile="0.99"} 0.99 | 1.99'

- minutes: 6
  labels: {job: kube-scheduler}
  series:
    - 'scheduler_scheduling_attempt_duration_seconds_bucket{le="1"} +60 | 0'
    - 'scheduler_scheduling_attempt_duration_seconds_bucket{le="2"} +60'
    - 'scheduler_scheduling_attempt_duration_seconds_bucket{le="+Inf"} +60'
    - 'scheduler_scheduling_algorithm_duration_seconds_bucket{le="1"} +60 | 0'
    - 'scheduler_scheduling_algorithm_duration_seconds_bucket{le="2"} +60'
    - 'scheduler_scheduling_algorithm_duration_seconds_bucket{le="+Inf"} +60'
    - 'scheduler_pod_scheduling_sli_duration_seconds_bucket{le="1"} +60 | 0'
    - 'scheduler_pod_scheduling_sli_duration_seconds_bucket{le="2"} +60'
    - 'scheduler_pod_scheduling_sli_duration_seconds_bucket{le="+Inf"} +60'
  records:
    - 'cluster_quantile:scheduler_scheduling_attempt_duration_seconds:histogram_quantile{quantile="0.5"} 0.5 | 1.5'
    - 'cluster_quantile:scheduler_scheduling_attempt_duration_seconds:histogram_quantile{quantile="0.9"} 0.9 | 1.9'
    - 'cluster_quantile:scheduler_scheduling_attempt_duration_seconds:histogram_quantile{quantile="0.99"} 0.99 | 1.99'
    - 'cluster_quantile:scheduler_scheduling_algorithm_duration_seconds:histogram_quantile{quantile="0.5"} 0.5 | 1.5'
    - 'cluster_quantile:scheduler_scheduling_algorithm_duration_seconds:histogram_quantile{quantile="0.9"} 0.9 | 1.9'
    - 'cluster_quantile:scheduler_scheduling_algorithm_duration_seconds:histogram_quantile{quantile="0.99"} 0.99 | 1.99'
    - 'cluster_quantile:scheduler_pod_scheduling_sli_duration_seconds:histogram_quantile{quantile="0.5"} 0.5 | 1.5'
    - 'cluster_quantile:scheduler_pod_scheduling_sli_duration_seconds:histogram_quantile{quantile="0.9"} 0.9 | 1.9'
    - 'cluster_quantile:scheduler_pod_scheduling_sli_duration_seconds:histogram_quantile{quantile="0.99"} 0.99 | 1.99'

- minutes: 6
  labels: {}
  series:
    - 'apiserver_request_sli_duration_seconds_bucket{job="apiserver", verb="GET", le="1"} +60 | 0'
    - 'apiserver_request_sli_duration_seconds_bucket{job="apiserver", verb="GET", le="2"} +60'
    - 'apiserver_request_sli_duration_seconds_bucket{job="apiserver", verb="GET", le="+Inf"} +60'
    - 'apiserver_request_sli_duration_seconds_bucket{job="apiserver", verb="PUT", le="1"} +60 | 0'
    - 'apiserver_request_sli_duration_seconds_bucket{job="apiserver", verb="PUT", le="2"} +60'
    - 'apiserver_request_sli_duration_seconds_bucket{job="apiserver", verb="PUT", le="+Inf"} +60'
  records:
    - 'cluster_quantile:apiserver_request_sli_duration_seconds:histogram_quantile{verb="read", quantile="0.99"} 0.99 | 1.99'
    - 'cluster_quantile:apiserver_request_sli_duration_seconds:histogram_quantile{verb="write", quantile="0.99"} 0.99 | 1.99'

- minutes: 6
  labels: {}
  series:
    - 'apiserver_request_total{job="apiserver", verb="GET", code="200"} +600 | +540'
    - 'apiserver_request_total{job="apiserver", verb="GET", code="500"} 0 | +60'
  records:
    - 'apiserver_request:burnrate5m{verb="read"} 0 | 0.1'
    - 'apiserver_request:burnrate30m{verb="read"} 0 | 0.1'
    - 'apiserver_request:burnrate1h{verb="read"} 0 | 0.1'
    - 'apiserver_request:burnrate2h{verb="read"} 0 | 0.1'
    - 'apiserver_request:burnrate6h{verb="read"} 0 | 0.1'
    - 'apiserver_request:burnrate1d{verb="read"} 0 | 0.1'

- minutes: 6
  sums_scrapes: true
  labels: {}
  series:
    - 'apiserver_request_total{job="apiserver", verb="GET", code="200"} +600 | +540'
    - 'apiserver_request_total{job="apiserver", verb="GET", code="500"} 0 | +60'
  records:
    - 'cluster_verb:apiserver_request:rate5m{verb="read"} 10'
    - 'cluster_verb_reason:apiserver_request_bad:rate5m{verb="read", reason="failed"} 0 | 1'
    - 'code_resource:apiserver_request_total:rate5m{verb="read", code="200"} 10 | 9'
    - 'code_resource:apiserver_request_total:rate5m{verb="read", code="500"} 0 | 1'

# All requests were in the second minute. Five evaluations have seen them, and an hour has 20.
- minutes: 6
  scrapes_succeed: true
  sums_scrapes: true
  labels: {}
  series:
    - 'apiserver_request_total{job="apiserver", verb="GET", code="500"} 0 0 40x9 | 0 0 80x9'
    - 'apiserver_request_sli_duration_seconds_bucket{job="apiserver", verb="GET", le="+Inf"} 0 0 40x9 | 0 0 80x9'
  records:
    - 'code_verb:apiserver_request_total:increase1h{verb="GET", code="500"} 40 | 80'
    - 'cluster_verb_scope_le:apiserver_request_sli_duration_seconds_bucket:increase1h{verb="GET", le="+Inf"} 40 | 80'
    - 'cluster_verb_scope:apiserver_request_sli_duration_seconds_count:increase1h{verb="GET"} 40 | 80'
    - 'code_verb:apiserver_request_total:increase30d{verb="GET", code="500"} 10 | 20'
    - 'cluster_verb_scope_le:apiserver_request_sli_duration_seconds_bucket:increase30d{verb="GET", le="+Inf"} 10 | 20'
    - 'cluster_verb_scope:apiserver_request_sli_duration_seconds_count:increase30d{verb="GET"} 10 | 20'
    - 'code:apiserver_request_total:increase30d{verb="read", code="500"} 10 | 20'
    - 'cluster_verb:apiserver_request_bad:increase30d{verb="read"} 10 | 20'

- minutes: 6
  labels: {}
  series:
    - 'kube_node_status_condition{job="kube-state-metrics", node="a", condition="Ready", status="true"} 1 | 0'
    - 'kube_node_status_allocatable{job="kube-state-metrics", node="a", resource="cpu"} 4 | 8'
    - 'kube_pod_status_phase{job="kube-state-metrics", pod="web", phase="Running"} 1'
    - 'kube_pod_status_ready{job="kube-state-metrics", pod="web", condition="true"} 1 | 0'
    - 'up{job="kube-state-metrics"} 1'
    - 'ALERTS{alertname="A", alertstate="firing", severity="info"} _ | 1'
    - 'ALERTS{alertname="RingwoodRingSilent", alertstate="firing", severity="critical", ring="east"} _ | 1'
  records:
    - 'cluster_ring:alerts_firing:count{ring="east", severity="critical"} _ | 1'
    - 'cluster:kube_node_not_ready:count 0 | 1'
    - 'cluster:kube_pod_not_ready:count 0 | 1'
    - 'cluster_resource:kube_node_status_allocatable:sum{resource="cpu"} 4 | 8'
    - 'cluster_severity:alerts_firing:count{severity="critical"} _ | 1'
    - 'cluster_severity:alerts_firing:count{severity="info"} _ | 1'
    - 'cluster:up:max_timestamp 360'

- minutes: 6
  labels: {}
  series:
    - 'up{job="kubelet", instance="a"} 1'
    - 'up{job="kubelet", instance="b"} 1 | 0'
  records:
    - 'count:up1{job="kubelet"} 2 | 1'
    - 'count:up0{job="kubelet"} _ | 1'
    - 'cluster_job:up:last_success_timestamp_seconds{job="kubelet"} 360'

- minutes: 6
  sums_scrapes: true
  labels: {}
  series:
    - 'up{job="kubelet", instance="a"} 1'
    - 'up{job="kubelet", instance="b"} 1 | 0'
  records:
    - 'cluster:targets_down:count 0 | 1'

- minutes: 6
  labels: {job: shop, instance: a}
  series:
    - 'up 1 | 1x2 stale'
  records:
    - 'target:lost:timestamp_seconds _ | 120'
