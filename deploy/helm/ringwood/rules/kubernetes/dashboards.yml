# Totals of clusters and namespaces, so that the dashboard "All clusters" reads no series of pods or nodes.
groups:
  - name: ringwood-dashboards.rules
    rules:
      - record: cluster:up:max_timestamp
        expr: max by (cluster) (timestamp(up))
      - record: cluster:targets_down:count
        expr: sum by (cluster) (up == bool 0)
      - record: cluster_severity:alerts_firing:count
        expr: count by (cluster, severity) (ALERTS{alertstate="firing"})
      - record: cluster_ring:alerts_firing:count
        expr: count by (cluster, ring, severity) (ALERTS{alertstate="firing", alertname=~"Ringwood.+", ring!=""})
      - record: cluster:kube_node_not_ready:count
        expr: |
          sum by (cluster) (
            1 - max by (cluster, node) (kube_node_status_condition{job="kube-state-metrics", condition="Ready", status="true"})
          )
      - record: cluster:kube_pod_not_ready:count
        expr: |
          sum by (cluster) (
            max by (cluster, namespace, pod) (kube_pod_status_phase{job="kube-state-metrics", phase=~"Pending|Running|Unknown"})
              unless on (cluster, namespace, pod)
            kube_pod_status_ready{job="kube-state-metrics", condition="true"} == 1
          )
            or
          0 * group by (cluster) (up{job="kube-state-metrics"} == 1)
      - record: cluster_resource:kube_node_status_allocatable:sum
        expr: |
          sum by (cluster, resource) (
            max by (cluster, node, resource) (kube_node_status_allocatable{job="kube-state-metrics", resource=~"cpu|memory"})
          )
      - record: namespace_cpu:container_usage:sum
        expr: |
          sum by (cluster, namespace) (
            max by (cluster, namespace, pod, container) (
              node_namespace_pod_container:container_cpu_usage_seconds_total:sum_rate5m{container!~"|POD"}
            )
          )
      - record: namespace_memory:container_usage:sum
        expr: |
          sum by (cluster, namespace) (
            max by (cluster, namespace, pod, container) (
              node_namespace_pod_container:container_memory_working_set_bytes{container!~"|POD"}
            )
          )
