# Recorded series of containers and pods. docs/kubernetes-rules.md has the conventions of this folder.
groups:
  - name: k8sContainerCpuUsageSecondsTotal
    rules:
      # `and` leaves out a container as soon as it has ended. `max` counts a kubelet once that two jobs scrape.
      - record: node_namespace_pod_container:container_cpu_usage_seconds_total:sum_rate5m
        expr: |
          sum by (cluster, node, namespace, pod, container) (
            max by (cluster, node, namespace, pod, container, id, cpu) (
              rate(container_cpu_usage_seconds_total{job="kubelet", metrics_path="/metrics/cadvisor", container!~"|POD"}[5m])
                and
              container_cpu_usage_seconds_total{job="kubelet", metrics_path="/metrics/cadvisor", container!~"|POD"}
            )
          )
      - record: node_namespace_pod_container:container_cpu_usage_seconds_total:sum_irate
        expr: |
          sum by (cluster, node, namespace, pod, container) (
            max by (cluster, node, namespace, pod, container, id, cpu) (
              irate(container_cpu_usage_seconds_total{job="kubelet", metrics_path="/metrics/cadvisor", container!~"|POD"}[5m])
                and
              container_cpu_usage_seconds_total{job="kubelet", metrics_path="/metrics/cadvisor", container!~"|POD"}
            )
          )

  - name: k8sContainerMemoryWorkingSetBytes
    rules:
      - record: node_namespace_pod_container:container_memory_working_set_bytes
        expr: |
          max by (cluster, node, namespace, pod, container) (
            container_memory_working_set_bytes{job="kubelet", metrics_path="/metrics/cadvisor", container!~"|POD"}
          )

  - name: k8sContainerMemoryRss
    rules:
      - record: node_namespace_pod_container:container_memory_rss
        expr: |
          max by (cluster, node, namespace, pod, container) (
            container_memory_rss{job="kubelet", metrics_path="/metrics/cadvisor", container!~"|POD"}
          )

  - name: k8sContainerMemoryCache
    rules:
      - record: node_namespace_pod_container:container_memory_cache
        expr: |
          max by (cluster, node, namespace, pod, container) (
            container_memory_cache{job="kubelet", metrics_path="/metrics/cadvisor", container!~"|POD"}
          )

  - name: k8sContainerMemorySwap
    rules:
      - record: node_namespace_pod_container:container_memory_swap
        expr: |
          max by (cluster, node, namespace, pod, container) (
            container_memory_swap{job="kubelet", metrics_path="/metrics/cadvisor", container!~"|POD"}
          )

  - name: k8sContainerResource
    rules:
      # The match on `uid` keeps an ended pod apart from its successor of the same name. The sums count a pod once that is
      # reported on two nodes.
      - record: cluster:namespace:pod_cpu:active:kube_pod_container_resource_requests
        expr: |
          max by (cluster, job, node, namespace, pod, container, resource, unit) (
            kube_pod_container_resource_requests{job="kube-state-metrics", resource="cpu"}
              and on (cluster, namespace, pod, uid)
            kube_pod_status_phase{job="kube-state-metrics", phase=~"Pending|Running"} == 1
          )
      - record: namespace_cpu:kube_pod_container_resource_requests:sum
        expr: |
          sum by (cluster, namespace) (
            max by (cluster, namespace, pod, container) (cluster:namespace:pod_cpu:active:kube_pod_container_resource_requests)
          )
      - record: cluster:namespace:pod_cpu:active:kube_pod_container_resource_limits
        expr: |
          max by (cluster, job, node, namespace, pod, container, resource, unit) (
            kube_pod_container_resource_limits{job="kube-state-metrics", resource="cpu"}
              and on (cluster, namespace, pod, uid)
            kube_pod_status_phase{job="kube-state-metrics", phase=~"Pending|Running"} == 1
          )
      - record: namespace_cpu:kube_pod_container_resource_limits:sum
        expr: |
          sum by (cluster, namespace) (
            max by (cluster, namespace, pod, container) (cluster:namespace:pod_cpu:active:kube_pod_container_resource_limits)
          )
      - record: cluster:namespace:pod_memory:active:kube_pod_container_resource_requests
        expr: |
          max by (cluster, job, node, namespace, pod, container, resource, unit) (
            kube_pod_container_resource_requests{job="kube-state-metrics", resource="memory"}
              and on (cluster, namespace, pod, uid)
            kube_pod_status_phase{job="kube-state-metrics", phase=~"Pending|Running"} == 1
          )
      - record: namespace_memory:kube_pod_container_resource_requests:sum
        expr: |
          sum by (cluster, namespace) (
            max by (cluster, namespace, pod, container) (cluster:namespace:pod_memory:active:kube_pod_container_resource_requests)
          )
      - record: cluster:namespace:pod_memory:active:kube_pod_container_resource_limits
        expr: |
          max by (cluster, job, node, namespace, pod, container, resource, unit) (
            kube_pod_container_resource_limits{job="kube-state-metrics", resource="memory"}
              and on (cluster, namespace, pod, uid)
            kube_pod_status_phase{job="kube-state-metrics", phase=~"Pending|Running"} == 1
          )
      - record: namespace_memory:kube_pod_container_resource_limits:sum
        expr: |
          sum by (cluster, namespace) (
            max by (cluster, namespace, pod, container) (cluster:namespace:pod_memory:active:kube_pod_container_resource_limits)
          )

  - name: k8sPodOwner
    rules:
      - record: namespace_workload_pod:kube_pod_owner:relabel
        labels: {workload_type: deployment}
        expr: |
          group by (cluster, namespace, pod, workload) (
            label_replace(kube_pod_owner{job="kube-state-metrics", owner_kind="ReplicaSet"}, "replicaset", "$1", "owner_name", "(.+)")
              * on (cluster, namespace, replicaset) group_left (workload)
            topk by (cluster, namespace, replicaset) (1, label_replace(kube_replicaset_owner{job="kube-state-metrics", owner_kind="Deployment"}, "workload", "$1", "owner_name", "(.+)"))
          )
      - record: namespace_workload_pod:kube_pod_owner:relabel
        labels: {workload_type: replicaset}
        expr: |
          group by (cluster, namespace, pod, workload) (
            label_replace(kube_pod_owner{job="kube-state-metrics", owner_kind="ReplicaSet"}, "workload", "$1", "owner_name", "(.+)")
              unless on (cluster, namespace, workload)
            label_replace(
              kube_replicaset_owner{job="kube-state-metrics", owner_kind!~"|<none>", owner_is_controller!="false"},
              "workload", "$1", "replicaset", "(.+)"
            )
          )
      - record: namespace_workload_pod:kube_pod_owner:relabel
        labels: {workload_type: statefulset}
        expr: |
          group by (cluster, namespace, pod, workload) (
            label_replace(kube_pod_owner{job="kube-state-metrics", owner_kind="StatefulSet"}, "workload", "$1", "owner_name", "(.+)")
          )
      - record: namespace_workload_pod:kube_pod_owner:relabel
        labels: {workload_type: daemonset}
        expr: |
          group by (cluster, namespace, pod, workload) (
            label_replace(kube_pod_owner{job="kube-state-metrics", owner_kind="DaemonSet"}, "workload", "$1", "owner_name", "(.+)")
          )
      - record: namespace_workload_pod:kube_pod_owner:relabel
        labels: {workload_type: job}
        expr: |
          group by (cluster, namespace, pod, workload) (
            label_replace(kube_pod_owner{job="kube-state-metrics", owner_kind="Job"}, "workload", "$1", "owner_name", "(.+)")
          )
      - record: namespace_workload_pod:kube_pod_owner:relabel
        labels: {workload_type: staticpod}
        expr: |
          group by (cluster, namespace, pod, workload) (
            label_replace(kube_pod_owner{job="kube-state-metrics", owner_kind="Node"}, "workload", "$1", "pod", "(.+)")
          )
      - record: namespace_workload_pod:kube_pod_owner:relabel
        labels: {workload_type: barepod}
        expr: |
          group by (cluster, namespace, pod, workload) (
            label_replace(kube_pod_owner{job="kube-state-metrics", owner_kind=~"|<none>"}, "workload", "$1", "pod", "(.+)")
          )
      # Any other controller, of the pod or of its ReplicaSet. The type is its kind, such as Rollout.
      - record: namespace_workload_pod:kube_pod_owner:relabel
        expr: |
          group by (cluster, namespace, pod, workload, workload_type) (
            label_replace(kube_pod_owner{job="kube-state-metrics", owner_kind="ReplicaSet"}, "replicaset", "$1", "owner_name", "(.+)")
              * on (cluster, namespace, replicaset) group_left (workload, workload_type)
            topk by (cluster, namespace, replicaset) (1, label_replace(
              label_replace(
                kube_replicaset_owner{job="kube-state-metrics", owner_kind!~"|<none>|Deployment", owner_is_controller!="false"},
                "workload", "$1", "owner_name", "(.+)"
              ),
              "workload_type", "$1", "owner_kind", "(.+)"
            ))
          )
            or
          group by (cluster, namespace, pod, workload, workload_type) (
            label_replace(
              label_replace(
                kube_pod_owner{
                  job="kube-state-metrics", owner_is_controller!="false",
                  owner_kind!~"|<none>|ReplicaSet|StatefulSet|DaemonSet|Job|Node"
                },
                "workload", "$1", "owner_name", "(.+)"
              ),
              "workload_type", "$1", "owner_kind", "(.+)"
            )
          )
