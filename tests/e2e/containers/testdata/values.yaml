# There are no stand-in images for these.
grafana: {enabled: false}
kubeStateMetrics: {enabled: false}
# Its page alone would keep the emulated core busy.
kubeApiServer: {enabled: false}
ingester:
  extraArgs: [--shards=1]
  resources:
    limits: {memory: 768Mi}
