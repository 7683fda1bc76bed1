# The folders below defaultRules.runbookUrl. That of all other groups is `kubernetes`.
runbookFolders:
  alertmanager: alertmanager
  configReloaders: prometheus-operator
  etcd: etcd
  general: general
  kubeStateMetrics: kube-state-metrics
  network: general
  nodeExporterAlerting: node
  prometheus: prometheus
  prometheusOperator: prometheus-operator
