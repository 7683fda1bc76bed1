apiVersion: v1
kind: Secret
metadata: {namespace: shop, name: chat}
stringData: {url: "http://127.0.0.1:9093/chat"}
---
apiVersion: monitoring.coreos.com/v1alpha1
kind: AlertmanagerConfig
metadata: {namespace: shop, name: good}
spec:
  route: {receiver: chat}
  receivers: [{name: chat, webhookConfigs: [{urlSecret: {name: chat, key: url}}]}]
---
apiVersion: monitoring.coreos.com/v1alpha1
kind: AlertmanagerConfig
metadata: {namespace: shop, name: bad}
spec:
  route: {receiver: nobody}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata: {namespace: shop, name: closed}
spec:
  groups:
    - name: closed
      interval: 2s
      partial_response_strategy: warn
      rules: [{alert: ShopClosed, expr: vector(1), for: "", labels: {namespace: shop}}]
