# Names are those of kube-prometheus-stack where it has the same setting. `helm install` works without any values.
# known/applied.yaml lists the further values of that chart that are applied.

# Replaces the name of the chart in the names of objects.
nameOverride: ""
# The beginning of the names of objects, instead of the names of release and chart. Above 40 characters, a hash replaces the end.
fullnameOverride: ""
# The namespace of the objects, instead of that of the release.
namespaceOverride: ""
# Labels for all objects.
commonLabels: {}

global:
  # Registry for images that name none.
  imageRegistry: ""
  imagePullSecrets: []
  nodeSelector: {}
  tolerations: []

# The image of Ringwood. There is no public one yet.
image:
  registry: ""
  repository: ringwood
  # Default: the version of the application.
  tag: ""
  digest: ""
  pullPolicy: IfNotPresent

# What runs here:
# - cluster: the whole stack
# - edge: only scrapers, which send their samples to the gateway of another installation
mode: cluster

# The cluster's name: the ring of its scrapers, and the label `cluster` of its series. Needed with mode: edge.
clusterName: ""
# Without a name, the release labels its alerts and remote writes with `cluster`: the UID of the namespace kube-system.
# Helm must be able to read that namespace, so `helm template` sets no label.
defaultClusterLabel: true

# eks: kubeScheduler and kubeControllerManager are scraped through the API server, where Amazon EKS has their metrics.
platform: ""

crds:
  # Scrapers create the definitions of ServiceMonitor and the other kinds if they are missing. They never change or delete one.
  enabled: true

upgradeJob:
  # A Job before each upgrade and rollback enlarges volumes, replaces pending claims and copies the stand-in's blocks. It refuses an
  # upgrade that would lose something: see the chart's README.
  enabled: true
  # Claims and service accounts that the release may stop using, such as [pvc/ringwood-grafana, serviceaccount/ringwood].
  leaveBehind: []

# Settings for mode: edge.
edge:
  # Address of the gateway in the other installation.
  gateway: ""
  # Proxy for connections to the gateway, such as http://proxy.example.org:3128.
  proxyUrl: ""
  # Instead of proxyUrl, for a URL with a password: a Secret that has it in the key `url`.
  proxyUrlSecret: ""
  # Size of the volume that keeps samples while the gateway is not reachable.
  bufferSize: 10Gi
  # Whether the site's external labels replace those of series, such as Ceph's `cluster`, which is then stored as `exported_cluster`.
  # With mode: cluster and a clusterName, false also leaves the label `cluster` of a series as it is.
  enforceExternalLabels: true
  # For a second centre: the edge release in this namespace whose node-exporter and kube-state-metrics are scraped. This one then
  # brings only scrapers, and selects monitors and rules with that name in their label `release`.
  exportersOf: ""
  # The join token that `ringwood ctl clusters invite` prints. With it, this cluster gets and renews its certificate by itself.
  joinToken: ""
  # Instead of joinToken: a Secret that has it in the key `token`.
  joinTokenSecret: ""
  # Tenant of the samples, which must be that of the join token. Default: anonymous.
  tenant: ""
  # Instead of a join token: a Secret with tls.crt, tls.key and ca.crt for connections to the gateway: see gateway.rings.
  tlsSecret: ""

# Certificates for the connections between Ringwood's processes.
tls:
  # Where the certificates come from:
  # - ringwood: a small pod makes them, and renews them.
  # - cert-manager: cert-manager does, which must be installed.
  # - secrets: you provide the Secrets <release>-tls-<role> with tls.crt, tls.key and ca.crt, for ingester, scraper, querier
  #   and compactor, and for gateway if it is enabled.
  # - none: connections are plain text, and every pod that reaches them can read, write and delete.
  provider: ringwood
  # Certificates that are refused, such as ["ring eu-west-1", "serial 4f1c09"]. A change restarts no pod.
  revoked: []

# Access control of the HTTP API: see docs/operate/access.md. It is on if there are users.
access:
  # The entries of the access file. The keys of `secret` are the files secrets/<key> for them.
  users: []
  # A user with several entries gets the union of their matchers.
  combineMatchers: false
  # The section oidc of the access file.
  oidc: {}
  # The audiences of which the tokens of service accounts need one.
  audiences: [ringwood]
  # Secret with tokens. Its key `ringwood` is the token of Ringwood's processes, and `grafana` that of the release's Grafana.
  secret: ""

