apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata: {name: no-secret, namespace: shop}
spec:
  selector: {matchLabels: {app: web}}
  endpoints: [{port: http, authorization: {credentials: {name: missing, key: token}}}]
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata: {name: wrong-port, namespace: shop}
spec:
  selector: {matchLabels: {app: web}}
  endpoints: [{port: metrics}]
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata: {name: broken-selector, namespace: shop}
spec:
  selector: {matchExpressions: [{key: app, operator: Like}]}
  podMetricsEndpoints: [{port: http}]
