# Values that can't be applied, and that would find targets, deliver alerts, authenticate, isolate, change results or keep data; with
# what to do instead.

always:
  prometheus.prometheusSpec.web.tlsConfig: the API would be plain HTTP. Use prometheus.ingress.tls
  prometheus.prometheusSpec.web.basicAuthUsers: the API would have no passwords. Authenticate at the ingress
  prometheus.prometheusSpec.listenLocal: the API would be open to all pods. Restrict it with a NetworkPolicy in extraManifests
  prometheus.networkPolicy.enabled: the API would be open to all pods. Put the policy into extraManifests
  ingester.persistentVolume.existingClaim: each ingester gets a new claim of its own. For the claim of a Prometheus, see import.prometheus
  store.persistentVolume.existingClaim: the stand-in gets a new claim
  alertmanager.alertmanagerSpec.additionalConfig: &fields these settings would be missing. Write them directly into the spec
  alertmanager.alertmanagerSpec.additionalConfigString: *fields
  alertmanager.alertmanagerSpec.clusterTLS: Alertmanagers would accept any peer. Restrict port 9094 with a NetworkPolicy in extraManifests
  alertmanager.alertmanagerSpec.listenLocal: its port would be open to all pods. Restrict it with a NetworkPolicy in extraManifests
  alertmanager.alertmanagerSpec.web.tlsConfig: Alertmanager would serve plain HTTP. Use alertmanager.ingress.tls
  alertmanager.alertmanagerSpec.web.basicAuthUsers: Alertmanager would have no passwords. Authenticate at the ingress
  alertmanager.networkPolicy.enabled: &policy its port would be open to all pods. Put the policy into extraManifests
  grafana.networkPolicy.enabled: *policy
  grafana.extraContainers: &grafana it would be missing. Set grafana.enabled to false, and install Grafana's chart beside this one
  grafana.extraObjects: these objects would be missing. Use extraManifests
  grafana.notifiers: this Grafana has no notifiers, so they would get nothing. Use grafana.alerting
  grafana.sidecar.alerts.enabled: Grafana's alerts would be missing. Use grafana.alerting
  grafana.sidecar.notifiers.enabled: *grafana
  kube-state-metrics.authFilter.enabled: &state >-
    its port would be open to all pods. Set kubeStateMetrics.enabled to false, and install that chart beside this one
  kube-state-metrics.kubeRBACProxy.enabled: *state
  kube-state-metrics.kubeconfig.enabled: the objects of another cluster would be reported. Install that chart beside this one
  kube-state-metrics.networkPolicy.enabled: *policy
  kubeDns.enabled: kube-dns would not be scraped. Use prometheus.additionalPodMonitors
  prometheus-node-exporter.endpoints: these hosts would not be scraped. Use prometheus.prometheusSpec.additionalScrapeConfigs
  prometheus-node-exporter.kubeRBACProxy.tls.enabled: >-
    the proxy would have a self-signed certificate. Set nodeExporter.enabled to false, and install that chart beside this one
  prometheus-node-exporter.networkPolicy.enabled: *policy
  prometheus-node-exporter.sidecars: >-
    their metrics would be missing. Set nodeExporter.enabled to false, and install that chart beside this one
  prometheus.prometheusSpec.additionalAlertManagerConfigsSecret.name: >-
    these Alertmanagers would get no alerts. Use additionalAlertManagerConfigs, with passwords as files of prometheusSpec.secrets
  prometheus.prometheusSpec.additionalAlertRelabelConfigsSecret.name: alerts would lack the labels that route them. Use additionalAlertRelabelConfigs
  prometheus.prometheusSpec.additionalConfig: *fields
  prometheus.prometheusSpec.additionalConfigString: *fields
  prometheus.prometheusSpec.alerting: these Alertmanagers would get no alerts. Use alertingEndpoints
  thanosRuler.enabled: its rules might not be evaluated. Queriers evaluate those that prometheus.prometheusSpec.ruleSelector selects
  windowsMonitoring.enabled: Windows nodes would not be scraped. Install the chart prometheus-windows-exporter, whose monitor is found
withoutBucket:
  prometheus.prometheusSpec.thanos.objectStorageConfig: &blocks blocks would not reach that bucket. Set objectStorage.url, and import.thanos.url for the history
  prometheus.prometheusSpec.thanos.objectStorageConfigFile: *blocks
