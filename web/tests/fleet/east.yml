# The ring `east-1`, whose name is not that of its site. `browser_fleet.rs` replaces the words in capitals with addresses.
global: {scrape_interval: 1s, external_labels: {cluster: east}}
scrape_configs:
- {job_name: shop, static_configs: [{targets: [EXPORTER]}]}
- {job_name: broken, metrics_path: /api/v1/missing, static_configs: [{targets: [CENTRE]}]}
- job_name: pods
  keep_dropped_targets: 2
  static_configs: [{targets: ["a.invalid:1", "b.invalid:1", "c.invalid:1", "d.invalid:1", "e.invalid:1"]}]
  relabel_configs:
  - {source_labels: [scrape], regex: "true", action: keep}
  - {source_labels: [phase], regex: Failed, action: drop}
  - {source_labels: [path], target_label: __metrics_path__}
  - {source_labels: [pod], target_label: instance}
  - {target_label: team, replacement: shop}
  - {regex: phase, action: labeldrop}
