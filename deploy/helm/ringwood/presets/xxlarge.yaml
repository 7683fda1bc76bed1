# About a billion series from many clusters, scraped every 30 seconds. Extrapolated, not measured: see docs/operate/sizing.md.
# Set objectStorage.url, and the gateway for the other clusters, which have the preset edge. The scrapers here take ten million series.
ingester:
  replicas: 189
  persistentVolume: {size: 250Gi}
  resources:
    requests: {cpu: "4", memory: 32Gi}
    limits: {memory: 96Gi}
scraper:
  replicas: 6
  resources:
    requests: {cpu: 500m, memory: 1Gi}
querier:
  replicas: 48
  extraArgs: [--query.cache-bytes=8GiB, --query.memory-limit=4GiB]
  resources:
    requests: {cpu: "4", memory: 32Gi}
compactor:
  replicas: 24
  resources:
    requests: {cpu: "1", memory: 2Gi}
kubeStateMetrics:
  resources:
    requests: {cpu: 500m, memory: 2Gi}