withoutConfigObjects:
  alertmanager.alertmanagerSpec.alertmanagerConfiguration: &objects >-
    AlertmanagerConfig objects are not read, so their receivers would get nothing. Set alertmanager.configObjects.enabled
  alertmanager.alertmanagerSpec.alertmanagerConfigSelector: *objects
  alertmanager.alertmanagerSpec.alertmanagerConfigNamespaceSelector: *objects
  alertmanager.alertmanagerSpec.alertmanagerConfigMatcherStrategy: *objects
inEdgeMode:
  additionalPrometheusRules: &rules with mode edge, these rules would not be evaluated. Make them PrometheusRule objects
  additionalPrometheusRulesMap: *rules
  prometheus.prometheusSpec.additionalAlertManagerConfigs: &home with mode edge, nothing would be sent there. Set it in the release with the queriers
  prometheus.prometheusSpec.additionalRemoteWrite: *home
  prometheus.prometheusSpec.alertingEndpoints: *home
  prometheus.prometheusSpec.remoteWrite: *home
  prometheus.prometheusSpec.additionalAlertRelabelConfigs: &centre with mode edge, it would not apply. Set it in the release with the queriers
  prometheus.prometheusSpec.additionalRemoteRead: *centre
  prometheus.prometheusSpec.enableOTLPReceiver: *centre
  prometheus.prometheusSpec.enableRemoteWriteReceiver: *centre
  prometheus.prometheusSpec.remoteRead: *centre
  tenants.defaults: *centre
  tenants.overrides: *centre
  tls.revoked: *centre
inClusterMode:
  edge.gateway: &edge "it applies only with mode: edge"
  edge.tenant: *edge
  edge.tlsSecret: *edge
withoutCertificates:
  tls.revoked: no certificate is checked. Choose another tls.provider

