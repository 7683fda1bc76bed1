# The groups of kube-prometheus-stack's default rules, and the default alerts that take their place here.
general: ^(Watchdog|TargetsDown)$
kubeApiserverSlos: ^ApiServerErrors$
kubeStateMetrics: ^ObjectsReportedTwice$
kubernetesApps: ^(Pod|Deployment|StatefulSet|DaemonSet|Job)
kubernetesStorage: ^VolumeFilling$
kubernetesSystem: ^NodeNotReady$
nodeExporterAlerting: ^Node(Disk|Memory|Clock)
prometheus: ^Ringwood
