# The names and defaults of the values of kube-prometheus-stack 88.5 and of its subcharts, without relabelling rules and configuration
# files. The notes list values at these defaults apart from those that were changed. Of the values that were added until 97.3, it has
# those that would otherwise be refused.
additionalPrometheusRulesMap: {}
alertmanager:
  additionalLabels: {}
  alertmanagerSpec: {additionalArgs: [], additionalConfig: {}, additionalConfigString: '', additionalPeers: [], affinity: {}, alertmanagerConfigMatcherStrategy: {},
      alertmanagerConfigNamespaceSelector: {}, alertmanagerConfigSelector: {}, alertmanagerConfiguration: {}, automountServiceAccountToken: true,
      clusterAdvertiseAddress: false, clusterGossipInterval: '', clusterLabel: '', clusterPeerTimeout: '', clusterPushpullInterval: '',
      clusterTLS: {}, configMaps: [], containers: [], dnsConfig: {}, dnsPolicy: '', enableServiceLinks: null, externalUrl: null, forceEnableClusterMode: false,
      hostAliases: [], hostNetwork: false, hostUsers: null, image: {pullPolicy: IfNotPresent, registry: quay.io, repository: prometheus/alertmanager,
        sha: '', tag: v0.34.0}, initContainers: [], limits: {}, listenLocal: false, logFormat: logfmt, logLevel: info, minReadySeconds: 0,
      nodeSelector: {}, paused: false, persistentVolumeClaimRetentionPolicy: {}, podAntiAffinity: soft, podAntiAffinityTopologyKey: kubernetes.io/hostname,
      podManagementPolicy: '', podMetadata: {}, portName: http-web, priorityClassName: '', replicas: 1, resources: {}, retention: 120h,
      routePrefix: /, schedulerName: '', scheme: '', secrets: [], securityContext: {fsGroup: 2000, runAsGroup: 2000, runAsNonRoot: true,
        runAsUser: 1000, seccompProfile: {type: RuntimeDefault}}, serviceName: null, storage: {}, terminationGracePeriodSeconds: null,
      tlsConfig: {}, tolerations: [], topologySpreadConstraints: [], updateStrategy: {}, useExistingSecret: false, volumeMounts: [], volumes: [],
      web: {}}
  annotations: {}
  apiVersion: v2
  enableFeatures: []
  enabled: true
  extraSecret: {annotations: {}, data: {}}
  forceDeployDashboards: false
  ingress: {annotations: {}, enabled: false, hosts: [], ingressClassName: '', labels: {}, paths: [], tls: []}
  ingressPerReplica: {annotations: {}, enabled: false, hostDomain: '', hostPrefix: '', ingressClassName: '', labels: {}, paths: [], tlsSecretName: '',
      tlsSecretPerReplica: {enabled: false, prefix: alertmanager}}
  namespaceOverride: ''
  networkPolicy: {additionalIngress: [], egress: {enabled: false, rules: []}, enableClusterRules: true, enabled: false, gateway: {namespace: '',
        podLabels: {}}, monitoringRules: {configReloader: true, prometheus: true}, policyTypes: [Ingress]}
  podDisruptionBudget: {enabled: false, minAvailable: 1, unhealthyPodEvictionPolicy: AlwaysAllow}
  route: {main: {additionalRules: [], annotations: {}, apiVersion: gateway.networking.k8s.io/v1, enabled: false, filters: [], hostnames: [],
        httpsRedirect: false, kind: HTTPRoute, labels: {}, matches: [{path: {type: PathPrefix, value: /}}], parentRefs: [], sessionPersistence: {}}}
  routePerReplica: {main: {additionalRules: [], annotations: {}, apiVersion: gateway.networking.k8s.io/v1, enabled: false, filters: [],
        hostDomain: '', hostPrefix: '', httpsRedirect: false, kind: HTTPRoute, labels: {}, matches: [{path: {type: PathPrefix, value: /}}],
        parentRefs: [], sessionPersistence: {}}}
  secret: {annotations: {}}
  service: {additionalPorts: [], annotations: {}, clusterIP: '', enabled: true, externalIPs: [], externalTrafficPolicy: Cluster, ipDualStack: {
        enabled: false, ipFamilies: [IPv6, IPv4], ipFamilyPolicy: PreferDualStack}, labels: {}, loadBalancerIP: '', loadBalancerSourceRanges: [],
      nodePort: 30903, port: 9093, sessionAffinity: None, sessionAffinityConfig: {clientIP: {timeoutSeconds: 10800}}, targetPort: 9093,
      type: ClusterIP}
  serviceAccount: {annotations: {}, automountServiceAccountToken: true, create: true, name: ''}
  serviceMonitor: {additionalEndpoints: [], additionalLabels: {}, bearerTokenFile: null, enableHttp2: true, interval: '', labelLimit: 0,
      labelNameLengthLimit: 0, labelValueLengthLimit: 0, metricRelabelings: [], proxyUrl: '', relabelings: [], sampleLimit: 0, scheme: '',
      selfMonitor: true, targetLimit: 0, tlsConfig: {}}
  servicePerReplica: {annotations: {}, enabled: false, externalTrafficPolicy: Cluster, loadBalancerSourceRanges: [], nodePort: 30904,
      port: 9093, targetPort: 9093, type: ClusterIP}
  stringConfig: ''
  templateFiles: {}
  tplConfig: false
  verticalPodAutoscaler: {controlledResources: [], enabled: false, maxAllowed: {}, minAllowed: {}, updatePolicy: {updateMode: Recreate}}
cleanPrometheusOperatorObjectNames: false
commonLabels: {}
coreDns:
  enabled: true
  service: {enabled: true, ipDualStack: {enabled: false, ipFamilies: [IPv6, IPv4], ipFamilyPolicy: PreferDualStack}, port: 9153, targetPort: 9153}
  serviceMonitor: {authorization: &token {credentials: {key: token, name: '{{ include "kube-prometheus-stack.prometheus.tokenSecretName" . }}'},
      type: Bearer},
      additionalLabels: {}, bearerTokenFile: /var/run/secrets/kubernetes.io/serviceaccount/token, enabled: true, interval: '',
      jobLabel: jobLabel, labelLimit: 0, labelNameLengthLimit: 0, labelValueLengthLimit: 0, metricRelabelings: [], port: http-metrics,
      proxyUrl: '', relabelings: [], sampleLimit: 0, selector: {}, targetLabels: [], targetLimit: 0}
crds:
  enabled: true
  upgradeJob: {affinity: {}, annotations: {}, automountServiceAccountToken: true, containerSecurityContext: {allowPrivilegeEscalation: false,
        capabilities: {drop: [ALL]}, readOnlyRootFilesystem: true}, enabled: false, env: {}, extraVolumeMounts: [], extraVolumes: [],
      forceConflicts: true, image: {busybox: {pullPolicy: IfNotPresent, registry: docker.io, repository: busybox, sha: '', tag: latest},
        kubectl: {pullPolicy: IfNotPresent, registry: registry.k8s.io, repository: kubectl, sha: '', tag: ''}}, labels: {}, nodeSelector: {},
      podAnnotations: {}, podLabels: {}, podSecurityContext: {fsGroup: 65534, runAsGroup: 65534, runAsNonRoot: true, runAsUser: 65534,
        seccompProfile: {type: RuntimeDefault}}, resources: {}, serviceAccount: {annotations: {}, automountServiceAccountToken: true,
        create: true, labels: {}, name: ''}, tolerations: [], topologySpreadConstraints: []}
