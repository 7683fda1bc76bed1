global: {scrape_interval: 1s}
scrape_configs:
- {job_name: broken, metrics_path: /api/v1/missing, static_configs: [{targets: [CENTRE]}]}
