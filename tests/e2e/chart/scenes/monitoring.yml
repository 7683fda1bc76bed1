# tests/e2e/chart/scenes.rs describes the format.

- alert: TargetDown
  minutes: 16
  labels: {job: shop, namespace: shop, service: web}
  series:
    - 'up{instance="a"} 1'
    - 'up{instance="b"} 1 | 0'
  fires: [{severity: warning}]

- alert: Watchdog
  minutes: 1
  labels: {}
  series:
    - 'up 1'
  fires: [{severity: none, cluster: ""}]

- alert: InfoInhibitor
  minutes: 6
  labels: {namespace: shop}
  series:
    - 'ALERTS{alertname="A", alertstate="firing", severity="info"} 1'
    - 'ALERTS{alertname="B", alertstate="firing", severity="warning"} 1 | _'
  fires: [{severity: none}]

- alert: KubeClusterSilent
  minutes: 15
  labels: {}
  series:
    - 'up{job="kubelet"} 1 | 1x2'
  fires: [{severity: critical}]

# A silent cluster gives one alert.
- alert: any
  minutes: 35
  labels: {}
  series:
    - 'up{job="apiserver"} 1 | 1x5'
    - 'up{job="kubelet"} 1 | 1x5'
    - 'up{job="kube-state-metrics"} 1 | 1x5'
    - 'up{job="kube-scheduler"} 1 | 1x5'
    - 'up{job="kube-controller-manager"} 1 | 1x5'
    - 'up{job="kube-proxy"} 1 | 1x5'
    - 'up{job="kube-etcd"} 1 | 1x5'
    - 'up{job="alertmanager"} 1 | 1x5'
    - 'up{job="node-exporter"} 1 | 1x5'
  fires: [{alertname: KubeClusterSilent, severity: critical}]

# So does a silent ring.
- alert: any
  minutes: 35
  labels: {}
  series:
    - 'up{job="apiserver"} 1 | 1x5'
    - 'up{job="kubelet"} 1 | 1x5'
    - 'up{job="kube-state-metrics"} 1 | 1x5'
    - 'up{job="kube-scheduler"} 1 | 1x5'
    - 'up{job="kube-controller-manager"} 1 | 1x5'
    - 'up{job="kube-proxy"} 1 | 1x5'
    - 'up{job="kube-etcd"} 1 | 1x5'
    - 'up{job="alertmanager"} 1 | 1x5'
    - 'up{job="node-exporter"} 1 | 1x5'
    - 'ringwood_ring_scrapers{job="ringwood", ring="failing"} 2x5 0x40 | _'
  fires: [{alertname: RingwoodRingSilent, severity: critical, ring: failing, cluster: ""}]

# RingwoodRingSilent also stands for a ring that has scrapers and loses their samples.
- alert: KubeClusterSilent
  minutes: 20
  labels: {}
  series:
    - 'up{job="kubelet"} 1 | 1x2'
    - 'ringwood_ring_scrapers{job="ringwood", ring="failing"} 2x40 | _'
    - 'ringwood_ring_losing_samples{job="ringwood", ring="failing"} 0x2 1x40 | _'
  fires: []

# The ring was removed.
- alert: KubeClusterSilent
  minutes: 20
  labels: {}
  series:
    - 'up{job="kubelet"} 1 | 1x2'
    - 'ringwood_ring_scrapers{job="ringwood", ring="failing"} 2 2 0 stale | _'
  fires: []

# A managed control plane.
- alert: any
  minutes: 25
  labels: {}
  series:
    - 'up{job="apiserver"} 1'
    - 'up{job="kubelet"} 1'
    - 'up{job="kube-scheduler"} 1 | _'
    - 'up{job="kube-controller-manager"} 1 | _'
    - 'up{job="kube-proxy"} 1 | _'
    - 'up{job="kube-etcd"} 1 | _'
  fires: []

# A control plane that listens on 127.0.0.1 gives no critical alert.
- alert: any
  minutes: 25
  labels: {}
  series:
    - 'up{job="apiserver"} 1'
    - 'up{job="kubelet"} 1'
    - 'up{job="kube-scheduler"} 1 | 0'
    - 'up{job="kube-etcd"} 1 | 0'
  fires:
    - {alertname: TargetDown, severity: warning, job: kube-scheduler}
    - {alertname: TargetDown, severity: warning, job: kube-etcd}

