# Rules about Ringwood itself. They expect each process to be scraped as job="ringwood"; each alert has a page in docs/runbooks.
groups:
  - name: ringwood
    rules:
      - alert: RingwoodDown
        expr: up{job="ringwood"} == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not respond."
          runbook: docs/runbooks/RingwoodDown.md
          runbook_url: "{{ $externalURL }}/docs/runbooks/RingwoodDown.md"
      - alert: RingwoodShardWithoutLeader
        expr: max by (instance) (ringwood_ingester_leaderless_shards{job="ringwood"}) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} shards on {{ $labels.instance }} have no leader: scrapers buffer their samples, unless only this ingester is cut off."
          runbook: docs/runbooks/RingwoodShardWithoutLeader.md
          runbook_url: "{{ $externalURL }}/docs/runbooks/RingwoodShardWithoutLeader.md"
      - alert: RingwoodFollowerLagging
        expr: max by (instance) (ringwood_ingester_follower_lag_entries{job="ringwood"}) > 2000
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A follower of a shard led by {{ $labels.instance }} lags by {{ $value }} entries."
          runbook: docs/runbooks/RingwoodFollowerLagging.md
          runbook_url: "{{ $externalURL }}/docs/runbooks/RingwoodFollowerLagging.md"
      - alert: RingwoodReplicaDamaged
        expr: max by (instance) (ringwood_ingester_damaged_shards{job="ringwood"}) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "The replicas of {{ $value }} shards on {{ $labels.instance }} are damaged, and were not rebuilt yet."
          runbook: docs/runbooks/RingwoodReplicaDamaged.md
          runbook_url: "{{ $externalURL }}/docs/runbooks/RingwoodReplicaDamaged.md"
      - alert: RingwoodBucketFailing
        expr: |
          sum by (instance) (increase(ringwood_ingester_ship_failures_total{job="ringwood"}[15m])) > 0
            and
          max by (instance) (ringwood_ingester_unshipped_cuts{job="ringwood"}) > 0
            or
          max by (instance) (ringwood_ownership_heartbeat_refused{job="ringwood"}) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot write blocks or heartbeats to the bucket. No data are lost as long as its disk has space."
          runbook: docs/runbooks/RingwoodBucketFailing.md
          runbook_url: "{{ $externalURL }}/docs/runbooks/RingwoodBucketFailing.md"
      - alert: RingwoodShippingStuck
        expr: |
          max by (instance) (ringwood_ingester_unshipped_cuts{job="ringwood"}) > 0
            unless
          sum by (instance) (increase(ringwood_ingester_shipped_blocks_total{job="ringwood"}[1h])) > 0
        for: 4h
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has not shipped any of its waiting cuts for hours."
          runbook: docs/runbooks/RingwoodShippingStuck.md
          runbook_url: "{{ $externalURL }}/docs/runbooks/RingwoodShippingStuck.md"
      # The gauges of compaction are 0 for a while after an election in meta, and while a job waits to be repeated.
      - alert: RingwoodCompactionStuck
        expr: |
          max(max_over_time(ringwood_compaction_planned_jobs{job="ringwood"}[15m])) > 0
            unless
          sum(increase(ringwood_compaction_completed_jobs_total{job="ringwood"}[1h])) > 0
        for: 3h
        labels: {severity: warning}
        annotations:
          summary: "Compaction has not completed any of its jobs for hours: queries over long ranges get slower."
          runbook: docs/runbooks/RingwoodCompactionStuck.md
          runbook_url: "{{ $externalURL }}/docs/runbooks/RingwoodCompactionStuck.md"
      - alert: RingwoodCompactionFailing
        expr: sum(increase(ringwood_compaction_failed_jobs_total{job="ringwood"}[30m])) > 0
        for: 2h
        labels: {severity: warning}
        annotations:
          summary: "Jobs of compaction keep failing. No data are lost, but their blocks are not merged."
          runbook: docs/runbooks/RingwoodCompactionFailing.md
          runbook_url: "{{ $externalURL }}/docs/runbooks/RingwoodCompactionFailing.md"
      - alert: RingwoodBucketNotOwned
        expr: max(ringwood_ownership_read_only{job="ringwood"}) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "The cluster does not own its data in the bucket: it ships, merges and deletes nothing."
          runbook: docs/runbooks/RingwoodBucketNotOwned.md
          runbook_url: "{{ $externalURL }}/docs/runbooks/RingwoodBucketNotOwned.md"
      - alert: RingwoodAbandonedHistory
        expr: max(ringwood_ownership_abandoned_clusters{job="ringwood"}) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The bucket has the history of another cluster that does not run. Queries do not read it."
          runbook: docs/runbooks/RingwoodAbandonedHistory.md
          runbook_url: "{{ $externalURL }}/docs/runbooks/RingwoodAbandonedHistory.md"
      - alert: RingwoodBucketsDiffer
        expr: max(ringwood_ownership_other_bucket_processes{job="ringwood"}) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "Some processes have another bucket than the cluster."
          runbook: docs/runbooks/RingwoodBucketsDiffer.md
          runbook_url: "{{ $externalURL }}/docs/runbooks/RingwoodBucketsDiffer.md"
      - alert: RingwoodSettingsDiffer
        expr: max(ringwood_ownership_other_settings_processes{job="ringwood"}) > 0
        for: 60m
        labels: {severity: warning}
        annotations:
          summary: "Some processes have a setting that is not the one in effect."
          runbook: docs/runbooks/RingwoodSettingsDiffer.md
          runbook_url: "{{ $externalURL }}/docs/runbooks/RingwoodSettingsDiffer.md"
      - alert: RingwoodCompactionInputDamaged
        expr: max(max_over_time(ringwood_compaction_damaged_inputs{job="ringwood"}[30m])) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} blocks or runs in the bucket are damaged or missing."
          runbook: docs/runbooks/RingwoodCompactionInputDamaged.md
          runbook_url: "{{ $externalURL }}/docs/runbooks/RingwoodCompactionInputDamaged.md"
      - alert: RingwoodDeletionFailing
        expr: sum(increase(ringwood_retention_failures_total{job="ringwood"}[30m])) > 0
        for: 2h
        labels: {severity: warning}
        annotations:
          summary: "Blocks that are merged or beyond the retention cannot be deleted: the bucket grows."
          runbook: docs/runbooks/RingwoodDeletionFailing.md
          runbook_url: "{{ $externalURL }}/docs/runbooks/RingwoodDeletionFailing.md"
      - alert: RingwoodRetentionNeedsConfirmation
        expr: max(ringwood_retention_needs_confirmation{job="ringwood"}) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Retention waits for `ringwood ctl retention confirm`: the bucket grows."
          runbook: docs/runbooks/RingwoodRetentionNeedsConfirmation.md
          runbook_url: "{{ $externalURL }}/docs/runbooks/RingwoodRetentionNeedsConfirmation.md"
      - alert: RingwoodHistoryNearLimit
        expr: max(ringwood_retention_default_limit_near{job="ringwood"}) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The history is close to 80 % of the bucket's volume, at which its oldest days are removed."
          runbook: docs/runbooks/RingwoodHistoryNearLimit.md
          runbook_url: "{{ $externalURL }}/docs/runbooks/RingwoodHistoryNearLimit.md"
      - alert: RingwoodDiskFilling
        expr: |
          ringwood_ingester_disk_bytes{job="ringwood"} / (ringwood_ingester_disk_limit_bytes{job="ringwood"} > 0) > 0.9
            or
          ringwood_ingester_filesystem_free_bytes{job="ringwood"} / ringwood_ingester_filesystem_size_bytes{job="ringwood"} < 0.1
            and
          ringwood_ingester_filesystem_free_bytes{job="ringwood"} < 2 * 1024 ^ 3
            or
          predict_linear(ringwood_ingester_filesystem_free_bytes{job="ringwood"}[6h], 24 * 3600) < 0
            and
          ringwood_ingester_filesystem_free_bytes{job="ringwood"} / ringwood_ingester_filesystem_size_bytes{job="ringwood"} < 0.3
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.instance }} is filling up."
          runbook: docs/runbooks/RingwoodDiskFilling.md
          runbook_url: "{{ $externalURL }}/docs/runbooks/RingwoodDiskFilling.md"
      - alert: RingwoodMemoryBudgetReached
        expr: |
          ringwood_ingester_head_memory_bytes{job="ringwood"} / ringwood_ingester_head_memory_limit_bytes{job="ringwood"} > 0.9
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The heads of {{ $labels.instance }} use {{ $value | humanizePercentage }} of their memory limit; at 100 % new series are rejected."
          runbook: docs/runbooks/RingwoodMemoryBudgetReached.md
          runbook_url: "{{ $externalURL }}/docs/runbooks/RingwoodMemoryBudgetReached.md"
      - alert: RingwoodSharedStateFilling
        expr: max by (space) (ringwood_shared_state_usage_ratio{job="ringwood"}) > 0.8
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The shared state {{ $labels.space }} uses {{ $value | humanizePercentage }} of a limit; at 100 % it can't grow."
          runbook: docs/runbooks/RingwoodSharedStateFilling.md
          runbook_url: "{{ $externalURL }}/docs/runbooks/RingwoodSharedStateFilling.md"
      - alert: RingwoodSeriesExploding
        # Ingesters may describe one explosion differently, and a rule that records its series is a second culprit. So a site has one
        # alert, for the culprit with the most refusals in the last hour, which changes less often than the present maximum.
        # The last operand drops a culprit without a site while its tenant has one with a site.
        # An ingester reports a refused series until its sender would have offered it again, which also bridges a change of leader.
        expr: |
          sum by (tenant, site, culprit_job, metric, label) (ringwood_ingester_culprit_refused_series{job="ringwood"})
            and
          topk by (tenant, site) (
            1,
            sum by (tenant, site, culprit_job, metric, label) (sum_over_time(ringwood_ingester_culprit_refused_series{job="ringwood"}[1h]))
              and on (tenant, site, culprit_job, metric, label)
            ringwood_ingester_culprit_refused_series{job="ringwood"} > 0
          )
            unless on (tenant, site)
          max by (tenant) (ringwood_ingester_culprit_refused_series{job="ringwood", site!=""}) > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: >-
            {{ with $labels.metric }}The metric {{ . }}{{ else }}A group of metrics{{ end }}
            {{- with $labels.culprit_job }} of job {{ . }}{{ end }}
            {{- with $labels.site }} at site {{ . }}{{ end }}
            {{- if ne $labels.tenant "anonymous" }} in tenant {{ $labels.tenant }}{{ end }} fills the heads
            {{- if eq $labels.label "__name__" }}, with ever new names
            {{- else }}{{ with $labels.label }}, with new values of the label {{ . }}{{ end }}{{ end }}:
            about {{ $value | humanize }} new series are being refused.
          runbook: docs/runbooks/RingwoodSeriesExploding.md
          runbook_url: "{{ $externalURL }}/docs/runbooks/RingwoodSeriesExploding.md"
      - alert: RingwoodSeriesRefused
        # The gauge of the ingesters has the scraped, pushed and recorded series of no culprit. It forgets a single refusal after a
        # minute, or after four scrape intervals.
        # The counter of the scrapers also covers other causes and earlier releases, but includes the series of culprits. So it is
        # ignored during an explosion, unless an ingester refuses all new series for its disk, its memory or its full heads.
        # Full heads may refuse the series of the gauge itself, so they are recognized by their size, with 600 bytes for a series.
        expr: |
          sum by (cluster) (label_replace(ringwood_ingester_refused_series{job="ringwood"}, "cluster", "$1", "site", "(.+)")) > 0
            or
          (
            sum by (cluster) (increase(ringwood_target_scrapes_refused_series_total{job="ringwood"}[5m])) > 0
              unless on ()
            (
              max_over_time(ringwood_ingester_culprit_refused_series{job="ringwood"}[5m]) > 0
                unless on ()
              (
                ringwood_ingester_disk_bytes{job="ringwood"} > (ringwood_ingester_disk_limit_bytes{job="ringwood"} > 0)
                  or
                ringwood_memory_used_bytes{job="ringwood"} / ringwood_memory_limit_bytes{job="ringwood"} > 0.9
                  and
                ringwood_ingester_series{job="ringwood"}
                  or
                600 * ringwood_ingester_series{job="ringwood"} / ringwood_ingester_head_memory_limit_bytes{job="ringwood"} > 0.99
                  or
                sum without (structure) (ringwood_ingester_head_structure_bytes{job="ringwood"})
                  / ringwood_ingester_head_memory_limit_bytes{job="ringwood"} > 0.99
              )
            )
          )
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value | humanize }} new series were rejected in five minutes."
          runbook: docs/runbooks/RingwoodSeriesRefused.md
          runbook_url: "{{ $externalURL }}/docs/runbooks/RingwoodSeriesRefused.md"
      - alert: RingwoodPushesRefused
        expr: |
          sum by (protocol) (rate(ringwood_api_rejected_samples_total{job="ringwood"}[5m]))
            > sum by (protocol) (rate(ringwood_api_received_samples_total{job="ringwood"}[5m])) / 100
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "More than 1 % of the samples that are pushed by {{ $labels.protocol }} are rejected."
          runbook: docs/runbooks/RingwoodPushesRefused.md
          runbook_url: "{{ $externalURL }}/docs/runbooks/RingwoodPushesRefused.md"
      - alert: RingwoodPushesUnauthorized
        expr: |
          sum by (handler) (
            rate(ringwood_api_requests_total{job="ringwood", code=~"401|403", handler=~".*/(write|push|v1/metrics)|/metrics/.*"}[5m])
          ) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Pushes to {{ $labels.handler }} are refused for their credentials."
          runbook: docs/runbooks/RingwoodPushesUnauthorized.md
          runbook_url: "{{ $externalURL }}/docs/runbooks/RingwoodPushesUnauthorized.md"
      - alert: RingwoodRemoteWriteFailing
        expr: |
          sum by (remote_name) (rate(ringwood_remote_storage_samples_failed_total{job="ringwood"}[5m])) > 0
            or
          sum by (remote_name) (rate(ringwood_remote_storage_samples_retried_total{job="ringwood"}[5m])) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The remote_write endpoint {{ $labels.remote_name }} does not accept samples."
          runbook: docs/runbooks/RingwoodRemoteWriteFailing.md
          runbook_url: "{{ $externalURL }}/docs/runbooks/RingwoodRemoteWriteFailing.md"
      - alert: RingwoodTenantNearLimit
        expr: |
          sum by (tenant, limit, selector) (ringwood_tenant_limited_series{job="ringwood"})
            / max by (tenant, limit, selector) (ringwood_tenant_series_limit{job="ringwood"}) >= 0.8
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: >-
            Tenant {{ $labels.tenant }} uses {{ $value | humanizePercentage }} of its limit {{ $labels.limit }}{{ with $labels.selector }} for {{ . }}{{ end }}.
            {{- with printf "topk(1, sum by (metric, label) (ringwood_tenant_growing_series{tenant=%q}))" $labels.tenant | query }}
            The metric {{ . | first | label "metric" }} grew most, in its label {{ . | first | label "label" }}.{{ end }}
          runbook: docs/runbooks/RingwoodTenantNearLimit.md
          runbook_url: "{{ $externalURL }}/docs/runbooks/RingwoodTenantNearLimit.md"
      - alert: RingwoodTenantLimitReached
        expr: sum by (tenant, limit) (increase(ringwood_tenant_refused_series_total{job="ringwood"}[10m])) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "The limit {{ $labels.limit }} refuses new series of tenant {{ $labels.tenant }}."
          runbook: docs/runbooks/RingwoodTenantLimitReached.md
          runbook_url: "{{ $externalURL }}/docs/runbooks/RingwoodTenantLimitReached.md"
      - alert: RingwoodTenantRateLimited
        expr: |
          sum by (tenant) (increase(ringwood_tenant_rate_limited_pushes_total{job="ringwood"}[2m])) > 0
            or
          sum by (tenant) (ringwood_tenant_delayed_samples{job="ringwood"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The limit ingestion_rate delays the samples of tenant {{ $labels.tenant }}."
          runbook: docs/runbooks/RingwoodTenantRateLimited.md
          runbook_url: "{{ $externalURL }}/docs/runbooks/RingwoodTenantRateLimited.md"
      - alert: RingwoodTenantsFileInvalid
        expr: ringwood_tenants_file_valid{job="ringwood"} == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} can't read the settings of tenants; the previous ones stay active."
          runbook: docs/runbooks/RingwoodTenantsFileInvalid.md
          runbook_url: "{{ $externalURL }}/docs/runbooks/RingwoodTenantsFileInvalid.md"
      - alert: RingwoodCertificateExpiring
        expr: (ringwood_cluster_certificate_expiry_timestamp_seconds{job="ringwood"} > 0) - time() < 14 * 86400 or (ringwood_web_certificate_expiry_timestamp_seconds{job="ringwood"} > 0) - time() < 14 * 86400
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A certificate of {{ $labels.instance }}, or its authority, expires within 14 days."
          runbook: docs/runbooks/RingwoodCertificateExpiring.md
          runbook_url: "{{ $externalURL }}/docs/runbooks/RingwoodCertificateExpiring.md"
      - alert: RingwoodTlsFilesInvalid
        expr: ringwood_cluster_tls_files_invalid{job="ringwood"} > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} can't use its files for cluster TLS; the previous ones stay active."
          runbook: docs/runbooks/RingwoodTlsFilesInvalid.md
          runbook_url: "{{ $externalURL }}/docs/runbooks/RingwoodTlsFilesInvalid.md"
      - alert: RingwoodMemoryShort
        expr: ringwood_memory_used_bytes{job="ringwood"} / ringwood_memory_limit_bytes{job="ringwood"} > 0.8
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} uses more than 80 % of its memory."
          runbook: docs/runbooks/RingwoodMemoryShort.md
          runbook_url: "{{ $externalURL }}/docs/runbooks/RingwoodMemoryShort.md"
      - alert: RingwoodRuleGroupsPaused
        expr: ringwood_rule_groups_paused{job="ringwood"} > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not evaluate some rule groups, because their owner was removed."
          runbook: docs/runbooks/RingwoodRuleGroupsPaused.md
          runbook_url: "{{ $externalURL }}/docs/runbooks/RingwoodRuleGroupsPaused.md"
      - alert: RingwoodScrapeBufferFilling
        expr: |
          ringwood_distributor_buffer_bytes{job="ringwood"} / ringwood_distributor_buffer_capacity_bytes{job="ringwood"} > 0.8
          or ringwood_scraper_disk_buffer_bytes{job="ringwood"} / ringwood_scraper_disk_buffer_capacity_bytes{job="ringwood"} > 0.8
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The scrape buffer of {{ $labels.instance }} is {{ $value | humanizePercentage }} full; at 100 % the oldest scrapes are dropped."
          runbook: docs/runbooks/RingwoodScrapeBufferFilling.md
          runbook_url: "{{ $externalURL }}/docs/runbooks/RingwoodScrapeBufferFilling.md"
      - alert: RingwoodScrapesMissed
        expr: sum by (cluster, instance) (rate(ringwood_scraper_missed_scrapes_total{job="ringwood"}[5m])) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} misses scrapes because previous ones take too long."
          runbook: docs/runbooks/RingwoodScrapesMissed.md
          runbook_url: "{{ $externalURL }}/docs/runbooks/RingwoodScrapesMissed.md"
      - alert: RingwoodScraperLeaseLost
        expr: ringwood_scraper_lease_held{job="ringwood"} == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} holds no scraper lease: it has lost meta, or its clock is wrong."
          runbook: docs/runbooks/RingwoodScraperLeaseLost.md
          runbook_url: "{{ $externalURL }}/docs/runbooks/RingwoodScraperLeaseLost.md"
      - alert: RingwoodRingSilent
        # The second operand bridges a failed scrape of the only ingester.
        # A ring with scrapers is silent if its lateness grows with the clock. That of a slow ring grows less.
        # The value is 0 without scrapers, 1 for lost samples, and otherwise the lateness.
        expr: |
          (
            max by (ring) (ringwood_ring_scrapers{job="ringwood", ring!=""})
              or
            max by (ring) (last_over_time(ringwood_ring_scrapers{job="ringwood", ring!=""}[2m30s]))
          ) == 0
            or
          (
            max by (ring) (last_over_time(ringwood_ring_lateness_seconds{job="ringwood"}[2m30s])) > 60
              unless
            max by (ring) (deriv(ringwood_ring_lateness_seconds{job="ringwood"}[2m30s])) < 0.9
          )
            or
          max by (ring) (last_over_time(ringwood_ring_losing_samples{job="ringwood"}[2m30s])) == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: >-
            Ring {{ $labels.ring }}
            {{ if eq $value 1.0 }}has contact, but loses samples: `ringwood ctl doctor` says why, and since when
            {{- else if $value }}has contact, but its samples have not arrived for {{ $value | humanizeDuration }}
            {{- else }}has no scraper in contact: its samples do not arrive{{ end }}.
          runbook: docs/runbooks/RingwoodRingSilent.md
          runbook_url: "{{ $externalURL }}/docs/runbooks/RingwoodRingSilent.md"
      - alert: RingwoodRingFallsBehind
        expr: 8 * max by (ring) (last_over_time(ringwood_ring_needed_bytes_per_second{job="ringwood"}[2m30s]))
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: >-
            Ring {{ $labels.ring }} falls behind: it needs {{ $value | humanize }}bit/s
            {{- with printf "8 * max(last_over_time(ringwood_ring_delivered_bytes_per_second{ring=%q}[2m30s]))" $labels.ring | query }}
            and delivers {{ . | first | value | humanize }}bit/s{{ end }}.
          runbook: docs/runbooks/RingwoodRingFallsBehind.md
          runbook_url: "{{ $externalURL }}/docs/runbooks/RingwoodRingFallsBehind.md"
      - alert: RingwoodRenewalOverdue
        expr: max by (ring) (last_over_time(ringwood_ring_renewal_overdue{job="ringwood"}[2m30s])) > 0
        for: 90m
        labels: {severity: warning}
        annotations:
          summary: "Ring {{ $labels.ring }} does not renew its certificate: its samples stop when that expires."
          runbook: docs/runbooks/RingwoodRenewalOverdue.md
          runbook_url: "{{ $externalURL }}/docs/runbooks/RingwoodRenewalOverdue.md"
      - alert: RingwoodTargetsDiffer
        # The leases of a ring also cover scrapers whose own metrics are not scraped.
        expr: |
          sum by (cluster, instance) (ringwood_scraper_stand_in_targets{job="ringwood"}) > 0
            or
          max by (ring) (last_over_time(ringwood_ring_scrapers_differ{job="ringwood"}[2m30s])) > 0
            unless on (ring)
          label_replace(ringwood_scraper_stand_in_targets{job="ringwood"} > 0, "ring", "$1", "cluster", "(.+)")
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ if $labels.ring }}The scrapers of ring {{ $labels.ring }} have different targets or the same name: a copy of the site may be running
            {{- else }}{{ $labels.instance }} scrapes {{ $value }} targets in place of their owners, which have not discovered them{{ end }}.
          runbook: docs/runbooks/RingwoodTargetsDiffer.md
          runbook_url: "{{ $externalURL }}/docs/runbooks/RingwoodTargetsDiffer.md"
      - alert: RingwoodClockSkew
        expr: |
          abs(ringwood_ingester_clock_offset_seconds{job="ringwood"}) > 2
            or
          abs(ringwood_scraper_clock_offset_seconds{job="ringwood"}) > 2
            or
          abs(ringwood_clock_offset_seconds{job="ringwood"}) > 2
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The clock of {{ $labels.instance }} differs from the cluster's time by {{ $value | humanizeDuration }}."
          runbook: docs/runbooks/RingwoodClockSkew.md
          runbook_url: "{{ $externalURL }}/docs/runbooks/RingwoodClockSkew.md"
      - alert: RingwoodReadsFailing
        expr: |
          sum by (instance) (increase(ringwood_querier_shard_failures_total{job="ringwood"}[5m])) > 0
            or
          sum by (instance) (ringwood_querier_failing_probes{job="ringwood"}) > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot read some shards or the bucket: queries fail."
          runbook: docs/runbooks/RingwoodReadsFailing.md
          runbook_url: "{{ $externalURL }}/docs/runbooks/RingwoodReadsFailing.md"
      - alert: RingwoodLogSlow
        expr: |
          histogram_quantile(0.99, sum by (instance, le) (rate(ringwood_raftlog_sync_duration_seconds_bucket{job="ringwood"}[5m]))) > 0.5
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The 99th percentile of log syncs on {{ $labels.instance }} is {{ $value | humanizeDuration }}; leaders that cannot write lose their leadership."
          runbook: docs/runbooks/RingwoodLogSlow.md
          runbook_url: "{{ $externalURL }}/docs/runbooks/RingwoodLogSlow.md"
      - alert: RingwoodConfigReloadFailed
        expr: ringwood_config_last_reload_successful{job="ringwood"} == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} failed to reload its configuration and keeps the old one."
          runbook: docs/runbooks/RingwoodConfigReloadFailed.md
          runbook_url: "{{ $externalURL }}/docs/runbooks/RingwoodConfigReloadFailed.md"
      - alert: RingwoodRulesFailing
        expr: sum by (rule_group) (increase(ringwood_rule_evaluation_failures_total{job="ringwood"}[5m])) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Evaluations of rules in {{ $labels.rule_group }} fail."
          runbook: docs/runbooks/RingwoodRulesFailing.md
          runbook_url: "{{ $externalURL }}/docs/runbooks/RingwoodRulesFailing.md"
      - alert: RingwoodRulesMissed
        expr: sum by (rule_group) (increase(ringwood_rule_group_iterations_missed_total{job="ringwood"}[5m])) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Evaluations of {{ $labels.rule_group }} take longer than its interval: some are left out."
          runbook: docs/runbooks/RingwoodRulesMissed.md
          runbook_url: "{{ $externalURL }}/docs/runbooks/RingwoodRulesMissed.md"
      - alert: RingwoodNotificationsFailing
        expr: |
          sum by (alertmanager) (increase(ringwood_notifications_errors_total{job="ringwood"}[5m])) > 0
            or
          sum by (alertmanager) (increase(ringwood_notifications_dropped_total{job="ringwood"}[5m])) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "Alerts do not reach the Alertmanager {{ $labels.alertmanager }}."
          runbook: docs/runbooks/RingwoodNotificationsFailing.md
          runbook_url: "{{ $externalURL }}/docs/runbooks/RingwoodNotificationsFailing.md"
      - alert: RingwoodClusterReplaced
        expr: max by (id) (ringwood_work_missing{job="ringwood", kind="cluster"})
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "This cluster has replaced {{ $labels.id }}, and queries lack its samples: adopt them with `ringwood ctl recover bucket`."
          runbook: docs/runbooks/RingwoodClusterReplaced.md
          runbook_url: "{{ $externalURL }}/docs/runbooks/RingwoodClusterReplaced.md"
      - alert: RingwoodWorkMissing
        expr: max by (id) (ringwood_work_missing{job="ringwood", kind!="cluster"})
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.id }} has worked before, and does not any more."
          runbook: docs/runbooks/RingwoodWorkMissing.md
          runbook_url: "{{ $externalURL }}/docs/runbooks/RingwoodWorkMissing.md"
      - alert: RingwoodCrashLooping
        expr: changes(process_start_time_seconds{job="ringwood"}[15m]) > 2
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} keeps restarting."
          runbook: docs/runbooks/RingwoodCrashLooping.md
          runbook_url: "{{ $externalURL }}/docs/runbooks/RingwoodCrashLooping.md"
      - alert: RingwoodFilesShort
        expr: process_open_fds{job="ringwood"} / process_max_fds{job="ringwood"} > 0.9
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is running out of file descriptors."
          runbook: docs/runbooks/RingwoodFilesShort.md
          runbook_url: "{{ $externalURL }}/docs/runbooks/RingwoodFilesShort.md"
      - alert: RingwoodRulesInvalid
        expr: max by (tenant) (ringwood_rule_mistakes{job="ringwood"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Rules of tenant {{ $labels.tenant }} are left out or out of date because of a mistake."
          runbook: docs/runbooks/RingwoodRulesInvalid.md
          runbook_url: "{{ $externalURL }}/docs/runbooks/RingwoodRulesInvalid.md"
      - alert: RingwoodSitesCollide
        expr: |
          sum by (tenant, site) (rate(ringwood_receiver_unmatched_samples_total{job="ringwood"}[5m])) > 0
            or
          sum by (tenant, site) (rate(ringwood_receiver_interleaved_samples_total{job="ringwood"}[5m])) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Two sites of tenant {{ $labels.tenant }} push as {{ $labels.site }}: their samples are mixed, or dropped as those of a replica."
          runbook: docs/runbooks/RingwoodSitesCollide.md
          runbook_url: "{{ $externalURL }}/docs/runbooks/RingwoodSitesCollide.md"
      - alert: RingwoodEntryNotApplied
        expr: rate(ringwood_scraper_scrapes_with_unapplied_entries_total{job="ringwood"}[5m]) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} stores series that an entry of drop_series should drop or sum."
          runbook: docs/runbooks/RingwoodEntryNotApplied.md
          runbook_url: "{{ $externalURL }}/docs/runbooks/RingwoodEntryNotApplied.md"
      - alert: RingwoodQueriesLimited
        expr: |
          sum by (limit) (rate(ringwood_api_queries_too_large_total{job="ringwood"}[5m])) > 0
            or
          sum by (limit) (rate(ringwood_api_queries_over_cost_limit_total{job="ringwood"}[5m])) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Queries keep failing at the limit {{ $labels.limit }}."
          runbook: docs/runbooks/RingwoodQueriesLimited.md
          runbook_url: "{{ $externalURL }}/docs/runbooks/RingwoodQueriesLimited.md"
      - alert: RingwoodWarningsRepeated
        expr: ringwood_log_lasting_warnings{job="ringwood"} > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} keeps logging a warning or an error."
          runbook: docs/runbooks/RingwoodWarningsRepeated.md
          runbook_url: "{{ $externalURL }}/docs/runbooks/RingwoodWarningsRepeated.md"
  # The usage of tenants, divided among the values of their cost_attribution_labels by the share of the series.
  - name: ringwood-usage
    rules:
      - record: tenant_label_value:ringwood_tenant_attributed_series:ratio
        expr: |
          sum by (tenant, label, value) (ringwood_tenant_attributed_series{job="ringwood"})
            / on (tenant) group_left ()
          (sum by (tenant) (ringwood_tenant_active_series{job="ringwood"}) > 0)
      - record: tenant_label_value:ringwood_tenant_stored_samples:rate5m
        expr: |
          tenant_label_value:ringwood_tenant_attributed_series:ratio
            * on (tenant) group_left
          sum by (tenant) (rate(ringwood_tenant_stored_samples_total{job="ringwood"}[5m]))
      - record: tenant_label_value:ringwood_tenant_bucket_bytes:max
        expr: |
          tenant_label_value:ringwood_tenant_attributed_series:ratio
            * on (tenant) group_left
          max by (tenant) (ringwood_tenant_bucket_bytes{job="ringwood"})
      - record: tenant_label_value:ringwood_tenant_cpu_seconds:rate5m
        expr: |
          tenant_label_value:ringwood_tenant_attributed_series:ratio
            * on (tenant) group_left
          sum by (tenant) (rate(ringwood_tenant_cpu_seconds_total{job="ringwood"}[5m]))
