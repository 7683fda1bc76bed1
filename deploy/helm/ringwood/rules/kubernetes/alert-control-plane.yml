# Alerts about the control plane and etcd. Their tests are in tests/e2e/chart/scenes/control-plane.yml.
groups:
  - name: kubeApiserverSlos
    rules:
      # The objective is 99 % good requests in 30 days. The short window ends the alert soon after the errors end.
      - alert: KubeAPIErrorBudgetBurn
        expr: |
          sum by (cluster) (apiserver_request:burnrate1h) > 0.144
            and
          sum by (cluster) (apiserver_request:burnrate5m) > 0.144
        for: 2m
        labels: {severity: critical, long: "1h", short: "5m"}
        annotations:
          summary: Too many requests to the API server fail or are slow.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}The shares of bad reads and bad writes add up to {{ $value | humanizePercentage }}. The objective allows 1%."
          runbook: docs/kubernetes-runbooks/control-plane.md#kubeapierrorbudgetburn
      - alert: KubeAPIErrorBudgetBurn
        expr: |
          sum by (cluster) (apiserver_request:burnrate6h) > 0.06
            and
          sum by (cluster) (apiserver_request:burnrate30m) > 0.06
            and on (cluster)
          apiserver_request:burnrate5m
        for: 15m
        labels: {severity: critical, long: "6h", short: "30m"}
        annotations:
          summary: Too many requests to the API server fail or are slow.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}The shares of bad reads and bad writes add up to {{ $value | humanizePercentage }}. The objective allows 1%."
          runbook: docs/kubernetes-runbooks/control-plane.md#kubeapierrorbudgetburn
      - alert: KubeAPIErrorBudgetBurn
        expr: |
          sum by (cluster) (apiserver_request:burnrate1d) > 0.03
            and
          sum by (cluster) (apiserver_request:burnrate2h) > 0.03
            and on (cluster)
          apiserver_request:burnrate5m
        for: 1h
        labels: {severity: warning, long: "1d", short: "2h"}
        annotations:
          summary: Too many requests to the API server fail or are slow.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}The shares of bad reads and bad writes add up to {{ $value | humanizePercentage }}. The objective allows 1%."
          runbook: docs/kubernetes-runbooks/control-plane.md#kubeapierrorbudgetburn
      - alert: KubeAPIErrorBudgetBurn
        expr: |
          sum by (cluster) (apiserver_request:burnrate3d) > 0.01
            and
          sum by (cluster) (apiserver_request:burnrate6h) > 0.01
            and on (cluster)
          apiserver_request:burnrate5m
        for: 3h
        labels: {severity: warning, long: "3d", short: "6h"}
        annotations:
          summary: Too many requests to the API server fail or are slow.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}The shares of bad reads and bad writes add up to {{ $value | humanizePercentage }}. The objective allows 1%."
          runbook: docs/kubernetes-runbooks/control-plane.md#kubeapierrorbudgetburn

  - name: kubernetesSystem.apiserver
    rules:
      - alert: KubeClientCertificateExpiration
        expr: |
          histogram_quantile(0.01, sum by (cluster, job, instance, le) (
            rate(apiserver_client_certificate_expiration_seconds_bucket{job="apiserver"}[5m])
          )) < 604800
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A client of the API server has a certificate that expires soon.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}A client of {{ $labels.instance }} has a certificate that is valid for about {{ $value | humanizeDuration }}."
          runbook: docs/kubernetes-runbooks/control-plane.md#kubeclientcertificateexpiration
      - alert: KubeClientCertificateExpiration
        expr: |
          histogram_quantile(0.01, sum by (cluster, job, instance, le) (
            rate(apiserver_client_certificate_expiration_seconds_bucket{job="apiserver"}[5m])
          )) < 86400
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: A client of the API server has a certificate that expires soon.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}A client of {{ $labels.instance }} has a certificate that is valid for about {{ $value | humanizeDuration }}."
          runbook: docs/kubernetes-runbooks/control-plane.md#kubeclientcertificateexpiration
      - alert: KubeClientErrors
        expr: |
          sum by (cluster, job, instance, namespace) (rate(rest_client_requests_total{job="apiserver", code=~"5.."}[5m]))
            /
          sum by (cluster, job, instance, namespace) (rate(rest_client_requests_total{job="apiserver"}[5m]))
            > 0.01
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: Requests that the API server makes itself fail.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}{{ $value | humanizePercentage }} of the requests from {{ $labels.instance }} get a server error."
          runbook: docs/kubernetes-runbooks/control-plane.md#kubeclienterrors
      - alert: KubeAggregatedAPIErrors
        expr: sum by (cluster, job, instance, name, reason) (increase(aggregator_unavailable_apiservice_total{job="apiserver"}[3m])) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: An aggregated API keeps becoming unavailable.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}{{ $labels.name }} repeatedly fails the checks of {{ $labels.instance }} with {{ $labels.reason }}."
          runbook: docs/kubernetes-runbooks/control-plane.md#kubeaggregatedapierrors
      - alert: KubeAggregatedAPIDown
        expr: |
          max by (cluster, job, namespace, name) (
            avg_over_time(aggregator_unavailable_apiservice{job="apiserver"}[10m]) > 0.15
              and
            (
              aggregator_unavailable_apiservice{job="apiserver"}
                or
              last_over_time(aggregator_unavailable_apiservice{job="apiserver"}[5m])
                unless on (cluster, job, instance)
              up{job="apiserver"} == 1
            )
          )
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: An aggregated API is unavailable.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}{{ $labels.name }} was unavailable for {{ $value | humanizePercentage }} of the last ten minutes."
          runbook: docs/kubernetes-runbooks/control-plane.md#kubeaggregatedapidown
      # One terminated request for four served ones is a fifth of all.
      - alert: KubeAPITerminatedRequests
        expr: |
          sum by (cluster, job) (rate(apiserver_request_terminations_total{job="apiserver"}[10m]))
            /
          sum by (cluster, job) (rate(apiserver_request_total{job="apiserver"}[10m]))
            > 0.25
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The API server terminates over a fifth of its requests.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}The API server terminates {{ $value | humanize }} requests for each one that it serves."
          runbook: docs/kubernetes-runbooks/control-plane.md#kubeapiterminatedrequests
      - alert: KubeVersionMismatch
        expr: |
          count by (cluster) (
            group by (cluster, release) (
              label_replace(
                last_over_time(kubernetes_build_info{job!~"coredns|kube-dns"}[5m]),
                "release", "$1", "git_version", "v?([0-9]+[.][0-9]+).*"
              )
            )
          ) > 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: Parts of a cluster run different minor versions of Kubernetes.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}The cluster runs {{ $value | humanize }} minor versions."
          runbook: docs/kubernetes-runbooks/control-plane.md#kubeversionmismatch
      - alert: KubeAPIDown
        expr: |
          group by (cluster) (up{job=~"apiserver|kubelet|kube-state-metrics"})
            unless on (cluster)
          up{job="apiserver"} == 1
        for: 15m
        labels: {severity: critical, job: apiserver}
        annotations:
          summary: No API server of a cluster responds.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}Job apiserver has no target that responds, while the cluster still sends samples."
          runbook: docs/kubernetes-runbooks/control-plane.md#kubeapidown
      - alert: KubeAPIInstanceUnreachable
        expr: up{job="apiserver"} == 0 and on (cluster) max_over_time(up{job="apiserver"}[5m]) == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: One API server does not respond, while others do.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}The API server at {{ $labels.instance }} cannot be scraped."
          runbook: docs/kubernetes-runbooks/control-plane.md#kubeapiinstanceunreachable

  - name: kubeControllerManager
    rules:
      - alert: KubeControllerManagerDown
        expr: |
          group by (cluster) (cluster_job:up:last_success_timestamp_seconds{job="kube-controller-manager"})
            and on (cluster)
          up{job=~"apiserver|kubelet|kube-state-metrics"}
            unless on (cluster)
          up{job="kube-controller-manager"} == 1
        for: 15m
        labels: {severity: critical, job: kube-controller-manager}
        annotations:
          summary: No controller manager of a cluster responds.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}Job kube-controller-manager has no target that responds, while the cluster still sends samples."
          runbook: docs/kubernetes-runbooks/control-plane.md#kubecontrollermanagerdown
      - alert: KubeControllerManagerInstanceUnreachable
        expr: up{job="kube-controller-manager"} == 0 and on (cluster) max_over_time(up{job="kube-controller-manager"}[5m]) == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: One controller manager does not respond, while others do.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}The controller manager at {{ $labels.instance }} cannot be scraped."
          runbook: docs/kubernetes-runbooks/control-plane.md#kubecontrollermanagerinstanceunreachable

  - name: kubeSchedulerAlerting
    rules:
      - alert: KubeSchedulerDown
        expr: |
          group by (cluster) (cluster_job:up:last_success_timestamp_seconds{job="kube-scheduler"})
            and on (cluster)
          up{job=~"apiserver|kubelet|kube-state-metrics"}
            unless on (cluster)
          up{job="kube-scheduler"} == 1
        for: 15m
        labels: {severity: critical, job: kube-scheduler}
        annotations:
          summary: No scheduler of a cluster responds.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}Job kube-scheduler has no target that responds, while the cluster still sends samples."
          runbook: docs/kubernetes-runbooks/control-plane.md#kubeschedulerdown
      - alert: KubeSchedulerInstanceUnreachable
        expr: up{job="kube-scheduler"} == 0 and on (cluster) max_over_time(up{job="kube-scheduler"}[5m]) == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: One scheduler does not respond, while others do.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}The scheduler at {{ $labels.instance }} cannot be scraped."
          runbook: docs/kubernetes-runbooks/control-plane.md#kubeschedulerinstanceunreachable

  - name: kubeProxy
    rules:
      - alert: KubeProxyDown
        expr: |
          group by (cluster) (cluster_job:up:last_success_timestamp_seconds{job="kube-proxy"})
            and on (cluster)
          up{job=~"apiserver|kubelet|kube-state-metrics"}
            unless on (cluster)
          up{job="kube-proxy"} == 1
        for: 15m
        labels: {severity: critical, job: kube-proxy}
        annotations:
          summary: No kube-proxy of a cluster responds.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}Job kube-proxy has no target that responds, while the cluster still sends samples."
          runbook: docs/kubernetes-runbooks/control-plane.md#kubeproxydown
      - alert: KubeProxyInstanceUnreachable
        expr: up{job="kube-proxy"} == 0 and on (cluster) max_over_time(up{job="kube-proxy"}[5m]) == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: One kube-proxy does not respond, while others do.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}The kube-proxy at {{ $labels.instance }} cannot be scraped."
          runbook: docs/kubernetes-runbooks/control-plane.md#kubeproxyinstanceunreachable

  - name: etcd
    rules:
      - alert: etcdMembersDown
        expr: |
          count by (cluster, job, namespace, service) (up{job=~".*etcd.*"} == 0)
            and on (cluster, job)
          cluster_job:up:last_success_timestamp_seconds
            or
          count by (cluster, job, namespace, service) (
            sum by (cluster, job, namespace, service, To) (rate(etcd_network_peer_sent_failures_total{job=~".*etcd.*"}[3m])) > 0.01
          )
        for: 20m
        labels: {severity: warning}
        annotations:
          summary: Members of etcd are down.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}{{ $value | humanize }} members of {{ $labels.job }} do not answer scrapes or their peers."
          runbook: docs/kubernetes-runbooks/control-plane.md#etcdmembersdown
      - alert: etcdInsufficientMembers
        expr: |
          avg by (cluster, job, namespace, service, endpoint) (up{job=~".*etcd.*"}) <= 0.5
            and on (cluster, job)
          cluster_job:up:last_success_timestamp_seconds
        for: 3m
        labels: {severity: critical}
        annotations:
          summary: No majority of etcd responds.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}Only {{ $value | humanizePercentage }} of the members of {{ $labels.job }} respond."
          runbook: docs/kubernetes-runbooks/control-plane.md#etcdinsufficientmembers
      - alert: etcdHighNumberOfLeaderChanges
        expr: max by (cluster, job, namespace, service, endpoint) (increase(etcd_server_leader_changes_seen_total{job=~".*etcd.*"}[15m])) >= 4
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: etcd often elects a new leader.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}{{ $labels.job }} had {{ $value | humanize }} elections in 15 minutes."
          runbook: docs/kubernetes-runbooks/control-plane.md#etcdhighnumberofleaderchanges
      # The last value would do for a failed scrape, but a member may lose its leader as it shuts down.
      - alert: etcdNoLeader
        expr: etcd_server_has_leader{job=~".*etcd.*"} < 1 or max_over_time(etcd_server_has_leader{job=~".*etcd.*"}[3m]) < 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: A member of etcd has no leader.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}{{ $labels.instance }} cannot serve requests, because it knows no leader."
          runbook: docs/kubernetes-runbooks/control-plane.md#etcdnoleader
      - alert: etcdHighNumberOfFailedGRPCRequests
        expr: |
          sum by (cluster, job, namespace, service, endpoint, pod, instance, grpc_service, grpc_method) (
            rate(grpc_server_handled_total{
              job=~".*etcd.*", grpc_code=~"DataLoss|DeadlineExceeded|FailedPrecondition|Internal|ResourceExhausted|Unavailable|Unknown"
            }[5m])
          )
            /
          sum by (cluster, job, namespace, service, endpoint, pod, instance, grpc_service, grpc_method) (
            rate(grpc_server_handled_total{job=~".*etcd.*"}[5m])
          )
            > 0.01
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Requests to etcd fail.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}{{ $value | humanizePercentage }} of the calls of {{ $labels.grpc_method }} on {{ $labels.instance }} fail."
          runbook: docs/kubernetes-runbooks/control-plane.md#etcdhighnumberoffailedgrpcrequests
      - alert: etcdHighNumberOfFailedGRPCRequests
        expr: |
          sum by (cluster, job, namespace, service, endpoint, pod, instance, grpc_service, grpc_method) (
            rate(grpc_server_handled_total{
              job=~".*etcd.*", grpc_code=~"DataLoss|DeadlineExceeded|FailedPrecondition|Internal|ResourceExhausted|Unavailable|Unknown"
            }[5m])
          )
            /
          sum by (cluster, job, namespace, service, endpoint, pod, instance, grpc_service, grpc_method) (
            rate(grpc_server_handled_total{job=~".*etcd.*"}[5m])
          )
            > 0.05
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: Requests to etcd fail.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}{{ $value | humanizePercentage }} of the calls of {{ $labels.grpc_method }} on {{ $labels.instance }} fail."
          runbook: docs/kubernetes-runbooks/control-plane.md#etcdhighnumberoffailedgrpcrequests
      - alert: etcdGRPCRequestsSlow
        expr: |
          histogram_quantile(0.99, sum by (cluster, job, namespace, service, endpoint, pod, instance, grpc_service, grpc_method, le) (
            rate(grpc_server_handling_seconds_bucket{job=~".*etcd.*", grpc_type="unary", grpc_method!="Defragment"}[5m])
          )) > 0.15
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: Requests to etcd are slow.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}The 99th percentile of {{ $labels.grpc_method }} on {{ $labels.instance }} is {{ $value | humanizeDuration }}."
          runbook: docs/kubernetes-runbooks/control-plane.md#etcdgrpcrequestsslow
      - alert: etcdMemberCommunicationSlow
        expr: |
          histogram_quantile(0.99, sum by (cluster, job, namespace, service, endpoint, pod, instance, To, le) (
            rate(etcd_network_peer_round_trip_time_seconds_bucket{job=~".*etcd.*"}[5m])
          )) > 0.15
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The network between members of etcd is slow.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}The 99th percentile of round trips from {{ $labels.instance }} to {{ $labels.To }} is {{ $value | humanizeDuration }}."
          runbook: docs/kubernetes-runbooks/control-plane.md#etcdmembercommunicationslow
      - alert: etcdHighNumberOfFailedProposals
        expr: rate(etcd_server_proposals_failed_total{job=~".*etcd.*"}[15m]) > 5
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: etcd fails to commit writes.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}{{ $value | humanize }} proposals fail each second on {{ $labels.instance }}."
          runbook: docs/kubernetes-runbooks/control-plane.md#etcdhighnumberoffailedproposals
      - alert: etcdHighFsyncDurations
        expr: |
          histogram_quantile(0.99, sum by (cluster, job, namespace, service, endpoint, pod, instance, le) (
            rate(etcd_disk_wal_fsync_duration_seconds_bucket{job=~".*etcd.*"}[5m])
          )) > 0.5
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: etcd is slow to sync its log.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}The 99th percentile of log syncs on {{ $labels.instance }} is {{ $value | humanizeDuration }}."
          runbook: docs/kubernetes-runbooks/control-plane.md#etcdhighfsyncdurations
      - alert: etcdHighFsyncDurations
        expr: |
          histogram_quantile(0.99, sum by (cluster, job, namespace, service, endpoint, pod, instance, le) (
            rate(etcd_disk_wal_fsync_duration_seconds_bucket{job=~".*etcd.*"}[5m])
          )) > 1
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: etcd is slow to sync its log.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}The 99th percentile of log syncs on {{ $labels.instance }} is {{ $value | humanizeDuration }}."
          runbook: docs/kubernetes-runbooks/control-plane.md#etcdhighfsyncdurations
      - alert: etcdHighCommitDurations
        expr: |
          histogram_quantile(0.99, sum by (cluster, job, namespace, service, endpoint, pod, instance, le) (
            rate(etcd_disk_backend_commit_duration_seconds_bucket{job=~".*etcd.*"}[5m])
          )) > 0.25
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: etcd is slow to write its database.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}The 99th percentile of commits on {{ $labels.instance }} is {{ $value | humanizeDuration }}."
          runbook: docs/kubernetes-runbooks/control-plane.md#etcdhighcommitdurations
      - alert: etcdDatabaseQuotaLowSpace
        expr: |
          last_over_time(etcd_mvcc_db_total_size_in_bytes{job=~".*etcd.*"}[5m])
            /
          last_over_time(etcd_server_quota_backend_bytes{job=~".*etcd.*"}[5m]) > 0.95
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: The database of etcd is almost full.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its quota."
          runbook: docs/kubernetes-runbooks/control-plane.md#etcddatabasequotalowspace
      - alert: etcdExcessiveDatabaseGrowth
        expr: |
          predict_linear(etcd_mvcc_db_total_size_in_bytes{job=~".*etcd.*"}[4h], 4 * 3600)
            /
          last_over_time(etcd_server_quota_backend_bytes{job=~".*etcd.*"}[5m])
            > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The database of etcd is full within four hours.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}At this rate, {{ $labels.instance }} needs {{ $value | humanizePercentage }} of its quota in four hours."
          runbook: docs/kubernetes-runbooks/control-plane.md#etcdexcessivedatabasegrowth
      - alert: etcdDatabaseHighFragmentationRatio
        expr: |
          (last_over_time(etcd_mvcc_db_total_size_in_use_in_bytes{job=~".*etcd.*"}[5m]) > 100 * 2 ^ 20)
            /
          last_over_time(etcd_mvcc_db_total_size_in_bytes{job=~".*etcd.*"}[5m])
            < 0.5
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Over half of the database file of etcd is unused.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}{{ $labels.instance }} uses only {{ $value | humanizePercentage }} of its file."
          runbook: docs/kubernetes-runbooks/control-plane.md#etcddatabasehighfragmentationratio