# The bucket that has all blocks.
objectStorage:
  # s3://bucket/prefix, gs://... or az://... Without it, an S3 server on one volume stands in.
  url: ""
  # Settings of the client, such as aws_region: eu-west-1.
  settings: {}
  # Secret whose keys are environment variables, such as AWS_ACCESS_KEY_ID. Without it, the identity of the service account is
  # used. Rotated keys need no restart.
  existingSecret: ""
  # Labels for all pods that use the bucket, such as azure.workload.identity/use: "true".
  podLabels: {}

# A Job imports the history of a Prometheus, once. Any change of these values starts a new one.
import:
  prometheus:
    # The claim with its data, in the namespace of this release. It is mounted read-only, and Prometheus may keep running.
    existingClaim: ""
    # The data directory on that volume. The default is that of prometheus-operator; "" is the whole volume.
    subPath: prometheus-db
    # The user that reads the files. The default is their owner in kube-prometheus-stack.
    runAsUser: 1000
    runAsGroup: 2000
  thanos:
    # The bucket of a Thanos sidecar: s3://bucket/prefix, gs://... or az://...
    url: ""
    # Settings of the client, as in objectStorage.settings. Keys are refused here.
    settings: {}
    # Secret with keys such as AWS_ACCESS_KEY_ID. Without it, objectStorage.existingSecret or the service account gives access.
    existingSecret: ""
  # The tenant that gets the samples. Default: that of `ringwood tool import`.
  tenant: ""
  # Raise it to start the Job again after it has failed.
  attempt: 1
  # Secret with a certificate that has the URI ringwood:operator. Default: that of the ingesters.
  tlsSecret: ""
  resources:
    requests: {cpu: 200m, memory: 512Mi}
  # Further flags of `ringwood tool import`.
  extraArgs: []
  # Further environment variables, as in the spec of a container.
  extraEnv: []
  nodeSelector: {}
  tolerations: []
  # Default with a claim: the pod prefers the node of the Prometheus that uses it.
  affinity: {}

# Hourly aggregates, which make queries over months cheaper.
downsampling:
  # Aggregates are stored beside the raw samples.
  enabled: false
  # Grafana's data source asks for the approximate mode, resolution=auto. This implies `enabled`.
  approximate: false

# The limits and other settings of tenants: docs/operate/tenants.md. A change restarts no pod.
tenants:
  # Those of all tenants, such as {max_global_series_per_user: 1000000}.
  defaults: {}
  # Those of single tenants, such as {team-a: {ingestion_rate: 50000, retention_policy: ['raw: 30d', '1h: 3y']}}.
  overrides: {}

serviceAccount:
  create: true
  name: ""
  # Such as eks.amazonaws.com/role-arn, for access to the bucket.
  annotations: {}

ingester:
  # Ingesters keep recent samples on their volumes. 3 or more for a cluster that survives the loss of a node.
  replicas: 3
  # The number of shards, or auto, which follows the ingesters and the series. A change moves the series while the pods keep running.
  # Empty: a new cluster has auto, and an existing one keeps its setting.
  shards: ""
  persistentVolume:
    # Above 80 % of it, new series are refused. A size below 1Gi is taken as nominal, and limits nothing.
    size: 20Gi
    storageClassName: ""
  # The default memory limit is three times the request, and at least 2Gi.
  # Recent samples may take half of the limit. Beyond that, new series are refused.
  # Unless you change these, prometheus.prometheusSpec.resources replaces them.
  resources:
    requests: {cpu: 200m, memory: 768Mi}
  # A pod that was removed by scaling down moves its data to the others before it stops. Default: enough to copy a full volume
  # twice, which is 22 minutes for 20Gi. See docs/operate/kubernetes.md.
  terminationGracePeriodSeconds: null
  # The replicas of a shard are spread over the values of this label of the nodes. A node without it is a zone of its own.
  # All roles learn their zone from it. Queriers and rulers read from replicas in their own zone.
  nodeZoneLabel: topology.kubernetes.io/zone
  # A label of the pods that is used instead.
  zoneLabel: ""
  # Further flags, such as --block.duration=1h.
  extraArgs: []
  # Further environment variables, as in the spec of a container.
  extraEnv: []
  podAnnotations: {}
  podLabels: {}
  nodeSelector: {}
  tolerations: []
  affinity: {}
  topologySpreadConstraints: []
  priorityClassName: ""
  podDisruptionBudget: {enabled: true, maxUnavailable: 1}

