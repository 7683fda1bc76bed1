# Three ingesters, each in a zone of its own, two scrapers, a querier that evaluates rules, a compactor, two
# Alertmanagers, an S3-compatible store, a node_exporter and Grafana.
# `make cluster` starts the processes of Ringwood with the same flags on this machine, without containers.
# The processes require certificates, so run commands in a container: `docker compose exec ingester-1 ringwood ctl status`.
# To use the image of `make dist` instead of a build, load it, and tag it as ringwood:latest.

x-ringwood: &ringwood
  image: ringwood:latest
  # The service `certificates` builds it.
  pull_policy: never
  restart: unless-stopped
  # Longer than --shutdown.deadline.
  stop_grace_period: 1m
  depends_on:
    # It is stopped after the processes that write to it.
    store:
      condition: service_started
    make-bucket:
      condition: service_completed_successfully
    certificates:
      condition: service_completed_successfully

# The other roles are stopped before the ingesters, so that they can deliver their last samples.
x-client: &client
  <<: *ringwood
  depends_on: [ingester-1, ingester-2, ingester-3]

x-environment: &environment
  RINGWOOD_CLUSTER_PEERS: ingester-1:9095,ingester-2:9095,ingester-3:9095
  RINGWOOD_CLUSTER_TLS_CERT: /tls/process.pem
  RINGWOOD_CLUSTER_TLS_KEY: /tls/process-key.pem
  RINGWOOD_CLUSTER_TLS_CA: /tls/ca.pem
  RINGWOOD_BUCKET_URL: s3://ringwood
  AWS_ENDPOINT: http://store:9000
  AWS_ALLOW_HTTP: "true"
  AWS_REGION: us-east-1
  AWS_ACCESS_KEY_ID: ringwood
  AWS_SECRET_ACCESS_KEY: ringwood-secret

# Scrapers keep samples on their volumes while ingesters are not reachable.
x-scraper: &scraper
  - --role=scraper
  - --config.file=/etc/ringwood/prometheus.yml
  - --scrape.buffer-path=/data/buffer
  - --scrape.buffer-path-size=2GiB

