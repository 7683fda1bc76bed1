# One node, for trying it out: no replication.
ingester:
  replicas: 1
  resources:
    requests: {cpu: 100m, memory: 512Mi}
scraper: {replicas: 1}
querier: {replicas: 1}
# The ingester merges its blocks.
compactor: {replicas: 0}
alertmanager: {alertmanagerSpec: {replicas: 1}}