scraper:
  # Scrapers divide the targets among themselves. Default: prometheus.prometheusSpec.shards, and at least 2.
  replicas: null
  # Whether scrapers may read Secrets and ConfigMaps, which monitors refer to for credentials. They do that with the token of a
  # second service account, which no target gets.
  readSecrets: true
  # Directories whose files any monitor may send to its targets or use for TLS, such as [/etc/prometheus/secrets/etcd-client].
  # Those of the scrapers' service account and of prometheusSpec.configMaps are always allowed.
  monitorFiles: []
  # Keeps samples on disk while ingesters are not reachable. Scrapers fill 80 % of it, and then drop the oldest.
  buffer:
    # With mode: edge, there is always a claim, of edge.bufferSize.
    size: 2Gi
    # A claim instead of an emptyDir, so that the samples outlast their pod. A change replaces all scrapers at once.
    persistentVolume: false
    storageClassName: ""
  # The default memory limit follows the request, as for ingesters.
  resources:
    requests: {cpu: 100m, memory: 256Mi}
  autoscaling:
    enabled: false
    # Keeps `replicas` in the manifest, for the upgrade that enables autoscaling: see the chart's README.
    keepReplicas: false
    minReplicas: 2
    maxReplicas: 10
    targetCPUUtilizationPercentage: 80
    # For each pod. Needs metricsApi.custom.enabled, or another adapter that serves ringwood_scraper_samples_per_second.
    targetSamplesPerSecond: 0
  terminationGracePeriodSeconds: 120
  # Further flags.
  extraArgs: []
  # Further environment variables, as in the spec of a container.
  extraEnv: []
  podAnnotations: {}
  podLabels: {}
  nodeSelector: {}
  tolerations: []
  affinity: {}
  topologySpreadConstraints: []
  priorityClassName: ""
  podDisruptionBudget: {enabled: true, maxUnavailable: 1}

querier:
  # Queriers serve the API and the web pages, and evaluate the rules.
  replicas: 2
  # The default memory limit follows the request, as for ingesters.
  resources:
    requests: {cpu: 100m, memory: 256Mi}
  autoscaling: {enabled: false, minReplicas: 2, maxReplicas: 10, targetCPUUtilizationPercentage: 80}
  # Further sections of the queriers' prometheus.yml, such as otlp or remote_write.
  extraConfig: {}
  # Each client of the queriers may delete series and make snapshots. prometheusSpec.enableAdminAPI does not allow that.
  enableAdminAPI: false
  # Each client may change silences and their schedules. Without access.users, this and the next three values are needed for all
  # clients except those of `kubectl port-forward`.
  enableSilences: false
  # Each client may reload the configuration. The chart itself needs no reloads.
  enableLifecycle: false
  # Each client may change log levels.
  enableLogLevels: false
  # Each client may end the queries of other clients.
  enableEndingQueries: false
  # Queriers accept metrics of OpenTelemetry by gRPC, on the port 4317 of their Service.
  enableOTLPOverGRPC: false
  # Selectors for the series `up` of pushing sites that rules never wait for: ['{cluster=~"laptop-.*"}'].
  neverWaitFor: []
  tenantRules:
    # Clients of the queriers may store rule groups through the API of Mimir's ruler, as Grafana's editor and mimirtool do.
    configAPI: false
    # The tenants of PrometheusRule objects by their namespaces: [{namespaces: "team-.*", tenant: "{namespace}"}]. The first match counts.
    byNamespace: []
    # Whether the PrometheusRule objects of edge clusters with another tenant are evaluated, each in that tenant.
    ofRings: false
    # Whether the edge clusters of other tenants get the default rules, each in its tenant.
    defaultRules: false
  terminationGracePeriodSeconds: 90
  # Further flags.
  extraArgs: []
  # Further environment variables, as in the spec of a container.
  extraEnv: []
  podAnnotations: {}
  podLabels: {}
  nodeSelector: {}
  tolerations: []
  affinity: {}
  topologySpreadConstraints: []
  priorityClassName: ""
  podDisruptionBudget: {enabled: true, maxUnavailable: 1}

