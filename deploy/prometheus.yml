# What the cluster of docker-compose.yml scrapes: every process of its own, and the node_exporter. Its querier evaluates rules.
global:
  scrape_interval: 15s
rule_files: [rules/ringwood.yml, rules/watchdog.yml]
alerting:
  alertmanagers:
    - static_configs: [{targets: ["alertmanager-1:9093", "alertmanager-2:9093"]}]
scrape_configs:
  - job_name: ringwood
    static_configs:
      - targets:
          - ingester-1:9090
          - ingester-2:9090
          - ingester-3:9090
          - scraper-1:9090
          - scraper-2:9090
          - querier:9090
          - compactor:9090
  - job_name: node
    static_configs:
      - targets: ["node-exporter:9100"]
