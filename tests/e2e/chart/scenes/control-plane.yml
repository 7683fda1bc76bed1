# tests/e2e/chart/scenes.rs describes the format.

- alert: KubeAPIErrorBudgetBurn
  minutes: 186
  labels: {}
  series:
    - 'apiserver_request_total{job="apiserver", verb="GET", code="200"} +1000'
    - 'apiserver_request_total{job="apiserver", verb="GET", code="500"} +5 | +200'
  fires:
    - {severity: critical, long: "1h", short: "5m"}
    - {severity: critical, long: "6h", short: "30m"}
    - {severity: warning, long: "1d", short: "2h"}
    - {severity: warning, long: "3d", short: "6h"}

# Slow requests without any error.
- alert: KubeAPIErrorBudgetBurn
  minutes: 8
  labels: {}
  series:
    - 'apiserver_request_total{job="apiserver", verb="LIST", code="200"} +100'
    - 'apiserver_request_sli_duration_seconds_bucket{job="apiserver", verb="LIST", scope="namespace", le="1.0"} 0'
    - 'apiserver_request_sli_duration_seconds_bucket{job="apiserver", verb="LIST", scope="namespace", le="5.0"} +100 | +80'
    - 'apiserver_request_sli_duration_seconds_bucket{job="apiserver", verb="LIST", scope="namespace", le="+Inf"} +100'
  fires: [{severity: critical, long: "1h", short: "5m"}]

- alert: KubeClientCertificateExpiration
  minutes: 11
  labels: {job: apiserver, instance: a}
  series:
    - 'apiserver_client_certificate_expiration_seconds_bucket{le="21600"} 0 | +10'
    - 'apiserver_client_certificate_expiration_seconds_bucket{le="2592000"} 0 | +10'
    - 'apiserver_client_certificate_expiration_seconds_bucket{le="+Inf"} +60'
    - 'apiserver_client_certificate_expiration_seconds_count +60'
  fires:
    - {severity: warning}
    - {severity: critical}

- alert: KubeClientErrors
  minutes: 21
  labels: {job: apiserver, instance: a}
  series:
    - 'rest_client_requests_total{code="200"} +1000'
    - 'rest_client_requests_total{code="503"} +5 | +20'
  fires: [{severity: warning}]

- alert: KubeAggregatedAPIErrors
  minutes: 16
  labels: {job: apiserver, instance: a}
  series:
    - 'aggregator_unavailable_apiservice_total{name="metrics", reason="MissingEndpoints"} 1 | +1'
  fires: [{severity: warning, name: metrics, reason: MissingEndpoints}]

- alert: KubeAggregatedAPIDown
  minutes: 11
  labels: {job: apiserver}
  series:
    - 'aggregator_unavailable_apiservice{name="metrics"} 0 | 1'
  fires: [{severity: warning, name: metrics}]

- alert: KubeAPITerminatedRequests
  minutes: 11
  labels: {job: apiserver}
  series:
    - 'apiserver_request_total +100'
    - 'apiserver_request_terminations_total +24 | +26'
  fires: [{severity: warning}]

- alert: KubeVersionMismatch
  minutes: 21
  labels: {}
  series:
    - 'kubernetes_build_info{job="apiserver", git_version="v1.34.1"} 1'
    - 'kubernetes_build_info{job="kubelet", git_version="v1.34.0-eks"} 1'
    - 'kubernetes_build_info{job="kubelet", git_version="v1.33.5"} _ | 1'
  fires: [{severity: warning}]

- alert: KubeAPIDown
  minutes: 21
  labels: {job: apiserver}
  series:
    - 'up{job="kubelet"} 1'
    - 'up 1 | _'
  fires: [{severity: critical, job: apiserver}]

- alert: KubeAPIInstanceUnreachable
  minutes: 21
  labels: {job: apiserver, instance: a}
  series:
    - 'up 1 | 0'
    - 'up{instance="b"} 1'
  fires: [{severity: warning}]

- alert: KubeControllerManagerDown
  minutes: 21
  labels: {job: kube-controller-manager}
  series:
    - 'up{job="kubelet"} 1'
    - 'up 1 | 1 1 stale'
  fires: [{severity: critical, job: kube-controller-manager}]

