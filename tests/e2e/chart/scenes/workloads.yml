# tests/e2e/chart/scenes.rs describes the format.

- alert: KubePodCrashLooping
  minutes: 21
  labels: {job: kube-state-metrics, namespace: shop, pod: web, container: app}
  series:
    - 'kube_pod_container_status_waiting_reason{reason="CrashLoopBackOff"} 1x18 stale | 1x8 stale _ 1x20'
    - 'kube_pod_info 1x18 stale | 1'
    - 'up 1'
  fires: [{severity: warning, reason: CrashLoopBackOff}]

- alert: KubeContainerWaiting
  minutes: 66
  labels: {job: kube-state-metrics, namespace: shop, pod: web, container: app}
  series:
    - 'kube_pod_container_status_waiting_reason{reason="ImagePullBackOff"} 1x30 stale | 1'
  fires: [{severity: warning, reason: ImagePullBackOff}]

- alert: KubePodNotReady
  minutes: 21
  labels: {job: kube-state-metrics, namespace: shop, pod: web}
  series:
    - 'kube_pod_status_phase{phase="Pending"} 1'
    - 'kube_pod_owner{owner_kind="Job"} 1 | _'
  fires: [{severity: warning}]

# The pod was deleted shortly before the alert was due.
- alert: KubePodNotReady
  minutes: 17
  labels: {job: kube-state-metrics, namespace: shop, pod: web}
  series:
    - 'kube_pod_status_phase{phase="Pending"} 1x13 stale | 1'
    - 'up 1'
  fires: [{severity: warning}]

# A queue holds the pod.
- alert: KubePodNotReady
  minutes: 21
  labels: {job: kube-state-metrics, namespace: shop, pod: web}
  series:
    - 'kube_pod_status_phase{phase="Pending"} 1'
    - 'kube_pod_status_reason{reason="SchedulingGated"} 1 | 0'
  fires: [{severity: warning}]

# An ended pod had the same name.
- alert: KubePodNotReady
  minutes: 20
  labels: {job: kube-state-metrics, namespace: shop, pod: web}
  series:
    - 'kube_pod_status_phase{phase="Running", uid="new"} 1'
    - 'kube_pod_status_ready{condition="true", uid="new"} 1 | 0'
    - 'kube_pod_status_ready{condition="true", uid="old"} 0'
  fires: [{severity: warning}]

- alert: KubeDeploymentGenerationMismatch
  minutes: 21
  labels: {job: kube-state-metrics, namespace: shop, deployment: web}
  series:
    - 'kube_deployment_metadata_generation 3'
    - 'kube_deployment_status_observed_generation 3 | 2'
  fires: [{severity: warning}]

- alert: KubeDeploymentReplicasMismatch
  minutes: 21
  labels: {job: kube-state-metrics, namespace: shop, deployment: web}
  series:
    - 'kube_deployment_spec_replicas 50'
    - 'kube_deployment_status_replicas_available 49'
    - 'kube_deployment_status_replicas_updated +1 | 50'
  fires: [{severity: warning}]

- alert: KubeDeploymentRolloutStuck
  minutes: 21
  labels: {job: kube-state-metrics, namespace: shop, deployment: web}
  series:
    - 'kube_deployment_status_condition{condition="Progressing", status="false"} 0 | 1'
  fires: [{severity: warning, condition: Progressing, status: "false"}]

- alert: KubeStatefulSetGenerationMismatch
  minutes: 21
  labels: {job: kube-state-metrics, namespace: shop, statefulset: web}
  series:
    - 'kube_statefulset_metadata_generation 3'
    - 'kube_statefulset_status_observed_generation 3 | 2'
  fires: [{severity: warning}]

- alert: KubeStatefulSetReplicasMismatch
  minutes: 21
  labels: {job: kube-state-metrics, namespace: shop, statefulset: web}
  series:
    - 'kube_statefulset_replicas 50'
    - 'kube_statefulset_status_replicas_ready 49'
    - 'kube_statefulset_status_replicas_updated +1 | 50'
  fires: [{severity: warning}]

- alert: KubeStatefulSetUpdateNotRolledOut
  minutes: 21
  labels: {job: kube-state-metrics, namespace: shop, statefulset: web}
  series:
    - 'kube_statefulset_replicas 50'
    - 'kube_statefulset_status_replicas_updated +1 | 1'
    - 'kube_statefulset_status_update_revision{revision="b"} 1'
    - 'kube_statefulset_status_current_revision{revision="a"} 1'
  fires: [{severity: warning}]

- alert: KubeDaemonSetRolloutStuck
  minutes: 21
  labels: {job: kube-state-metrics, namespace: shop, daemonset: web}
  series:
    - 'kube_daemonset_status_desired_number_scheduled 50'
    - 'kube_daemonset_status_number_available 49'
    - 'kube_daemonset_status_updated_number_scheduled +1 | 50'
  fires: [{severity: warning}]

