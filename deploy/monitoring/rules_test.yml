# promtool test rules rules_test.yml
rule_files: [rules.yml]
evaluation_interval: 1m
tests:
  - name: a shard without a leader is told after a minute, an election is not
    interval: 15s
    input_series:
      - series: ringwood_ingester_leaderless_shards{job="ringwood", instance="a"}
        values: 0x3 1 0x10 2x20
    alert_rule_test:
      - {eval_time: 2m, alertname: RingwoodShardWithoutLeader}
      - eval_time: 6m
        alertname: RingwoodShardWithoutLeader
        exp_alerts:
          - exp_labels: {severity: critical, instance: a}
            exp_annotations:
              summary: "2 shards on a have no leader: scrapers buffer their samples, unless only this ingester is cut off."
              runbook: docs/runbooks/RingwoodShardWithoutLeader.md
              runbook_url: "/docs/runbooks/RingwoodShardWithoutLeader.md"
  - name: shared state near a limit is one alert for all ingesters
    interval: 1m
    input_series:
      - series: ringwood_shared_state_usage_ratio{job="ringwood", instance="a", space="batch_jobs"}
        values: 0.9x20
      - series: ringwood_shared_state_usage_ratio{job="ringwood", instance="b", space="batch_jobs"}
        values: 0.9x20
      - series: ringwood_shared_state_usage_ratio{job="ringwood", instance="a", space="alerts"}
        values: 0.1x20
    alert_rule_test:
      - eval_time: 15m
        alertname: RingwoodSharedStateFilling
        exp_alerts:
          - exp_labels: {severity: warning, space: batch_jobs}
            exp_annotations:
              summary: "The shared state batch_jobs uses 90% of a limit; at 100 % it can't grow."
              runbook: docs/runbooks/RingwoodSharedStateFilling.md
              runbook_url: "/docs/runbooks/RingwoodSharedStateFilling.md"
  - name: a replica that is built anew at once is no alert, one that stays damaged is
    interval: 1m
    input_series:
      - series: ringwood_ingester_damaged_shards{job="ringwood", instance="a"}
        values: 0x3 1 1 0x20
      - series: ringwood_ingester_damaged_shards{job="ringwood", instance="b"}
        values: 0x3 2x20
    alert_rule_test:
      - eval_time: 10m
        alertname: RingwoodReplicaDamaged
        exp_alerts:
          - exp_labels: {severity: critical, instance: b}
            exp_annotations:
              summary: "The replicas of 2 shards on b are damaged, and were not rebuilt yet."
              runbook: docs/runbooks/RingwoodReplicaDamaged.md
              runbook_url: "/docs/runbooks/RingwoodReplicaDamaged.md"
  - name: a process that is gone
    interval: 1m
    input_series:
      - series: up{job="ringwood", instance="a"}
        values: 1x5 0x10
    alert_rule_test:
      - {eval_time: 5m, alertname: RingwoodDown}
      - eval_time: 9m
        alertname: RingwoodDown
        exp_alerts:
          - exp_labels: {severity: warning, instance: a, job: ringwood}
            exp_annotations: {summary: "a does not respond.", runbook: docs/runbooks/RingwoodDown.md, runbook_url: /docs/runbooks/RingwoodDown.md}
  - name: a bucket that is away is told after half an hour, one failure is not
    interval: 1m
    input_series:
      - series: ringwood_ingester_ship_failures_total{job="ringwood", instance="a"}
        values: 0+1x120
      - series: ringwood_ingester_unshipped_cuts{job="ringwood", instance="a"}
        values: 1x120
      - series: ringwood_ingester_ship_failures_total{job="ringwood", instance="b"}
        values: 0 1x120
      - series: ringwood_ingester_unshipped_cuts{job="ringwood", instance="b"}
        values: 1 0x120
      - series: ringwood_ownership_heartbeat_refused{job="ringwood", instance="c"}
        values: 1x120
    alert_rule_test:
      - {eval_time: 20m, alertname: RingwoodBucketFailing}
      - eval_time: 50m
        alertname: RingwoodBucketFailing
        exp_alerts:
          - exp_labels: {severity: warning, instance: a}
            exp_annotations:
              summary: "a cannot write blocks or heartbeats to the bucket. No data are lost as long as its disk has space."
              runbook: docs/runbooks/RingwoodBucketFailing.md
              runbook_url: "/docs/runbooks/RingwoodBucketFailing.md"
          - exp_labels: {severity: warning, instance: c}
            exp_annotations:
              summary: "c cannot write blocks or heartbeats to the bucket. No data are lost as long as its disk has space."
              runbook: docs/runbooks/RingwoodBucketFailing.md
              runbook_url: "/docs/runbooks/RingwoodBucketFailing.md"
  - name: what has waited for hours without a failure
    interval: 5m
    input_series:
      - series: ringwood_ingester_unshipped_cuts{job="ringwood", instance="a"}
        values: 1x100
      - series: ringwood_ingester_shipped_blocks_total{job="ringwood", instance="a"}
        values: 7x100
      - series: ringwood_ingester_unshipped_cuts{job="ringwood", instance="b"}
        values: 1x100
      - series: ringwood_ingester_shipped_blocks_total{job="ringwood", instance="b"}
        values: 0+1x100
    alert_rule_test:
      - eval_time: 6h
        alertname: RingwoodShippingStuck
        exp_alerts:
          - exp_labels: {severity: warning, instance: a}
            exp_annotations:
              summary: "a has not shipped any of its waiting cuts for hours."
              runbook: docs/runbooks/RingwoodShippingStuck.md
              runbook_url: "/docs/runbooks/RingwoodShippingStuck.md"
  - name: followers, memory, buffers, clocks
    interval: 1m
    input_series:
      - series: ringwood_ingester_follower_lag_entries{job="ringwood", instance="a"}
        values: 5000x30
      - series: ringwood_ingester_head_memory_bytes{job="ringwood", instance="a"}
        values: 95x30
      - series: ringwood_ingester_head_memory_limit_bytes{job="ringwood", instance="a"}
        values: 100x30
      - series: ringwood_distributor_buffer_bytes{job="ringwood", instance="s"}
        values: 90x30
      - series: ringwood_distributor_buffer_capacity_bytes{job="ringwood", instance="s"}
        values: 100x30
      - series: ringwood_ingester_clock_offset_seconds{job="ringwood", instance="a"}
        values: -3600x30
      - series: ringwood_scraper_clock_offset_seconds{job="ringwood", instance="s"}
        values: 1x30
      - series: ringwood_scraper_lease_held{job="ringwood", instance="s"}
        values: 0x30
      - series: ringwood_config_last_reload_successful{job="ringwood", instance="s"}
        values: 0x30
    alert_rule_test:
      - eval_time: 20m
        alertname: RingwoodFollowerLagging
        exp_alerts:
          - exp_labels: {severity: warning, instance: a}
            exp_annotations:
              summary: "A follower of a shard led by a lags by 5000 entries."
              runbook: docs/runbooks/RingwoodFollowerLagging.md
              runbook_url: "/docs/runbooks/RingwoodFollowerLagging.md"
      - eval_time: 20m
        alertname: RingwoodMemoryBudgetReached
        exp_alerts:
          - exp_labels: {severity: warning, instance: a, job: ringwood}
            exp_annotations:
              summary: "The heads of a use 95% of their memory limit; at 100 % new series are rejected."
              runbook: docs/runbooks/RingwoodMemoryBudgetReached.md
              runbook_url: "/docs/runbooks/RingwoodMemoryBudgetReached.md"
      - eval_time: 20m
        alertname: RingwoodScrapeBufferFilling
        exp_alerts:
          - exp_labels: {severity: critical, instance: s, job: ringwood}
            exp_annotations:
              summary: "The scrape buffer of s is 90% full; at 100 % the oldest scrapes are dropped."
              runbook: docs/runbooks/RingwoodScrapeBufferFilling.md
              runbook_url: "/docs/runbooks/RingwoodScrapeBufferFilling.md"
      - eval_time: 20m
        alertname: RingwoodClockSkew
        exp_alerts:
          - exp_labels: {severity: warning, instance: a, job: ringwood}
            exp_annotations:
              summary: "The clock of a differs from the cluster's time by 1h 0m 0s."
              runbook: docs/runbooks/RingwoodClockSkew.md
              runbook_url: "/docs/runbooks/RingwoodClockSkew.md"
      - eval_time: 20m
        alertname: RingwoodScraperLeaseLost
        exp_alerts:
          - exp_labels: {severity: warning, instance: s, job: ringwood}
            exp_annotations:
              summary: "s holds no scraper lease: it has lost meta, or its clock is wrong."
              runbook: docs/runbooks/RingwoodScraperLeaseLost.md
              runbook_url: "/docs/runbooks/RingwoodScraperLeaseLost.md"
      - eval_time: 20m
        alertname: RingwoodConfigReloadFailed
        exp_alerts:
          - exp_labels: {severity: warning, instance: s, job: ringwood}
            exp_annotations:
              summary: "s failed to reload its configuration and keeps the old one."
              runbook: docs/runbooks/RingwoodConfigReloadFailed.md
              runbook_url: "/docs/runbooks/RingwoodConfigReloadFailed.md"
  - name: an explosion is one critical alert, across ingesters and changes of leader, and its end pages nobody
    interval: 1m
    input_series:
      - series: ringwood_ingester_culprit_refused_series{job="ringwood", instance="a", tenant="anonymous", site="eu", culprit_job="app", metric="logins_total", label="user_id"}
        values: 600x9 stale
      - series: ringwood_ingester_culprit_refused_series{job="ringwood", instance="b", tenant="anonymous", site="eu", culprit_job="app", metric="logins_total", label="user_id"}
        values: _x10 600x9 stale
      - series: ringwood_ingester_culprit_refused_series{job="ringwood", instance="c", tenant="anonymous", site="eu", culprit_job="app", metric="logins_total", label="user_id"}
        values: 300x19 stale
      - series: ringwood_ingester_culprit_refused_series{job="ringwood", instance="d", tenant="anonymous", site="eu", culprit_job="app", metric="logins_total", label="session"}
        values: 100x19 stale
      - series: ringwood_ingester_culprit_refused_series{job="ringwood", instance="a", tenant="anonymous", metric="user:logins:sum", label="user_id"}
        values: _x3 5000x16 stale
      - series: ringwood_target_scrapes_refused_series_total{job="ringwood", instance="s", cluster="eu"}
        values: 0+10x14 140x20
      - series: ringwood_ingester_series{job="ringwood", instance="a"}
        values: 900x30
      - series: ringwood_ingester_head_memory_bytes{job="ringwood", instance="a"}
        values: 600000x30
      - series: ringwood_ingester_head_memory_limit_bytes{job="ringwood", instance="a"}
        values: 600000x30
      - series: ringwood_ingester_disk_bytes{job="ringwood", instance="a"}
        values: 50x30
      - series: ringwood_ingester_disk_limit_bytes{job="ringwood", instance="a"}
        values: 0x30
      - series: ringwood_memory_used_bytes{job="ringwood", instance="querier"}
        values: 95x30
      - series: ringwood_memory_limit_bytes{job="ringwood", instance="querier"}
        values: 100x30
    alert_rule_test:
      - eval_time: 3m
        alertname: RingwoodSeriesExploding
        exp_alerts:
          - exp_labels: {severity: critical, tenant: anonymous, site: eu, culprit_job: app, metric: logins_total, label: user_id}
            exp_annotations:
              summary: "The metric logins_total of job app at site eu fills the heads, with new values of the label user_id: about 900 new series are being refused."
              runbook: docs/runbooks/RingwoodSeriesExploding.md
              runbook_url: "/docs/runbooks/RingwoodSeriesExploding.md"
      - eval_time: 10m
        alertname: RingwoodSeriesExploding
        exp_alerts:
          - exp_labels: {severity: critical, tenant: anonymous, site: eu, culprit_job: app, metric: logins_total, label: user_id}
            exp_annotations:
              summary: "The metric logins_total of job app at site eu fills the heads, with new values of the label user_id: about 900 new series are being refused."
              runbook: docs/runbooks/RingwoodSeriesExploding.md
              runbook_url: "/docs/runbooks/RingwoodSeriesExploding.md"
      - eval_time: 13m
        alertname: RingwoodSeriesExploding
        exp_alerts:
          - exp_labels: {severity: critical, tenant: anonymous, site: eu, culprit_job: app, metric: logins_total, label: user_id}
            exp_annotations:
              summary: "The metric logins_total of job app at site eu fills the heads, with new values of the label user_id: about 900 new series are being refused."
              runbook: docs/runbooks/RingwoodSeriesExploding.md
              runbook_url: "/docs/runbooks/RingwoodSeriesExploding.md"
      - {eval_time: 20m, alertname: RingwoodSeriesExploding}
      - {eval_time: 10m, alertname: RingwoodSeriesRefused}
      - {eval_time: 19m, alertname: RingwoodSeriesRefused}
      - {eval_time: 23m, alertname: RingwoodSeriesRefused}
  - name: two culprits of a site that take turns as the larger do not restart the alert
    interval: 1m
    input_series:
      - series: ringwood_ingester_culprit_refused_series{job="ringwood", instance="a", tenant="anonymous", site="eu", culprit_job="app", metric="logins_total", label="user_id"}
        values: 900 500 500 500 500 500 500 500
      - series: ringwood_ingester_culprit_refused_series{job="ringwood", instance="a", tenant="anonymous", site="eu", metric="user:logins:sum", label="user_id"}
        values: _ _ _ 510 490 520 530 480
    alert_rule_test:
      - eval_time: 6m
        alertname: RingwoodSeriesExploding
        exp_alerts:
          - exp_labels: {severity: critical, tenant: anonymous, site: eu, culprit_job: app, metric: logins_total, label: user_id}
            exp_annotations:
              summary: "The metric logins_total of job app at site eu fills the heads, with new values of the label user_id: about 500 new series are being refused."
              runbook: docs/runbooks/RingwoodSeriesExploding.md
              runbook_url: "/docs/runbooks/RingwoodSeriesExploding.md"
  - name: each site and tenant has its own explosion
    interval: 1m
    input_series:
      - series: ringwood_ingester_culprit_refused_series{job="ringwood", instance="a", tenant="anonymous", site="eu", culprit_job="app", metric="logins_total", label="user_id"}
        values: 600x9
      - series: ringwood_ingester_culprit_refused_series{job="ringwood", instance="a", tenant="anonymous", site="us", culprit_job="shop", label="__name__"}
        values: 20x9
      - series: ringwood_ingester_culprit_refused_series{job="ringwood", instance="a", tenant="team", metric="carts"}
        values: 30x9
    alert_rule_test:
      - eval_time: 5m
        alertname: RingwoodSeriesExploding
        exp_alerts:
          - exp_labels: {severity: critical, tenant: anonymous, site: eu, culprit_job: app, metric: logins_total, label: user_id}
            exp_annotations:
              summary: "The metric logins_total of job app at site eu fills the heads, with new values of the label user_id: about 600 new series are being refused."
              runbook: docs/runbooks/RingwoodSeriesExploding.md
              runbook_url: "/docs/runbooks/RingwoodSeriesExploding.md"
          - exp_labels: {severity: critical, tenant: anonymous, site: us, culprit_job: shop, label: __name__}
            exp_annotations:
              summary: "A group of metrics of job shop at site us fills the heads, with ever new names: about 20 new series are being refused."
              runbook: docs/runbooks/RingwoodSeriesExploding.md
              runbook_url: "/docs/runbooks/RingwoodSeriesExploding.md"
          - exp_labels: {severity: critical, tenant: team, metric: carts}
            exp_annotations:
              summary: "The metric carts in tenant team fills the heads: about 30 new series are being refused."
              runbook: docs/runbooks/RingwoodSeriesExploding.md
              runbook_url: "/docs/runbooks/RingwoodSeriesExploding.md"
  - name: a reserve that stays used up pages for its victims during an explosion, and a single refusal does not
    interval: 1m
    input_series:
      - series: ringwood_ingester_culprit_refused_series{job="ringwood", instance="a", tenant="anonymous", site="eu", culprit_job="app", metric="logins_total", label="user_id"}
        values: 600x40
      - series: ringwood_target_scrapes_refused_series_total{job="ringwood", instance="s", cluster="eu"}
        values: 0+10x40
      - series: ringwood_ingester_refused_series{job="ringwood", instance="a", tenant="anonymous", site="us"}
        values: _ 3x3 stale _x14 40x20
    alert_rule_test:
      - {eval_time: 6m, alertname: RingwoodSeriesRefused}
      - {eval_time: 8m, alertname: RingwoodSeriesRefused}
      - eval_time: 30m
        alertname: RingwoodSeriesRefused
        exp_alerts:
          - exp_labels: {severity: critical, cluster: us}
            exp_annotations:
              summary: "40 new series were rejected in five minutes."
              runbook: docs/runbooks/RingwoodSeriesRefused.md
              runbook_url: "/docs/runbooks/RingwoodSeriesRefused.md"
  - name: full heads are one alert for a site that both ingesters and scrapers report
    interval: 1m
    input_series:
      - series: ringwood_target_scrapes_refused_series_total{job="ringwood", instance="s", cluster="eu"}
        values: 0+10x30
      - series: ringwood_ingester_refused_series{job="ringwood", instance="a", tenant="anonymous", site="eu"}
        values: _ 50x30
    alert_rule_test:
      - eval_time: 6m
        alertname: RingwoodSeriesRefused
        exp_alerts:
          - exp_labels: {severity: critical, cluster: eu}
            exp_annotations:
              summary: "50 new series were rejected in five minutes."
              runbook: docs/runbooks/RingwoodSeriesRefused.md
              runbook_url: "/docs/runbooks/RingwoodSeriesRefused.md"
      - eval_time: 20m
        alertname: RingwoodSeriesRefused
        exp_alerts:
          - exp_labels: {severity: critical, cluster: eu}
            exp_annotations:
              summary: "50 new series were rejected in five minutes."
              runbook: docs/runbooks/RingwoodSeriesRefused.md
              runbook_url: "/docs/runbooks/RingwoodSeriesRefused.md"
      - {eval_time: 20m, alertname: RingwoodSeriesExploding}
  - name: a full disk pages during an explosion
    interval: 1m
    input_series:
      - series: ringwood_ingester_culprit_refused_series{job="ringwood", instance="a", tenant="anonymous", site="eu", culprit_job="app", metric="logins_total", label="user_id"}
        values: 600x20
      - series: ringwood_target_scrapes_refused_series_total{job="ringwood", instance="s", cluster="eu"}
        values: 0+10x20
      - series: ringwood_ingester_series{job="ringwood", instance="a"}
        values: 1000x20
      - series: ringwood_ingester_disk_bytes{job="ringwood", instance="a"}
        values: 101x20
      - series: ringwood_ingester_disk_limit_bytes{job="ringwood", instance="a"}
        values: 100x20
    alert_rule_test:
      - eval_time: 10m
        alertname: RingwoodSeriesRefused
        exp_alerts:
          - exp_labels: {severity: critical, cluster: eu}
            exp_annotations:
              summary: "50 new series were rejected in five minutes."
              runbook: docs/runbooks/RingwoodSeriesRefused.md
              runbook_url: "/docs/runbooks/RingwoodSeriesRefused.md"
  - name: an ingester without free memory pages during an explosion
    interval: 1m
    input_series:
      - series: ringwood_ingester_culprit_refused_series{job="ringwood", instance="a", tenant="anonymous", site="eu", culprit_job="app", metric="logins_total", label="user_id"}
        values: 600x20
      - series: ringwood_target_scrapes_refused_series_total{job="ringwood", instance="s", cluster="eu"}
        values: 0+10x20
      - series: ringwood_ingester_series{job="ringwood", instance="a"}
        values: 1000x20
      - series: ringwood_memory_used_bytes{job="ringwood", instance="a"}
        values: 91x20
      - series: ringwood_memory_limit_bytes{job="ringwood", instance="a"}
        values: 100x20
    alert_rule_test:
      - eval_time: 10m
        alertname: RingwoodSeriesRefused
        exp_alerts:
          - exp_labels: {severity: critical, cluster: eu}
            exp_annotations:
              summary: "50 new series were rejected in five minutes."
              runbook: docs/runbooks/RingwoodSeriesRefused.md
              runbook_url: "/docs/runbooks/RingwoodSeriesRefused.md"
  - name: a limit that the number of series has reached pages during an explosion
    interval: 1m
    input_series:
      - series: ringwood_ingester_culprit_refused_series{job="ringwood", instance="a", tenant="anonymous", site="eu", culprit_job="app", metric="logins_total", label="user_id"}
        values: 600x20
      - series: ringwood_target_scrapes_refused_series_total{job="ringwood", instance="s", cluster="eu"}
        values: 0+10x20
      - series: ringwood_ingester_series{job="ringwood", instance="a"}
        values: 1000x20
      - series: ringwood_ingester_head_memory_limit_bytes{job="ringwood", instance="a"}
        values: 600000x20
    alert_rule_test:
      - eval_time: 10m
        alertname: RingwoodSeriesRefused
        exp_alerts:
          - exp_labels: {severity: critical, cluster: eu}
            exp_annotations:
              summary: "50 new series were rejected in five minutes."
              runbook: docs/runbooks/RingwoodSeriesRefused.md
              runbook_url: "/docs/runbooks/RingwoodSeriesRefused.md"
  - name: a limit that the size of the heads has reached pages during an explosion
    interval: 1m
    input_series:
      - series: ringwood_ingester_culprit_refused_series{job="ringwood", instance="a", tenant="anonymous", site="eu", culprit_job="app", metric="logins_total", label="user_id"}
        values: 600x20
      - series: ringwood_target_scrapes_refused_series_total{job="ringwood", instance="s", cluster="eu"}
        values: 0+10x20
      - series: ringwood_ingester_series{job="ringwood", instance="a"}
        values: 1000x20
      - series: ringwood_ingester_head_structure_bytes{job="ringwood", instance="a", structure="series"}
        values: 900000x20
      - series: ringwood_ingester_head_memory_limit_bytes{job="ringwood", instance="a"}
        values: 900000x20
    alert_rule_test:
      - eval_time: 10m
        alertname: RingwoodSeriesRefused
        exp_alerts:
          - exp_labels: {severity: critical, cluster: eu}
            exp_annotations:
              summary: "50 new series were rejected in five minutes."
              runbook: docs/runbooks/RingwoodSeriesRefused.md
              runbook_url: "/docs/runbooks/RingwoodSeriesRefused.md"
  - name: rates
    interval: 1m
    input_series:
      - series: ringwood_target_scrapes_refused_series_total{job="ringwood", instance="s"}
        values: 0+10x30
      - series: ringwood_scraper_missed_scrapes_total{job="ringwood", instance="s"}
        values: 0+1x30
      - series: ringwood_querier_shard_failures_total{job="ringwood", instance="q"}
        values: 0+1x30
      - series: ringwood_raftlog_sync_duration_seconds_bucket{job="ringwood", instance="a", le="0.5"}
        values: 0+1x30
      - series: ringwood_raftlog_sync_duration_seconds_bucket{job="ringwood", instance="a", le="1"}
        values: 0+100x30
      - series: ringwood_raftlog_sync_duration_seconds_bucket{job="ringwood", instance="a", le="+Inf"}
        values: 0+100x30
    alert_rule_test:
      - eval_time: 20m
        alertname: RingwoodSeriesRefused
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: "50 new series were rejected in five minutes."
              runbook: docs/runbooks/RingwoodSeriesRefused.md
              runbook_url: "/docs/runbooks/RingwoodSeriesRefused.md"
      - eval_time: 20m
        alertname: RingwoodScrapesMissed
        exp_alerts:
          - exp_labels: {severity: warning, instance: s}
            exp_annotations:
              summary: "s misses scrapes because previous ones take too long."
              runbook: docs/runbooks/RingwoodScrapesMissed.md
              runbook_url: "/docs/runbooks/RingwoodScrapesMissed.md"
      - eval_time: 20m
        alertname: RingwoodReadsFailing
        exp_alerts:
          - exp_labels: {severity: critical, instance: q}
            exp_annotations:
              summary: "q cannot read some shards or the bucket: queries fail."
              runbook: docs/runbooks/RingwoodReadsFailing.md
              runbook_url: "/docs/runbooks/RingwoodReadsFailing.md"
      - eval_time: 20m
        alertname: RingwoodLogSlow
        exp_alerts:
          - exp_labels: {severity: warning, instance: a}
            exp_annotations:
              summary: "The 99th percentile of log syncs on a is 994.9ms; leaders that cannot write lose their leadership."
              runbook: docs/runbooks/RingwoodLogSlow.md
              runbook_url: "/docs/runbooks/RingwoodLogSlow.md"
  - name: a disk that will be full tomorrow
    interval: 2m
    input_series:
      - series: ringwood_ingester_filesystem_free_bytes{job="ringwood", instance="n"}
        values: 2000-4x400
      - series: ringwood_ingester_filesystem_size_bytes{job="ringwood", instance="n"}
        values: 10000x400
    alert_rule_test:
      - eval_time: 10h
        alertname: RingwoodDiskFilling
        exp_alerts:
          - exp_labels: {severity: warning, job: ringwood, instance: n}
            exp_annotations:
              summary: "The disk of n is filling up."
              runbook: docs/runbooks/RingwoodDiskFilling.md
              runbook_url: "/docs/runbooks/RingwoodDiskFilling.md"
  - name: an ingester near its disk limit
    interval: 1m
    input_series:
      - {series: 'ringwood_ingester_disk_bytes{job="ringwood", instance="a"}', values: 95x40}
      - {series: 'ringwood_ingester_disk_limit_bytes{job="ringwood", instance="a"}', values: 100x40}
    alert_rule_test:
      - eval_time: 35m
        alertname: RingwoodDiskFilling
        exp_alerts:
          - exp_labels: {severity: warning, job: ringwood, instance: a}
            exp_annotations: {summary: "The disk of a is filling up.", runbook: docs/runbooks/RingwoodDiskFilling.md, runbook_url: /docs/runbooks/RingwoodDiskFilling.md}
  - name: a ring without scrapers, and scrapers with different targets
    interval: 1m
    input_series:
      - series: ringwood_ring_scrapers{job="ringwood", instance="a", ring=""}
        values: 0x30
      - series: ringwood_ring_scrapers{job="ringwood", instance="a", ring="east"}
        values: 2x5 0x25
      - series: ringwood_scraper_stand_in_targets{job="ringwood", instance="s"}
        values: 3x30
    alert_rule_test:
      - {eval_time: 8m, alertname: RingwoodRingSilent}
      - eval_time: 20m
        alertname: RingwoodRingSilent
        exp_alerts:
          - exp_labels: {severity: critical, ring: east}
            exp_annotations:
              summary: "Ring east has no scraper in contact: its samples do not arrive."
              runbook: docs/runbooks/RingwoodRingSilent.md
              runbook_url: "/docs/runbooks/RingwoodRingSilent.md"
      - eval_time: 20m
        alertname: RingwoodTargetsDiffer
        exp_alerts:
          - exp_labels: {severity: warning, instance: s}
            exp_annotations:
              summary: "s scrapes 3 targets in place of their owners, which have not discovered them."
              runbook: docs/runbooks/RingwoodTargetsDiffer.md
              runbook_url: "/docs/runbooks/RingwoodTargetsDiffer.md"
  - name: of the rings with scrapers, only one that delivers nothing is silent
    interval: 1m
    input_series:
      - series: ringwood_ring_scrapers{job="ringwood", instance="a", ring="stalled"}
        values: 1x20
      - series: ringwood_ring_lateness_seconds{job="ringwood", instance="a", ring="stalled"}
        values: 0+60x10 1x9
      - series: ringwood_ring_lateness_seconds{job="ringwood", instance="a", ring="healthy"}
        values: 1x20
      - series: ringwood_ring_lateness_seconds{job="ringwood", instance="a", ring="returned"}
        values: 3600-30x20
      - series: ringwood_ring_lateness_seconds{job="ringwood", instance="a", ring="slow"}
        values: 100+20x20
    alert_rule_test:
      - {eval_time: 5m, alertname: RingwoodRingSilent}
      - eval_time: 10m
        alertname: RingwoodRingSilent
        exp_alerts:
          - exp_labels: {severity: critical, ring: stalled}
            exp_annotations:
              summary: "Ring stalled has contact, but its samples have not arrived for 10m 0s."
              runbook: docs/runbooks/RingwoodRingSilent.md
              runbook_url: "/docs/runbooks/RingwoodRingSilent.md"
      - {eval_time: 12m, alertname: RingwoodRingSilent}
  - name: a ring that loses samples, and one with a copy
    interval: 1m
    input_series:
      - {series: 'ringwood_ring_losing_samples{job="ringwood", ring="refused"}', values: '1x10 0x10'}
      - {series: 'ringwood_ring_losing_samples{job="ringwood", ring="cloned"}', values: '0x20'}
      - {series: 'ringwood_ring_scrapers_differ{job="ringwood", ring="refused"}', values: '0x20'}
      - {series: 'ringwood_ring_scrapers_differ{job="ringwood", ring="cloned"}', values: '1x20'}
    alert_rule_test:
      - eval_time: 6m
        alertname: RingwoodRingSilent
        exp_alerts:
          - exp_labels: {severity: critical, ring: refused}
            exp_annotations:
              summary: "Ring refused has contact, but loses samples: `ringwood ctl doctor` says why, and since when."
              runbook: docs/runbooks/RingwoodRingSilent.md
              runbook_url: "/docs/runbooks/RingwoodRingSilent.md"
      - {eval_time: 12m, alertname: RingwoodRingSilent}
      - eval_time: 16m
        alertname: RingwoodTargetsDiffer
        exp_alerts:
          - exp_labels: {severity: warning, ring: cloned}
            exp_annotations:
              summary: "The scrapers of ring cloned have different targets or the same name: a copy of the site may be running."
              runbook: docs/runbooks/RingwoodTargetsDiffer.md
              runbook_url: "/docs/runbooks/RingwoodTargetsDiffer.md"
  - name: a ring behind a slow link, whose certificate is not renewed
    interval: 1m
    input_series:
      - series: ringwood_ring_needed_bytes_per_second{job="ringwood", instance="a", ring="east"}
        values: 50000x100
      - series: ringwood_ring_delivered_bytes_per_second{job="ringwood", instance="a", ring="east"}
        values: 30000x100
      - series: ringwood_ring_renewal_overdue{job="ringwood", instance="a", ring="east"}
        values: 1x100
      - series: ringwood_ring_renewal_overdue{job="ringwood", instance="a", ring="west"}
        values: 1x60 0x40
    alert_rule_test:
      - eval_time: 11m
        alertname: RingwoodRingFallsBehind
        exp_alerts:
          - exp_labels: {severity: warning, ring: east}
            exp_annotations:
              summary: "Ring east falls behind: it needs 400kbit/s and delivers 240kbit/s."
              runbook: docs/runbooks/RingwoodRingFallsBehind.md
              runbook_url: "/docs/runbooks/RingwoodRingFallsBehind.md"
      - eval_time: 95m
        alertname: RingwoodRenewalOverdue
        exp_alerts:
          - exp_labels: {severity: warning, ring: east}
            exp_annotations:
              summary: "Ring east does not renew its certificate: its samples stop when that expires."
              runbook: docs/runbooks/RingwoodRenewalOverdue.md
              runbook_url: "/docs/runbooks/RingwoodRenewalOverdue.md"
  - name: rules that fail, rules that are too slow, and an Alertmanager that is away
    interval: 1m
    input_series:
      - series: ringwood_rule_evaluation_failures_total{job="ringwood", instance="r", rule_group="a.yml;broken"}
        values: 0+1x30
      - series: ringwood_rule_evaluation_failures_total{job="ringwood", instance="r", rule_group="a.yml;good"}
        values: 3x30
      - series: ringwood_rule_group_iterations_missed_total{job="ringwood", instance="r", rule_group="a.yml;slow"}
        values: 0+1x30
      - series: ringwood_notifications_errors_total{job="ringwood", instance="r", alertmanager="http://a/api/v2/alerts"}
        values: 0+1x30
    alert_rule_test:
      - eval_time: 20m
        alertname: RingwoodRulesFailing
        exp_alerts:
          - exp_labels: {severity: warning, rule_group: a.yml;broken}
            exp_annotations:
              summary: "Evaluations of rules in a.yml;broken fail."
              runbook: docs/runbooks/RingwoodRulesFailing.md
              runbook_url: "/docs/runbooks/RingwoodRulesFailing.md"
      - eval_time: 20m
        alertname: RingwoodRulesMissed
        exp_alerts:
          - exp_labels: {severity: warning, rule_group: a.yml;slow}
            exp_annotations:
              summary: "Evaluations of a.yml;slow take longer than its interval: some are left out."
              runbook: docs/runbooks/RingwoodRulesMissed.md
              runbook_url: "/docs/runbooks/RingwoodRulesMissed.md"
      - eval_time: 20m
        alertname: RingwoodNotificationsFailing
        exp_alerts:
          - exp_labels: {severity: critical, alertmanager: http://a/api/v2/alerts}
            exp_annotations:
              summary: "Alerts do not reach the Alertmanager http://a/api/v2/alerts."
              runbook: docs/runbooks/RingwoodNotificationsFailing.md
              runbook_url: "/docs/runbooks/RingwoodNotificationsFailing.md"
  - name: compaction is stuck across an election in meta, until a job completes
    interval: 1m
    input_series:
      - series: ringwood_compaction_planned_jobs{job="ringwood", instance="a"}
        values: 3x90 0x150
      - series: ringwood_compaction_planned_jobs{job="ringwood", instance="b"}
        values: 0x95 3x145
      - series: ringwood_compaction_completed_jobs_total{job="ringwood", instance="a"}
        values: 7x240
      - series: ringwood_compaction_completed_jobs_total{job="ringwood", instance="b"}
        values: 0x200 1x40
    alert_rule_test:
      - {eval_time: 170m, alertname: RingwoodCompactionStuck}
      - eval_time: 190m
        alertname: RingwoodCompactionStuck
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: "Compaction has not completed any of its jobs for hours: queries over long ranges get slower."
              runbook: docs/runbooks/RingwoodCompactionStuck.md
              runbook_url: "/docs/runbooks/RingwoodCompactionStuck.md"
      - {eval_time: 210m, alertname: RingwoodCompactionStuck}
  - name: compaction without jobs is not stuck
    interval: 1m
    input_series:
      - series: ringwood_compaction_planned_jobs{job="ringwood", instance="a"}
        values: 0x240
      - series: ringwood_compaction_completed_jobs_total{job="ringwood", instance="a"}
        values: 7x240
    alert_rule_test:
      - {eval_time: 4h, alertname: RingwoodCompactionStuck}
  - name: compaction with a backlog is not stuck while jobs complete
    interval: 1m
    input_series:
      - series: ringwood_compaction_planned_jobs{job="ringwood", instance="a"}
        values: 8x240
      - series: ringwood_compaction_completed_jobs_total{job="ringwood", instance="a"}
        values: 0x49 1x49 2x49 3x49 4x49
    alert_rule_test:
      - {eval_time: 4h, alertname: RingwoodCompactionStuck}
  - name: failures of compaction and deletion that go on are alerts
    interval: 1m
    input_series:
      - series: ringwood_compaction_failed_jobs_total{job="ringwood", instance="a"}
        values: 0+1x60 60x90
      - series: ringwood_compaction_failed_jobs_total{job="ringwood", instance="b"}
        values: 0x60 0+1x90
      - series: ringwood_retention_failures_total{job="ringwood", instance="a"}
        values: 0+1x150
    alert_rule_test:
      - {eval_time: 110m, alertname: RingwoodCompactionFailing}
      - {eval_time: 110m, alertname: RingwoodDeletionFailing}
      - eval_time: 130m
        alertname: RingwoodCompactionFailing
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: "Jobs of compaction keep failing. No data are lost, but their blocks are not merged."
              runbook: docs/runbooks/RingwoodCompactionFailing.md
              runbook_url: "/docs/runbooks/RingwoodCompactionFailing.md"
      - eval_time: 130m
        alertname: RingwoodDeletionFailing
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: "Blocks that are merged or beyond the retention cannot be deleted: the bucket grows."
              runbook: docs/runbooks/RingwoodDeletionFailing.md
              runbook_url: "/docs/runbooks/RingwoodDeletionFailing.md"
  - name: a retention that waits for a confirmation is one alert, whichever node leads meta
    interval: 1m
    input_series:
      - series: ringwood_retention_needs_confirmation{job="ringwood", instance="a"}
        values: 1x9 0x20
      - series: ringwood_retention_needs_confirmation{job="ringwood", instance="b"}
        values: 0x9 1x9 0x10
    alert_rule_test:
      - {eval_time: 14m, alertname: RingwoodRetentionNeedsConfirmation}
      - eval_time: 16m
        alertname: RingwoodRetentionNeedsConfirmation
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: "Retention waits for `ringwood ctl retention confirm`: the bucket grows."
              runbook: docs/runbooks/RingwoodRetentionNeedsConfirmation.md
              runbook_url: "/docs/runbooks/RingwoodRetentionNeedsConfirmation.md"
      - {eval_time: 21m, alertname: RingwoodRetentionNeedsConfirmation}
  - name: a history near the default size limit is one alert, whichever node leads meta, and ends with the first removal
    interval: 1m
    input_series:
      - series: ringwood_retention_default_limit_near{job="ringwood", instance="a"}
        values: 1x9 0x20
      - series: ringwood_retention_default_limit_near{job="ringwood", instance="b"}
        values: 0x9 1x9 0x10
    alert_rule_test:
      - {eval_time: 14m, alertname: RingwoodHistoryNearLimit}
      - eval_time: 16m
        alertname: RingwoodHistoryNearLimit
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: "The history is close to 80 % of the bucket's volume, at which its oldest days are removed."
              runbook: docs/runbooks/RingwoodHistoryNearLimit.md
              runbook_url: "/docs/runbooks/RingwoodHistoryNearLimit.md"
      - {eval_time: 21m, alertname: RingwoodHistoryNearLimit}
  - name: an hourly attempt at a damaged input and a short outage of the bucket are not
    interval: 1m
    input_series:
      - series: ringwood_compaction_failed_jobs_total{job="ringwood", instance="a"}
        values: 0 1x59 2x59 3x59
      - series: ringwood_retention_failures_total{job="ringwood", instance="a"}
        values: 0+1x20 20x160
    alert_rule_test:
      - {eval_time: 130m, alertname: RingwoodCompactionFailing}
      - {eval_time: 130m, alertname: RingwoodDeletionFailing}
  - name: a damaged input is one alert, also while it is tried again
    interval: 1m
    input_series:
      - series: ringwood_compaction_damaged_inputs{job="ringwood", instance="a"}
        values: 0x9 2x59 0x4 2x59 0x40
      - series: ringwood_compaction_damaged_inputs{job="ringwood", instance="b"}
        values: 0x175
    alert_rule_test:
      - {eval_time: 9m, alertname: RingwoodCompactionInputDamaged}
      - eval_time: 74m
        alertname: RingwoodCompactionInputDamaged
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: "2 blocks or runs in the bucket are damaged or missing."
              runbook: docs/runbooks/RingwoodCompactionInputDamaged.md
              runbook_url: "/docs/runbooks/RingwoodCompactionInputDamaged.md"
      - {eval_time: 170m, alertname: RingwoodCompactionInputDamaged}
  - name: what the leader of meta finds about the bucket and the settings is told once it lasts
    interval: 1m
    input_series:
      - series: ringwood_ownership_read_only{job="ringwood", instance="a"}
        values: 1x70
      - series: ringwood_ownership_abandoned_clusters{job="ringwood", instance="a"}
        values: 1x70
      - series: ringwood_ownership_other_bucket_processes{job="ringwood", instance="a"}
        values: 1x70
      - series: ringwood_ownership_other_settings_processes{job="ringwood", instance="a"}
        values: 1x70
    alert_rule_test:
      - {eval_time: 4m, alertname: RingwoodBucketNotOwned}
      - eval_time: 6m
        alertname: RingwoodBucketNotOwned
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: "The cluster does not own its data in the bucket: it ships, merges and deletes nothing."
              runbook: docs/runbooks/RingwoodBucketNotOwned.md
              runbook_url: "/docs/runbooks/RingwoodBucketNotOwned.md"
      - {eval_time: 14m, alertname: RingwoodAbandonedHistory}
      - eval_time: 16m
        alertname: RingwoodAbandonedHistory
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: "The bucket has the history of another cluster that does not run. Queries do not read it."
              runbook: docs/runbooks/RingwoodAbandonedHistory.md
              runbook_url: "/docs/runbooks/RingwoodAbandonedHistory.md"
      - {eval_time: 4m, alertname: RingwoodBucketsDiffer}
      - eval_time: 6m
        alertname: RingwoodBucketsDiffer
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: "Some processes have another bucket than the cluster."
              runbook: docs/runbooks/RingwoodBucketsDiffer.md
              runbook_url: "/docs/runbooks/RingwoodBucketsDiffer.md"
      - {eval_time: 59m, alertname: RingwoodSettingsDiffer}
      - eval_time: 61m
        alertname: RingwoodSettingsDiffer
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: "Some processes have a setting that is not the one in effect."
              runbook: docs/runbooks/RingwoodSettingsDiffer.md
              runbook_url: "/docs/runbooks/RingwoodSettingsDiffer.md"
  - name: usage is divided by the share of the series
    interval: 1m
    input_series:
      - series: ringwood_tenant_active_series{job="ringwood", instance="a", tenant="t"}
        values: 40x10
      - series: ringwood_tenant_attributed_series{job="ringwood", instance="a", tenant="t", label="team", value="shop"}
        values: 10x10
      - series: ringwood_tenant_stored_samples_total{job="ringwood", instance="a", tenant="t"}
        values: 0+480x10
      - series: ringwood_tenant_bucket_bytes{job="ringwood", instance="a", tenant="t"}
        values: 1000x10
      - series: ringwood_tenant_cpu_seconds_total{job="ringwood", instance="a", tenant="t", activity="queries"}
        values: 0+30x10
    promql_expr_test:
      - expr: round(sum by (value) (tenant_label_value:ringwood_tenant_bucket_bytes:max), 0.001)
        eval_time: 10m
        exp_samples: [{labels: '{value="shop"}', value: 250}]
      - expr: round(sum by (value) (tenant_label_value:ringwood_tenant_stored_samples:rate5m), 0.001)
        eval_time: 10m
        exp_samples: [{labels: '{value="shop"}', value: 2}]
      - expr: round(sum by (value) (tenant_label_value:ringwood_tenant_cpu_seconds:rate5m), 0.001)
        eval_time: 10m
        exp_samples: [{labels: '{value="shop"}', value: 0.125}]
  - name: limits of tenants are those of the whole cluster
    interval: 1m
    input_series:
      - series: ringwood_tenant_limited_series{job="ringwood", instance="a", tenant="t", limit="max_global_series_per_user"}
        values: 40x20
      - series: ringwood_tenant_limited_series{job="ringwood", instance="b", tenant="t", limit="max_global_series_per_user"}
        values: 39x9 45x10
      - series: ringwood_tenant_series_limit{job="ringwood", instance="a", tenant="t", limit="max_global_series_per_user"}
        values: 100x20
      - series: ringwood_tenant_series_limit{job="ringwood", instance="b", tenant="t", limit="max_global_series_per_user"}
        values: 100x20
      - series: ringwood_tenant_growing_series{job="ringwood", instance="b", tenant="t", metric="logins", label="user"}
        values: 6x20
      - series: ringwood_tenant_refused_series_total{job="ringwood", instance="a", tenant="t", limit="max_label_value_length"}
        values: 0+1x20
      - series: ringwood_tenant_rate_limited_pushes_total{job="ringwood", instance="a", tenant="t"}
        values: 0+5x20
      - series: ringwood_tenant_delayed_samples{job="ringwood", instance="a", tenant="scraped"}
        values: 100+100x20
      - series: ringwood_tenant_delayed_samples{job="ringwood", instance="a", tenant="in-bursts"}
        values: 9x11 0 9x8
      - series: ringwood_tenants_file_valid{job="ringwood", instance="a"}
        values: 0x20
    alert_rule_test:
      - {eval_time: 9m, alertname: RingwoodTenantNearLimit}
      - eval_time: 15m
        alertname: RingwoodTenantNearLimit
        exp_alerts:
          - exp_labels: {severity: warning, tenant: t, limit: max_global_series_per_user}
            exp_annotations:
              summary: "Tenant t uses 85% of its limit max_global_series_per_user. The metric logins grew most, in its label user."
              runbook: docs/runbooks/RingwoodTenantNearLimit.md
              runbook_url: "/docs/runbooks/RingwoodTenantNearLimit.md"
      - eval_time: 15m
        alertname: RingwoodTenantLimitReached
        exp_alerts:
          - exp_labels: {severity: warning, tenant: t, limit: max_label_value_length}
            exp_annotations:
              summary: "The limit max_label_value_length refuses new series of tenant t."
              runbook: docs/runbooks/RingwoodTenantLimitReached.md
              runbook_url: "/docs/runbooks/RingwoodTenantLimitReached.md"
      - eval_time: 15m
        alertname: RingwoodTenantRateLimited
        exp_alerts:
          - exp_labels: {severity: warning, tenant: t}
            exp_annotations:
              summary: "The limit ingestion_rate delays the samples of tenant t."
              runbook: docs/runbooks/RingwoodTenantRateLimited.md
              runbook_url: "/docs/runbooks/RingwoodTenantRateLimited.md"
          - exp_labels: {severity: warning, tenant: scraped}
            exp_annotations:
              summary: "The limit ingestion_rate delays the samples of tenant scraped."
              runbook: docs/runbooks/RingwoodTenantRateLimited.md
              runbook_url: "/docs/runbooks/RingwoodTenantRateLimited.md"
      - eval_time: 15m
        alertname: RingwoodTenantsFileInvalid
        exp_alerts:
          - exp_labels: {severity: warning, job: ringwood, instance: a}
            exp_annotations:
              summary: "a can't read the settings of tenants; the previous ones stay active."
              runbook: docs/runbooks/RingwoodTenantsFileInvalid.md
              runbook_url: "/docs/runbooks/RingwoodTenantsFileInvalid.md"

  - name: certificates, memory and owners
    interval: 1m
    input_series:
      - series: ringwood_cluster_certificate_expiry_timestamp_seconds{job="ringwood", instance="a"}
        values: 86400x20
      - series: ringwood_cluster_tls_files_invalid{job="ringwood", instance="a"}
        values: 1x20
      - series: ringwood_memory_used_bytes{job="ringwood", instance="a"}
        values: 9x20
      - series: ringwood_memory_limit_bytes{job="ringwood", instance="a"}
        values: 10x20
      - series: ringwood_rule_groups_paused{job="ringwood", instance="a"}
        values: 1x20
      - series: ringwood_cluster_certificate_expiry_timestamp_seconds{job="ringwood", instance="without-tls"}
        values: 0x20
      - series: ringwood_web_certificate_expiry_timestamp_seconds{job="ringwood", instance="web"}
        values: 86400x20
    alert_rule_test:
      - eval_time: 15m
        alertname: RingwoodCertificateExpiring
        exp_alerts:
          - exp_labels: {severity: warning, job: ringwood, instance: a}
            exp_annotations:
              summary: "A certificate of a, or its authority, expires within 14 days."
              runbook: docs/runbooks/RingwoodCertificateExpiring.md
              runbook_url: "/docs/runbooks/RingwoodCertificateExpiring.md"
          - exp_labels: {severity: warning, job: ringwood, instance: web}
            exp_annotations:
              summary: "A certificate of web, or its authority, expires within 14 days."
              runbook: docs/runbooks/RingwoodCertificateExpiring.md
              runbook_url: "/docs/runbooks/RingwoodCertificateExpiring.md"
      - eval_time: 15m
        alertname: RingwoodTlsFilesInvalid
        exp_alerts:
          - exp_labels: {severity: warning, job: ringwood, instance: a}
            exp_annotations:
              summary: "a can't use its files for cluster TLS; the previous ones stay active."
              runbook: docs/runbooks/RingwoodTlsFilesInvalid.md
              runbook_url: "/docs/runbooks/RingwoodTlsFilesInvalid.md"
      - eval_time: 15m
        alertname: RingwoodMemoryShort
        exp_alerts:
          - exp_labels: {severity: warning, job: ringwood, instance: a}
            exp_annotations:
              summary: "a uses more than 80 % of its memory."
              runbook: docs/runbooks/RingwoodMemoryShort.md
              runbook_url: "/docs/runbooks/RingwoodMemoryShort.md"
      - eval_time: 15m
        alertname: RingwoodRuleGroupsPaused
        exp_alerts:
          - exp_labels: {severity: warning, job: ringwood, instance: a}
            exp_annotations:
              summary: "a does not evaluate some rule groups, because their owner was removed."
              runbook: docs/runbooks/RingwoodRuleGroupsPaused.md
              runbook_url: "/docs/runbooks/RingwoodRuleGroupsPaused.md"
  - name: rejected pushes, and an endpoint that rejects samples
    interval: 1m
    input_series:
      - {series: 'ringwood_api_received_samples_total{job="ringwood", protocol="otlp"}', values: 0+1000x30}
      - {series: 'ringwood_api_rejected_samples_total{job="ringwood", protocol="otlp"}', values: 0+50x30}
      - {series: 'ringwood_api_received_samples_total{job="ringwood", protocol="influx"}', values: 0+1000x30}
      - {series: 'ringwood_api_rejected_samples_total{job="ringwood", protocol="influx"}', values: 0+5x30}
      - {series: 'ringwood_remote_storage_samples_failed_total{job="ringwood", remote_name="far"}', values: 0+5x30}
    alert_rule_test:
      - eval_time: 20m
        alertname: RingwoodPushesRefused
        exp_alerts:
          - exp_labels: {severity: warning, protocol: otlp}
            exp_annotations:
              summary: "More than 1 % of the samples that are pushed by otlp are rejected."
              runbook: docs/runbooks/RingwoodPushesRefused.md
              runbook_url: "/docs/runbooks/RingwoodPushesRefused.md"
      - eval_time: 20m
        alertname: RingwoodRemoteWriteFailing
        exp_alerts:
          - exp_labels: {severity: warning, remote_name: far}
            exp_annotations:
              summary: "The remote_write endpoint far does not accept samples."
              runbook: docs/runbooks/RingwoodRemoteWriteFailing.md
              runbook_url: "/docs/runbooks/RingwoodRemoteWriteFailing.md"
  - name: pushes with refused credentials are told, queries are not
    interval: 1m
    input_series:
      - {series: 'ringwood_api_requests_total{job="ringwood", handler="/api/v1/write", code="401"}', values: '0+4x30'}
      - {series: 'ringwood_api_requests_total{job="ringwood", handler="/api/v1/query", code="401"}', values: '0+4x30'}
    alert_rule_test:
      - {eval_time: 10m, alertname: RingwoodPushesUnauthorized}
      - eval_time: 20m
        alertname: RingwoodPushesUnauthorized
        exp_alerts:
          - exp_labels: {severity: warning, handler: /api/v1/write}
            exp_annotations:
              summary: "Pushes to /api/v1/write are refused for their credentials."
              runbook: docs/runbooks/RingwoodPushesUnauthorized.md
              runbook_url: /docs/runbooks/RingwoodPushesUnauthorized.md
  - name: missing work, and failures that last
    interval: 1m
    input_series:
      - {series: 'ringwood_work_missing{job="ringwood", kind="cluster", id="cluster/1f"}', values: '1x40'}
      - {series: 'ringwood_work_missing{job="ringwood", kind="role", id="role/receiver"}', values: '1x40'}
      - {series: 'process_start_time_seconds{job="ringwood", instance="a"}', values: '0+60x40'}
      - {series: 'process_start_time_seconds{job="ringwood", instance="b"}', values: '0x30 9x10'}
      - {series: 'process_open_fds{job="ringwood", instance="a"}', values: '1000x40'}
      - {series: 'process_max_fds{job="ringwood", instance="a"}', values: '1024x40'}
      - {series: 'ringwood_rule_mistakes{job="ringwood", tenant="pay"}', values: '1x40'}
      - {series: 'ringwood_rule_mistakes{job="ringwood", tenant="shop"}', values: '0x40'}
      - {series: 'ringwood_receiver_unmatched_samples_total{job="ringwood", tenant="pay", site="us-1"}', values: '0+9x40'}
      - {series: 'ringwood_api_queries_too_large_total{job="ringwood", limit="query.max-samples"}', values: '0+9x40'}
      - {series: 'ringwood_api_queries_over_cost_limit_total{job="ringwood", limit="max_series"}', values: '0x25 1x15'}
      - {series: 'ringwood_log_lasting_warnings{job="ringwood", instance="a"}', values: '1x40'}
      - {series: 'ringwood_scraper_scrapes_with_unapplied_entries_total{job="ringwood", instance="a"}', values: '0+2x40'}
      - {series: 'ringwood_scraper_scrapes_with_unapplied_entries_total{job="ringwood", instance="b"}', values: '7x40'}
    alert_rule_test:
      - eval_time: 35m
        alertname: RingwoodClusterReplaced
        exp_alerts:
          - exp_labels: {severity: critical, id: cluster/1f}
            exp_annotations:
              summary: "This cluster has replaced cluster/1f, and queries lack its samples: adopt them with `ringwood ctl recover bucket`."
              runbook: docs/runbooks/RingwoodClusterReplaced.md
              runbook_url: /docs/runbooks/RingwoodClusterReplaced.md
      - eval_time: 35m
        alertname: RingwoodWorkMissing
        exp_alerts:
          - exp_labels: {severity: warning, id: role/receiver}
            exp_annotations:
              summary: "role/receiver has worked before, and does not any more."
              runbook: docs/runbooks/RingwoodWorkMissing.md
              runbook_url: /docs/runbooks/RingwoodWorkMissing.md
      - eval_time: 35m
        alertname: RingwoodCrashLooping
        exp_alerts:
          - exp_labels: {severity: warning, job: ringwood, instance: a}
            exp_annotations:
              summary: "a keeps restarting."
              runbook: docs/runbooks/RingwoodCrashLooping.md
              runbook_url: /docs/runbooks/RingwoodCrashLooping.md
      - eval_time: 35m
        alertname: RingwoodFilesShort
        exp_alerts:
          - exp_labels: {severity: warning, job: ringwood, instance: a}
            exp_annotations:
              summary: "a is running out of file descriptors."
              runbook: docs/runbooks/RingwoodFilesShort.md
              runbook_url: /docs/runbooks/RingwoodFilesShort.md
      - eval_time: 35m
        alertname: RingwoodRulesInvalid
        exp_alerts:
          - exp_labels: {severity: warning, tenant: pay}
            exp_annotations:
              summary: "Rules of tenant pay are left out or out of date because of a mistake."
              runbook: docs/runbooks/RingwoodRulesInvalid.md
              runbook_url: /docs/runbooks/RingwoodRulesInvalid.md
      - eval_time: 35m
        alertname: RingwoodEntryNotApplied
        exp_alerts:
          - exp_labels: {severity: warning, job: ringwood, instance: a}
            exp_annotations:
              summary: "a stores series that an entry of drop_series should drop or sum."
              runbook: docs/runbooks/RingwoodEntryNotApplied.md
              runbook_url: /docs/runbooks/RingwoodEntryNotApplied.md
      - eval_time: 35m
        alertname: RingwoodSitesCollide
        exp_alerts:
          - exp_labels: {severity: warning, tenant: pay, site: us-1}
            exp_annotations:
              summary: "Two sites of tenant pay push as us-1: their samples are mixed, or dropped as those of a replica."
              runbook: docs/runbooks/RingwoodSitesCollide.md
              runbook_url: /docs/runbooks/RingwoodSitesCollide.md
      - eval_time: 35m
        alertname: RingwoodQueriesLimited
        exp_alerts:
          - exp_labels: {severity: warning, limit: query.max-samples}
            exp_annotations:
              summary: "Queries keep failing at the limit query.max-samples."
              runbook: docs/runbooks/RingwoodQueriesLimited.md
              runbook_url: /docs/runbooks/RingwoodQueriesLimited.md
      - eval_time: 35m
        alertname: RingwoodWarningsRepeated
        exp_alerts:
          - exp_labels: {severity: warning, job: ringwood, instance: a}
            exp_annotations:
              summary: "a keeps logging a warning or an error."
              runbook: docs/runbooks/RingwoodWarningsRepeated.md
              runbook_url: /docs/runbooks/RingwoodWarningsRepeated.md
