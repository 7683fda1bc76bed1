# A short interval, and all parts of the control plane. The test adds their address.
prometheus:
  prometheusSpec: {scrapeInterval: 15s}
kubeEtcd: {service: {port: 2379}}
# All series of two API servers would overload a debug build.
kubeApiServer:
  serviceMonitor:
    metricRelabelings:
      - sourceLabels: [__name__, resource]
        regex: (apiserver_(current_.+|request_total|request_sli_.+)|process_.+|kubernetes_build_info);(|pods|leases)
        action: keep
# On the test's nodes, node-exporter sees only its own mounts, and dashboards leave out those that are read-only.
prometheus-node-exporter:
  hostRootFsMount: {enabled: false}
  extraHostVolumeMounts: [{name: disk, hostPath: /ringwood, mountPath: /ringwood, readOnly: false}]
customRules:
  KubePodCrashLooping: {for: 15s}
