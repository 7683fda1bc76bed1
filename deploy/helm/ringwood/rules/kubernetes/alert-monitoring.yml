# Alerts about targets, kube-state-metrics, Alertmanager and scraping. Their tests are in tests/e2e/chart/scenes/monitoring.yml.
groups:
  - name: general
    rules:
      - alert: TargetDown
        expr: 100 * avg by (cluster, job, namespace, service) (1 - up) > 10
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Over a tenth of the targets of a job do not respond.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}{{ $value | humanize }}% of the targets of job {{ $labels.job }} cannot be scraped."
          runbook: docs/kubernetes-runbooks/monitoring.md#targetdown
      - alert: InfoInhibitor
        expr: |
          group by (cluster, namespace) (ALERTS{severity="info"})
            unless
          group by (cluster, namespace) (ALERTS{severity=~"critical|warning", alertstate="firing"})
        labels: {severity: none}
        annotations:
          summary: A namespace has only alerts of the severity info.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}This alert mutes the info alerts of namespace {{ $labels.namespace }} until a more severe one fires there."
          runbook: docs/kubernetes-runbooks/monitoring.md#infoinhibitor

  # These two can't be evaluated for each cluster alone, and would keep other rules in their groups from that.
  - name: general.watchdog
    rules:
      - alert: Watchdog
        expr: vector(1)
        labels: {severity: none}
        annotations:
          summary: This alert always fires.
          description: "A receiver that stops getting this alert knows that no alert arrives."
          runbook: docs/kubernetes-runbooks/monitoring.md#watchdog

  - name: general.silence
    rules:
      # RingwoodRingSilent reports a ring that has no scrapers, is late or loses samples, and a ring that was removed needs no alert.
      # Series without `cluster` end when the cluster gets a name.
      # `on(cluster)` has no space, so that the chart adds no aggregation labels: the ring's series has those of another cluster.
      - alert: KubeClusterSilent
        expr: |
          group by (cluster) (
            cluster_job:up:last_success_timestamp_seconds{cluster!="", job=~"apiserver|kubelet|kube-state-metrics"}
          )
            unless on (cluster)
          up{job=~"apiserver|kubelet|kube-state-metrics"}
            unless on(cluster)
          label_replace(
            present_over_time(ringwood_ring_scrapers{job="ringwood", ring!=""}[1d])
              unless on (ring)
            (
              last_over_time(ringwood_ring_scrapers{job="ringwood", ring!=""}[5m]) > 0
                unless on (ring)
              ringwood_ring_lateness_seconds{job="ringwood"} > 60
                unless on (ring)
              ringwood_ring_losing_samples{job="ringwood"} == 1
            ),
            "cluster", "$1", "ring", "(.+)"
          )
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: A cluster sends no samples.
          description: "No samples arrive from cluster {{ $labels.cluster }}, so none of its other alerts can fire."
          runbook: docs/kubernetes-runbooks/monitoring.md#kubeclustersilent

  - name: kubeStateMetrics
    rules:
      - alert: KubeStateMetricsDown
        expr: |
          group by (cluster) (cluster_job:up:last_success_timestamp_seconds{job="kube-state-metrics"})
            and on (cluster)
          up{job=~"apiserver|kubelet|kube-state-metrics"}
            unless on (cluster)
          up{job="kube-state-metrics"} == 1
        for: 15m
        labels: {severity: critical, job: kube-state-metrics}
        annotations:
          summary: No kube-state-metrics of a cluster responds.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}Job kube-state-metrics has no target that responds, while the cluster still sends samples."
          runbook: docs/kubernetes-runbooks/monitoring.md#kubestatemetricsdown
      - alert: KubeStateMetricsListErrors
        expr: |
          sum by (cluster, job) (rate(kube_state_metrics_list_total{job="kube-state-metrics", result="error"}[5m]))
            /
          sum by (cluster, job) (rate(kube_state_metrics_list_total{job="kube-state-metrics"}[5m]))
            > 0.01
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: kube-state-metrics cannot list some objects.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}{{ $value | humanizePercentage }} of its list requests fail, so its metrics may be missing or old."
          runbook: docs/kubernetes-runbooks/monitoring.md#kubestatemetricslisterrors
      - alert: KubeStateMetricsWatchErrors
        expr: |
          sum by (cluster, job) (rate(kube_state_metrics_watch_total{job="kube-state-metrics", result="error"}[5m]))
            /
          sum by (cluster, job) (rate(kube_state_metrics_watch_total{job="kube-state-metrics"}[5m]))
            > 0.01
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: kube-state-metrics cannot watch some objects.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}{{ $value | humanizePercentage }} of its watch requests fail, so its metrics may be missing or old."
          runbook: docs/kubernetes-runbooks/monitoring.md#kubestatemetricswatcherrors
      - alert: KubeStateMetricsShardingMismatch
        expr: |
          max by (cluster, job) (last_over_time(kube_state_metrics_total_shards{job="kube-state-metrics"}[5m]))
            >
          min by (cluster, job) (last_over_time(kube_state_metrics_total_shards{job="kube-state-metrics"}[5m]))
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: The shards of kube-state-metrics disagree about their number.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}Only some pods expect {{ $value | humanize }} shards, so objects are reported twice or not at all."
          runbook: docs/kubernetes-runbooks/monitoring.md#kubestatemetricsshardingmismatch
      - alert: KubeStateMetricsShardsMissing
        expr: |
          max by (cluster, job) (last_over_time(kube_state_metrics_total_shards{job="kube-state-metrics"}[5m]))
            -
          count by (cluster, job) (
            count_values by (cluster, job) ("ordinal", last_over_time(kube_state_metrics_shard_ordinal{job="kube-state-metrics"}[5m]))
          )
            > 0
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: Shards of kube-state-metrics are missing.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}The objects of {{ $value | humanize }} shards are not reported."
          runbook: docs/kubernetes-runbooks/monitoring.md#kubestatemetricsshardsmissing

  - name: alertmanager
    rules:
      - alert: AlertmanagerFailedReload
        expr: last_over_time(alertmanager_config_last_reload_successful{job=~".*alertmanager"}[5m]) < 1
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: An Alertmanager cannot load its configuration.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}{{ $labels.namespace }}/{{ $labels.pod }} runs with its previous configuration."
          runbook: docs/kubernetes-runbooks/monitoring.md#alertmanagerfailedreload
      - alert: AlertmanagerMembersInconsistent
        expr: |
          last_over_time(alertmanager_cluster_members{job=~".*alertmanager"}[5m])
            < on (cluster, job, namespace, service) group_left ()
          count by (cluster, job, namespace, service) (
            group by (cluster, job, namespace, service, instance) (last_over_time(alertmanager_cluster_members{job=~".*alertmanager"}[5m]))
          )
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: An Alertmanager does not know all its peers.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}{{ $labels.namespace }}/{{ $labels.pod }} knows only {{ $value | humanize }} members."
          runbook: docs/kubernetes-runbooks/monitoring.md#alertmanagermembersinconsistent
      - alert: AlertmanagerClusterFailedPeers
        expr: last_over_time(alertmanager_cluster_failed_peers{job=~".*alertmanager"}[5m]) >= 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: An Alertmanager cannot reach a former peer.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}{{ $labels.namespace }}/{{ $labels.pod }} has {{ $value | humanize }} failed peers."
          runbook: docs/kubernetes-runbooks/monitoring.md#alertmanagerclusterfailedpeers
      - alert: AlertmanagerFailedToSendAlerts
        expr: |
          rate(alertmanager_notifications_failed_total{job=~".*alertmanager"}[15m])
            / ignoring (reason) group_left ()
          (rate(alertmanager_notifications_total{job=~".*alertmanager"}[15m]) > 0)
            > 0.01
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: An Alertmanager fails to send notifications.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}{{ $value | humanizePercentage }} of the notifications of {{ $labels.namespace }}/{{ $labels.pod }} to {{ $labels.integration }} fail."
          runbook: docs/kubernetes-runbooks/monitoring.md#alertmanagerfailedtosendalerts
      - alert: AlertmanagerClusterFailedToSendAlerts
        expr: |
          min by (cluster, job, namespace, service, integration) (
            sum by (cluster, job, namespace, service, pod, instance, integration) (
              rate(alertmanager_notifications_failed_total{job=~".*alertmanager"}[15m])
            )
              /
            (sum by (cluster, job, namespace, service, pod, instance, integration) (
              rate(alertmanager_notifications_total{job=~".*alertmanager"}[15m])
            ) > 0)
          ) > 0.01
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: All Alertmanagers fail to send notifications.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}At least {{ $value | humanizePercentage }} of the notifications to {{ $labels.integration }} fail on each Alertmanager that sends any."
          runbook: docs/kubernetes-runbooks/monitoring.md#alertmanagerclusterfailedtosendalerts
      - alert: AlertmanagerConfigInconsistent
        expr: |
          max by (cluster, job, namespace, service) (last_over_time(alertmanager_config_hash{job=~".*alertmanager"}[5m]))
            !=
          min by (cluster, job, namespace, service) (last_over_time(alertmanager_config_hash{job=~".*alertmanager"}[5m]))
        for: 20m
        labels: {severity: critical}
        annotations:
          summary: Alertmanagers have different configurations.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}The Alertmanagers in {{ $labels.namespace }} may route the same alert differently."
          runbook: docs/kubernetes-runbooks/monitoring.md#alertmanagerconfiginconsistent
      - alert: AlertmanagerClusterDown
        expr: |
          avg by (cluster, job, namespace, service) (
            avg_over_time(up{job=~".*alertmanager", container!="config-reloader"}[5m]) < bool 0.5
              and
            up{job=~".*alertmanager"}
          ) >= 0.5
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: At least half of the Alertmanagers are down.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}{{ $value | humanizePercentage }} of the Alertmanagers in {{ $labels.namespace }} do not respond."
          runbook: docs/kubernetes-runbooks/monitoring.md#alertmanagerclusterdown
      - alert: AlertmanagerClusterCrashlooping
        expr: |
          avg by (cluster, job, namespace, service) (
            changes(process_start_time_seconds{job=~".*alertmanager", container!="config-reloader"}[10m]) > bool 4
          ) >= 0.5
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: At least half of the Alertmanagers keep restarting.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}{{ $value | humanizePercentage }} of the Alertmanagers in {{ $labels.namespace }} restarted five times or more in ten minutes."
          runbook: docs/kubernetes-runbooks/monitoring.md#alertmanagerclustercrashlooping

  - name: configReloaders
    rules:
      - alert: ConfigReloaderSidecarErrors
        expr: last_over_time(reloader_last_reload_successful[5m]) < 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: A sidecar of prometheus-operator cannot reload its process.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}Changes of the configuration do not reach pod {{ $labels.namespace }}/{{ $labels.pod }}."
          runbook: docs/kubernetes-runbooks/monitoring.md#configreloadersidecarerrors

  - name: prometheusOperator
    rules:
      - alert: RingwoodMonitorsRejected
        expr: max by (cluster, job) (last_over_time(ringwood_kubernetes_monitors{job="ringwood", state="rejected"}[5m])) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Some monitors are invalid.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}The targets of {{ $value | humanize }} monitors are not scraped."
          runbook: docs/kubernetes-runbooks/monitoring.md#ringwoodmonitorsrejected

  - name: prometheus
    rules:
      - alert: RingwoodDiscoveryFailing
        expr: |
          group by (cluster, job) (
            increase(prometheus_sd_refresh_failures_total{job="ringwood"}[10m]) > 0
              or
            increase(prometheus_sd_kubernetes_failures_total{job="ringwood"}[10m]) > 0
              or
            increase(prometheus_target_sync_failed_total{job="ringwood"}[10m]) > 0
          )
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: Service discovery keeps failing.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}Scrapers cannot refresh their targets, or discover invalid ones."
          runbook: docs/kubernetes-runbooks/monitoring.md#ringwooddiscoveryfailing
      - alert: RingwoodScrapeLimitHit
        expr: |
          group by (cluster, job) (
            increase(prometheus_target_scrape_pool_exceeded_target_limit_total{job="ringwood"}[10m]) > 0
              or
            increase(prometheus_target_scrape_pool_exceeded_label_limits_total{job="ringwood"}[10m]) > 0
              or
            increase(prometheus_target_scrapes_exceeded_body_size_limit_total{job="ringwood"}[10m]) > 0
              or
            increase(prometheus_target_scrapes_exceeded_sample_limit_total{job="ringwood"}[10m]) > 0
              or
            increase(ringwood_target_scrapes_exceeded_memory_limit_total{job="ringwood"}[10m]) > 0
          )
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: Scrapes fail because of a limit.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}Some targets exceed a limit of samples, labels, targets, body size or memory."
          runbook: docs/kubernetes-runbooks/monitoring.md#ringwoodscrapelimithit
      - alert: RingwoodSamplesRejected
        expr: |
          group by (cluster, job) (
            increase(prometheus_target_scrapes_sample_duplicate_timestamp_total{job="ringwood"}[10m]) > 0
              or
            increase(prometheus_target_scrapes_sample_out_of_order_total{job="ringwood"}[10m]) > 0
          )
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: Scraped samples are rejected for their timestamps.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}Some samples repeat a timestamp, or are older than the newest one of their series."
          runbook: docs/kubernetes-runbooks/monitoring.md#ringwoodsamplesrejected
      - alert: RingwoodRemoteWriteFailing
        expr: |
          sum by (cluster, job, remote_name) (rate(prometheus_remote_storage_samples_failed_total{job="ringwood"}[5m]))
            /
          sum by (cluster, job, remote_name) (rate(prometheus_remote_storage_samples_total{job="ringwood"}[5m]))
            > 0.01
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: A remote write endpoint refuses samples.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}{{ $labels.remote_name }} refuses {{ $value | humanizePercentage }} of the samples."
          runbook: docs/kubernetes-runbooks/monitoring.md#ringwoodremotewritefailing
      - alert: RingwoodRemoteWriteBehind
        expr: |
          max by (cluster, job, remote_name) (
            last_over_time(prometheus_remote_storage_queue_highest_timestamp_seconds{job="ringwood"}[5m])
              -
            last_over_time(prometheus_remote_storage_queue_highest_sent_timestamp_seconds{job="ringwood"}[5m])
          ) > 120
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: Remote write is over two minutes behind.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}{{ $labels.remote_name }} lacks the samples of the last {{ $value | humanizeDuration }}."
          runbook: docs/kubernetes-runbooks/monitoring.md#ringwoodremotewritebehind
      - alert: RingwoodQueryLoadHigh
        expr: |
          avg_over_time(prometheus_engine_queries{job="ringwood"}[5m])
            /
          last_over_time(prometheus_engine_queries_concurrent_max{job="ringwood"}[5m])
            > 0.8
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: A querier is near its limit of concurrent queries.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}{{ $labels.instance }} runs {{ $value | humanizePercentage }} of the queries that it may run at once."
          runbook: docs/kubernetes-runbooks/monitoring.md#ringwoodqueryloadhigh

  - name: prometheus.store
    rules:
      # The chart inserts the name of the claim. Blocks arrive in steps and are merged daily, so the trend is that of two days.
      - alert: RingwoodStoreFilling
        expr: |
          min by (cluster, job, namespace, persistentvolumeclaim) (
            last_over_time(kubelet_volume_stats_available_bytes{job="kubelet", persistentvolumeclaim="data-ringwood-store-0"}[5m])
              /
            last_over_time(kubelet_volume_stats_capacity_bytes{job="kubelet", persistentvolumeclaim="data-ringwood-store-0"}[5m]) < 0.7
              and
            predict_linear(kubelet_volume_stats_available_bytes{job="kubelet", persistentvolumeclaim="data-ringwood-store-0"}[2d], 7 * 86400)
              <
            0.05 * last_over_time(kubelet_volume_stats_capacity_bytes{job="kubelet", persistentvolumeclaim="data-ringwood-store-0"}[5m])
          )
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: The volume with Ringwood's history is filling up.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}Claim {{ $labels.namespace }}/{{ $labels.persistentvolumeclaim }} has {{ $value | humanizePercentage }} of its space left, and is full within days at this rate."
          runbook: docs/kubernetes-runbooks/monitoring.md#ringwoodstorefilling
      - alert: RingwoodStoreFilling
        expr: |
          min by (cluster, job, namespace, persistentvolumeclaim) (
            last_over_time(kubelet_volume_stats_available_bytes{job="kubelet", persistentvolumeclaim="data-ringwood-store-0"}[5m])
              /
            last_over_time(kubelet_volume_stats_capacity_bytes{job="kubelet", persistentvolumeclaim="data-ringwood-store-0"}[5m]) < 0.3
              and
            predict_linear(kubelet_volume_stats_available_bytes{job="kubelet", persistentvolumeclaim="data-ringwood-store-0"}[2d], 2 * 86400)
              <
            0.02 * last_over_time(kubelet_volume_stats_capacity_bytes{job="kubelet", persistentvolumeclaim="data-ringwood-store-0"}[5m])
          )
        for: 1h
        labels: {severity: critical}
        annotations:
          summary: The volume with Ringwood's history is filling up.
          description: "{{ with $labels.cluster }}Cluster {{ . }}: {{ end }}Claim {{ $labels.namespace }}/{{ $labels.persistentvolumeclaim }} has {{ $value | humanizePercentage }} of its space left, and is full within days at this rate."
          runbook: docs/kubernetes-runbooks/monitoring.md#ringwoodstorefilling