customRules: {}
defaultRules:
  additionalAggregationLabels: []
  additionalRuleAnnotations: {}
  additionalRuleGroupAnnotations: {alertmanager: {}, configReloaders: {}, etcd: {}, general: {}, k8sContainerCpuUsageSecondsTotal: {},
      k8sContainerMemoryCache: {}, k8sContainerMemoryRss: {}, k8sContainerMemorySwap: {}, k8sContainerResource: {}, k8sPodOwner: {}, kubeApiserverAvailability: {},
      kubeApiserverBurnrate: {}, kubeApiserverHistogram: {}, kubeApiserverSlos: {}, kubeControllerManager: {}, kubePrometheusGeneral: {},
      kubePrometheusNodeRecording: {}, kubeProxy: {}, kubeSchedulerAlerting: {}, kubeSchedulerRecording: {}, kubeStateMetrics: {}, kubelet: {},
      kubernetesApps: {}, kubernetesResources: {}, kubernetesStorage: {}, kubernetesSystem: {}, network: {}, node: {}, nodeExporterAlerting: {},
      nodeExporterRecording: {}, prometheus: {}, prometheusOperator: {}}
  additionalRuleGroupLabels: {alertmanager: {}, configReloaders: {}, etcd: {}, general: {}, k8sContainerCpuUsageSecondsTotal: {}, k8sContainerMemoryCache: {},
      k8sContainerMemoryRss: {}, k8sContainerMemorySwap: {}, k8sContainerResource: {}, k8sPodOwner: {}, kubeApiserverAvailability: {},
      kubeApiserverBurnrate: {}, kubeApiserverHistogram: {}, kubeApiserverSlos: {}, kubeControllerManager: {}, kubePrometheusGeneral: {},
      kubePrometheusNodeRecording: {}, kubeProxy: {}, kubeSchedulerAlerting: {}, kubeSchedulerRecording: {}, kubeStateMetrics: {}, kubelet: {},
      kubernetesApps: {}, kubernetesResources: {}, kubernetesStorage: {}, kubernetesSystem: {}, network: {}, node: {}, nodeExporterAlerting: {},
      nodeExporterRecording: {}, prometheus: {}, prometheusOperator: {}}
  additionalRuleLabels: {}
  annotations: {}
  appNamespacesOperator: =~
  appNamespacesTarget: .*
  create: true
  disabled: {}
  keepFiringFor: ''
  kubeletClientCertificateExpiration: {critical: 86400, warning: 604800}
  kubeletServerCertificateExpiration: {critical: 86400, warning: 604800}
  labels: {}
  node: {diskDeviceSelector: 'device=~"(/dev/)?(mmcblk.p.+|nvme.+|rbd.+|sd.+|vd.+|xvd.+|dm-.+|md.+|dasd.+)"', fsSelector: fstype!=""}
  rules: {alertmanager: true, configReloaders: true, etcd: true, general: true, k8sContainerCpuUsageSecondsTotal: true, k8sContainerMemoryCache: true,
      k8sContainerMemoryRss: true, k8sContainerMemorySwap: true, k8sContainerMemoryWorkingSetBytes: true, k8sContainerResource: true,
      k8sPodOwner: true, kubeApiserverAvailability: true, kubeApiserverBurnrate: true, kubeApiserverHistogram: true, kubeApiserverSlos: true,
      kubeControllerManager: true, kubePrometheusGeneral: true, kubePrometheusNodeRecording: true, kubeProxy: true, kubeSchedulerAlerting: true,
      kubeSchedulerRecording: true, kubeStateMetrics: true, kubelet: true, kubernetesApps: true, kubernetesResources: true, kubernetesStorage: true,
      kubernetesSystem: true, network: true, node: true, nodeExporterAlerting: true, nodeExporterRecording: true, prometheus: true, prometheusOperator: true,
      windows: true}
  runbookUrl: 'https://runbooks.prometheus-operator.dev/runbooks'
extraManifests: null
fullnameOverride: ""
global:
  imagePullSecrets: []
  imageRegistry: ''
  rbac: {create: true, createAggregateClusterRoles: false}
