# The defaults, with hours shortened to minutes, and few shards for a machine that runs all pods.
clusterName: home
ingester:
  extraArgs: [--shards=6, --block.duration=1m, --storage.local-retention=2m, --placement.replace-after=2m]
querier:
  extraArgs: [--web.enable-influx-receiver]
prometheus:
  prometheusSpec:
    externalUrl: https://example.org/metrics-store
    routePrefix: /metrics-store
  additionalPodMonitors:
    - name: of-values
      selector: {matchLabels: {app: web}}
      namespaceSelector: {matchNames: [shop]}
      podMetricsEndpoints: [{port: http, interval: 5s}]
