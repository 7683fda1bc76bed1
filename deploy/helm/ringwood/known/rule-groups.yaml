# The keys of defaultRules.rules for the alerts in rules/*.yml. In rules/kubernetes, the name of a group has its key.
groups:
  general: ^(Watchdog|TargetsDown)$
  kubeApiserverSlos: ^ApiServerErrors$
  kubeStateMetrics: ^ObjectsReportedTwice$
  kubernetesApps: ^(Pod|Deployment|StatefulSet|DaemonSet|Job)
  kubernetesStorage: ^VolumeFilling$
  kubernetesSystem: ^NodeNotReady$
  nodeExporterAlerting: ^Node(Disk|Memory|Clock)
  prometheus: ^Ringwood

# A standard alert without values of its own takes those of the legacy alert that it replaces.
legacyNames:
  KubeAPIErrorBudgetBurn: ApiServerErrors
  KubeDaemonSetRolloutStuck: DaemonSetPodsMissing
  KubeDeploymentReplicasMismatch: DeploymentReplicasMissing
  KubeJobFailed: JobFailed
  KubeNodeNotReady: NodeNotReady
  KubePersistentVolumeFillingUp: VolumeFilling
  KubePodCrashLooping: PodCrashLooping
  KubePodNotReady: PodNotReady
  KubeStatefulSetReplicasMismatch: StatefulSetReplicasMissing
  NodeClockNotSynchronising: NodeClockWrong
  NodeClockSkewDetected: NodeClockWrong
  NodeFilesystemSpaceFillingUp: NodeDiskFilling
  NodeMemoryHighUtilization: NodeMemoryExhausted
  TargetDown: TargetsDown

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
