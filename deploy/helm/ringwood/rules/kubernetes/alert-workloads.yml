# Alerts about workloads, resources and volumes. Their tests are in tests/e2e/chart/scenes/workloads.yml.
groups:
  - name: kubernetesApps
    rules:
      # A container leaves this state for each attempt. The alert ends as soon as the pod is deleted.
      - alert: KubePodCrashLooping
        expr: |
          max by (cluster, job, namespace, pod, container, reason) (
            max_over_time(kube_pod_container_status_waiting_reason{job="kube-state-metrics", namespace=~".*", reason="CrashLoopBackOff"}[5m]) > 0
              unless on (cluster, namespace, pod, uid)
            (
              present_over_time(kube_pod_info{job="kube-state-metrics"}[6m])
                unless on (cluster, namespace, pod, uid)
              kube_pod_info
                and on (cluster, job, instance)
              up{job="kube-state-metrics"} == 1
            )
          )
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: A container keeps crashing.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}Container {{ $labels.container }} of pod {{ $labels.namespace }}/{{ $labels.pod }} exits after each restart."
          runbook: docs/kubernetes-runbooks/workloads.md#kubepodcrashlooping
      - alert: KubeContainerWaiting
        expr: |
          max by (cluster, job, namespace, pod, container, reason) (
            kube_pod_container_status_waiting_reason{job="kube-state-metrics", namespace=~".*", reason!="CrashLoopBackOff"}
              or
            last_over_time(kube_pod_container_status_waiting_reason{job="kube-state-metrics", namespace=~".*", reason!="CrashLoopBackOff"}[5m])
              unless on (cluster, job, instance)
            up{job="kube-state-metrics"} == 1
          ) == 1
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: A container has not started for an hour.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}Container {{ $labels.container }} of pod {{ $labels.namespace }}/{{ $labels.pod }} waits with the reason {{ $labels.reason }}."
          runbook: docs/kubernetes-runbooks/workloads.md#kubecontainerwaiting
      - alert: KubePodNotReady
        expr: |
          group by (cluster, job, namespace, pod) (
            (
              kube_pod_status_phase{job="kube-state-metrics", namespace=~".*", phase=~"Pending|Unknown"}
                or
              last_over_time(kube_pod_status_phase{job="kube-state-metrics", namespace=~".*", phase=~"Pending|Unknown"}[5m])
                unless on (cluster, job, instance)
              up{job="kube-state-metrics"} == 1
            ) == 1
              or
            last_over_time(kube_pod_status_phase{job="kube-state-metrics", namespace=~".*", phase="Running"}[5m]) == 1
              and on (cluster, namespace, pod, uid)
            (
              kube_pod_status_ready{job="kube-state-metrics", condition="true"}
                or
              last_over_time(kube_pod_status_ready{job="kube-state-metrics", condition="true"}[5m])
                unless on (cluster, job, instance)
              up{job="kube-state-metrics"} == 1
            ) == 0
          )
            unless on (cluster, namespace, pod)
          last_over_time(kube_pod_owner{job="kube-state-metrics", owner_kind="Job"}[5m])
            unless on (cluster, namespace, pod)
          last_over_time(kube_pod_status_reason{job="kube-state-metrics", reason="SchedulingGated"}[5m]) == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: A pod is not ready.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}Pod {{ $labels.namespace }}/{{ $labels.pod }} is pending, or fails its readiness check."
          runbook: docs/kubernetes-runbooks/workloads.md#kubepodnotready
      - alert: KubeDeploymentGenerationMismatch
        expr: |
          max by (cluster, job, namespace, deployment) (
            (
              kube_deployment_metadata_generation{job="kube-state-metrics", namespace=~".*"}
                or
              last_over_time(kube_deployment_metadata_generation{job="kube-state-metrics", namespace=~".*"}[5m])
                unless on (cluster, job, instance)
              up{job="kube-state-metrics"} == 1
            )
              -
            last_over_time(kube_deployment_status_observed_generation{job="kube-state-metrics", namespace=~".*"}[5m])
          ) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: A change of a Deployment is not processed.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}The controller has not acted on the latest spec of Deployment {{ $labels.namespace }}/{{ $labels.deployment }}."
          runbook: docs/kubernetes-runbooks/workloads.md#kubedeploymentgenerationmismatch
      - alert: KubeDeploymentReplicasMismatch
        expr: |
          max by (cluster, job, namespace, deployment) (
            (
              kube_deployment_spec_replicas{job="kube-state-metrics", namespace=~".*"}
                or
              last_over_time(kube_deployment_spec_replicas{job="kube-state-metrics", namespace=~".*"}[5m])
                unless on (cluster, job, instance)
              up{job="kube-state-metrics"} == 1
            )
              -
            last_over_time(kube_deployment_status_replicas_available{job="kube-state-metrics", namespace=~".*"}[5m]) > 0
          )
            unless
          max by (cluster, job, namespace, deployment) (
            changes(kube_deployment_status_replicas_updated{job="kube-state-metrics", namespace=~".*"}[10m])
          ) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: A Deployment lacks pods, and no rollout is in progress.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}Deployment {{ $labels.namespace }}/{{ $labels.deployment }} lacks {{ $value | humanize }} ready pods."
          runbook: docs/kubernetes-runbooks/workloads.md#kubedeploymentreplicasmismatch
      - alert: KubeDeploymentRolloutStuck
        expr: |
          max by (cluster, job, namespace, deployment, condition, status) (
            kube_deployment_status_condition{job="kube-state-metrics", namespace=~".*", condition="Progressing", status="false"}
              or
            last_over_time(kube_deployment_status_condition{job="kube-state-metrics", namespace=~".*", condition="Progressing", status="false"}[5m])
              unless on (cluster, job, instance)
            up{job="kube-state-metrics"} == 1
          ) == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: A rollout has passed its deadline.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}Deployment {{ $labels.namespace }}/{{ $labels.deployment }} made no progress within its progressDeadlineSeconds."
          runbook: docs/kubernetes-runbooks/workloads.md#kubedeploymentrolloutstuck
      - alert: KubeStatefulSetGenerationMismatch
        expr: |
          max by (cluster, job, namespace, statefulset) (
            (
              kube_statefulset_metadata_generation{job="kube-state-metrics", namespace=~".*"}
                or
              last_over_time(kube_statefulset_metadata_generation{job="kube-state-metrics", namespace=~".*"}[5m])
                unless on (cluster, job, instance)
              up{job="kube-state-metrics"} == 1
            )
              -
            last_over_time(kube_statefulset_status_observed_generation{job="kube-state-metrics", namespace=~".*"}[5m])
          ) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: A change of a StatefulSet is not processed.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}The controller has not acted on the latest spec of StatefulSet {{ $labels.namespace }}/{{ $labels.statefulset }}."
          runbook: docs/kubernetes-runbooks/workloads.md#kubestatefulsetgenerationmismatch
      - alert: KubeStatefulSetReplicasMismatch
        expr: |
          max by (cluster, job, namespace, statefulset) (
            (
              kube_statefulset_replicas{job="kube-state-metrics", namespace=~".*"}
                or
              last_over_time(kube_statefulset_replicas{job="kube-state-metrics", namespace=~".*"}[5m])
                unless on (cluster, job, instance)
              up{job="kube-state-metrics"} == 1
            )
              -
            last_over_time(kube_statefulset_status_replicas_ready{job="kube-state-metrics", namespace=~".*"}[5m]) > 0
          )
            unless
          max by (cluster, job, namespace, statefulset) (
            changes(kube_statefulset_status_replicas_updated{job="kube-state-metrics", namespace=~".*"}[10m])
          ) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: A StatefulSet lacks pods, and no rollout is in progress.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}StatefulSet {{ $labels.namespace }}/{{ $labels.statefulset }} lacks {{ $value | humanize }} ready pods."
          runbook: docs/kubernetes-runbooks/workloads.md#kubestatefulsetreplicasmismatch
      - alert: KubeStatefulSetUpdateNotRolledOut
        expr: |
          max by (cluster, job, namespace, statefulset) (
            (
              kube_statefulset_replicas{job="kube-state-metrics", namespace=~".*"}
                or
              last_over_time(kube_statefulset_replicas{job="kube-state-metrics", namespace=~".*"}[5m])
                unless on (cluster, job, instance)
              up{job="kube-state-metrics"} == 1
            )
              -
            last_over_time(kube_statefulset_status_replicas_updated{job="kube-state-metrics", namespace=~".*"}[5m]) > 0
              and on (cluster, namespace, statefulset)
            (
              last_over_time(kube_statefulset_status_update_revision{job="kube-state-metrics", namespace=~".*"}[5m])
                unless
              last_over_time(kube_statefulset_status_current_revision{job="kube-state-metrics", namespace=~".*"}[5m])
            )
          )
            unless
          max by (cluster, job, namespace, statefulset) (
            changes(kube_statefulset_status_replicas_updated{job="kube-state-metrics", namespace=~".*"}[10m])
          ) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: The update of a StatefulSet has stopped.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}{{ $value | humanize }} pods of StatefulSet {{ $labels.namespace }}/{{ $labels.statefulset }} still have the previous revision."
          runbook: docs/kubernetes-runbooks/workloads.md#kubestatefulsetupdatenotrolledout
      - alert: KubeDaemonSetRolloutStuck
        expr: |
          max by (cluster, job, namespace, daemonset) (
            (
              last_over_time(kube_daemonset_status_desired_number_scheduled{job="kube-state-metrics", namespace=~".*"}[5m])
                -
              last_over_time(kube_daemonset_status_number_available{job="kube-state-metrics", namespace=~".*"}[5m]) > 0
                or
              last_over_time(kube_daemonset_status_desired_number_scheduled{job="kube-state-metrics", namespace=~".*"}[5m])
                -
              last_over_time(kube_daemonset_status_updated_number_scheduled{job="kube-state-metrics", namespace=~".*"}[5m]) > 0
                or
              last_over_time(kube_daemonset_status_desired_number_scheduled{job="kube-state-metrics", namespace=~".*"}[5m])
                -
              last_over_time(kube_daemonset_status_current_number_scheduled{job="kube-state-metrics", namespace=~".*"}[5m]) > 0
                or
              last_over_time(kube_daemonset_status_number_misscheduled{job="kube-state-metrics", namespace=~".*"}[5m]) > 0
            )
              and
            (
              kube_daemonset_status_desired_number_scheduled{job="kube-state-metrics", namespace=~".*"}
                or
              last_over_time(kube_daemonset_status_desired_number_scheduled{job="kube-state-metrics", namespace=~".*"}[5m])
                unless on (cluster, job, instance)
              up{job="kube-state-metrics"} == 1
            )
          )
            unless
          max by (cluster, job, namespace, daemonset) (
            changes(kube_daemonset_status_updated_number_scheduled{job="kube-state-metrics", namespace=~".*"}[5m])
          ) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: A DaemonSet has pods that stay old or unavailable.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}DaemonSet {{ $labels.namespace }}/{{ $labels.daemonset }} has a missing, old, unavailable or misplaced pod on {{ $value | humanize }} nodes."
          runbook: docs/kubernetes-runbooks/workloads.md#kubedaemonsetrolloutstuck
      - alert: KubeDaemonSetNotScheduled
        expr: |
          max by (cluster, job, namespace, daemonset) (
            (
              kube_daemonset_status_desired_number_scheduled{job="kube-state-metrics", namespace=~".*"}
                or
              last_over_time(kube_daemonset_status_desired_number_scheduled{job="kube-state-metrics", namespace=~".*"}[5m])
                unless on (cluster, job, instance)
              up{job="kube-state-metrics"} == 1
            )
              -
            last_over_time(kube_daemonset_status_current_number_scheduled{job="kube-state-metrics", namespace=~".*"}[5m]) > 0
          )
            unless
          max by (cluster, job, namespace, daemonset) (
            changes(kube_daemonset_status_updated_number_scheduled{job="kube-state-metrics", namespace=~".*"}[5m])
          ) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: A DaemonSet has no pod on some nodes.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}DaemonSet {{ $labels.namespace }}/{{ $labels.daemonset }} has no pod on {{ $value | humanize }} nodes that should run one."
          runbook: docs/kubernetes-runbooks/workloads.md#kubedaemonsetnotscheduled
      - alert: KubeDaemonSetMisScheduled
        expr: |
          max by (cluster, job, namespace, daemonset) (
            kube_daemonset_status_number_misscheduled{job="kube-state-metrics", namespace=~".*"}
              or
            last_over_time(kube_daemonset_status_number_misscheduled{job="kube-state-metrics", namespace=~".*"}[5m])
              unless on (cluster, job, instance)
            up{job="kube-state-metrics"} == 1
          ) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: A DaemonSet runs on nodes that it does not select.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}DaemonSet {{ $labels.namespace }}/{{ $labels.daemonset }} has {{ $value | humanize }} pods on nodes that should not run one."
          runbook: docs/kubernetes-runbooks/workloads.md#kubedaemonsetmisscheduled
      - alert: KubeJobNotCompleted
        expr: |
          max by (cluster, job, namespace, job_name) (
            time() - (
              kube_job_status_start_time{job="kube-state-metrics", namespace=~".*"}
                or
              last_over_time(kube_job_status_start_time{job="kube-state-metrics", namespace=~".*"}[5m])
                unless on (cluster, job, instance)
              up{job="kube-state-metrics"} == 1
            ) > 12 * 3600
              and
            last_over_time(kube_job_status_active{job="kube-state-metrics", namespace=~".*"}[5m]) > 0
          )
        labels: {severity: warning}
        annotations:
          summary: A Job has run for over 12 hours.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}Job {{ $labels.namespace }}/{{ $labels.job_name }} has been active for {{ $value | humanizeDuration }}."
          runbook: docs/kubernetes-runbooks/workloads.md#kubejobnotcompleted
      - alert: KubeJobFailed
        expr: |
          max by (cluster, job, namespace, job_name, condition) (
            kube_job_failed{job="kube-state-metrics", namespace=~".*", condition="true"}
              or
            last_over_time(kube_job_failed{job="kube-state-metrics", namespace=~".*", condition="true"}[5m])
              unless on (cluster, job, instance)
            up{job="kube-state-metrics"} == 1
          ) == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: A Job has failed.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}Job {{ $labels.namespace }}/{{ $labels.job_name }} has used up its retries or its time."
          runbook: docs/kubernetes-runbooks/workloads.md#kubejobfailed
      - alert: KubeHpaReplicasMismatch
        expr: |
          max by (cluster, job, namespace, horizontalpodautoscaler) (
            (
              kube_horizontalpodautoscaler_status_current_replicas{job="kube-state-metrics", namespace=~".*"}
                or
              last_over_time(kube_horizontalpodautoscaler_status_current_replicas{job="kube-state-metrics", namespace=~".*"}[5m])
                unless on (cluster, job, instance)
              up{job="kube-state-metrics"} == 1
            )
              !=
            last_over_time(kube_horizontalpodautoscaler_status_desired_replicas{job="kube-state-metrics", namespace=~".*"}[5m])
              >
            last_over_time(kube_horizontalpodautoscaler_spec_min_replicas{job="kube-state-metrics", namespace=~".*"}[5m])
              <
            last_over_time(kube_horizontalpodautoscaler_spec_max_replicas{job="kube-state-metrics", namespace=~".*"}[5m])
          )
            unless
          max by (cluster, job, namespace, horizontalpodautoscaler) (
            changes(kube_horizontalpodautoscaler_status_current_replicas{job="kube-state-metrics", namespace=~".*"}[15m])
          ) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: An autoscaler does not get the replicas that it wants.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}Autoscaler {{ $labels.namespace }}/{{ $labels.horizontalpodautoscaler }} stays at {{ $value | humanize }} replicas although it wants another number."
          runbook: docs/kubernetes-runbooks/workloads.md#kubehpareplicasmismatch
      - alert: KubeHpaMaxedOut
        expr: |
          max by (cluster, job, namespace, horizontalpodautoscaler) (
            (
              kube_horizontalpodautoscaler_spec_max_replicas{job="kube-state-metrics", namespace=~".*"}
                or
              last_over_time(kube_horizontalpodautoscaler_spec_max_replicas{job="kube-state-metrics", namespace=~".*"}[5m])
                unless on (cluster, job, instance)
              up{job="kube-state-metrics"} == 1
            )
              <=
            last_over_time(kube_horizontalpodautoscaler_status_current_replicas{job="kube-state-metrics", namespace=~".*"}[5m])
              >
            last_over_time(kube_horizontalpodautoscaler_spec_min_replicas{job="kube-state-metrics", namespace=~".*"}[5m])
          )
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: An autoscaler is at its maximum.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}Autoscaler {{ $labels.namespace }}/{{ $labels.horizontalpodautoscaler }} cannot add to its {{ $value | humanize }} replicas."
          runbook: docs/kubernetes-runbooks/workloads.md#kubehpamaxedout
      - alert: KubePdbNotEnoughHealthyPods
        expr: |
          max by (cluster, job, namespace, poddisruptionbudget) (
            (
              kube_poddisruptionbudget_status_desired_healthy{job="kube-state-metrics", namespace=~".*"}
                or
              last_over_time(kube_poddisruptionbudget_status_desired_healthy{job="kube-state-metrics", namespace=~".*"}[5m])
                unless on (cluster, job, instance)
              up{job="kube-state-metrics"} == 1
            )
              -
            last_over_time(kube_poddisruptionbudget_status_current_healthy{job="kube-state-metrics", namespace=~".*"}[5m])
          ) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: A disruption budget is not met.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}Budget {{ $labels.namespace }}/{{ $labels.poddisruptionbudget }} lacks {{ $value | humanize }} healthy pods."
          runbook: docs/kubernetes-runbooks/workloads.md#kubepdbnotenoughhealthypods

  - name: kubernetesResources
    rules:
      # A cluster with one node cannot survive its loss, so it needs no reserve.
      - alert: KubeCPUOvercommit
        expr: |
          sum by (cluster) (max by (cluster, namespace) (last_over_time(namespace_cpu:kube_pod_container_resource_requests:sum[5m])))
            -
          sum by (cluster) (max by (cluster, node) (last_over_time(kube_node_status_allocatable{job="kube-state-metrics", resource="cpu"}[5m])))
            +
          max by (cluster) (last_over_time(kube_node_status_allocatable{job="kube-state-metrics", resource="cpu"}[5m]))
            *
          (count by (cluster) (
            max by (cluster, node) (last_over_time(kube_node_status_allocatable{job="kube-state-metrics", resource="cpu"}[5m]))
          ) > bool 1)
            > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The cluster has too little CPU to lose a node.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}Without the largest node, the requests of pods exceed the allocatable CPU by {{ $value | humanize }} cores."
          runbook: docs/kubernetes-runbooks/workloads.md#kubecpuovercommit
      - alert: KubeCPUQuotaOvercommit
        expr: |
          sum by (cluster) (
            min by (cluster, namespace) (last_over_time(kube_resourcequota{job="kube-state-metrics", type="hard", resource=~"(requests[.])?cpu"}[5m]))
          )
            /
          sum by (cluster) (max by (cluster, node) (last_over_time(kube_node_status_allocatable{job="kube-state-metrics", resource="cpu"}[5m])))
            > 1.5
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Quotas promise much more CPU than the cluster has.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}The CPU quotas of all namespaces add up to {{ $value | humanizePercentage }} of what the nodes offer."
          runbook: docs/kubernetes-runbooks/workloads.md#kubecpuquotaovercommit
      - alert: KubeMemoryOvercommit
        expr: |
          sum by (cluster) (max by (cluster, namespace) (last_over_time(namespace_memory:kube_pod_container_resource_requests:sum[5m])))
            -
          sum by (cluster) (max by (cluster, node) (last_over_time(kube_node_status_allocatable{job="kube-state-metrics", resource="memory"}[5m])))
            +
          max by (cluster) (last_over_time(kube_node_status_allocatable{job="kube-state-metrics", resource="memory"}[5m]))
            *
          (count by (cluster) (
            max by (cluster, node) (last_over_time(kube_node_status_allocatable{job="kube-state-metrics", resource="memory"}[5m]))
          ) > bool 1)
            > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The cluster has too little memory to lose a node.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}Without the largest node, the requests of pods exceed the allocatable memory by {{ $value | humanize }} bytes."
          runbook: docs/kubernetes-runbooks/workloads.md#kubememoryovercommit
      - alert: KubeMemoryQuotaOvercommit
        expr: |
          sum by (cluster) (
            min by (cluster, namespace) (
              last_over_time(kube_resourcequota{job="kube-state-metrics", type="hard", resource=~"(requests[.])?memory"}[5m])
            )
          )
            /
          sum by (cluster) (max by (cluster, node) (last_over_time(kube_node_status_allocatable{job="kube-state-metrics", resource="memory"}[5m])))
            > 1.5
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Quotas promise much more memory than the cluster has.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}The memory quotas of all namespaces add up to {{ $value | humanizePercentage }} of what the nodes offer."
          runbook: docs/kubernetes-runbooks/workloads.md#kubememoryquotaovercommit
      - alert: KubeQuotaAlmostFull
        expr: |
          max by (cluster, job, namespace, resourcequota, resource) (
            kube_resourcequota{job="kube-state-metrics", type="used"}
              or
            last_over_time(kube_resourcequota{job="kube-state-metrics", type="used"}[5m])
              unless on (cluster, job, instance)
            up{job="kube-state-metrics"} == 1
          )
            /
          (max by (cluster, job, namespace, resourcequota, resource) (
            last_over_time(kube_resourcequota{job="kube-state-metrics", type="hard"}[5m])
          ) > 0)
            > 0.9 < 1
        for: 15m
        labels: {severity: info}
        annotations:
          summary: A quota is over 90 % used.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}Namespace {{ $labels.namespace }} uses {{ $value | humanizePercentage }} of {{ $labels.resource }} in quota {{ $labels.resourcequota }}."
          runbook: docs/kubernetes-runbooks/workloads.md#kubequotaalmostfull
      - alert: KubeQuotaFullyUsed
        expr: |
          max by (cluster, job, namespace, resourcequota, resource) (
            kube_resourcequota{job="kube-state-metrics", type="used"}
              or
            last_over_time(kube_resourcequota{job="kube-state-metrics", type="used"}[5m])
              unless on (cluster, job, instance)
            up{job="kube-state-metrics"} == 1
          )
            /
          (max by (cluster, job, namespace, resourcequota, resource) (
            last_over_time(kube_resourcequota{job="kube-state-metrics", type="hard"}[5m])
          ) > 0)
            == 1
        for: 15m
        labels: {severity: info}
        annotations:
          summary: A quota is used up.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}Namespace {{ $labels.namespace }} uses {{ $value | humanizePercentage }} of {{ $labels.resource }} in quota {{ $labels.resourcequota }}."
          runbook: docs/kubernetes-runbooks/workloads.md#kubequotafullyused
      - alert: KubeQuotaExceeded
        expr: |
          max by (cluster, job, namespace, resourcequota, resource) (
            kube_resourcequota{job="kube-state-metrics", type="used"}
              or
            last_over_time(kube_resourcequota{job="kube-state-metrics", type="used"}[5m])
              unless on (cluster, job, instance)
            up{job="kube-state-metrics"} == 1
          )
            /
          (max by (cluster, job, namespace, resourcequota, resource) (
            last_over_time(kube_resourcequota{job="kube-state-metrics", type="hard"}[5m])
          ) > 0)
            > 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: A quota is exceeded.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}Namespace {{ $labels.namespace }} uses {{ $value | humanizePercentage }} of {{ $labels.resource }} in quota {{ $labels.resourcequota }}."
          runbook: docs/kubernetes-runbooks/workloads.md#kubequotaexceeded
      - alert: CPUThrottlingHigh
        expr: |
          max by (cluster, job, service, metrics_path, node, instance, namespace, pod, container) (
            rate(container_cpu_cfs_throttled_periods_total{job="kubelet", metrics_path="/metrics/cadvisor", container!~"|POD"}[5m])
          )
            /
          max by (cluster, job, service, metrics_path, node, instance, namespace, pod, container) (
            rate(container_cpu_cfs_periods_total{job="kubelet", metrics_path="/metrics/cadvisor", container!~"|POD"}[5m])
          )
            > 0.25
        for: 15m
        labels: {severity: info}
        annotations:
          summary: A container often reaches its CPU limit.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}Container {{ $labels.container }} of pod {{ $labels.namespace }}/{{ $labels.pod }} is throttled in {{ $value | humanizePercentage }} of its periods."
          runbook: docs/kubernetes-runbooks/workloads.md#cputhrottlinghigh

  - name: kubernetesStorage
    rules:
      # A claim that several nodes mount gives one alert.
      - alert: KubePersistentVolumeFillingUp
        expr: |
          min by (cluster, job, service, endpoint, metrics_path, node, instance, namespace, persistentvolumeclaim) (
            (
              kubelet_volume_stats_available_bytes{job="kubelet", namespace=~".*"}
                or
              last_over_time(kubelet_volume_stats_available_bytes{job="kubelet", namespace=~".*"}[5m])
                unless on (cluster, job, instance)
              up{job="kubelet", metrics_path="/metrics"} == 1
            )
              /
            last_over_time(kubelet_volume_stats_capacity_bytes{job="kubelet", namespace=~".*"}[5m]) < 0.03
              unless
            last_over_time(kubelet_volume_stats_used_bytes{job="kubelet", namespace=~".*"}[5m]) == 0
              unless on (cluster, namespace, persistentvolumeclaim)
            last_over_time(kube_persistentvolumeclaim_access_mode{access_mode="ReadOnlyMany"}[5m])
              unless on (cluster, namespace, persistentvolumeclaim)
            last_over_time(kube_persistentvolumeclaim_labels{label_excluded_from_alerts="true"}[5m])
          )
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: A volume is running out of space.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}Claim {{ $labels.namespace }}/{{ $labels.persistentvolumeclaim }} has {{ $value | humanizePercentage }} of its space left."
          runbook: docs/kubernetes-runbooks/workloads.md#kubepersistentvolumefillingup
      - alert: KubePersistentVolumeFillingUp
        expr: |
          min by (cluster, job, service, endpoint, metrics_path, node, instance, namespace, persistentvolumeclaim) (
            (
              kubelet_volume_stats_available_bytes{job="kubelet", namespace=~".*"}
                or
              last_over_time(kubelet_volume_stats_available_bytes{job="kubelet", namespace=~".*"}[5m])
                unless on (cluster, job, instance)
              up{job="kubelet", metrics_path="/metrics"} == 1
            )
              /
            last_over_time(kubelet_volume_stats_capacity_bytes{job="kubelet", namespace=~".*"}[5m]) < 0.15
              and
            predict_linear(kubelet_volume_stats_available_bytes{job="kubelet", namespace=~".*"}[6h], 4 * 86400) < 0
              unless
            last_over_time(kubelet_volume_stats_used_bytes{job="kubelet", namespace=~".*"}[5m]) == 0
              unless on (cluster, namespace, persistentvolumeclaim)
            last_over_time(kube_persistentvolumeclaim_access_mode{access_mode="ReadOnlyMany"}[5m])
              unless on (cluster, namespace, persistentvolumeclaim)
            last_over_time(kube_persistentvolumeclaim_labels{label_excluded_from_alerts="true"}[5m])
          )
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: A volume is running out of space.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}Claim {{ $labels.namespace }}/{{ $labels.persistentvolumeclaim }} has {{ $value | humanizePercentage }} of its space left."
          runbook: docs/kubernetes-runbooks/workloads.md#kubepersistentvolumefillingup
      - alert: KubePersistentVolumeInodesFillingUp
        expr: |
          min by (cluster, job, service, endpoint, metrics_path, node, instance, namespace, persistentvolumeclaim) (
            (
              kubelet_volume_stats_inodes_free{job="kubelet", namespace=~".*"}
                or
              last_over_time(kubelet_volume_stats_inodes_free{job="kubelet", namespace=~".*"}[5m])
                unless on (cluster, job, instance)
              up{job="kubelet", metrics_path="/metrics"} == 1
            )
              /
            last_over_time(kubelet_volume_stats_inodes{job="kubelet", namespace=~".*"}[5m]) < 0.03
              unless
            last_over_time(kubelet_volume_stats_inodes_used{job="kubelet", namespace=~".*"}[5m]) == 0
              unless on (cluster, namespace, persistentvolumeclaim)
            last_over_time(kube_persistentvolumeclaim_access_mode{access_mode="ReadOnlyMany"}[5m])
              unless on (cluster, namespace, persistentvolumeclaim)
            last_over_time(kube_persistentvolumeclaim_labels{label_excluded_from_alerts="true"}[5m])
          )
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: A volume is running out of inodes.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}Claim {{ $labels.namespace }}/{{ $labels.persistentvolumeclaim }} has {{ $value | humanizePercentage }} of its inodes left."
          runbook: docs/kubernetes-runbooks/workloads.md#kubepersistentvolumeinodesfillingup
      - alert: KubePersistentVolumeInodesFillingUp
        expr: |
          min by (cluster, job, service, endpoint, metrics_path, node, instance, namespace, persistentvolumeclaim) (
            (
              kubelet_volume_stats_inodes_free{job="kubelet", namespace=~".*"}
                or
              last_over_time(kubelet_volume_stats_inodes_free{job="kubelet", namespace=~".*"}[5m])
                unless on (cluster, job, instance)
              up{job="kubelet", metrics_path="/metrics"} == 1
            )
              /
            last_over_time(kubelet_volume_stats_inodes{job="kubelet", namespace=~".*"}[5m]) < 0.15
              and
            predict_linear(kubelet_volume_stats_inodes_free{job="kubelet", namespace=~".*"}[6h], 4 * 86400) < 0
              unless
            last_over_time(kubelet_volume_stats_inodes_used{job="kubelet", namespace=~".*"}[5m]) == 0
              unless on (cluster, namespace, persistentvolumeclaim)
            last_over_time(kube_persistentvolumeclaim_access_mode{access_mode="ReadOnlyMany"}[5m])
              unless on (cluster, namespace, persistentvolumeclaim)
            last_over_time(kube_persistentvolumeclaim_labels{label_excluded_from_alerts="true"}[5m])
          )
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: A volume is running out of inodes.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}Claim {{ $labels.namespace }}/{{ $labels.persistentvolumeclaim }} has {{ $value | humanizePercentage }} of its inodes left."
          runbook: docs/kubernetes-runbooks/workloads.md#kubepersistentvolumeinodesfillingup
      - alert: KubePersistentVolumeErrors
        expr: |
          max by (cluster, job, persistentvolume, phase) (
            kube_persistentvolume_status_phase{job="kube-state-metrics", phase=~"Pending|Failed"}
              or
            last_over_time(kube_persistentvolume_status_phase{job="kube-state-metrics", phase=~"Pending|Failed"}[5m])
              unless on (cluster, job, instance)
            up{job="kube-state-metrics"} == 1
          ) == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: A volume cannot be provisioned or reclaimed.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}Volume {{ $labels.persistentvolume }} is in the phase {{ $labels.phase }}."
          runbook: docs/kubernetes-runbooks/workloads.md#kubepersistentvolumeerrors
