# An application whose pods each report 20 orders a second, and workers that are scaled by one kind of these orders.
# The monitor of values.yaml scrapes the application.
apiVersion: v1
kind: Namespace
metadata: {name: shop}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: web, namespace: shop}
spec:
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      securityContext: {runAsUser: 65534, runAsGroup: 65534}
      containers: [{name: web, image: exporter, ports: [{name: http, containerPort: 8080}]}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: worker, namespace: shop}
spec:
  selector: {matchLabels: {app: worker}}
  template:
    metadata: {labels: {app: worker}}
    spec:
      securityContext: {runAsUser: 65534, runAsGroup: 65534}
      containers: [{name: worker, image: exporter}]
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: {name: web, namespace: shop}
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: web}
  maxReplicas: 3
  metrics: [{type: Pods, pods: {metric: {name: orders_per_second}, target: {type: AverageValue, averageValue: "5"}}}]
---
# Three pods have three orders of this kind a second, which needs two workers.
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: {name: worker, namespace: shop}
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: worker}
  maxReplicas: 5
  metrics:
    - type: External
      external:
        metric: {name: orders_per_second, selector: {matchLabels: {kind: "0"}}}
        target: {type: AverageValue, averageValue: "2"}
