apiVersion: v2
name: ringwood
description: Metrics of many Kubernetes clusters in one store that speaks Prometheus
type: application
version: 0.6.0
appVersion: "0.6.0"
keywords: [prometheus, monitoring, metrics]