# Values that are refused if the notes would list them as changed and without effect. So the defaults of kube-prometheus-stack pass,
# and so do the values of a part that is switched off. `path` is a regular expression for a value or one above it, in which MONITOR
# stands for the section of one of the chart's jobs. A value also passes if it equals `unless`, which is what the chart does anyway.
ifIdle:
  - path: 'MONITOR\.scheme'
    unless: http
    why: &job >-
      the chart's job would ignore it. Switch that job off, and describe its targets in prometheus.additionalServiceMonitors or
      prometheus.prometheusSpec.additionalScrapeConfigs
  - path: 'MONITOR\.(authorization|basicAuth|bearerTokenSecret|oauth2|scrapeClass|tlsConfig)|kubeApiServer\.tlsConfig'
    why: *job
  - path: 'prometheus\.controlPlaneScrapeClass\.(metricRelabelings|relabelings|tlsConfig|authorization\.credentials)'
    why: the chart's jobs would ignore it. Use the default class of prometheus.prometheusSpec.scrapeClasses
  - path: '(MONITOR|prometheus\.prometheusSpec)\.extraScrapeMetrics'
    why: these series would be missing. Add extra-scrape-metrics to prometheus.prometheusSpec.enableFeatures
  - path: 'MONITOR\.bearerTokenFile'
    unless: /var/run/secrets/kubernetes.io/serviceaccount/token
    why: *job
  - path: 'MONITOR\.(additionalEndpoints|attachMetadata|namespaceSelector|port|selector|selectorOverride)'
    why: *job
  - path: 'MONITOR\.(podTargetLabels|targetLabels)'
    why: &labels the series would lack these labels. Use the monitor's relabelings
  - path: 'MONITOR\.jobLabel|nodeExporter\.jobLabel'
    unless: jobLabel
    why: &name the label job would keep its default, which the default rules select. Use the monitor's relabelings
  - path: '(coreDns|kube[A-Za-z]+)\.jobNameOverride'
    why: *name
  - path: 'kube-state-metrics\.prometheus\.(monitor\.metrics|scrapeconfig)\.(metricRelabelings|relabelings|staticConfigLabels|proxyUrl|tlsConfig)'
    why: &exporter the chart's job would ignore it. Use the values of prometheus.monitor in the same section
  - path: 'prometheus-node-exporter\.prometheus\.podMonitor\.(metricRelabelings|relabelings|podTargetLabels|attachMetadata|params|proxyUrl|authorization|basicAuth|bearerTokenSecret|oauth2|tlsConfig)'
    why: *exporter
  - path: 'kubeScheduler\.serviceMonitor\.resource\.enabled'
    why: /metrics/resources would not be scraped. Use prometheus.prometheusSpec.additionalScrapeConfigs
  - path: 'prometheus\.prometheusSpec\.hostNetwork|alertmanager\.alertmanagerSpec\.hostNetwork'
    why: the pods would not be in the network of their nodes, and might not reach their targets or receivers. Remove it if they do
  - path: 'prometheus\.prometheusSpec\.ruleNamespaceSelector\.match(Labels|Expressions)'
    why: the rules of all namespaces would be evaluated. Select them by their own labels, with ruleSelector
  - path: 'prometheus\.prometheusSpec\.prometheusExternalLabelName'
    why: alerts and remote writes would lack this label. Use externalLabels
  - path: 'prometheus\.prometheusSpec\.rules\.alert'
    why: alerts would fire and be sent at other times. Use the flags --rules.alert.* in querier.extraArgs
  - path: 'prometheus\.prometheusSpec\.retentionPercentage'
    why: another amount of history would be kept. Use retentionSize
  - path: 'defaultRules\.node\.diskDeviceSelector'
    why: the default rules would read other disks. Use --collector.diskstats.device-include in prometheus-node-exporter.extraArgs
  - path: 'kube-state-metrics\.(metricOptInList|trackUnscheduledPods)'
    why: these series would be missing. Use its flag in kube-state-metrics.extraArgs
  - path: 'prometheus\.(agentMode|enabled)'
    why: "the release would scrape, store and evaluate rules all the same. To only forward samples, see mode: edge"
  - path: 'prometheus\.thanos(Ingress|Route\.[^.]+|Service|ServiceExternal)\.enabled'
    why: there is no sidecar, so the results of Thanos would lack this cluster. Use prometheus.prometheusSpec.remoteWrite, or query Ringwood
  - path: 'prometheusOperator\.(namespaces|denyNamespaces|alertmanagerConfigNamespaces)'
    why: >-
      the objects of all namespaces would be read. Use serviceMonitorNamespaceSelector and its like in prometheus.prometheusSpec, and
      alertmanager.alertmanagerSpec.alertmanagerConfigNamespaceSelector
  - path: 'prometheusOperator\.kubeletService\.selector'
    why: the kubelets of all nodes would be scraped. Use kubelet.serviceMonitor.relabelings
  - path: 'global\.rbac\.create|(grafana|kube-state-metrics)\.rbac\.(create|namespaced|useClusterRole|useExisting(Cluster)?Role)'
    why: the chart would still grant its own rights in all namespaces. Remove it, or switch that part off and install its own chart
  - path: 'grafana\.serviceAccount\.name'
    why: Grafana would not have this identity. Use grafana.serviceAccount.annotations
  - path: 'grafana\.sidecar\.dashboards\.provider\.orgid'
    why: the dashboards would be shown to the first organization. Set grafana.enabled to false, and install Grafana's chart beside this one
  - path: 'alertmanager\.alertmanagerSpec\.(scheme|tlsConfig)'
    unless: http
    why: alerts would be sent by plain HTTP. Use alertmanager.ingress.tls for clients from outside
  - path: 'alertmanager\.alertmanagerSpec\.clusterAdvertiseAddress'
    why: other Alertmanagers might not reach these, and notify twice. Use cluster.advertise-address in alertmanagerSpec.additionalArgs
  - path: 'alertmanager\.alertmanagerSpec\.alertmanagerConfigFileSystemMode'
    why: objects in the namespace of the release, and only these, could name files of Alertmanager. Remove it if that suits you
  - path: '(kube-state-metrics|prometheus-node-exporter)\.extraManifests'
    why: these objects would be missing. Use extraManifests at the top level
  - path: 'kube-state-metrics\.containers|prometheus-node-exporter\.(tlsSecret\.enabled|permissionInitContainer\.fixes)'
    why: the exporter would run without it. Switch the exporter off, and install its own chart beside this one
monitor: '(alertmanager|coreDns|grafana|kube(ApiServer|ControllerManager|Etcd|Proxy|Scheduler|StateMetrics|let)|nodeExporter|prometheus)\.serviceMonitor|(kube-state-metrics|prometheus-node-exporter)\.prometheus\.monitor(\.http|\.metrics)?'

# Any other port than these is that of a proxy in front of the component.
ports:
  alertmanager.service.targetPort: ["9093", http-web, web]
  grafana.service.targetPort: ["3000", grafana, http-web]
  prometheus.service.targetPort: ["9090", http-web, web]