- alert: KubeStateMetricsDown
  minutes: 21
  labels: {job: kube-state-metrics}
  series:
    - 'up{job="kubelet"} 1'
    - 'up 1 | 1 1 stale'
  fires: [{severity: critical, job: kube-state-metrics}]

- alert: KubeStateMetricsListErrors
  minutes: 21
  labels: {job: kube-state-metrics}
  series:
    - 'kube_state_metrics_list_total{result="success"} +1000'
    - 'kube_state_metrics_list_total{result="error"} +5 | +20'
  fires: [{severity: critical}]

- alert: KubeStateMetricsWatchErrors
  minutes: 21
  labels: {job: kube-state-metrics}
  series:
    - 'kube_state_metrics_watch_total{result="success"} +1000'
    - 'kube_state_metrics_watch_total{result="error"} +5 | +20'
  fires: [{severity: critical}]

- alert: KubeStateMetricsShardingMismatch
  minutes: 21
  labels: {job: kube-state-metrics}
  series:
    - 'kube_state_metrics_total_shards{instance="a"} 2'
    - 'kube_state_metrics_total_shards{instance="b"} 2 | 3'
  fires: [{severity: critical}]

- alert: KubeStateMetricsShardsMissing
  minutes: 21
  labels: {job: kube-state-metrics}
  series:
    - 'kube_state_metrics_total_shards 2'
    - 'kube_state_metrics_shard_ordinal{instance="a", shard_ordinal="0"} 0'
    - 'kube_state_metrics_shard_ordinal{instance="b", shard_ordinal="1"} 1 | _'
  fires: [{severity: critical}]

- alert: AlertmanagerFailedReload
  minutes: 16
  labels: {job: alertmanager, namespace: monitoring, instance: a, pod: a}
  series:
    - 'alertmanager_config_last_reload_successful 1 | 0'
  fires: [{severity: critical}]

- alert: AlertmanagerMembersInconsistent
  minutes: 21
  labels: {job: alertmanager, namespace: monitoring, instance: a, pod: a}
  series:
    - 'alertmanager_cluster_members 2 | 1'
    - 'alertmanager_cluster_members{instance="b", pod="b"} 2'
  fires: [{severity: critical}]

- alert: AlertmanagerClusterFailedPeers
  minutes: 21
  labels: {job: alertmanager, namespace: monitoring, instance: a, pod: a}
  series:
    - 'alertmanager_cluster_failed_peers 0 | 1'
  fires: [{severity: warning}]

- alert: AlertmanagerFailedToSendAlerts
  minutes: 11
  labels: {job: alertmanager, namespace: monitoring, instance: a, pod: a}
  series:
    - 'alertmanager_notifications_total{integration="slack"} +100'
    - 'alertmanager_notifications_failed_total{integration="slack", reason="other"} 0 | +2'
  fires: [{severity: warning, integration: slack, reason: other}]

- alert: AlertmanagerClusterFailedToSendAlerts
  minutes: 11
  labels: {job: alertmanager, namespace: monitoring}
  series:
    - 'alertmanager_notifications_total{instance="a", integration="slack"} +100'
    - 'alertmanager_notifications_failed_total{instance="a", integration="slack", reason="other"} +50'
    - 'alertmanager_notifications_total{instance="b", integration="slack"} +100'
    - 'alertmanager_notifications_failed_total{instance="b", integration="slack", reason="other"} 0 | +2'
  fires: [{severity: critical, integration: slack}]

- alert: AlertmanagerConfigInconsistent
  minutes: 26
  labels: {job: alertmanager, namespace: monitoring}
  series:
    - 'alertmanager_config_hash{instance="a"} 1'
    - 'alertmanager_config_hash{instance="b"} 1 | 2'
  fires: [{severity: critical}]

- alert: AlertmanagerClusterDown
  minutes: 11
  labels: {job: alertmanager, namespace: monitoring}
  series:
    - 'up{instance="a"} 1'
    - 'up{instance="b"} 1 | 0'
  fires: [{severity: critical}]