grafana:
  additionalDataSources: []
  additionalDataSourcesString: ''
  admin: {existingSecret: '', passwordKey: admin-password, userKey: admin-user}
  adminUser: admin
  affinity: {}
  alerting: {}
  assertNoLeakedSecrets: true
  automountServiceAccountToken: true
  autoscaling: {behavior: {}, enabled: false, maxReplicas: 5, minReplicas: 1, targetCPU: '60', targetMemory: ''}
  containerSecurityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}, privileged: false, seccompProfile: {type: RuntimeDefault}}
  createConfigmap: true
  dashboardProviders: {}
  dashboards: {}
  dashboardsConfigMaps: {}
  datasources: {}
  defaultCurlOptions: -skf
  defaultDashboardsEditable: true
  defaultDashboardsEnabled: true
  defaultDashboardsInterval: 1m
  defaultDashboardsTimezone: utc
  deleteDatasources: []
  deploymentStrategy: {type: RollingUpdate}
  dnsConfig: {}
  dnsPolicy: null
  downloadDashboards: {env: {}, envFromSecret: '', envValueFrom: {}, resources: {}, securityContext: {allowPrivilegeEscalation: false,
        capabilities: {drop: [ALL]}, seccompProfile: {type: RuntimeDefault}}}
  downloadDashboardsImage: {pullPolicy: IfNotPresent, registry: docker.io, repository: curlimages/curl, sha: '', tag: 8.9.1}
  enableKubeBackwardCompatibility: false
  enableServiceLinks: true
  enabled: true
  env: {}
  envFromConfigMaps: []
  envFromSecret: ''
  envFromSecrets: []
  envRenderSecret: {}
  envValueFrom: {}
  extraConfigmapMounts: []
  extraContainerVolumes: []
  extraContainers: ''
  extraEmptyDirMounts: []
  extraExposePorts: []
  extraInitContainers: []
  extraLabels: {}
  extraObjects: []
  extraSecretMounts: []
  extraVolumeMounts: []
  extraVolumes: []
  forceDeployDashboards: false
  forceDeployDatasources: false
  gossipPortName: gossip
  grafana.ini: {}
  headlessService: false
  hostAliases: []
  hostUsers: null
  image: {pullPolicy: IfNotPresent, pullSecrets: [], registry: docker.io, repository: grafana/grafana, sha: '', tag: ''}
  imageRenderer: {affinity: {}, automountServiceAccountToken: false, autoscaling: {behavior: {}, enabled: false, maxReplicas: 5, minReplicas: 1,
        targetCPU: '60', targetMemory: ''}, containerSecurityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}, readOnlyRootFilesystem: true,
        seccompProfile: {type: RuntimeDefault}}, deploymentStrategy: {}, enabled: false, env: {HTTP_HOST: 0.0.0.0, XDG_CACHE_HOME: /tmp/.chromium,
        XDG_CONFIG_HOME: /tmp/.chromium}, envValueFrom: {}, extraConfigmapMounts: [], extraSecretMounts: [], extraVolumeMounts: [], extraVolumes: [],
      grafanaProtocol: http, grafanaSubPath: '', hostAliases: [], hostUsers: null, image: {pullPolicy: Always, pullSecrets: [], registry: docker.io,
        repository: grafana/grafana-image-renderer, sha: '', tag: latest}, networkPolicy: {extraIngressSelectors: [], limitEgress: false,
        limitIngress: true}, nodeSelector: {}, podAnnotations: {}, podPortName: http, priorityClassName: '', renderingCallbackURL: '',
      replicas: 1, resources: {}, revisionHistoryLimit: 10, securityContext: {}, serverURL: '', service: {appProtocol: '', enabled: true,
        port: 8081, portName: http, targetPort: 8081}, serviceAccountName: '', serviceMonitor: {enabled: false, interval: 1m, labels: {},
        path: /metrics, relabelings: [], scheme: http, scrapeTimeout: 30s, targetLabels: [], tlsConfig: {}}, tolerations: []}
  ingress: {annotations: {}, enabled: false, extraPaths: [], hosts: [], labels: {}, path: /, pathType: Prefix, tls: []}
  initChownData: {enabled: true, image: {pullPolicy: IfNotPresent, registry: docker.io, repository: library/busybox, sha: '', tag: 1.31.1},
      resources: {}, securityContext: {capabilities: {add: [CHOWN], drop: [ALL]}, readOnlyRootFilesystem: false, runAsNonRoot: false,
        runAsUser: 0, seccompProfile: {type: RuntimeDefault}}}
  ldap: {config: '', enabled: false, existingSecret: ''}
  lifecycleHooks: {}
  livenessProbe: {failureThreshold: 10, httpGet: {path: /api/health, port: grafana}, initialDelaySeconds: 60, timeoutSeconds: 30}
  namespaceOverride: ''
  networkPolicy: {allowExternal: true, egress: {blockDNSResolution: false, enabled: false, ports: [], to: []}, enabled: false, explicitNamespacesSelector: {},
      ingress: true}
  nodeSelector: {}
  notifiers: {}
  operator: {annotations: {}, dashboardsConfigMapRefEnabled: false, folder: General, folderRef: null, folderUID: null, matchLabels: {},
      resyncPeriod: 10m}
  persistence: {accessModes: [ReadWriteOnce], disableWarning: false, enabled: false, extraPvcLabels: {}, finalizers: [kubernetes.io/pvc-protection],
      inMemory: {enabled: false}, lookupVolumeName: true, size: 10Gi, type: pvc, volumeName: ''}
  plugins: []
  podDisruptionBudget: {}
  podPortName: grafana
  prune: false
  rbac: {create: true, extraClusterRoleRules: [], extraRoleRules: [], namespaced: false, pspEnabled: false, pspUseAppArmor: false}
  readinessProbe: {httpGet: {path: /api/health, port: grafana}}
  replicas: 1
  resources: {}
  revisionHistoryLimit: 10
  route: {main: {additionalRules: [], annotations: {}, apiVersion: gateway.networking.k8s.io/v1, enabled: false, filters: [], hostnames: [],
        httpsRedirect: false, kind: HTTPRoute, labels: {}, matches: [{path: {type: PathPrefix, value: /}}], parentRefs: []}}
  securityContext: {fsGroup: 472, runAsGroup: 472, runAsNonRoot: true, runAsUser: 472}
  service: {annotations: {}, appProtocol: '', enabled: true, ipFamilies: [], ipFamilyPolicy: '', labels: {}, loadBalancerClass: '', loadBalancerIP: '',
      loadBalancerSourceRanges: [], port: 80, portName: http-web, sessionAffinity: '', targetPort: 3000, type: ClusterIP}
  serviceAccount: {autoMount: true, automountServiceAccountToken: false, create: true, labels: {}, name: null, nameTest: null}
  serviceMonitor: {basicAuth: {}, enabled: true, interval: 30s, labels: {}, metricRelabelings: [], path: /metrics, relabelings: [], scheme: http,
      scrapeTimeout: 30s, targetLabels: [], tlsConfig: {}}
  shareProcessNamespace: false
  sidecar: {alerts: {enabled: false, env: {}, envValueFrom: {}, extraMounts: [], initAlerts: false, label: grafana_alert, labelValue: '',
        reloadURL: 'http://localhost:3000/api/admin/provisioning/alerting/reload', resource: both, resourceName: '', script: null, searchNamespace: null,
        sizeLimit: '', skipReload: false, watchMethod: WATCH}, dashboards: {SCProvider: true, annotations: {}, defaultFolderName: null,
        enableNewTablePanelSyntax: false, enabled: true, env: {}, envValueFrom: {}, extraMounts: [], folder: /tmp/dashboards, folderAnnotation: null,
        initDashboards: false, label: grafana_dashboard, labelValue: '1', multicluster: {etcd: {enabled: false}, global: {enabled: false}},
        provider: {allowUiUpdates: false, disableDelete: false, folder: '', folderUid: '', foldersFromFilesStructure: false, name: sidecarProvider,
          orgid: 1, type: file}, reloadURL: 'http://localhost:3000/api/admin/provisioning/dashboards/reload', resource: both, resourceName: '',
        script: null, searchNamespace: ALL, sizeLimit: '', skipReload: false, watchMethod: WATCH}, datasources: {alertmanager: {enabled: true,
          handleGrafanaManagedAlerts: false, implementation: prometheus, name: Alertmanager, uid: alertmanager}, annotations: {}, createPrometheusReplicasDatasources: false,
        defaultDatasourceEnabled: true, enabled: true, env: {}, envValueFrom: {}, exemplarTraceIdDestinations: {}, extraMounts: [], httpMethod: POST,
        initDatasources: false, isDefaultDatasource: true, label: grafana_datasource, labelValue: '1', name: Prometheus, prometheusServiceName: prometheus-operated,
        reloadURL: 'http://localhost:3000/api/admin/provisioning/datasources/reload', resource: both, resourceName: '', script: null,
        searchNamespace: null, sizeLimit: '', skipReload: false, uid: prometheus, watchMethod: WATCH}, enableUniqueFilenames: false, image: {
        registry: quay.io, repository: kiwigrid/k8s-sidecar, sha: '', tag: 2.5.0}, imagePullPolicy: IfNotPresent, livenessProbe: {}, notifiers: {
        enabled: false, env: {}, extraMounts: [], initNotifiers: false, label: grafana_notifier, labelValue: '', reloadURL: 'http://localhost:3000/api/admin/provisioning/notifications/reload',
        resource: both, resourceName: '', script: null, searchNamespace: null, sizeLimit: '', skipReload: false, watchMethod: WATCH},
      plugins: {enabled: false, env: {}, extraMounts: [], initPlugins: false, label: grafana_plugin, labelValue: '', reloadURL: 'http://localhost:3000/api/admin/provisioning/plugins/reload',
        resource: both, resourceName: '', script: null, searchNamespace: null, sizeLimit: '', skipReload: false, watchMethod: WATCH},
      readinessProbe: {}, resources: {}, securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}, seccompProfile: {
          type: RuntimeDefault}}}
  smtp: {existingSecret: '', passwordKey: password, userKey: user}
  testFramework: {containerSecurityContext: {}, enabled: true, image: {registry: docker.io, repository: bats/bats, tag: v1.4.1}, imagePullPolicy: IfNotPresent,
      resources: {}, securityContext: {}}
  tolerations: []
  topologySpreadConstraints: []
  useStatefulSet: false