services:
  ingester-1:
    <<: *ringwood
    command: ["--role=ingester"]
    environment:
      <<: *environment
      RINGWOOD_CLUSTER_BOOTSTRAP_EXPECT: "3"
      RINGWOOD_CLUSTER_ZONE: a
      RINGWOOD_CLUSTER_ADVERTISE_ADDRESS: ingester-1:9095
    volumes: ["ingester-1:/data", "tls:/tls:ro"]

  ingester-2:
    <<: *ringwood
    command: ["--role=ingester"]
    environment:
      <<: *environment
      RINGWOOD_CLUSTER_BOOTSTRAP_EXPECT: "3"
      RINGWOOD_CLUSTER_ZONE: b
      RINGWOOD_CLUSTER_ADVERTISE_ADDRESS: ingester-2:9095
    volumes: ["ingester-2:/data", "tls:/tls:ro"]

  ingester-3:
    <<: *ringwood
    command: ["--role=ingester"]
    environment:
      <<: *environment
      RINGWOOD_CLUSTER_BOOTSTRAP_EXPECT: "3"
      RINGWOOD_CLUSTER_ZONE: c
      RINGWOOD_CLUSTER_ADVERTISE_ADDRESS: ingester-3:9095
    volumes: ["ingester-3:/data", "tls:/tls:ro"]

  scraper-1:
    <<: *client
    command: *scraper
    environment:
      <<: *environment
      RINGWOOD_WEB_ADVERTISE_ADDRESS: scraper-1:9090
    volumes: ["scraper-1:/data", "./deploy/prometheus.yml:/etc/ringwood/prometheus.yml:ro", "tls:/tls:ro"]

  scraper-2:
    <<: *client
    command: *scraper
    environment:
      <<: *environment
      RINGWOOD_WEB_ADVERTISE_ADDRESS: scraper-2:9090
    volumes: ["scraper-2:/data", "./deploy/prometheus.yml:/etc/ringwood/prometheus.yml:ro", "tls:/tls:ro"]

  querier:
    <<: *client
    command: ["--role=querier,ruler", "--config.file=/etc/ringwood/prometheus.yml"]
    environment: *environment
    volumes:
      - querier:/data
      - ./deploy/prometheus.yml:/etc/ringwood/prometheus.yml:ro
      - ./deploy/helm/ringwood/rules/ringwood.yml:/etc/ringwood/rules/ringwood.yml:ro
      - ./deploy/watchdog.yml:/etc/ringwood/rules/watchdog.yml:ro
      - tls:/tls:ro
    # Requests to a published port are not local, so silences and reloads need a flag: see docs/operate/access.md.
    ports: ["9090:9090"]

  compactor:
    <<: *client
    command: ["--role=compactor"]
    environment:
      <<: *environment
      RINGWOOD_WEB_ADVERTISE_ADDRESS: compactor:9090
    volumes: ["compactor:/data", "tls:/tls:ro"]

  alertmanager-1: &alertmanager
    image: prom/alertmanager:v0.35.1
    restart: unless-stopped
    command:
      - --config.file=/etc/alertmanager/alertmanager.yml
      - --storage.path=/alertmanager
      - --cluster.peer=alertmanager-1:9094
      - --cluster.peer=alertmanager-2:9094
    volumes: ["alertmanager-1:/alertmanager", "./deploy/alertmanager.yml:/etc/alertmanager/alertmanager.yml:ro"]
    # Every client of this port can silence alerts.
    ports: ["${ALERTMANAGER_ADDRESS:-127.0.0.1}:9093:9093"]

  alertmanager-2:
    <<: *alertmanager
    volumes: ["alertmanager-2:/alertmanager", "./deploy/alertmanager.yml:/etc/alertmanager/alertmanager.yml:ro"]
    ports: []

  store:
    image: versity/versitygw:v1.12.0
    restart: unless-stopped
    command: ["--port", ":9000", "posix", "/store"]
    environment:
      ROOT_ACCESS_KEY: ringwood
      ROOT_SECRET_KEY: ringwood-secret
    volumes: ["store:/store"]

  # One certificate for all processes: SECURITY.md has finer ones.
  certificates:
    image: ringwood:latest
    build:
      context: .
      dockerfile: deploy/Dockerfile
      args: [RINGWOOD_REVISION]
    command: ["tool", "certificate", "ingester", "scraper", "querier", "compactor", "operator", "--authority=/tls", "--out=/tls/process", "--force"]
    volumes: ["tls:/tls"]
    # Otherwise each start would leave a volume without a name.
    tmpfs: [/data]

  # A bucket of the store is a folder.
  make-bucket:
    image: busybox:1.38
    command: ["mkdir", "-p", "/store/ringwood"]
    volumes: ["store:/store"]

  node-exporter:
    image: prom/node-exporter:v1.13.1
    restart: unless-stopped

  grafana:
    image: grafana/grafana:13.2.3
    restart: unless-stopped
    environment:
      GF_AUTH_ANONYMOUS_ENABLED: "true"
      GF_AUTH_ANONYMOUS_ORG_ROLE: Viewer
      GF_SECURITY_ADMIN_PASSWORD: ${GRAFANA_ADMIN_PASSWORD:-admin}
    volumes:
      - ./deploy/grafana/provisioning:/etc/grafana/provisioning:ro
      # The other dashboards need Kubernetes.
      - ./deploy/helm/ringwood/dashboards/consensus.json:/etc/grafana/dashboards/consensus.json:ro
      - ./deploy/helm/ringwood/dashboards/ingest.json:/etc/grafana/dashboards/ingest.json:ro
      - ./deploy/helm/ringwood/dashboards/overview.json:/etc/grafana/dashboards/overview.json:ro
      - ./deploy/helm/ringwood/dashboards/queries.json:/etc/grafana/dashboards/queries.json:ro
      - ./deploy/helm/ringwood/dashboards/storage.json:/etc/grafana/dashboards/storage.json:ro
      - ./deploy/helm/ringwood/dashboards/tenants.json:/etc/grafana/dashboards/tenants.json:ro
      - ./deploy/helm/ringwood/dashboards/kubernetes-nodes.json:/etc/grafana/dashboards/kubernetes-nodes.json:ro
    # Set GRAFANA_ADMIN_PASSWORD before you choose another address.
    ports: ["${GRAFANA_ADDRESS:-127.0.0.1}:3000:3000"]

volumes:
  ingester-1:
  ingester-2:
  ingester-3:
  scraper-1:
  scraper-2:
  querier:
  compactor:
  alertmanager-1:
  alertmanager-2:
  store:
  tls:
