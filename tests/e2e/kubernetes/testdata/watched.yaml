# Short intervals, and all parts of the control plane. The test adds their address.
prometheus:
  prometheusSpec: {scrapeInterval: 15s, evaluationInterval: 15s}
kubeEtcd: {service: {port: 2379}}
customRules:
  KubePodCrashLooping: {for: 15s}
