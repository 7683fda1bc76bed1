# Beside an existing kube-prometheus-stack, whose exporters are scraped through their ServiceMonitors, and whose rules, Alertmanager
# and Grafana stay.
nodeExporter: {enabled: false}
kubeStateMetrics: {enabled: false}
kubelet: {enabled: false}
kubeApiServer: {enabled: false}
coreDns: {enabled: false}
kubeControllerManager: {enabled: false}
kubeScheduler: {enabled: false}
kubeEtcd: {enabled: false}
kubeProxy: {enabled: false}
alertmanager: {enabled: false}
defaultRules: {create: false}
# Its Grafana finds a further data source, which is not the default.
grafana: {enabled: false}
# Lens, Headlamp and KRR keep using its Prometheus.
prometheus: {service: {discoveryLabels: false}}