# Queriers as the metrics APIs of Kubernetes. An API that something else serves is left to that.
metricsApi:
  # Metrics of pods and other objects, for autoscalers.
  custom: {enabled: false}
  # Metrics of no object, such as the length of a queue.
  external: {enabled: false}
  # CPU and memory, for `kubectl top` and autoscalers in a cluster without metrics-server.
  resource: {enabled: false}
  # As in the chart of prometheus-adapter.
  rules:
    # Whether the default rules for custom and external metrics apply, too.
    default: true
    custom: []
    external: []
    # Replaces the default queries for CPU and memory.
    resource: {}
  # Selects the series of this cluster. Default: the external labels, or {cluster=""} if there is no clusterName.
  selector: ""
  # The port of the queriers to which the API server connects.
  port: 6443

# Compactors merge the blocks in the bucket. While there is none, ingesters do that.
compactor:
  # Default: 1. It is 0 if the bucket is a folder.
  replicas: null
  # A compactor uses at most one core, about 400Mi of memory, and about 300Mi of an emptyDir.
  # The default memory limit follows the request, as for ingesters.
  resources:
    requests: {cpu: 100m, memory: 512Mi}
  autoscaling: {enabled: false, minReplicas: 1, maxReplicas: 4, targetCPUUtilizationPercentage: 80}
  terminationGracePeriodSeconds: 30
  # Unless these have a flag --bucket.*, compactors get those of ingester.extraArgs.
  extraArgs: []
  # Compactors also get ingester.extraEnv, except for the variables of flags other than --bucket.*.
  extraEnv: []
  podAnnotations: {}
  podLabels: {}
  nodeSelector: {}
  tolerations: []
  affinity: {}
  topologySpreadConstraints: []
  priorityClassName: ""
  podDisruptionBudget: {enabled: true, maxUnavailable: 1}

# The address for scrapers of other clusters.
gateway:
  enabled: false
  # Whether edge clusters can join with tokens, for which ingesters get the Secret <release>-authority with tls.crt and tls.key.
  # Default: true with the tls.provider ringwood or cert-manager.
  joinTokens: null
  # The clusterName of each edge cluster without a join token. Its certificate is kept in the Secret <release>-tls-ring-<name>.
  rings: []
  replicas: 2
  # The default memory limit follows the request, as for ingesters.
  resources:
    requests: {cpu: 100m, memory: 128Mi}
  autoscaling: {enabled: false, minReplicas: 2, maxReplicas: 10, targetCPUUtilizationPercentage: 80}
  service: {type: LoadBalancer, port: 9095, annotations: {}, loadBalancerSourceRanges: []}
  terminationGracePeriodSeconds: 90
  # Further flags.
  extraArgs: []
  # Further environment variables, as in the spec of a container.
  extraEnv: []
  podAnnotations: {}
  podLabels: {}
  nodeSelector: {}
  tolerations: []
  affinity: {}
  topologySpreadConstraints: []
  priorityClassName: ""
  podDisruptionBudget: {enabled: true, maxUnavailable: 1}

# The stand-in for object storage. Its key is generated, in the Secret <release>-store-keys.
store:
  image: {registry: "", repository: versity/versitygw, tag: v1.12.0, digest: "", pullPolicy: IfNotPresent}
  # Unless you change these, it gets the class of prometheus.prometheusSpec.storageSpec, and its size if that is larger.
  persistentVolume: {size: 50Gi, storageClassName: ""}
  resources:
    requests: {cpu: 50m, memory: 64Mi}