- alert: KubeControllerManagerInstanceUnreachable
  minutes: 21
  labels: {job: kube-controller-manager, instance: a}
  series:
    - 'up 1 | 0'
    - 'up{instance="b"} 1'
  fires: [{severity: warning}]

- alert: KubeSchedulerDown
  minutes: 21
  labels: {job: kube-scheduler}
  series:
    - 'up{job="kubelet"} 1'
    - 'up 1 | 1 1 stale'
  fires: [{severity: critical, job: kube-scheduler}]

- alert: KubeSchedulerInstanceUnreachable
  minutes: 21
  labels: {job: kube-scheduler, instance: a}
  series:
    - 'up 1 | 0'
    - 'up{instance="b"} 1'
  fires: [{severity: warning}]

- alert: KubeProxyDown
  minutes: 21
  labels: {job: kube-proxy}
  series:
    - 'up{job="kubelet"} 1'
    - 'up 1 | 1 1 stale'
  fires: [{severity: critical, job: kube-proxy}]

- alert: KubeProxyInstanceUnreachable
  minutes: 21
  labels: {job: kube-proxy, instance: a}
  series:
    - 'up 1 | 0'
    - 'up{instance="b"} 1'
  fires: [{severity: warning}]

- alert: etcdMembersDown
  minutes: 26
  labels: {job: kube-etcd, namespace: kube-system, service: etcd}
  series:
    - 'up{instance="a"} 1'
    - 'up{instance="b"} 1 | 0'
  fires: [{severity: warning}]

# The member has no target.
- alert: etcdMembersDown
  minutes: 25
  labels: {job: kube-etcd, namespace: kube-system, service: etcd}
  series:
    - 'etcd_network_peer_sent_failures_total{To="b"} 5 | +10'
  fires: [{severity: warning}]

- alert: etcdInsufficientMembers
  minutes: 9
  labels: {job: kube-etcd, namespace: kube-system, service: etcd}
  series:
    - 'up{instance="a"} 1'
    - 'up{instance="b"} 1 | 0'
    - 'up{instance="c"} 0'
  fires: [{severity: critical}]

- alert: etcdHighNumberOfLeaderChanges
  minutes: 11
  labels: {job: kube-etcd, namespace: kube-system, service: etcd}
  series:
    - 'etcd_server_leader_changes_seen_total 9 | +1'
  fires: [{severity: warning}]

- alert: etcdNoLeader
  minutes: 7
  labels: {job: kube-etcd, instance: a, service: etcd}
  series:
    - 'etcd_server_has_leader 1 | 0'
  fires: [{severity: critical}]

# The member loses its leader as it shuts down.
- alert: etcdNoLeader
  minutes: 6
  labels: {job: kube-etcd, instance: a, service: etcd}
  series:
    - 'etcd_server_has_leader 1x3 0 stale | 0'
  fires: [{severity: critical}]

- alert: etcdHighNumberOfFailedGRPCRequests
  minutes: 16
  labels: {job: kube-etcd, instance: a, service: etcd}
  series:
    - 'grpc_server_handled_total{grpc_method="Txn", grpc_code="OK"} +1000'
    - 'grpc_server_handled_total{grpc_method="Txn", grpc_code="Unavailable"} +5 | +60'
  fires:
    - {severity: warning, grpc_method: Txn}
    - {severity: critical, grpc_method: Txn}

- alert: etcdGRPCRequestsSlow
  minutes: 16
  labels: {job: kube-etcd, instance: a, service: etcd}
  series:
    - 'grpc_server_handling_seconds_bucket{grpc_type="unary", grpc_method="Txn", le="0.1"} +60 | 0'
    - 'grpc_server_handling_seconds_bucket{grpc_type="unary", grpc_method="Txn", le="0.2"} +60'
    - 'grpc_server_handling_seconds_bucket{grpc_type="unary", grpc_method="Txn", le="+Inf"} +60'
  fires: [{severity: critical, grpc_method: Txn}]

