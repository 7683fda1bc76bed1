# Values that the chart has to convert.
platform: eks
kubeScheduler: {enabled: true}
global: {imageRegistry: mirror.example.org, imagePullSecrets: [mirror]}
ingester: {resources: {limits: {memory: 1.5Gi}}}
scraper: {autoscaling: {enabled: true, targetSamplesPerSecond: 2000000}}
gateway: {enabled: true, rings: [east], autoscaling: {enabled: true}}
grafana: {enabled: true, admin: {existingSecret: grafana}}
defaultRules: {disabled: {KubeJobFailed: true}}
customRules: {KubePodNotReady: {for: 47m, severity: ticket}}
prometheus:
  prometheusSpec:
    secrets: [etcd]
    tsdb: {outOfOrderTimeWindow: 30m}
    remoteRead:
      - {url: "http://old.example.org/read", readRecent: true, requiredMatchers: {myLabel: a}}
    remoteWrite:
      - url: https://cloud.example.org/push
        messageVersion: V2.0
        enableHTTP2: false
        headers: {X-Scope-OrgID: a}
        basicAuth: {username: {name: cloud, key: user}, password: {name: cloud, key: password}}
        tlsConfig: {ca: {configMap: {name: roots, key: ca.crt}}, serverName: cloud}
        queueConfig: {capacity: 2000000, retryOnRateLimit: true, maxRetries: 3}
        writeRelabelConfigs: [{sourceLabels: [__name__], regex: up, action: Keep}]
      - {url: "https://aws.example.org/write", sigv4: {region: eu-west-1}}
