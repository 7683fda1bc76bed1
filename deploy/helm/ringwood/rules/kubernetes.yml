# The legacy rules for Kubernetes, which those in the folder kubernetes replace: docs/kubernetes-alerts.md. They expect the jobs
# kubelet, node-exporter, kube-state-metrics and apiserver. The label `cluster`, where series have it, is kept.
groups:
  - name: kubernetes-owners
    rules:
      # The workload of each pod, under the names that dashboards use.
      - record: namespace_workload_pod:kube_pod_owner:relabel
        labels: {workload_type: deployment}
        expr: |
          max by (cluster, namespace, workload, pod) (
            label_replace(
              label_replace(kube_pod_owner{owner_kind="ReplicaSet"}, "replicaset", "$1", "owner_name", "(.+)")
                * on (cluster, namespace, replicaset) group_left (owner_name)
              topk by (cluster, namespace, replicaset) (1, kube_replicaset_owner{owner_kind="Deployment"}),
              "workload", "$1", "owner_name", "(.+)"
            )
          )
      - record: namespace_workload_pod:kube_pod_owner:relabel
        labels: {workload_type: statefulset}
        expr: |
          max by (cluster, namespace, workload, pod) (
            label_replace(kube_pod_owner{owner_kind="StatefulSet"}, "workload", "$1", "owner_name", "(.+)")
          )
      - record: namespace_workload_pod:kube_pod_owner:relabel
        labels: {workload_type: daemonset}
        expr: |
          max by (cluster, namespace, workload, pod) (
            label_replace(kube_pod_owner{owner_kind="DaemonSet"}, "workload", "$1", "owner_name", "(.+)")
          )
      - record: namespace_workload_pod:kube_pod_owner:relabel
        labels: {workload_type: job}
        expr: |
          max by (cluster, namespace, workload, pod) (
            label_replace(kube_pod_owner{owner_kind="Job"}, "workload", "$1", "owner_name", "(.+)")
          )

  - name: kubernetes-containers
    rules:
      - record: node_namespace_pod_container:container_cpu_usage_seconds_total:sum_rate5m
        expr: |
          sum by (cluster, namespace, pod, container) (
            rate(container_cpu_usage_seconds_total{job="kubelet", metrics_path="/metrics/cadvisor", container!="", image!=""}[5m])
          )
            * on (cluster, namespace, pod) group_left (node)
          topk by (cluster, namespace, pod) (1, max by (cluster, namespace, pod, node) (kube_pod_info{node!=""}))
      - record: node_namespace_pod_container:container_memory_working_set_bytes
        expr: |
          max by (cluster, namespace, pod, container) (
            container_memory_working_set_bytes{job="kubelet", metrics_path="/metrics/cadvisor", container!="", image!=""}
          )
            * on (cluster, namespace, pod) group_left (node)
          topk by (cluster, namespace, pod) (1, max by (cluster, namespace, pod, node) (kube_pod_info{node!=""}))
      - record: node_namespace_pod_container:container_memory_rss
        expr: |
          max by (cluster, namespace, pod, container) (
            container_memory_rss{job="kubelet", metrics_path="/metrics/cadvisor", container!="", image!=""}
          )
            * on (cluster, namespace, pod) group_left (node)
          topk by (cluster, namespace, pod) (1, max by (cluster, namespace, pod, node) (kube_pod_info{node!=""}))
      - record: node_namespace_pod_container:container_memory_cache
        expr: |
          max by (cluster, namespace, pod, container) (
            container_memory_cache{job="kubelet", metrics_path="/metrics/cadvisor", container!="", image!=""}
          )
            * on (cluster, namespace, pod) group_left (node)
          topk by (cluster, namespace, pod) (1, max by (cluster, namespace, pod, node) (kube_pod_info{node!=""}))

  - name: kubernetes-resources
    rules:
      # Requests and limits of pods that run or will run.
      - record: cluster:namespace:pod_cpu:active:kube_pod_container_resource_requests
        expr: |
          kube_pod_container_resource_requests{resource="cpu"}
            * on (cluster, namespace, pod) group_left ()
          max by (cluster, namespace, pod) (kube_pod_status_phase{phase=~"Pending|Running"} == 1)
      - record: cluster:namespace:pod_cpu:active:kube_pod_container_resource_limits
        expr: |
          kube_pod_container_resource_limits{resource="cpu"}
            * on (cluster, namespace, pod) group_left ()
          max by (cluster, namespace, pod) (kube_pod_status_phase{phase=~"Pending|Running"} == 1)
      - record: cluster:namespace:pod_memory:active:kube_pod_container_resource_requests
        expr: |
          kube_pod_container_resource_requests{resource="memory"}
            * on (cluster, namespace, pod) group_left ()
          max by (cluster, namespace, pod) (kube_pod_status_phase{phase=~"Pending|Running"} == 1)
      - record: cluster:namespace:pod_memory:active:kube_pod_container_resource_limits
        expr: |
          kube_pod_container_resource_limits{resource="memory"}
            * on (cluster, namespace, pod) group_left ()
          max by (cluster, namespace, pod) (kube_pod_status_phase{phase=~"Pending|Running"} == 1)
      - record: namespace_cpu:kube_pod_container_resource_requests:sum
        expr: |
          sum by (cluster, namespace) (
            max by (cluster, namespace, pod, container) (cluster:namespace:pod_cpu:active:kube_pod_container_resource_requests)
          )
      - record: namespace_cpu:kube_pod_container_resource_limits:sum
        expr: |
          sum by (cluster, namespace) (
            max by (cluster, namespace, pod, container) (cluster:namespace:pod_cpu:active:kube_pod_container_resource_limits)
          )
      - record: namespace_memory:kube_pod_container_resource_requests:sum
        expr: |
          sum by (cluster, namespace) (
            max by (cluster, namespace, pod, container) (cluster:namespace:pod_memory:active:kube_pod_container_resource_requests)
          )
      - record: namespace_memory:kube_pod_container_resource_limits:sum
        expr: |
          sum by (cluster, namespace) (
            max by (cluster, namespace, pod, container) (cluster:namespace:pod_memory:active:kube_pod_container_resource_limits)
          )

  - name: kubernetes-nodes
    rules:
      - record: instance:node_num_cpu:sum
        expr: |
          count by (cluster, instance, job) (
            group by (cluster, instance, job, cpu) (node_cpu_seconds_total{job="node-exporter", mode="idle"})
          )
      - record: instance:node_cpu_utilisation:rate5m
        expr: 1 - avg by (cluster, instance, job) (rate(node_cpu_seconds_total{job="node-exporter", mode="idle"}[5m]))
      - record: instance:node_load1_per_cpu:ratio
        expr: |
          max by (cluster, instance, job) (node_load1{job="node-exporter"})
            / on (cluster, instance, job)
          instance:node_num_cpu:sum
      - record: instance:node_memory_utilisation:ratio
        expr: |
          1 - node_memory_MemAvailable_bytes{job="node-exporter"} / node_memory_MemTotal_bytes{job="node-exporter"}
      - record: instance_device:node_disk_io_time_seconds:rate5m
        expr: rate(node_disk_io_time_seconds_total{job="node-exporter", device!~"loop.*|ram.*|sr.*"}[5m])
      - record: instance_device:node_disk_io_time_weighted_seconds:rate5m
        expr: rate(node_disk_io_time_weighted_seconds_total{job="node-exporter", device!~"loop.*|ram.*|sr.*"}[5m])
      - record: cluster:node_cpu:ratio_rate5m
        expr: avg by (cluster) (instance:node_cpu_utilisation:rate5m)
      - record: code_resource:apiserver_request_total:rate5m
        labels: {verb: read}
        expr: sum by (cluster, code, resource) (rate(apiserver_request_total{job="apiserver", verb=~"GET|LIST"}[5m]))
      - record: code_resource:apiserver_request_total:rate5m
        labels: {verb: write}
        expr: |
          sum by (cluster, code, resource) (
            rate(apiserver_request_total{job="apiserver", verb=~"DELETE|PATCH|POST|PUT"}[5m])
          )

  - name: lost-targets
    rules:
      # A target that has left service discovery keeps its labels here for a day. The value is about the time of its last scrape.
      - record: target:lost:timestamp_seconds
        expr: (timestamp(up offset 2m) or target:lost:timestamp_seconds > time() - 86400) unless up

  # It can't be evaluated for each cluster alone, and would keep other rules in its group from that.
  - name: kubernetes-watchdog
    rules:
      - alert: Watchdog
        expr: vector(1)
        labels: {severity: none}
        annotations:
          summary: "This alert always fires. A receiver that stops getting it knows that no alert arrives."
          runbook: docs/kubernetes-alerts.md#watchdog
          runbook_url: "{{ $externalURL }}/docs/kubernetes-alerts.md#watchdog"

  - name: kubernetes-alerts
    rules:
      - alert: TargetsDown
        expr: |
          100 * (1 - avg by (cluster, job, namespace) (up)) > 10
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}{{ $value | printf \"%.0f\" }} % of the targets of job {{ $labels.job }} do not respond."
          runbook: docs/kubernetes-alerts.md#targetsdown
          runbook_url: "{{ $externalURL }}/docs/kubernetes-alerts.md#targetsdown"
      - alert: ObjectsReportedTwice
        expr: |
          max by (cluster) (count by (cluster, node) (last_over_time(kube_node_info[5m]))) > 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}{{ $value }} instances of kube-state-metrics report the same objects."
          runbook: docs/kubernetes-alerts.md#objectsreportedtwice
          runbook_url: "{{ $externalURL }}/docs/kubernetes-alerts.md#objectsreportedtwice"
      - alert: NodeNotReady
        expr: |
          max by (cluster, node) (
            kube_node_status_condition{condition="Ready", status="true"}
              or
            last_over_time(kube_node_status_condition{condition="Ready", status="true"}[5m])
              unless on (cluster, job, instance)
            up{job="kube-state-metrics"} == 1
          ) == 0
            unless on (cluster, node)
          max by (cluster, node) (last_over_time(kube_node_spec_unschedulable[5m])) == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}Node {{ $labels.node }} is not ready."
          runbook: docs/kubernetes-alerts.md#nodenotready
          runbook_url: "{{ $externalURL }}/docs/kubernetes-alerts.md#nodenotready"
      - alert: NodeDiskFilling
        expr: |
          max by (cluster, instance, device) (
            last_over_time(node_filesystem_avail_bytes{job="node-exporter", fstype!~"tmpfs|squashfs|overlay"}[5m])
              / last_over_time(node_filesystem_size_bytes{job="node-exporter", fstype!~"tmpfs|squashfs|overlay"}[5m]) < 0.2
              and
            predict_linear(node_filesystem_avail_bytes{job="node-exporter", fstype!~"tmpfs|squashfs|overlay"}[6h], 24 * 3600) < 0
          )
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}{{ $labels.device }} on {{ $labels.instance }} has {{ $value | humanizePercentage }} left, and is full within a day at this rate."
          runbook: docs/kubernetes-alerts.md#nodediskfilling
          runbook_url: "{{ $externalURL }}/docs/kubernetes-alerts.md#nodediskfilling"
      - alert: NodeMemoryExhausted
        expr: last_over_time(instance:node_memory_utilisation:ratio[5m]) > 0.95
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its memory: pods will be killed."
          runbook: docs/kubernetes-alerts.md#nodememoryexhausted
          runbook_url: "{{ $externalURL }}/docs/kubernetes-alerts.md#nodememoryexhausted"
      - alert: NodeClockWrong
        expr: |
          abs(last_over_time(node_timex_offset_seconds{job="node-exporter"}[5m])) > 0.1
            or
          min_over_time(node_timex_sync_status{job="node-exporter"}[5m]) == 0
            and last_over_time(node_timex_maxerror_seconds{job="node-exporter"}[5m]) >= 16
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}The clock of {{ $labels.instance }} is wrong, or not synchronised."
          runbook: docs/kubernetes-alerts.md#nodeclockwrong
          runbook_url: "{{ $externalURL }}/docs/kubernetes-alerts.md#nodeclockwrong"
      - alert: PodCrashLooping
        expr: |
          max by (cluster, namespace, pod, container) (
            max_over_time(kube_pod_container_status_waiting_reason{reason="CrashLoopBackOff"}[5m])
          ) >= 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}Container {{ $labels.container }} of pod {{ $labels.namespace }}/{{ $labels.pod }} ends again and again."
          runbook: docs/kubernetes-alerts.md#podcrashlooping
          runbook_url: "{{ $externalURL }}/docs/kubernetes-alerts.md#podcrashlooping"
      - alert: PodNotReady
        expr: |
          sum by (cluster, namespace, pod) (
            max by (cluster, namespace, pod) (
              kube_pod_status_phase{phase=~"Pending|Unknown|Failed"}
                or
              last_over_time(kube_pod_status_phase{phase=~"Pending|Unknown|Failed"}[5m])
                unless on (cluster, job, instance)
              up{job="kube-state-metrics"} == 1
            ) > 0
              unless on (cluster, namespace, pod)
            last_over_time(kube_pod_owner{owner_kind="Job"}[5m])
          )
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}Pod {{ $labels.namespace }}/{{ $labels.pod }} does not run."
          runbook: docs/kubernetes-alerts.md#podnotready
          runbook_url: "{{ $externalURL }}/docs/kubernetes-alerts.md#podnotready"
      - alert: DeploymentReplicasMissing
        expr: |
          (
            kube_deployment_spec_replicas
              or
            last_over_time(kube_deployment_spec_replicas[5m])
              unless on (cluster, job, instance)
            up{job="kube-state-metrics"} == 1
          ) > last_over_time(kube_deployment_status_replicas_available[5m])
            and
          changes(kube_deployment_status_replicas_updated[10m]) == 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}Deployment {{ $labels.namespace }}/{{ $labels.deployment }} has fewer available pods than it should have."
          runbook: docs/kubernetes-alerts.md#replicas-are-missing
          runbook_url: "{{ $externalURL }}/docs/kubernetes-alerts.md#replicas-are-missing"
      - alert: StatefulSetReplicasMissing
        expr: |
          (
            kube_statefulset_replicas
              or
            last_over_time(kube_statefulset_replicas[5m])
              unless on (cluster, job, instance)
            up{job="kube-state-metrics"} == 1
          ) > last_over_time(kube_statefulset_status_replicas_ready[5m])
            and
          changes(kube_statefulset_status_replicas_updated[10m]) == 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}StatefulSet {{ $labels.namespace }}/{{ $labels.statefulset }} has fewer ready pods than it should have."
          runbook: docs/kubernetes-alerts.md#replicas-are-missing
          runbook_url: "{{ $externalURL }}/docs/kubernetes-alerts.md#replicas-are-missing"
      - alert: DaemonSetPodsMissing
        expr: |
          (
            kube_daemonset_status_desired_number_scheduled
              or
            last_over_time(kube_daemonset_status_desired_number_scheduled[5m])
              unless on (cluster, job, instance)
            up{job="kube-state-metrics"} == 1
          ) > last_over_time(kube_daemonset_status_number_available[5m])
            and
          changes(kube_daemonset_status_updated_number_scheduled[10m]) == 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}DaemonSet {{ $labels.namespace }}/{{ $labels.daemonset }} does not run on all its nodes."
          runbook: docs/kubernetes-alerts.md#replicas-are-missing
          runbook_url: "{{ $externalURL }}/docs/kubernetes-alerts.md#replicas-are-missing"
      - alert: JobFailed
        expr: |
          kube_job_failed{condition="true"} > 0
            or
          last_over_time(kube_job_failed{condition="true"}[5m]) > 0
            unless on (cluster, job, instance)
          up{job="kube-state-metrics"} == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}Job {{ $labels.namespace }}/{{ $labels.job_name }} has failed."
          runbook: docs/kubernetes-alerts.md#jobfailed
          runbook_url: "{{ $externalURL }}/docs/kubernetes-alerts.md#jobfailed"
      - alert: VolumeFilling
        expr: |
          min by (cluster, namespace, persistentvolumeclaim) (
            last_over_time(kubelet_volume_stats_available_bytes[5m]) / last_over_time(kubelet_volume_stats_capacity_bytes[5m]) < 0.15
              and
            predict_linear(kubelet_volume_stats_available_bytes[6h], 4 * 24 * 3600) < 0
          )
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}Volume {{ $labels.namespace }}/{{ $labels.persistentvolumeclaim }} has {{ $value | humanizePercentage }} left, and is full within four days at this rate."
          runbook: docs/kubernetes-alerts.md#volumefilling
          runbook_url: "{{ $externalURL }}/docs/kubernetes-alerts.md#volumefilling"
      - alert: ApiServerErrors
        expr: |
          sum by (cluster) (code_resource:apiserver_request_total:rate5m{code=~"5.."})
            / sum by (cluster) (code_resource:apiserver_request_total:rate5m) > 0.05
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}The API server answers {{ $value | humanizePercentage }} of all requests with errors."
          runbook: docs/kubernetes-alerts.md#apiservererrors
          runbook_url: "{{ $externalURL }}/docs/kubernetes-alerts.md#apiservererrors"
