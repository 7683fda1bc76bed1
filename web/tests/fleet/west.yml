global: {scrape_interval: 1s}
scrape_configs:
- {job_name: shop, static_configs: [{targets: [EXPORTER]}]}
- job_name: pods
  static_configs: [{targets: ["a.invalid:1", "b.invalid:1", "c.invalid:1"]}]
  relabel_configs: [{source_labels: [scrape], regex: "true", action: keep}]
