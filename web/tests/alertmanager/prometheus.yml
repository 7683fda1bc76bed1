# PROXY is replaced by the address of the server in proxy.ts.
global:
  scrape_interval: 250ms
  evaluation_interval: 250ms
  external_labels: {region: eu}
rule_files: [rules.yml]
alerting:
  alert_relabel_configs:
  - {source_labels: [rack], target_label: location}
  - {regex: rack, action: labeldrop}
  - {source_labels: [service], regex: unsent, action: drop}
  alertmanagers: [{static_configs: [{targets: ['PROXY']}]}]
scrape_configs:
- {job_name: conditions, static_configs: [{targets: ['PROXY']}]}