kube-state-metrics:
  affinity: {}
  annotations: {}
  authFilter: {enabled: false}
  automountServiceAccountToken: true
  autosharding: {enabled: false}
  collectors: [certificatesigningrequests, configmaps, cronjobs, daemonsets, deployments, endpointslices, horizontalpodautoscalers, ingresses,
      jobs, leases, limitranges, mutatingwebhookconfigurations, namespaces, networkpolicies, nodes, persistentvolumeclaims, persistentvolumes,
      poddisruptionbudgets, pods, replicasets, replicationcontrollers, resourcequotas, secrets, services, statefulsets, storageclasses,
      validatingwebhookconfigurations, volumeattachments]
  collectorsExclude: []
  collectorsExtra: []
  containerSecurityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}, readOnlyRootFilesystem: true}
  containers: []
  customLabels: {}
  customResourceState: {config: {}, create: true, enabled: false, key: config.yaml, name: ''}
  dnsConfig: {}
  dnsPolicy: ClusterFirst
  env: []
  extraArgs: []
  extraManifests: []
  fullnameOverride: ''
  hostNetwork: false
  hostUsers: null
  image: {pullPolicy: IfNotPresent, registry: registry.k8s.io, repository: kube-state-metrics/kube-state-metrics, sha: '', tag: ''}
  imagePullSecrets: []
  initContainers: []
  kubeRBACProxy: {containerSecurityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}, readOnlyRootFilesystem: true},
      enabled: false, extraArgs: [], ignoreProbePaths: true, image: {pullPolicy: IfNotPresent, registry: quay.io, repository: brancz/kube-rbac-proxy,
        sha: '', tag: v0.22.1}, port: 9090, proxyEndpointsPort: 8888, resources: {}, volumeMounts: []}
  kubeconfig: {enabled: false, secret: null}
  labels: {}
  livenessProbe: {failureThreshold: 3, httpGet: {httpHeaders: [], scheme: http}, initialDelaySeconds: 5, periodSeconds: 10, successThreshold: 1,
      timeoutSeconds: 5}
  metricAllowlist: []
  metricAnnotationsAllowList: []
  metricDenylist: []
  metricLabelsAllowlist: []
  nameOverride: ''
  namespaceOverride: ''
  namespaces: ''
  namespacesDenylist: ''
  networkPolicy: {enabled: false}
  nodeSelector: {}
  podAnnotations: {}
  podDisruptionBudget: {}
  podLabels: {}
  prometheus: {monitor: {additionalLabels: {}, annotations: {}, enabled: true, http: {bearerTokenFile: '', bearerTokenSecret: {}, enableHttp2: false,
          honorLabels: true, interval: '', metricRelabelings: [], proxyUrl: '', relabelings: [], scheme: '', scrapeTimeout: '', tlsConfig: {}},
        jobLabel: '', labelLimit: 0, labelNameLengthLimit: 0, labelValueLengthLimit: 0, metrics: {bearerTokenFile: '', bearerTokenSecret: {},
          enableHttp2: false, honorLabels: true, interval: '', metricRelabelings: [], proxyUrl: '', relabelings: [], scheme: '', scrapeTimeout: '',
          tlsConfig: {}}, namespace: '', namespaceSelector: [], podTargetLabels: [], sampleLimit: 0, selectorOverride: {}, targetLabels: [],
        targetLimit: 0}, scrapeconfig: {additionalLabels: {}, annotations: {}, enableHttp2: false, enabled: false, honorLabels: true,
        jobName: kube-state-metrics, labelLimit: 0, labelNameLengthLimit: 0, labelValueLengthLimit: 0, metricRelabelings: [], proxyUrl: '',
        relabelings: [], sampleLimit: 0, scheme: '', scrapeInterval: '', scrapeTimeout: '', staticConfigLabels: {}, targetLimit: 0, tlsConfig: {}}}
  prometheusScrape: false
  rbac: {clusterRoleSelectors: [], create: true, customResourceState: {createClusterRoleRules: true}, extraRules: [], useClusterRole: true}
  readinessProbe: {failureThreshold: 3, httpGet: {httpHeaders: [], scheme: http}, initialDelaySeconds: 5, periodSeconds: 10, successThreshold: 1,
      timeoutSeconds: 5}
  releaseLabel: true
  releaseNamespace: false
  replicas: 1
  resources: {}
  revisionHistoryLimit: 10
  securityContext: {enabled: true, fsGroup: 65534, runAsGroup: 65534, runAsNonRoot: true, runAsUser: 65534, seccompProfile: {type: RuntimeDefault}}
  selectorOverride: {}
  selfMonitor: {enabled: false}
  service: {annotations: {}, clusterIP: '', ipDualStack: {enabled: false, ipFamilies: [IPv6, IPv4], ipFamilyPolicy: PreferDualStack},
      loadBalancerIP: '', loadBalancerSourceRanges: [], nodePort: 0, port: 8080, type: ClusterIP}
  serviceAccount: {annotations: {}, automountServiceAccountToken: true, create: true, imagePullSecrets: [], name: null}
  startupProbe: {enabled: false, failureThreshold: 3, httpGet: {httpHeaders: [], scheme: http}, initialDelaySeconds: 0, periodSeconds: 10,
      successThreshold: 1, timeoutSeconds: 5}
  tolerations: []
  topologySpreadConstraints: []
  verticalPodAutoscaler: {controlledResources: [], enabled: false, maxAllowed: {}, minAllowed: {}}
  volumeMounts: []
  volumes: []
kubeApiServer:
  enabled: true
  jobNameOverride: ''
  serviceMonitor: {authorization: *token,
      additionalLabels: {}, enabled: true, interval: '', jobLabel: component, labelLimit: 0, labelNameLengthLimit: 0, labelValueLengthLimit: 0,
      metricRelabelings: [], proxyUrl: '', relabelings: [], sampleLimit: 0, selector: {matchLabels: {component: apiserver, provider: kubernetes}},
      targetLabels: [], targetLimit: 0}
  tlsConfig: {ca: &ca {configMap: {key: ca.crt, name: kube-root-ca.crt}}, insecureSkipVerify: false, serverName: kubernetes}
kubeControllerManager:
  enabled: true
  endpoints: []
  jobNameOverride: ''
  service: {enabled: true, ipDualStack: {enabled: false, ipFamilies: [IPv6, IPv4], ipFamilyPolicy: PreferDualStack}, port: null, targetPort: null}
  serviceMonitor: {authorization: *token, tlsConfig: {ca: *ca, insecureSkipVerify: true},
      additionalLabels: {}, enabled: true, https: null, insecureSkipVerify: null, interval: '', jobLabel: jobLabel, labelLimit: 0,
      labelNameLengthLimit: 0, labelValueLengthLimit: 0, metricRelabelings: [], port: http-metrics, proxyUrl: '', relabelings: [], sampleLimit: 0,
      selector: {}, serverName: null, targetLabels: [], targetLimit: 0}
kubeDns:
  enabled: false
  service: {dnsmasq: {port: 10054, targetPort: 10054}, ipDualStack: {enabled: false, ipFamilies: [IPv6, IPv4], ipFamilyPolicy: PreferDualStack},
      skydns: {port: 10055, targetPort: 10055}}
  serviceMonitor: {additionalLabels: {}, bearerTokenFile: /var/run/secrets/kubernetes.io/serviceaccount/token, dnsmasqMetricRelabelings: [],
      dnsmasqRelabelings: [], interval: '', jobLabel: jobLabel, labelLimit: 0, labelNameLengthLimit: 0, labelValueLengthLimit: 0, metricRelabelings: [],
      proxyUrl: '', relabelings: [], sampleLimit: 0, selector: {}, targetLabels: [], targetLimit: 0}
