# promtool test rules kubernetes_test.yml
rule_files: [kubernetes.yml]
evaluation_interval: 1m
tests:
  - name: pods have their workload, and containers their node
    interval: 1m
    input_series:
      - series: kube_pod_owner{namespace="web", pod="shop-1", owner_kind="ReplicaSet", owner_name="shop-a"}
        values: 1x20
      - series: kube_replicaset_owner{namespace="web", replicaset="shop-a", owner_kind="Deployment", owner_name="shop"}
        values: 1x20
      - series: kube_pod_owner{namespace="web", pod="db-0", owner_kind="StatefulSet", owner_name="db"}
        values: 1x20
      - series: kube_pod_info{namespace="web", pod="shop-1", node="n1"}
        values: 1x20
      - series: container_cpu_usage_seconds_total{job="kubelet", metrics_path="/metrics/cadvisor", namespace="web", pod="shop-1", container="shop", image="i"}
        values: 0+30x20
    promql_expr_test:
      - expr: namespace_workload_pod:kube_pod_owner:relabel
        eval_time: 10m
        exp_samples:
          - {labels: 'namespace_workload_pod:kube_pod_owner:relabel{namespace="web", pod="db-0", workload="db", workload_type="statefulset"}', value: 1}
          - {labels: 'namespace_workload_pod:kube_pod_owner:relabel{namespace="web", pod="shop-1", workload="shop", workload_type="deployment"}', value: 1}
      - expr: node_namespace_pod_container:container_cpu_usage_seconds_total:sum_rate5m
        eval_time: 10m
        exp_samples:
          - {labels: 'node_namespace_pod_container:container_cpu_usage_seconds_total:sum_rate5m{namespace="web", pod="shop-1", container="shop", node="n1"}', value: 0.5}
  - name: requests count for pods that run
    interval: 1m
    input_series:
      - series: kube_pod_container_resource_requests{namespace="web", pod="a", container="c", resource="cpu"}
        values: 2x10
      - series: kube_pod_container_resource_requests{namespace="web", pod="b", container="c", resource="cpu"}
        values: 4x10
      - series: kube_pod_status_phase{namespace="web", pod="a", phase="Running"}
        values: 1x10
      - series: kube_pod_status_phase{namespace="web", pod="b", phase="Succeeded"}
        values: 1x10
    promql_expr_test:
      - expr: namespace_cpu:kube_pod_container_resource_requests:sum
        eval_time: 5m
        exp_samples:
          - {labels: 'namespace_cpu:kube_pod_container_resource_requests:sum{namespace="web"}', value: 2}
  - name: a container that ends again and again, and one that ended once
    interval: 1m
    input_series:
      - series: kube_pod_container_status_waiting_reason{namespace="web", pod="a", container="c", reason="CrashLoopBackOff"}
        values: 1x30
      - series: kube_pod_container_status_waiting_reason{namespace="web", pod="b", container="c", reason="CrashLoopBackOff"}
        values: 1x2 0x28
    alert_rule_test:
      - eval_time: 20m
        alertname: PodCrashLooping
        exp_alerts:
          - exp_labels: {severity: warning, namespace: web, pod: a, container: c}
            exp_annotations:
              summary: "Container c of pod web/a ends again and again."
              runbook: docs/kubernetes-alerts.md#podcrashlooping
              runbook_url: "/docs/kubernetes-alerts.md#podcrashlooping"
  - name: a deployment that lacks pods, and one that is being updated
    interval: 1m
    input_series:
      - series: kube_deployment_spec_replicas{namespace="web", deployment="a"}
        values: 3x60
      - series: kube_deployment_status_replicas_available{namespace="web", deployment="a"}
        values: 2x60
      - series: kube_deployment_status_replicas_updated{namespace="web", deployment="a"}
        values: 3x60
      - series: kube_deployment_spec_replicas{namespace="web", deployment="b"}
        values: 60x60
      - series: kube_deployment_status_replicas_available{namespace="web", deployment="b"}
        values: 59x60
      - series: kube_deployment_status_replicas_updated{namespace="web", deployment="b"}
        values: 0+1x60
    alert_rule_test:
      - eval_time: 30m
        alertname: DeploymentReplicasMissing
        exp_alerts:
          - exp_labels: {severity: warning, namespace: web, deployment: a}
            exp_annotations:
              summary: "Deployment web/a has fewer available pods than it should have."
              runbook: docs/kubernetes-alerts.md#replicas-are-missing
              runbook_url: "/docs/kubernetes-alerts.md#replicas-are-missing"
  - name: an API server with errors
    interval: 1m
    input_series:
      - series: apiserver_request_total{job="apiserver", verb="GET", code="200", resource="pods"}
        values: 0+54x40
      - series: apiserver_request_total{job="apiserver", verb="POST", code="500", resource="pods"}
        values: 0+6x40
    alert_rule_test:
      - eval_time: 30m
        alertname: ApiServerErrors
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: "The API server answers 10% of all requests with errors."
              runbook: docs/kubernetes-alerts.md#apiservererrors
              runbook_url: "/docs/kubernetes-alerts.md#apiservererrors"
  - name: a volume that is full soon, and one that is only small
    interval: 5m
    input_series:
      - series: kubelet_volume_stats_available_bytes{namespace="web", persistentvolumeclaim="a"}
        values: 200-1x60
      - series: kubelet_volume_stats_capacity_bytes{namespace="web", persistentvolumeclaim="a"}
        values: 2000x60
      - series: kubelet_volume_stats_available_bytes{namespace="web", persistentvolumeclaim="b"}
        values: 200x60
      - series: kubelet_volume_stats_capacity_bytes{namespace="web", persistentvolumeclaim="b"}
        values: 2000x60
    alert_rule_test:
      - eval_time: 250m
        alertname: VolumeFilling
        exp_alerts:
          - exp_labels: {severity: warning, namespace: web, persistentvolumeclaim: a}
            exp_annotations:
              summary: "Volume web/a has 7.5% left, and is full within four days at this rate."
              runbook: docs/kubernetes-alerts.md#volumefilling
              runbook_url: "/docs/kubernetes-alerts.md#volumefilling"
  - name: nodes that are not ready, full, without memory or with a wrong clock
    interval: 5m
    input_series:
      - series: kube_node_status_condition{node="a", condition="Ready", status="true"}
        values: 0x30
      - series: kube_node_status_condition{node="b", condition="Ready", status="true"}
        values: 0x30
      - series: kube_node_spec_unschedulable{node="a"}
        values: 0x30
      - series: kube_node_spec_unschedulable{node="b"}
        values: 1x30
      - series: node_filesystem_avail_bytes{job="node-exporter", instance="a", device="/dev/sda1", fstype="ext4", mountpoint="/"}
        values: 180-1x30
      - series: node_filesystem_size_bytes{job="node-exporter", instance="a", device="/dev/sda1", fstype="ext4", mountpoint="/"}
        values: 1000x30
      - series: node_memory_MemAvailable_bytes{job="node-exporter", instance="a"}
        values: 2x30
      - series: node_memory_MemTotal_bytes{job="node-exporter", instance="a"}
        values: 100x30
      - series: node_timex_offset_seconds{job="node-exporter", instance="a"}
        values: -0.5x30
    alert_rule_test:
      - eval_time: 150m
        alertname: NodeNotReady
        exp_alerts:
          - exp_labels: {severity: warning, node: a}
            exp_annotations: {summary: "Node a is not ready.", runbook: "docs/kubernetes-alerts.md#nodenotready", runbook_url: "/docs/kubernetes-alerts.md#nodenotready"}
      - eval_time: 150m
        alertname: NodeDiskFilling
        exp_alerts:
          - exp_labels: {severity: warning, instance: a, device: /dev/sda1}
            exp_annotations:
              summary: "/dev/sda1 on a has 15% left, and is full within a day at this rate."
              runbook: docs/kubernetes-alerts.md#nodediskfilling
              runbook_url: "/docs/kubernetes-alerts.md#nodediskfilling"
      - eval_time: 150m
        alertname: NodeMemoryExhausted
        exp_alerts:
          - exp_labels: {severity: warning, job: node-exporter, instance: a}
            exp_annotations:
              summary: "a uses 98% of its memory: pods will be killed."
              runbook: docs/kubernetes-alerts.md#nodememoryexhausted
              runbook_url: "/docs/kubernetes-alerts.md#nodememoryexhausted"
      - eval_time: 150m
        alertname: NodeClockWrong
        exp_alerts:
          - exp_labels: {severity: warning, job: node-exporter, instance: a}
            exp_annotations:
              summary: "The clock of a is wrong, or not synchronised."
              runbook: docs/kubernetes-alerts.md#nodeclockwrong
              runbook_url: "/docs/kubernetes-alerts.md#nodeclockwrong"
  - name: targets, pods and jobs that fail
    interval: 1m
    input_series:
      - series: up{job="shop", namespace="web", instance="a"}
        values: 1x40
      - series: up{job="shop", namespace="web", instance="b"}
        values: 0x40
      - series: kube_pod_status_phase{namespace="web", pod="a", phase="Pending"}
        values: 1x40
      - series: kube_pod_status_phase{namespace="web", pod="of-a-job", phase="Failed"}
        values: 1x40
      - series: kube_pod_owner{namespace="web", pod="of-a-job", owner_kind="Job", owner_name="j"}
        values: 1x40
      - series: kube_statefulset_replicas{namespace="web", statefulset="db"}
        values: 3x40
      - series: kube_statefulset_status_replicas_ready{namespace="web", statefulset="db"}
        values: 2x40
      - series: kube_statefulset_status_replicas_updated{namespace="web", statefulset="db"}
        values: 3x40
      - series: kube_daemonset_status_desired_number_scheduled{namespace="web", daemonset="log"}
        values: 3x40
      - series: kube_daemonset_status_number_available{namespace="web", daemonset="log"}
        values: 2x40
      - series: kube_daemonset_status_updated_number_scheduled{namespace="web", daemonset="log"}
        values: 3x40
      - series: kube_job_failed{namespace="web", job_name="j", condition="true"}
        values: 1x40
    alert_rule_test:
      - eval_time: 30m
        alertname: Watchdog
        exp_alerts:
          - exp_labels: {severity: none}
            exp_annotations:
              summary: "This alert always fires. A receiver that stops getting it knows that no alert arrives."
              runbook: docs/kubernetes-alerts.md#watchdog
              runbook_url: "/docs/kubernetes-alerts.md#watchdog"
      - eval_time: 30m
        alertname: TargetsDown
        exp_alerts:
          - exp_labels: {severity: warning, job: shop, namespace: web}
            exp_annotations:
              summary: "50 % of the targets of job shop do not respond."
              runbook: docs/kubernetes-alerts.md#targetsdown
              runbook_url: "/docs/kubernetes-alerts.md#targetsdown"
      - eval_time: 30m
        alertname: PodNotReady
        exp_alerts:
          - exp_labels: {severity: warning, namespace: web, pod: a}
            exp_annotations: {summary: "Pod web/a does not run.", runbook: "docs/kubernetes-alerts.md#podnotready", runbook_url: "/docs/kubernetes-alerts.md#podnotready"}
      - eval_time: 30m
        alertname: StatefulSetReplicasMissing
        exp_alerts:
          - exp_labels: {severity: warning, namespace: web, statefulset: db}
            exp_annotations:
              summary: "StatefulSet web/db has fewer ready pods than it should have."
              runbook: docs/kubernetes-alerts.md#replicas-are-missing
              runbook_url: "/docs/kubernetes-alerts.md#replicas-are-missing"
      - eval_time: 30m
        alertname: DaemonSetPodsMissing
        exp_alerts:
          - exp_labels: {severity: warning, namespace: web, daemonset: log}
            exp_annotations:
              summary: "DaemonSet web/log does not run on all its nodes."
              runbook: docs/kubernetes-alerts.md#replicas-are-missing
              runbook_url: "/docs/kubernetes-alerts.md#replicas-are-missing"
      - eval_time: 30m
        alertname: JobFailed
        exp_alerts:
          - exp_labels: {severity: warning, namespace: web, job_name: j, condition: "true"}
            exp_annotations: {summary: "Job web/j has failed.", runbook: "docs/kubernetes-alerts.md#jobfailed", runbook_url: "/docs/kubernetes-alerts.md#jobfailed"}
  - interval: 1m
    input_series:
      - {series: 'kube_node_info{cluster="a", node="n", instance="1"}', values: 1x20}
      - {series: 'kube_node_info{cluster="a", node="n", instance="2"}', values: 1x20}
      - {series: 'kube_node_info{cluster="b", node="n", instance="1"}', values: 1x20}
    alert_rule_test:
      - eval_time: 20m
        alertname: ObjectsReportedTwice
        exp_alerts:
          - exp_labels: {severity: warning, cluster: a}
            exp_annotations:
              summary: "Cluster a: 2 instances of kube-state-metrics report the same objects."
              runbook: docs/kubernetes-alerts.md#objectsreportedtwice
              runbook_url: "/docs/kubernetes-alerts.md#objectsreportedtwice"
  - name: a lost target is remembered until it returns
    interval: 1m
    input_series:
      - series: up{job="shop", instance="a"}
        values: 1x5 stale _x30 1x5
    promql_expr_test:
      - expr: target:lost:timestamp_seconds
        eval_time: 30m
        exp_samples: [{labels: 'target:lost:timestamp_seconds{job="shop", instance="a"}', value: 300}]
      - {expr: "target:lost:timestamp_seconds", eval_time: 40m, exp_samples: []}