prometheus:
  service:
    type: ClusterIP
    port: 9090
    nodePort: null
    loadBalancerSourceRanges: []
    annotations: {}
    # Further Services with the same pods, such as prometheus-operated, for clients that use these names.
    aliases: []
    # Whether the Service has the labels by which Lens, Headlamp and KRR find a Prometheus.
    discoveryLabels: true
  ingress:
    enabled: false
    ingressClassName: ""
    annotations: {}
    labels: {}
    hosts: []
    paths: []
    pathType: ImplementationSpecific
    tls: []
  # Further ServiceMonitors. Each has a name, and the fields of the monitor's spec.
  additionalServiceMonitors: []
  # Further PodMonitors, in the same form.
  additionalPodMonitors: []
  # Settings for all ServiceMonitors, PodMonitors, Probes and ScrapeConfigs, as in the Prometheus resource of
  # prometheus-operator. All of these objects are selected, in all namespaces.
  prometheusSpec:
    scrapeInterval: 30s
    evaluationInterval: 30s
    externalLabels: {}
    additionalScrapeConfigs: []
    serviceMonitorSelectorNilUsesHelmValues: false
    podMonitorSelectorNilUsesHelmValues: false
    probeSelectorNilUsesHelmValues: false
    scrapeConfigSelectorNilUsesHelmValues: false

    # How long blocks are kept in the bucket. Default: forever, but a new cluster keeps only what fits into 80 % of the store's volume.
    retention: ""
    # How large the blocks of a tenant may be. Default: no limit.
    retentionSize: ""
    # Alertmanagers outside of this release, as in kube-prometheus-stack.
    alertingEndpoints: []
    additionalAlertManagerConfigs: []
    # Endpoints to which the queriers send all samples.
    remoteWrite: []
    # Endpoints whose series the queriers add to those of the cluster.
    remoteRead: []
    # How late pushed samples may be.
    tsdb: {outOfOrderTimeWindow: ""}
    # Names of Secrets that scrapers and queriers find in /etc/prometheus/secrets.
    secrets: []
    # Names of ConfigMaps that they find in /etc/prometheus/configmaps.
    configMaps: []

# Alerts and recording rules for Kubernetes and for Ringwood itself. docs/kubernetes-rules.md has the further values.
defaultRules:
  create: true
  # Alerts to leave out: {KubePodNotReady: true}.
  disabled: {}
  # Whether `disabled`, `customRules` and switched-off components of an edge release apply to its site. Default: true.
  allowSiteChanges: null
  additionalRuleLabels: {}
# Changes to default alerts: {KubePodNotReady: {for: 30m, severity: info}}.
customRules: {}
# Rule files by name: {my-rules: {groups: [...]}}.
additionalPrometheusRulesMap: {}

alertmanager:
  enabled: true
  image: {registry: "", repository: prom/alertmanager, tag: v0.35.1, digest: "", pullPolicy: IfNotPresent}
  # If the names of objects begin with 40 characters, the StatefulSet ends with -alertmgr. This keeps -alertmanager and the claims of
  # that name, although Kubernetes may refuse the pods.
  allowLongName: false
  # The configuration file. Without a receiver, no notification is sent. The alert Watchdog, which always fires, is
  # sent only if a route below the top one matches it.
  config:
    route: {receiver: "null", group_by: [namespace], group_wait: 30s, group_interval: 5m, repeat_interval: 12h}
    receivers: [{name: "null"}]
    # An alert mutes the same alert of a lower severity. InfoInhibitor mutes info alerts that fire alone.
    inhibit_rules:
      - {source_matchers: [severity="critical"], target_matchers: [severity=~"warning|info"], equal: [__tenant_id__, cluster, namespace, alertname]}
      - {source_matchers: [severity="warning"], target_matchers: [severity="info"], equal: [__tenant_id__, cluster, namespace, alertname]}
      - {source_matchers: [alertname="InfoInhibitor"], target_matchers: [severity="info"], equal: [__tenant_id__, cluster, namespace]}
      - {target_matchers: [alertname="InfoInhibitor"]}
  # Adds `cluster` and `__tenant_id__` to each `group_by` and inhibit rule of `config`, so that sites neither share notifications nor
  # mute each other. Default: on with a gateway. Set it if sites only push their samples.
  separateSites: null
  # Files beside the configuration. Those named *.tmpl are loaded, unless it has its own `templates`.
  templateFiles: {}
  # AlertmanagerConfig objects: see docs/operate/alertmanager-configs.md.
  configObjects:
    # Default: on if alertmanagerSpec has values for such objects, and otherwise unless scraper.readSecrets or
    # alertmanager.serviceAccount.create is false.
    enabled: null
    # The clusters whose alerts the objects of a namespace get, such as {ops: ".*"}. The key "*" is for all others. Default: this cluster.
    clusters: {}
    # The same for tenants. Default: the tenant of the namespace's rules.
    tenants: {}
    resources:
      requests: {cpu: 5m, memory: 32Mi}
  alertmanagerSpec:
    replicas: 2
    retention: 120h
    externalUrl: ""
    # As in kube-prometheus-stack: {volumeClaimTemplate: {spec: ...}}. Without it, a new pod has no silences until another one sends them.
    storage: {}
    # Names of Secrets that Alertmanager finds in /etc/alertmanager/secrets.
    secrets: []
    # Names of ConfigMaps that it finds in /etc/alertmanager/configmaps.
    configMaps: []
    # A Secret with alertmanager.yaml, instead of `config`. Changes are loaded without an upgrade.
    configSecret: ""
  ingress:
    enabled: false
    ingressClassName: ""
    annotations: {}
    labels: {}
    hosts: []
    paths: []
    pathType: ImplementationSpecific
    tls: []
  resources:
    requests: {cpu: 10m, memory: 32Mi}