kubeEtcd:
  enabled: true
  endpoints: []
  service: {enabled: true, ipDualStack: {enabled: false, ipFamilies: [IPv6, IPv4], ipFamilyPolicy: PreferDualStack}, port: 2381, targetPort: 2381}
  serviceMonitor: {authorization: *token,
      additionalLabels: {}, bearerTokenFile: /var/run/secrets/kubernetes.io/serviceaccount/token, caFile: '', certFile: '',
      enabled: true, insecureSkipVerify: false, interval: '', jobLabel: jobLabel, keyFile: '', labelLimit: 0, labelNameLengthLimit: 0,
      labelValueLengthLimit: 0, metricRelabelings: [], port: http-metrics, proxyUrl: '', relabelings: [], sampleLimit: 0, scheme: http,
      selector: {}, serverName: '', targetLabels: [], targetLimit: 0}
kubeProxy:
  enabled: true
  endpoints: []
  jobNameOverride: ''
  service: {enabled: true, ipDualStack: {enabled: false, ipFamilies: [IPv6, IPv4], ipFamilyPolicy: PreferDualStack}, port: 10249, targetPort: 10249}
  serviceMonitor: {authorization: *token, tlsConfig: {ca: *ca},
      additionalLabels: {}, bearerTokenFile: /var/run/secrets/kubernetes.io/serviceaccount/token, enabled: true, https: false,
      interval: '', jobLabel: jobLabel, labelLimit: 0, labelNameLengthLimit: 0, labelValueLengthLimit: 0, metricRelabelings: [], port: http-metrics,
      proxyUrl: '', relabelings: [], sampleLimit: 0, selector: {}, targetLabels: [], targetLimit: 0}
kubeScheduler:
  enabled: true
  endpoints: []
  jobNameOverride: ''
  service: {enabled: true, ipDualStack: {enabled: false, ipFamilies: [IPv6, IPv4], ipFamilyPolicy: PreferDualStack}, port: null, targetPort: null}
  serviceMonitor: {authorization: *token, tlsConfig: {ca: *ca, insecureSkipVerify: true},
      additionalLabels: {}, enabled: true, https: null, insecureSkipVerify: null, interval: '', jobLabel: jobLabel, labelLimit: 0,
      labelNameLengthLimit: 0, labelValueLengthLimit: 0, metricRelabelings: [], port: http-metrics, proxyUrl: '', relabelings: [], resource: {
        enabled: false, interval: '', metricRelabelings: [], relabelings: []}, sampleLimit: 0, selector: {}, serverName: null, targetLabels: [],
      targetLimit: 0}
kubeStateMetrics:
  enabled: true
kubeTargetVersionOverride: ""
kubeVersionOverride: ""
kubelet:
  enabled: true
  jobNameOverride: ''
  namespace: kube-system
  serviceMonitor: {authorization: *token, tlsConfig: {ca: *ca, insecureSkipVerify: true},
      additionalLabels: {}, attachMetadata: {node: false}, cAdvisor: true, cAdvisorInterval: 10s, cAdvisorMetricRelabelings: [],
      cAdvisorRelabelings: [{action: replace, sourceLabels: [__metrics_path__], targetLabel: metrics_path}], enabled: true, honorLabels: true,
      honorTimestamps: true, https: true, insecureSkipVerify: true, interval: '', kubelet: true, labelLimit: 0, labelNameLengthLimit: 0,
      labelValueLengthLimit: 0, metricRelabelings: [], probes: true, probesMetricRelabelings: [], probesRelabelings: [{action: replace,
          sourceLabels: [__metrics_path__], targetLabel: metrics_path}], proxyUrl: '', relabelings: [{action: replace, sourceLabels: [
            __metrics_path__], targetLabel: metrics_path}], resource: false, resourceInterval: 10s, resourcePath: /metrics/resource/v1alpha1,
      resourceRelabelings: [{action: replace, sourceLabels: [__metrics_path__], targetLabel: metrics_path}], sampleLimit: 0, targetLabels: [],
      targetLimit: 0, trackTimestampsStaleness: true}
kubernetesServiceMonitors:
  enabled: true
nameOverride: ""
namespaceOverride: ""
nodeExporter:
  enabled: true
  forceDeployDashboards: false
  operatingSystems: {aix: {enabled: true}, darwin: {enabled: true}, linux: {enabled: true}}