- alert: AlertmanagerClusterCrashlooping
  minutes: 11
  labels: {job: alertmanager, namespace: monitoring}
  series:
    - 'process_start_time_seconds{instance="a"} 1'
    - 'process_start_time_seconds{instance="b"} 1 | +60'
  fires: [{severity: critical}]

- alert: ConfigReloaderSidecarErrors
  minutes: 16
  labels: {namespace: monitoring, pod: a}
  series:
    - 'reloader_last_reload_successful 1 | 0'
  fires: [{severity: warning}]

- alert: RingwoodMonitorsRejected
  minutes: 11
  labels: {job: ringwood}
  series:
    - 'ringwood_kubernetes_monitors{state="rejected"} 0 | 1'
  fires: [{severity: warning}]

- alert: RingwoodDiscoveryFailing
  minutes: 21
  labels: {job: ringwood}
  series:
    - 'prometheus_sd_refresh_failures_total 3'
    - 'prometheus_sd_kubernetes_failures_total 3'
    - 'prometheus_target_sync_failed_total 3 | +1'
  fires: [{severity: warning}]

- alert: RingwoodScrapeLimitHit
  minutes: 21
  labels: {job: ringwood}
  series:
    - 'prometheus_target_scrape_pool_exceeded_target_limit_total 3'
    - 'prometheus_target_scrape_pool_exceeded_label_limits_total 3'
    - 'prometheus_target_scrapes_exceeded_body_size_limit_total 3'
    - 'prometheus_target_scrapes_exceeded_sample_limit_total 3 | +1'
  fires: [{severity: warning}]

- alert: RingwoodSamplesRejected
  minutes: 21
  labels: {job: ringwood}
  series:
    - 'prometheus_target_scrapes_sample_duplicate_timestamp_total 3'
    - 'prometheus_target_scrapes_sample_out_of_order_total 3 | +1'
  fires: [{severity: warning}]

- alert: RingwoodRemoteWriteFailing
  minutes: 21
  labels: {job: ringwood, remote_name: cloud}
  series:
    - 'prometheus_remote_storage_samples_total +1000'
    - 'prometheus_remote_storage_samples_failed_total +5 | +20'
  fires: [{severity: critical}]

- alert: RingwoodRemoteWriteBehind
  minutes: 21
  labels: {job: ringwood, remote_name: cloud}
  series:
    - 'prometheus_remote_storage_queue_highest_timestamp_seconds +60'
    - 'prometheus_remote_storage_queue_highest_sent_timestamp_seconds +60 | 1'
  fires: [{severity: critical}]

- alert: RingwoodQueryLoadHigh
  minutes: 21
  labels: {job: ringwood, instance: a}
  series:
    - 'prometheus_engine_queries 15 | 17'
    - 'prometheus_engine_queries_concurrent_max 20'
  fires: [{severity: warning}]

- alert: RingwoodStoreFilling
  minutes: 66
  labels: {job: kubelet, namespace: monitoring, persistentvolumeclaim: data-ringwood-store-0}
  series:
    - 'kubelet_volume_stats_capacity_bytes 20000'
    - 'kubelet_volume_stats_available_bytes 2000 | 2000-1x70'
  fires:
    - {severity: warning}
    - {severity: critical}

# Twelve days are left, and six.
- alert: RingwoodStoreFilling
  minutes: 66
  labels: {job: kubelet, namespace: monitoring, persistentvolumeclaim: data-ringwood-store-0}
  series:
    - 'kubelet_volume_stats_capacity_bytes 20000'
    - 'kubelet_volume_stats_available_bytes 9000-0.5x70 | 9000-1x70'
  fires: [{severity: warning}]

# It vanished three days ago.
- alert: KubeStateMetricsDown
  step: 30
  minutes: 144
  scrapes_succeed: true
  labels: {job: kube-state-metrics}
  series:
    - 'up{job="kubelet"} 1'
    - 'up 1 | 1 1 stale'
  fires: [{severity: critical}]

# The whole cluster was retired three days ago.
- step: 30
  minutes: 144
  labels: {}
  series:
    - 'up{job="kubelet"} _ | 1 1 stale'
    - 'up{job="kube-state-metrics"} _ | 1 1 stale'
    - 'up{job="kube-scheduler"} _ | 1 1 stale'
  records:
    - 'cluster_job:up:last_success_timestamp_seconds _'
