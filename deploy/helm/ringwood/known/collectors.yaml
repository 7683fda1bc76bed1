# The kinds of objects that kube-state-metrics can report, by API group.
default:
  "": [configmaps, endpoints, limitranges, namespaces, nodes, persistentvolumeclaims, persistentvolumes, pods, replicationcontrollers, resourcequotas, secrets, services]
  admissionregistration.k8s.io: [mutatingwebhookconfigurations, validatingwebhookconfigurations]
  apps: [daemonsets, deployments, replicasets, statefulsets]
  autoscaling: [horizontalpodautoscalers]
  batch: [cronjobs, jobs]
  certificates.k8s.io: [certificatesigningrequests]
  coordination.k8s.io: [leases]
  networking.k8s.io: [networkpolicies, ingresses]
  policy: [poddisruptionbudgets]
  storage.k8s.io: [storageclasses, volumeattachments]
further:
  "": [serviceaccounts]
  discovery.k8s.io: [endpointslices]
  networking.k8s.io: [ingressclasses]
  rbac.authorization.k8s.io: [clusterrolebindings, clusterroles, rolebindings, roles]