prometheus:
  additionalLabels: {}
  additionalPodMonitors: []
  additionalRulesForClusterRole: []
  additionalServiceMonitors: []
  agentMode: false
  annotations: {}
  enabled: true
  extraSecret: {annotations: {}, data: {}}
  ingress: {annotations: {}, enabled: false, hosts: [], ingressClassName: '', labels: {}, paths: [], tls: []}
  ingressPerReplica: {annotations: {}, enabled: false, hostDomain: '', hostPrefix: '', ingressClassName: '', labels: {}, paths: [], tlsSecretName: '',
      tlsSecretPerReplica: {enabled: false, prefix: prometheus}}
  networkPolicy: {enabled: false, flavor: kubernetes, namespace: null}
  podDisruptionBudget: {enabled: false, minAvailable: 1, unhealthyPodEvictionPolicy: AlwaysAllow}
  prometheusSpec: {additionalAlertManagerConfigs: [], additionalAlertManagerConfigsSecret: {}, additionalAlertRelabelConfigs: [], additionalAlertRelabelConfigsSecret: {},
      additionalArgs: [], additionalConfig: {}, additionalConfigString: '', additionalPrometheusSecretsAnnotations: {}, additionalRemoteRead: [],
      additionalRemoteWrite: [], additionalScrapeConfigs: [], additionalScrapeConfigsSecret: {}, affinity: {}, alertingEndpoints: [],
      allowOverlappingBlocks: false, apiserverConfig: {}, arbitraryFSAccessThroughSMs: false, automountServiceAccountToken: true, bodySizeLimit: '',
      configMaps: [], containers: [], convertClassicHistogramsToNHCB: false, disableAlerting: false, disableCompaction: false, dnsConfig: {},
      dnsPolicy: '', enableAdminAPI: false, enableFeatures: [], enableOTLPReceiver: false, enableRemoteWriteReceiver: false, enableServiceLinks: null,
      enforcedBodySizeLimit: '', enforcedKeepDroppedTargets: 0, enforcedLabelLimit: false, enforcedLabelNameLengthLimit: false, enforcedLabelValueLengthLimit: false,
      enforcedNamespaceLabel: '', enforcedSampleLimit: false, enforcedTargetLimit: false, evaluationInterval: '', excludedFromEnforcement: [],
      exemplars: {}, externalLabels: {}, externalUrl: '', hostAliases: [], hostNetwork: false, hostUsers: null, ignoreNamespaceSelectors: false,
      image: {pullPolicy: IfNotPresent, registry: quay.io, repository: prometheus/prometheus, sha: '', tag: v3.14.0-distroless}, initContainers: [],
      keepDroppedTargets: 0, labelLimit: 0, labelNameLengthLimit: 0, labelValueLengthLimit: 0, listenLocal: false, logFormat: logfmt,
      logLevel: info, maximumStartupDurationSeconds: 0, minReadySeconds: 0, nameEscapingScheme: '', nameValidationScheme: '', nodeSelector: {},
      otlp: {}, overrideHonorLabels: false, overrideHonorTimestamps: false, paused: false, persistentVolumeClaimRetentionPolicy: {}, podAntiAffinity: soft,
      podAntiAffinityTopologyKey: kubernetes.io/hostname, podManagementPolicy: '', podMetadata: {}, podMonitorNamespaceSelector: {}, podMonitorSelector: {},
      podMonitorSelectorNilUsesHelmValues: true, podTargetLabels: [], portName: http-web, priorityClassName: '', probeNamespaceSelector: {},
      probeSelector: {}, probeSelectorNilUsesHelmValues: true, prometheusExternalLabelName: '', prometheusExternalLabelNameClear: false,
      prometheusRulesExcludedFromEnforce: [], query: {}, queryLogFile: false, reloadStrategy: '', remoteRead: [], remoteWrite: [], remoteWriteDashboards: false,
      remoteWriteReceiverMessageVersions: [], replicaExternalLabelName: '', replicaExternalLabelNameClear: false, replicas: 1, resources: {},
      retention: 10d, retentionSize: '', routePrefix: /, ruleNamespaceSelector: {}, ruleQueryOffset: '', ruleSelector: {}, ruleSelectorNilUsesHelmValues: true,
      runtime: {}, sampleLimit: false, schedulerName: '', scrapeClasses: [], scrapeClassicHistograms: false, scrapeConfigNamespaceSelector: {},
      scrapeConfigSelector: {}, scrapeConfigSelectorNilUsesHelmValues: true, scrapeFailureLogFile: '', scrapeInterval: '', scrapeNativeHistograms: false,
      scrapeProtocols: [], scrapeTimeout: '', secrets: [], securityContext: {fsGroup: 2000, runAsGroup: 2000, runAsNonRoot: true, runAsUser: 1000,
        seccompProfile: {type: RuntimeDefault}}, serviceDiscoveryRole: '', serviceMonitorNamespaceSelector: {}, serviceMonitorSelector: {},
      serviceMonitorSelectorNilUsesHelmValues: true, serviceName: null, shardRetentionPolicy: {}, shardingStrategy: {}, shards: 1, storageSpec: {},
      targetLimit: 0, terminationGracePeriodSeconds: null, thanos: {}, tolerations: [], topologySpreadConstraints: [], tracingConfig: {},
      tsdb: {outOfOrderTimeWindow: 0s}, updateStrategy: {}, version: '', volumeMounts: [], volumes: [], walCompression: true, web: {}}
  route: {main: {additionalRules: [], annotations: {}, apiVersion: gateway.networking.k8s.io/v1, enabled: false, filters: [], hostnames: [],
        httpsRedirect: false, kind: HTTPRoute, labels: {}, matches: [{path: {type: PathPrefix, value: /}}], parentRefs: [], sessionPersistence: {}}}
  routePerReplica: {main: {additionalRules: [], annotations: {}, apiVersion: gateway.networking.k8s.io/v1, enabled: false, filters: [],
        hostDomain: '', hostPrefix: '', httpsRedirect: false, kind: HTTPRoute, labels: {}, matches: [{path: {type: PathPrefix, value: /}}],
        parentRefs: [], sessionPersistence: {}}}
  service: {additionalPorts: [], annotations: {}, clusterIP: '', enabled: true, externalIPs: [], externalTrafficPolicy: Cluster, ipDualStack: {
        enabled: false, ipFamilies: [IPv6, IPv4], ipFamilyPolicy: PreferDualStack}, labels: {}, loadBalancerIP: '', loadBalancerSourceRanges: [],
      nodePort: 30090, port: 9090, publishNotReadyAddresses: false, reloaderWebNodePort: null, reloaderWebPort: 8080, sessionAffinity: None,
      sessionAffinityConfig: {clientIP: {timeoutSeconds: 10800}}, targetPort: 9090, type: ClusterIP}
  serviceAccount: {annotations: {}, automountServiceAccountToken: true, create: true, name: ''}
  serviceMonitor: {additionalEndpoints: [], additionalLabels: {}, bearerTokenFile: null, interval: '', labelLimit: 0, labelNameLengthLimit: 0,
      labelValueLengthLimit: 0, metricRelabelings: [], relabelings: [], sampleLimit: 0, scheme: '', selfMonitor: true, targetLimit: 0,
      tlsConfig: {}}
  servicePerReplica: {annotations: {}, enabled: false, externalTrafficPolicy: Cluster, ipDualStack: {enabled: false, ipFamilies: [IPv6,
          IPv4], ipFamilyPolicy: PreferDualStack}, loadBalancerSourceRanges: [], nodePort: 30091, port: 9090, targetPort: 9090, type: ClusterIP}
  thanosIngress: {annotations: {}, enabled: false, hosts: [], ingressClassName: '', labels: {}, nodePort: 30901, paths: [], servicePort: 10901,
      tls: []}
  thanosService: {annotations: {}, clusterIP: None, enabled: false, externalTrafficPolicy: Cluster, httpNodePort: 30902, httpPort: 10902,
      httpPortName: http, ipDualStack: {enabled: false, ipFamilies: [IPv6, IPv4], ipFamilyPolicy: PreferDualStack}, labels: {}, nodePort: 30901,
      port: 10901, portName: grpc, targetHttpPort: http, targetPort: grpc, type: ClusterIP}
  thanosServiceExternal: {annotations: {}, enabled: false, externalTrafficPolicy: Cluster, httpNodePort: 30902, httpPort: 10902, httpPortName: http,
      labels: {}, loadBalancerIP: '', loadBalancerSourceRanges: [], nodePort: 30901, port: 10901, portName: grpc, targetHttpPort: http,
      targetPort: grpc, type: LoadBalancer}
  thanosServiceMonitor: {additionalLabels: {}, bearerTokenFile: null, enabled: false, interval: '', metricRelabelings: [], relabelings: [],
      scheme: '', tlsConfig: {}}
  verticalPodAutoscaler: {controlledResources: [], enabled: false, maxAllowed: {}, minAllowed: {}, updatePolicy: {updateMode: Recreate}}
