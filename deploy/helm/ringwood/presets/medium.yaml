# About a million series, scraped every 30 seconds. See docs/operate/sizing.md.
ingester:
  persistentVolume: {size: 50Gi}
  resources:
    requests: {cpu: 500m, memory: 2Gi}
    limits: {memory: 6Gi}
scraper:
  resources:
    requests: {cpu: 250m, memory: 512Mi}
querier:
  resources:
    requests: {cpu: "1", memory: 2Gi}
compactor:
  resources:
    requests: {cpu: 250m, memory: 512Mi}
kubeStateMetrics:
  resources:
    requests: {cpu: 100m, memory: 256Mi}