# A pod stays on a node that is no longer selected. The rollout has stopped after 3 minutes.
- alert: KubeDaemonSetRolloutStuck
  minutes: 24
  labels: {job: kube-state-metrics, namespace: shop, daemonset: web}
  series:
    - 'kube_daemonset_status_desired_number_scheduled 3'
    - 'kube_daemonset_status_number_available 3'
    - 'kube_daemonset_status_updated_number_scheduled 0+1x3 3x30'
    - 'kube_daemonset_status_number_misscheduled 0 | 1'
  fires: [{severity: warning}]

- alert: KubeDaemonSetNotScheduled
  minutes: 16
  labels: {job: kube-state-metrics, namespace: shop, daemonset: web}
  series:
    - 'kube_daemonset_status_desired_number_scheduled 50'
    - 'kube_daemonset_status_current_number_scheduled 49'
    - 'kube_daemonset_status_updated_number_scheduled +1 | 49'
  fires: [{severity: warning}]

- alert: KubeDaemonSetMisScheduled
  minutes: 21
  labels: {job: kube-state-metrics, namespace: shop, daemonset: web}
  series:
    - 'kube_daemonset_status_number_misscheduled 0 | 1'
  fires: [{severity: warning}]

- alert: KubeJobNotCompleted
  minutes: 6
  labels: {job: kube-state-metrics, namespace: shop, job_name: web}
  series:
    - 'kube_job_status_start_time -43200'
    - 'kube_job_status_active 0 | 1'
  fires: [{severity: warning}]

- alert: KubeJobFailed
  minutes: 21
  labels: {job: kube-state-metrics, namespace: shop, job_name: web}
  series:
    - 'kube_job_failed{condition="true"} 0 | 1'
    - 'kube_job_failed{condition="false"} 1 | 0'
  fires: [{severity: warning, condition: "true"}]

- alert: KubeHpaReplicasMismatch
  minutes: 21
  labels: {job: kube-state-metrics, namespace: shop, horizontalpodautoscaler: web}
  series:
    - 'kube_horizontalpodautoscaler_status_current_replicas 3'
    - 'kube_horizontalpodautoscaler_status_desired_replicas 3 | 5'
    - 'kube_horizontalpodautoscaler_spec_min_replicas 1'
    - 'kube_horizontalpodautoscaler_spec_max_replicas 9'
  fires: [{severity: warning}]

- alert: KubeHpaMaxedOut
  minutes: 21
  labels: {job: kube-state-metrics, namespace: shop, horizontalpodautoscaler: web}
  series:
    - 'kube_horizontalpodautoscaler_status_current_replicas 9'
    - 'kube_horizontalpodautoscaler_spec_min_replicas 9 | 1'
    - 'kube_horizontalpodautoscaler_spec_max_replicas 9'
  fires: [{severity: warning}]

- alert: KubePdbNotEnoughHealthyPods
  minutes: 21
  labels: {job: kube-state-metrics, namespace: shop, poddisruptionbudget: web}
  series:
    - 'kube_poddisruptionbudget_status_desired_healthy 2'
    - 'kube_poddisruptionbudget_status_current_healthy 2 | 1'
  fires: [{severity: warning}]

- alert: KubeCPUOvercommit
  minutes: 16
  labels: {}
  series:
    - 'kube_node_status_allocatable{job="kube-state-metrics", resource="cpu", node="a"} 4'
    - 'kube_node_status_allocatable{job="kube-state-metrics", resource="cpu", node="b"} _ | 2'
    - 'kube_pod_container_resource_requests{job="kube-state-metrics", resource="cpu", pod="web"} 3'
    - 'kube_pod_status_phase{job="kube-state-metrics", pod="web", phase="Running"} 1'
  fires: [{severity: warning}]

- alert: KubeCPUQuotaOvercommit
  minutes: 11
  labels: {}
  series:
    - 'kube_node_status_allocatable{job="kube-state-metrics", resource="cpu", node="a"} 4'
    - 'kube_node_status_allocatable{job="kube-state-metrics", resource="cpu", node="b"} 4'
    - 'kube_resourcequota{job="kube-state-metrics", resource="cpu", type="hard", namespace="shop"} 12 | 13'
  fires: [{severity: warning}]

- alert: KubeMemoryOvercommit
  minutes: 16
  labels: {}
  series:
    - 'kube_node_status_allocatable{job="kube-state-metrics", resource="memory", node="a"} 4'
    - 'kube_node_status_allocatable{job="kube-state-metrics", resource="memory", node="b"} _ | 2'
    - 'kube_pod_container_resource_requests{job="kube-state-metrics", resource="memory", pod="web"} 3'
    - 'kube_pod_status_phase{job="kube-state-metrics", pod="web", phase="Running"} 1'
  fires: [{severity: warning}]

