# About ten million series, scraped every 30 seconds. See docs/operate/sizing.md. Set objectStorage.url, too.
ingester:
  replicas: 9
  persistentVolume: {size: 100Gi}
  resources:
    requests: {cpu: "2", memory: 7Gi}
    limits: {memory: 20Gi}
scraper:
  replicas: 6
  resources:
    requests: {cpu: 500m, memory: 1Gi}
querier:
  replicas: 4
  extraArgs: [--query.cache-bytes=2GiB, --query.memory-limit=2GiB]
  resources:
    requests: {cpu: "2", memory: 8Gi}
compactor:
  replicas: 2
  resources:
    requests: {cpu: "1", memory: 512Mi}
kubeStateMetrics:
  resources:
    requests: {cpu: 500m, memory: 2Gi}
