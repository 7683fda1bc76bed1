# Values that can't be applied, and without whose effect data would be lost, alerts silenced or a port opened; with what to do instead.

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
  prometheus.prometheusSpec.thanos.objectStorageConfig: blocks would not reach that bucket. Set objectStorage.url, and import.thanos.url for the history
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

# Any other port than these is that of a proxy in front of the component.
ports:
  alertmanager.service.targetPort: ["9093", http-web, web]
  grafana.service.targetPort: ["3000", grafana, http-web]
  prometheus.service.targetPort: ["9090", http-web, web]