prometheus-node-exporter:
  affinity: {}
  commonLabels: {}
  configmaps: []
  containerSecurityContext: {readOnlyRootFilesystem: true}
  daemonsetAnnotations: {}
  dnsConfig: {}
  dnsPolicy: ''
  endpoints: []
  env: {}
  extraArgs: []
  extraHostVolumeMounts: []
  extraInitContainers: []
  extraManifests: []
  extraVolumeMounts: []
  extraVolumes: []
  fullnameOverride: ''
  hostIPC: false
  hostNetwork: true
  hostPID: true
  hostProcFsMount: {mountPropagation: ''}
  hostRootFsMount: {enabled: true, mountPropagation: HostToContainer}
  hostSysFsMount: {mountPropagation: ''}
  hostUsers: null
  image: {digest: '', distroless: true, pullPolicy: IfNotPresent, registry: quay.io, repository: prometheus/node-exporter, tag: ''}
  imagePullSecrets: []
  kubeRBACProxy: {containerSecurityContext: {}, enableHostPort: false, enableProxyEndpointsHostPort: false, enabled: false, env: {},
      extraArgs: [], extraVolumeMounts: [], image: {pullPolicy: IfNotPresent, registry: quay.io, repository: brancz/kube-rbac-proxy, sha: '',
        tag: v0.22.1}, port: 8100, portName: http, proxyEndpointsPort: 8888, resources: {}, tls: {enabled: false, tlsClientAuth: false}}
  livenessProbe: {failureThreshold: 3, httpGet: {httpHeaders: [], scheme: http}, initialDelaySeconds: 0, periodSeconds: 10, successThreshold: 1,
      timeoutSeconds: 1}
  nameOverride: ''
  namespaceOverride: ''
  networkPolicy: {enabled: false}
  nodeSelector: {kubernetes.io/os: linux}
  permissionInitContainer: {extraCommands: [], fixes: {rapl: false, slabinfo: false}, image: {pullPolicy: IfNotPresent, registry: quay.io,
        repository: prometheus/busybox, sha: '', tag: latest}, securityContext: {runAsGroup: 0, runAsNonRoot: false, runAsUser: 0}}
  podAnnotations: {cluster-autoscaler.kubernetes.io/safe-to-evict: 'true'}
  podLabels: {jobLabel: node-exporter}
  prometheus: {monitor: {additionalLabels: {}, apiVersion: '', attachMetadata: {node: false}, basicAuth: {}, bearerTokenFile: null, enabled: true,
        interval: '', jobLabel: jobLabel, labelLimit: 0, labelNameLengthLimit: 0, labelValueLengthLimit: 0, metricRelabelings: [], namespace: '',
        podTargetLabels: [], proxyUrl: '', relabelings: [], sampleLimit: 0, scheme: http, scrapeTimeout: '', selectorOverride: {}, targetLabels: [],
        targetLimit: 0, tlsConfig: {}}, podMonitor: {additionalLabels: {}, apiVersion: '', attachMetadata: {node: false}, authorization: {},
        basicAuth: {}, bearerTokenSecret: {}, enableHttp2: '', enabled: false, filterRunning: '', followRedirects: '', honorLabels: true,
        honorTimestamps: true, interval: '', jobLabel: jobLabel, labelLimit: 0, labelNameLengthLimit: 0, labelValueLengthLimit: 0, metricRelabelings: [],
        namespace: '', oauth2: {}, params: {}, path: /metrics, podTargetLabels: [], proxyUrl: '', relabelings: [], sampleLimit: 0, scheme: http,
        scrapeTimeout: '', selectorOverride: {}, targetLimit: 0, tlsConfig: {}}}
  rbac: {create: true, pspEnabled: false}
  readinessProbe: {failureThreshold: 3, httpGet: {httpHeaders: [], scheme: http}, initialDelaySeconds: 0, periodSeconds: 10, successThreshold: 1,
      timeoutSeconds: 1}
  releaseLabel: true
  resources: {}
  restartPolicy: null
  revisionHistoryLimit: 10
  secrets: []
  securityContext: {fsGroup: 65534, runAsGroup: 65534, runAsNonRoot: true, runAsUser: 65534}
  service: {annotations: {prometheus.io/scrape: 'true'}, clusterIP: '', enabled: true, externalTrafficPolicy: '', internalTrafficPolicy: '',
      ipDualStack: {enabled: false, ipFamilies: [IPv6, IPv4], ipFamilyPolicy: PreferDualStack}, labels: {jobLabel: node-exporter}, listenOnAllInterfaces: true,
      nodePort: null, port: 9100, portName: http-metrics, servicePort: '', targetPort: 9100, type: ClusterIP}
  serviceAccount: {annotations: {}, automountServiceAccountToken: false, create: true, imagePullSecrets: [], name: null}
  sidecarHostVolumeMounts: []
  sidecarVolumeMount: []
  sidecars: []
  terminationGracePeriodSeconds: null
  terminationMessageParams: {enabled: false, terminationMessagePath: /dev/termination-log, terminationMessagePolicy: File}
  tlsSecret: {caItem: '', certItem: tls.crt, enabled: false, keyItem: tls.key, secretName: prometheus-node-exporter-tls, volumeName: prometheus-node-exporter-tls}
  tolerations: [{effect: NoSchedule, operator: Exists}]
  updateStrategy: {rollingUpdate: {maxUnavailable: 1}, type: RollingUpdate}
  version: ''
  verticalPodAutoscaler: {controlledResources: [], enabled: false, maxAllowed: {}, minAllowed: {}}
prometheus-windows-exporter:
  config: ''
  podLabels: {jobLabel: windows-exporter}
  prometheus: {monitor: {enabled: true, jobLabel: jobLabel}}
  releaseLabel: true
