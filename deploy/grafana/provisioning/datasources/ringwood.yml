apiVersion: 1
datasources:
  - name: Ringwood
    type: prometheus
    access: proxy
    url: http://querier:9090
    isDefault: true
    jsonData:
      httpMethod: POST
      prometheusType: Prometheus
      prometheusVersion: 3.17.1
      timeInterval: 15s