- alert: KubeMemoryQuotaOvercommit
  minutes: 11
  labels: {}
  series:
    - 'kube_node_status_allocatable{job="kube-state-metrics", resource="memory", node="a"} 4'
    - 'kube_node_status_allocatable{job="kube-state-metrics", resource="memory", node="b"} 4'
    - 'kube_resourcequota{job="kube-state-metrics", resource="memory", type="hard", namespace="shop"} 12 | 13'
  fires: [{severity: warning}]

- alert: KubeQuotaAlmostFull
  minutes: 21
  labels: {job: kube-state-metrics, namespace: shop, resourcequota: main, resource: pods}
  series:
    - 'kube_resourcequota{type="hard"} 100'
    - 'kube_resourcequota{type="used"} 90 | 95'
  fires: [{severity: info}]

- alert: KubeQuotaFullyUsed
  minutes: 21
  labels: {job: kube-state-metrics, namespace: shop, resourcequota: main, resource: pods}
  series:
    - 'kube_resourcequota{type="hard"} 100'
    - 'kube_resourcequota{type="used"} 99 | 100'
  fires: [{severity: info}]

- alert: KubeQuotaExceeded
  minutes: 21
  labels: {job: kube-state-metrics, namespace: shop, resourcequota: main, resource: pods}
  series:
    - 'kube_resourcequota{type="hard"} 100'
    - 'kube_resourcequota{type="used"} 100 | 101'
  fires: [{severity: warning}]

- alert: CPUThrottlingHigh
  minutes: 21
  labels: {job: kubelet, metrics_path: "/metrics/cadvisor", node: a, instance: a, namespace: shop, pod: web, container: app}
  series:
    - 'container_cpu_cfs_periods_total +100'
    - 'container_cpu_cfs_throttled_periods_total +20 | +30'
  fires: [{severity: info}]

# Only one of the two counters is reported twice.
- alert: CPUThrottlingHigh
  minutes: 21
  labels: {job: kubelet, metrics_path: "/metrics/cadvisor", node: a, instance: a, namespace: shop, pod: web, container: app}
  series:
    - 'container_cpu_cfs_periods_total +100'
    - 'container_cpu_cfs_periods_total{zone="a"} _ | +100'
    - 'container_cpu_cfs_throttled_periods_total +20 | +30'
    - 'container_cpu_cfs_throttled_periods_total{zone="a"} +20 | _'
  fires: [{severity: info}]

- alert: KubePersistentVolumeFillingUp
  minutes: 66
  labels: {job: kubelet, namespace: shop, persistentvolumeclaim: data, node: a, instance: a}
  series:
    - 'kubelet_volume_stats_capacity_bytes 10000'
    - 'kubelet_volume_stats_used_bytes 9000'
    - 'kubelet_volume_stats_available_bytes 1000 | 300-1x70'
  fires:
    - {severity: critical}
    - {severity: warning}

- alert: KubePersistentVolumeInodesFillingUp
  minutes: 66
  labels: {job: kubelet, namespace: shop, persistentvolumeclaim: data, node: a, instance: a}
  series:
    - 'kubelet_volume_stats_inodes 10000'
    - 'kubelet_volume_stats_inodes_used 9000'
    - 'kubelet_volume_stats_inodes_free 1000 | 300-1x70'
  fires:
    - {severity: critical}
    - {severity: warning}

# A read-only volume may be full.
- alert: KubePersistentVolumeFillingUp
  minutes: 5
  labels: {job: kubelet, namespace: shop, persistentvolumeclaim: data, node: a, instance: a}
  series:
    - 'kubelet_volume_stats_capacity_bytes 100'
    - 'kubelet_volume_stats_used_bytes 100'
    - 'kubelet_volume_stats_available_bytes 0'
    - 'kube_persistentvolumeclaim_access_mode{access_mode="ReadOnlyMany"} 1 | _'
  fires: [{severity: critical}]

# It also may while kube-state-metrics restarts.
- alert: KubePersistentVolumeFillingUp
  minutes: 5
  labels: {job: kubelet, namespace: shop, persistentvolumeclaim: data, node: a, instance: a}
  series:
    - 'kubelet_volume_stats_capacity_bytes 100'
    - 'kubelet_volume_stats_available_bytes 0'
    - 'kube_persistentvolumeclaim_access_mode{job="kube-state-metrics", access_mode="ReadOnlyMany"} 1x2 stale | _'
  fires: [{severity: critical}]

- alert: KubePersistentVolumeErrors
  minutes: 11
  labels: {job: kube-state-metrics, persistentvolume: a, phase: Failed}
  series:
    - 'kube_persistentvolume_status_phase 0 | 1'
  fires: [{severity: critical}]
