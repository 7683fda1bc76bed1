# Alerts about kubelets and the state of nodes. Their tests are in tests/e2e/chart/scenes/kubelets.yml.
groups:
  - name: kubernetesSystem.kubelets
    rules:
      - alert: KubeNodeNotReady
        expr: |
          max by (cluster, job, node, condition, status) (
            kube_node_status_condition{job="kube-state-metrics", condition="Ready", status="true"}
              or
            last_over_time(kube_node_status_condition{job="kube-state-metrics", condition="Ready", status="true"}[5m])
              unless on (cluster, job, instance)
            up{job="kube-state-metrics"} == 1
          ) == 0
            unless on (cluster, node)
          last_over_time(kube_node_spec_unschedulable{job="kube-state-metrics"}[5m]) == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: A node is not ready.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}Node {{ $labels.node }} is not ready, and is not cordoned."
          runbook: docs/kubernetes-runbooks/kubelets.md#kubenodenotready
      - alert: KubeNodePressure
        expr: |
          max by (cluster, job, node, condition, status) (
            kube_node_status_condition{job="kube-state-metrics", condition=~"(Disk|Memory|PID)Pressure", status="true"}
              or
            last_over_time(kube_node_status_condition{job="kube-state-metrics", condition=~"(Disk|Memory|PID)Pressure", status="true"}[5m])
              unless on (cluster, job, instance)
            up{job="kube-state-metrics"} == 1
          ) == 1
            unless on (cluster, node)
          last_over_time(kube_node_spec_unschedulable{job="kube-state-metrics"}[5m]) == 1
        for: 10m
        labels: {severity: info}
        annotations:
          summary: A node is short of memory, disk or process IDs.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}Node {{ $labels.node }} reports {{ $labels.condition }}."
          runbook: docs/kubernetes-runbooks/kubelets.md#kubenodepressure
      - alert: KubeNodeUnreachable
        expr: |
          group by (cluster, job, node, key, effect) (
            kube_node_spec_taint{job="kube-state-metrics", key="node.kubernetes.io/unreachable", effect="NoSchedule"}
              or
            last_over_time(kube_node_spec_taint{job="kube-state-metrics", key="node.kubernetes.io/unreachable", effect="NoSchedule"}[5m])
              unless on (cluster, job, instance)
            up{job="kube-state-metrics"} == 1
          )
            unless on (cluster, node)
          last_over_time(kube_node_spec_taint{
            key=~"ToBeDeletedByClusterAutoscaler|karpenter.sh/disrupt.+|.+/impending-node-termination|.+/spot-itn"
          }[5m])
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: A node has stopped reporting.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}The control plane gets no heartbeat from node {{ $labels.node }}."
          runbook: docs/kubernetes-runbooks/kubelets.md#kubenodeunreachable
      - alert: KubeNodeReadinessFlapping
        expr: |
          max by (cluster, job, node) (
            changes(kube_node_status_condition{job="kube-state-metrics", condition="Ready", status="true"}[15m])
          ) > 2
            unless on (cluster, node)
          last_over_time(kube_node_spec_unschedulable{job="kube-state-metrics"}[5m]) == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: A node keeps changing between ready and not ready.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}The readiness of node {{ $labels.node }} changed {{ $value | humanize }} times in 15 minutes."
          runbook: docs/kubernetes-runbooks/kubelets.md#kubenodereadinessflapping
      # A node for exactly one pod, as on Fargate, is always full.
      - alert: KubeletTooManyPods
        expr: |
          max by (cluster, job, node, instance) (
            last_over_time(kubelet_running_pods{job="kubelet", node!=""}[5m])
              or
            last_over_time(kubelet_running_pods{job="kubelet", node=""}[5m])
              * on (cluster, instance) group_left (node)
            topk by (cluster, instance) (1, last_over_time(kubelet_node_name{job="kubelet"}[5m]))
          )
            / on (cluster, node) group_left ()
          (max by (cluster, node) (last_over_time(kube_node_status_capacity{job="kube-state-metrics", resource="pods"}[5m])) > 1)
            > 0.95
        for: 15m
        labels: {severity: info}
        annotations:
          summary: A node is near its limit of pods.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}Node {{ $labels.node }} runs {{ $value | humanizePercentage }} of the pods that it may have."
          runbook: docs/kubernetes-runbooks/kubelets.md#kubelettoomanypods
      # The counter appears with the first eviction, which `increase` cannot see.
      - alert: KubeNodeEviction
        expr: |
          max by (cluster, job, node, instance, eviction_signal) (
            increase(kubelet_evictions{job="kubelet"}[15m]) > 0
              or
            last_over_time(kubelet_evictions{job="kubelet"}[5m]) > 0
              unless
            last_over_time(kubelet_evictions{job="kubelet"}[5m] offset 15m)
              and on (cluster, instance)
            max_over_time(up{job="kubelet", metrics_path="/metrics"}[5m] offset 15m) == 1
          )
        labels: {severity: info}
        annotations:
          summary: A node evicts pods.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}Node {{ $labels.node }} has evicted pods because of {{ $labels.eviction_signal }}."
          runbook: docs/kubernetes-runbooks/kubelets.md#kubenodeeviction
      - alert: KubeletPlegDurationHigh
        expr: |
          histogram_quantile(0.99, sum by (cluster, job, node, instance, le) (
            rate(kubelet_pleg_relist_duration_seconds_bucket{job="kubelet"}[5m])
          )) >= 10
        for: 5m
        labels: {severity: warning, quantile: "0.99"}
        annotations:
          summary: A kubelet is slow to list its containers.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}The 99th percentile of container listings on node {{ $labels.node }} is {{ $value | humanizeDuration }}."
          runbook: docs/kubernetes-runbooks/kubelets.md#kubeletplegdurationhigh
      - alert: KubeletPodStartUpLatencyHigh
        expr: |
          histogram_quantile(0.99, sum by (cluster, job, node, instance, le) (
            rate(kubelet_pod_worker_duration_seconds_bucket{job="kubelet"}[5m])
          )) > 60
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: A kubelet is slow to start pods.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}The 99th percentile of pod syncs on node {{ $labels.node }} is {{ $value | humanizeDuration }}."
          runbook: docs/kubernetes-runbooks/kubelets.md#kubeletpodstartuplatencyhigh
      - alert: KubeletClientCertificateExpiration
        expr: last_over_time(kubelet_certificate_manager_client_ttl_seconds{job="kubelet"}[5m]) < 604800
        labels: {severity: warning}
        annotations:
          summary: The client certificate of a kubelet expires soon.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}The client certificate of node {{ $labels.node }} is valid for another {{ $value | humanizeDuration }}."
          runbook: docs/kubernetes-runbooks/kubelets.md#kubeletclientcertificateexpiration
      - alert: KubeletClientCertificateExpiration
        expr: last_over_time(kubelet_certificate_manager_client_ttl_seconds{job="kubelet"}[5m]) < 86400
        labels: {severity: critical}
        annotations:
          summary: The client certificate of a kubelet expires soon.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}The client certificate of node {{ $labels.node }} is valid for another {{ $value | humanizeDuration }}."
          runbook: docs/kubernetes-runbooks/kubelets.md#kubeletclientcertificateexpiration
      - alert: KubeletClientCertificateRenewalErrors
        expr: increase(kubelet_certificate_manager_client_expiration_renew_errors{job="kubelet"}[5m]) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: A kubelet cannot renew its client certificate.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}Renewals of the client certificate of node {{ $labels.node }} keep failing."
          runbook: docs/kubernetes-runbooks/kubelets.md#kubeletclientcertificaterenewalerrors
      - alert: KubeletServerCertificateExpiration
        expr: last_over_time(kubelet_certificate_manager_server_ttl_seconds{job="kubelet"}[5m]) < 604800
        labels: {severity: warning}
        annotations:
          summary: The server certificate of a kubelet expires soon.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}The server certificate of node {{ $labels.node }} is valid for another {{ $value | humanizeDuration }}."
          runbook: docs/kubernetes-runbooks/kubelets.md#kubeletservercertificateexpiration
      - alert: KubeletServerCertificateExpiration
        expr: last_over_time(kubelet_certificate_manager_server_ttl_seconds{job="kubelet"}[5m]) < 86400
        labels: {severity: critical}
        annotations:
          summary: The server certificate of a kubelet expires soon.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}The server certificate of node {{ $labels.node }} is valid for another {{ $value | humanizeDuration }}."
          runbook: docs/kubernetes-runbooks/kubelets.md#kubeletservercertificateexpiration
      - alert: KubeletServerCertificateRenewalErrors
        expr: increase(kubelet_server_expiration_renew_errors{job="kubelet"}[5m]) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: A kubelet cannot renew its server certificate.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}Renewals of the server certificate of node {{ $labels.node }} keep failing."
          runbook: docs/kubernetes-runbooks/kubelets.md#kubeletservercertificaterenewalerrors
      - alert: KubeletDown
        expr: |
          group by (cluster) (up{job=~"apiserver|kubelet|kube-state-metrics"})
            unless on (cluster)
          up{job="kubelet"} == 1
        for: 15m
        labels: {severity: critical, job: kubelet}
        annotations:
          summary: No kubelet of a cluster responds.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}Job kubelet has no target that responds, while the cluster still sends samples."
          runbook: docs/kubernetes-runbooks/kubelets.md#kubeletdown
      - alert: KubeletInstanceUnreachable
        expr: up{job="kubelet", metrics_path="/metrics"} == 0 and on (cluster) max_over_time(up{job="kubelet"}[5m]) == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: One kubelet does not respond, while others do.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}The kubelet at {{ $labels.instance }} cannot be scraped."
          runbook: docs/kubernetes-runbooks/kubelets.md#kubeletinstanceunreachable