prometheusOperator:
  admissionWebhooks: {annotations: {}, caBundle: '', certManager: {admissionCert: {duration: '', revisionHistoryLimit: null}, enabled: false,
        rootCert: {duration: '', revisionHistoryLimit: null}}, createSecretJob: {securityContext: {allowPrivilegeEscalation: false, capabilities: {
            drop: [ALL]}, readOnlyRootFilesystem: true}}, deployment: {affinity: {}, annotations: {}, automountServiceAccountToken: true,
        containerSecurityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}, readOnlyRootFilesystem: true}, dnsConfig: {},
        enabled: false, hostNetwork: false, image: {pullPolicy: IfNotPresent, registry: quay.io, repository: prometheus-operator/admission-webhook,
          sha: '', tag: ''}, labels: {}, livenessProbe: {enabled: true, failureThreshold: 3, initialDelaySeconds: 30, periodSeconds: 10,
          successThreshold: 1, timeoutSeconds: 1}, nodeSelector: {}, podAnnotations: {}, podDisruptionBudget: {enabled: false, minAvailable: 1,
          unhealthyPodEvictionPolicy: AlwaysAllow}, podLabels: {}, promqlOptions: [], readinessProbe: {enabled: true, failureThreshold: 3,
          initialDelaySeconds: 5, periodSeconds: 10, successThreshold: 1, timeoutSeconds: 1}, replicas: 1, resources: {}, revisionHistoryLimit: 10,
        securityContext: {fsGroup: 65534, runAsGroup: 65534, runAsNonRoot: true, runAsUser: 65534, seccompProfile: {type: RuntimeDefault}},
        service: {additionalPorts: [], annotations: {}, clusterIP: '', externalIPs: [], externalTrafficPolicy: Cluster, ipDualStack: {
            enabled: false, ipFamilies: [IPv6, IPv4], ipFamilyPolicy: PreferDualStack}, labels: {}, loadBalancerIP: '', loadBalancerSourceRanges: [],
          nodePort: 31080, nodePortTls: 31443, type: ClusterIP}, serviceAccount: {annotations: {}, automountServiceAccountToken: false,
          create: true, name: ''}, strategy: {}, tls: {enabled: true, internalPort: 10250, tlsMinVersion: VersionTLS13}, tolerations: []},
      enabled: true, failurePolicy: '', matchConditions: {}, mutatingWebhookConfiguration: {annotations: {}}, namespaceSelector: {}, objectSelector: {},
      patch: {affinity: {}, annotations: {}, enabled: true, image: {pullPolicy: IfNotPresent, registry: ghcr.io, repository: jkroepke/kube-webhook-certgen,
          sha: '', tag: 1.8.7}, nodeSelector: {}, podAnnotations: {}, priorityClassName: '', resources: {}, securityContext: {runAsGroup: 2000,
          runAsNonRoot: true, runAsUser: 2000, seccompProfile: {type: RuntimeDefault}}, serviceAccount: {annotations: {}, automountServiceAccountToken: true,
          create: true}, tolerations: [], ttlSecondsAfterFinished: 60}, patchWebhookJob: {securityContext: {allowPrivilegeEscalation: false,
          capabilities: {drop: [ALL]}, readOnlyRootFilesystem: true}}, timeoutSeconds: 10, validatingWebhookConfiguration: {annotations: {}}}
  affinity: {}
  alertmanagerConfigNamespaces: []
  alertmanagerInstanceNamespaces: []
  alertmanagerInstanceSelector: ''
  annotations: {}
  automountServiceAccountToken: true
  containerSecurityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}, readOnlyRootFilesystem: true}
  denyNamespaces: []
  dnsConfig: {}
  enabled: true
  env: {GOGC: '30'}
  extraArgs: []
  extraVolumeMounts: []
  extraVolumes: []
  featureGates: {}
  fullnameOverride: ''
  hostNetwork: false
  hostUsers: null
  image: {pullPolicy: IfNotPresent, registry: quay.io, repository: prometheus-operator/prometheus-operator, sha: '', tag: ''}
  kubeletEndpointSliceEnabled: false
  kubeletEndpointsEnabled: true
  kubeletService: {enabled: true, name: '', namespace: kube-system, selector: ''}
  labels: {}
  lifecycle: {}
  livenessProbe: {enabled: true, failureThreshold: 3, initialDelaySeconds: 0, periodSeconds: 10, successThreshold: 1, timeoutSeconds: 1}
  namespaces: {}
  networkPolicy: {enabled: false, flavor: kubernetes}
  nodeSelector: {}
  podAnnotations: {}
  podDisruptionBudget: {enabled: false, minAvailable: 1, unhealthyPodEvictionPolicy: AlwaysAllow}
  podLabels: {}
  prometheusConfigReloader: {enableProbe: false, image: {registry: quay.io, repository: prometheus-operator/prometheus-config-reloader,
        sha: '', tag: ''}, resources: {}}
  prometheusInstanceNamespaces: []
  prometheusInstanceSelector: ''
  readinessProbe: {enabled: true, failureThreshold: 3, initialDelaySeconds: 0, periodSeconds: 10, successThreshold: 1, timeoutSeconds: 1}
  resources: {}
  revisionHistoryLimit: 10
  secretFieldSelector: 'type!=kubernetes.io/dockercfg,type!=kubernetes.io/service-account-token,type!=helm.sh/release.v1'
  securityContext: {fsGroup: 65534, runAsGroup: 65534, runAsNonRoot: true, runAsUser: 65534, seccompProfile: {type: RuntimeDefault}}
  service: {additionalPorts: [], annotations: {}, clusterIP: '', externalIPs: [], externalTrafficPolicy: Cluster, ipDualStack: {enabled: false,
        ipFamilies: [IPv6, IPv4], ipFamilyPolicy: PreferDualStack}, labels: {}, loadBalancerIP: '', loadBalancerSourceRanges: [], nodePort: 30080,
      nodePortTls: 30443, type: ClusterIP}
  serviceAccount: {annotations: {}, automountServiceAccountToken: true, create: true, name: ''}
  serviceMonitor: {additionalLabels: {}, interval: '', labelLimit: 0, labelNameLengthLimit: 0, labelValueLengthLimit: 0, metricRelabelings: [],
      relabelings: [], sampleLimit: 0, scrapeTimeout: '', selfMonitor: true, targetLimit: 0}
  strategy: {}
  terminationGracePeriodSeconds: 30
  thanosImage: {registry: quay.io, repository: thanos/thanos, sha: '', tag: v0.42.4}
  thanosRulerInstanceNamespaces: []
  thanosRulerInstanceSelector: ''
  tls: {enabled: true, internalPort: 10250, tlsMinVersion: VersionTLS13}
  tolerations: []
  verticalPodAutoscaler: {controlledResources: [], enabled: false, maxAllowed: {}, minAllowed: {}, updatePolicy: {updateMode: Recreate}}
thanosRuler:
  annotations: {}
  enabled: false
  extraSecret: {annotations: {}, data: {}}
  ingress: {annotations: {}, enabled: false, hosts: [], ingressClassName: '', labels: {}, paths: [], tls: []}
  podDisruptionBudget: {enabled: false, minAvailable: 1, unhealthyPodEvictionPolicy: AlwaysAllow}
  route: {main: {additionalRules: [], annotations: {}, apiVersion: gateway.networking.k8s.io/v1, enabled: false, filters: [], hostnames: [],
        httpsRedirect: false, kind: HTTPRoute, labels: {}, matches: [{path: {type: PathPrefix, value: /}}], parentRefs: [], sessionPersistence: {}}}
  service: {additionalPorts: [], annotations: {}, clusterIP: '', enabled: true, externalIPs: [], externalTrafficPolicy: Cluster, ipDualStack: {
        enabled: false, ipFamilies: [IPv6, IPv4], ipFamilyPolicy: PreferDualStack}, labels: {}, loadBalancerIP: '', loadBalancerSourceRanges: [],
      nodePort: 30905, port: 10902, targetPort: 10902, type: ClusterIP}
  serviceAccount: {annotations: {}, create: true, name: ''}
  serviceMonitor: {additionalEndpoints: [], additionalLabels: {}, bearerTokenFile: null, interval: '', labelLimit: 0, labelNameLengthLimit: 0,
      labelValueLengthLimit: 0, metricRelabelings: [], proxyUrl: '', relabelings: [], sampleLimit: 0, scheme: '', selfMonitor: true, targetLimit: 0,
      tlsConfig: {}}
  thanosRulerSpec: {additionalArgs: [], additionalConfig: {}, additionalConfigString: '', affinity: {}, alertDropLabels: [], alertRelabelConfigFile: '',
      alertRelabelConfigs: {existingSecret: {}, secret: {}}, alertmanagersConfig: {existingSecret: {}, secret: {}}, containers: [], dnsConfig: {},
      dnsPolicy: '', enableFeatures: [], enableServiceLinks: null, enforcedNamespaceLabel: '', evaluationInterval: '', excludedFromEnforcement: [],
      externalPrefix: null, externalPrefixNilUsesHelmValues: true, extraEnv: [], grpcServerTlsConfig: {}, hostAliases: [], hostUsers: null,
      image: {registry: quay.io, repository: thanos/thanos, sha: '', tag: v0.42.4}, imagePullPolicy: '', initContainers: [], labels: {},
      listenLocal: false, logFormat: logfmt, logLevel: info, minReadySeconds: null, nodeSelector: {}, objectStorageConfig: {existingSecret: {},
        secret: {}}, objectStorageConfigFile: '', paused: false, podAntiAffinity: soft, podAntiAffinityTopologyKey: kubernetes.io/hostname,
      podManagementPolicy: '', podMetadata: {}, portName: web, priorityClassName: '', queryConfig: {existingSecret: {}, secret: {}}, queryEndpoints: [],
      remoteWrite: [], replicas: 1, resendDelay: '', resources: {}, retention: 24h, routePrefix: /, ruleConcurrentEval: null, ruleGracePeriod: '',
      ruleNamespaceSelector: {}, ruleOutageTolerance: '', ruleQueryOffset: '', ruleSelector: {}, ruleSelectorNilUsesHelmValues: true,
      securityContext: {fsGroup: 2000, runAsGroup: 2000, runAsNonRoot: true, runAsUser: 1000, seccompProfile: {type: RuntimeDefault}},
      serviceName: null, storage: {}, terminationGracePeriodSeconds: null, tolerations: [], topologySpreadConstraints: [], tracingConfig: {
        existingSecret: {}, secret: {}}, tracingConfigFile: '', updateStrategy: {}, version: '', volumeMounts: [], volumes: [], web: {}}
windowsMonitoring:
  enabled: false