# The job for the kubelets.
kubelet: {enabled: true}
# The job for the API server.
kubeApiServer:
  enabled: true
  serviceMonitor:
    # The largest histograms. Common rules use apiserver_request_sli_duration_seconds, which is kept.
    metricRelabelings:
      - sourceLabels: [__name__]
        regex: (apiserver_(request_duration_seconds|request_body_size_bytes|response_sizes|watch_.+)|etcd_request_duration_seconds)_bucket
        action: drop
# The job for CoreDNS: port 9153 of the pods in kube-system with the label k8s-app=kube-dns, or with those of service.selector.
coreDns: {enabled: true}
# It is scraped unless `enabled` is false. Where a managed cluster hides it, it has no targets and causes no alerts.
kubeControllerManager: {}
# As kubeControllerManager.
kubeScheduler: {}
# As kubeControllerManager.
kubeEtcd: {}
# As kubeControllerManager. It listens on 127.0.0.1 unless `metricsBindAddress` of kube-proxy is set.
kubeProxy: {}

nodeExporter:
  enabled: true
  image: {registry: "", repository: prom/node-exporter, tag: v1.13.1, digest: "", pullPolicy: IfNotPresent}
  port: 9100
  resources:
    requests: {cpu: 20m, memory: 32Mi}
kubeStateMetrics:
  enabled: true
  # The default registry is registry.k8s.io.
  image: {registry: "", repository: kube-state-metrics/kube-state-metrics, tag: v2.21.0, digest: "", pullPolicy: IfNotPresent}
  resources:
    requests: {cpu: 20m, memory: 64Mi}

# Installed unless `enabled` is false. A sidecar loads the dashboards of all ConfigMaps with the label grafana_dashboard: "1".
grafana:
  image: {registry: "", repository: grafana/grafana, tag: 13.2.3, digest: "", pullPolicy: IfNotPresent}
  # Default: a generated one, in the Secret <release>-grafana-admin.
  adminPassword: ""
  admin: {existingSecret: "", userKey: admin-user, passwordKey: admin-password}
  defaultDashboardsEnabled: true
  defaultDashboardsTimezone: utc
  persistence: {enabled: false, size: 10Gi, storageClassName: ""}
  ingress:
    enabled: false
    ingressClassName: ""
    annotations: {}
    labels: {}
    hosts: []
    paths: []
    # Default: Prefix.
    pathType: ""
    tls: []
  resources:
    requests: {cpu: 50m, memory: 128Mi}

networkPolicy:
  # Only Ringwood's pods may connect to the ports between them.
  enabled: false
  alertmanager:
    # Only the pods of this release may connect to its Alertmanagers, which have no access control.
    enabled: false
    # Further peers that may, such as an Ingress controller: entries of a NetworkPolicy's `from`.
    from: []
openshift:
  # OpenShift assigns the user IDs of all pods. node-exporter takes the port 9110 in place of 9100, which OpenShift uses itself.
  enabled: false
# Objects to install with the release.
extraManifests: []