- alert: etcdMemberCommunicationSlow
  minutes: 16
  labels: {job: kube-etcd, instance: a, service: etcd}
  series:
    - 'etcd_network_peer_round_trip_time_seconds_bucket{To="b", le="0.1"} +60 | 0'
    - 'etcd_network_peer_round_trip_time_seconds_bucket{To="b", le="0.2"} +60'
    - 'etcd_network_peer_round_trip_time_seconds_bucket{To="b", le="+Inf"} +60'
  fires: [{severity: warning, To: b}]

- alert: etcdHighNumberOfFailedProposals
  minutes: 21
  labels: {job: kube-etcd, instance: a, service: etcd}
  series:
    - 'etcd_server_proposals_failed_total +240 | +3000'
  fires: [{severity: warning}]

- alert: etcdHighFsyncDurations
  minutes: 16
  labels: {job: kube-etcd, instance: a, service: etcd}
  series:
    - 'etcd_disk_wal_fsync_duration_seconds_bucket{le="0.4"} +60 | 0'
    - 'etcd_disk_wal_fsync_duration_seconds_bucket{le="2"} +60'
    - 'etcd_disk_wal_fsync_duration_seconds_bucket{le="+Inf"} +60'
  fires:
    - {severity: warning}
    - {severity: critical}

- alert: etcdHighCommitDurations
  minutes: 16
  labels: {job: kube-etcd, instance: a, service: etcd}
  series:
    - 'etcd_disk_backend_commit_duration_seconds_bucket{le="0.2"} +60 | 0'
    - 'etcd_disk_backend_commit_duration_seconds_bucket{le="0.5"} +60'
    - 'etcd_disk_backend_commit_duration_seconds_bucket{le="+Inf"} +60'
  fires: [{severity: warning}]

- alert: etcdDatabaseQuotaLowSpace
  minutes: 16
  labels: {job: kube-etcd, instance: a, service: etcd}
  series:
    - 'etcd_mvcc_db_total_size_in_bytes 94 | 96'
    - 'etcd_server_quota_backend_bytes 100'
  fires: [{severity: critical}]

- alert: etcdExcessiveDatabaseGrowth
  minutes: 16
  labels: {job: kube-etcd, instance: a, service: etcd}
  series:
    - 'etcd_mvcc_db_total_size_in_bytes +1 | +5'
    - 'etcd_server_quota_backend_bytes 1000'
  fires: [{severity: warning}]

- alert: etcdDatabaseHighFragmentationRatio
  minutes: 16
  labels: {job: kube-etcd, instance: a, service: etcd}
  series:
    - 'etcd_mvcc_db_total_size_in_use_in_bytes 1e7 | 2e8'
    - 'etcd_mvcc_db_total_size_in_bytes 1e9'
  fires: [{severity: warning}]

# A healthy etcd in another namespace does not hide the loss of a majority.
- alert: etcdInsufficientMembers
  minutes: 9
  labels: {job: etcd, namespace: shop}
  series:
    - 'up{instance="a"} 1 | 1 0x9'
    - 'up{instance="b", namespace="bank"} 1'
    - 'up{instance="c", namespace="bank"} 1'
  fires: [{severity: critical}]

# It vanished three days ago.
- alert: KubeSchedulerDown
  step: 30
  minutes: 144
  scrapes_succeed: true
  labels: {job: kube-scheduler}
  series:
    - 'up{job="kubelet"} 1'
    - 'up 1 | 1 1 stale'
  fires: [{severity: critical}]

# It vanished three days ago.
- alert: KubeControllerManagerDown
  step: 30
  minutes: 144
  scrapes_succeed: true
  labels: {job: kube-controller-manager}
  series:
    - 'up{job="kubelet"} 1'
    - 'up 1 | 1 1 stale'
  fires: [{severity: critical}]

# It vanished three days ago.
- alert: KubeProxyDown
  step: 30
  minutes: 144
  scrapes_succeed: true
  labels: {job: kube-proxy}
  series:
    - 'up{job="kubelet"} 1'
    - 'up 1 | 1 1 stale'
  fires: [{severity: critical}]
