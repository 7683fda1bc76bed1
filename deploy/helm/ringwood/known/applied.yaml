# The values that the chart applies, each with everything below it. A path is a key of this file followed by a name of its list, and
# `*` stands for any name. Other values that are set are refused by known/refused.yaml, or else listed in the notes.

# The chart's own values, most of which have defaults in values.yaml. `ipFamily` and `defaultRules.alerts` pass only with
# the one value that describes the chart: see templates/withdrawn.yaml.
own:
  "": [access, additionalPrometheusRules, clusterName, commonLabels, compactor, defaultClusterLabel, downsampling, edge, extraManifests,
    fullnameOverride, gateway, import, ipFamily, metricsApi, mode, nameOverride, namespaceOverride, networkPolicy, objectStorage, openshift,
    platform, querier, scraper, serviceAccount, tenants, tls, upgradeJob]
  additionalPrometheusRulesMap.*: [groups]
  alertmanager: [affinity, allowLongName, config, configObjects, enabled, image, nodeSelector, priorityClassName, resources, separateSites,
    templateFiles, tolerations]
  alertmanager.alertmanagerSpec: [externalUrl, replicas, resources, retention, routePrefix]
  alertmanager.alertmanagerSpec.storage.volumeClaimTemplate: [spec]
  alertmanager.ingress: &ingress [annotations, enabled, hosts, ingressClassName, labels, path, pathType, paths, tls]
  coreDns: &switch [enabled]
  crds: *switch
  customRules.*: [for, severity]
  defaultRules: [additionalRuleLabels, alerts, allowSiteChanges, create, disabled]
  global: [imagePullSecrets, imageRegistry, nodeSelector, tolerations]
  grafana: [adminPassword, affinity, defaultDashboardsEnabled, defaultDashboardsTimezone, enabled, nodeSelector, priorityClassName,
    resources, tolerations]
  grafana.admin: [existingSecret, passwordKey, userKey]
  grafana.image: &image [digest, pullPolicy, registry, repository, sha, tag]
  grafana.ingress: *ingress
  grafana.persistence: [accessModes, enabled, size, storageClassName]
  image: *image
  ingester: [affinity, extraArgs, extraEnv, nodeSelector, nodeZoneLabel, podAnnotations, podDisruptionBudget, podLabels,
    priorityClassName, replicas, resources, shards, terminationGracePeriodSeconds, tolerations, topologySpreadConstraints, zoneLabel]
  ingester.persistentVolume: &volume [size, storageClassName]
  kubeApiServer: *switch
  kubeApiServer.serviceMonitor: [metricRelabelings]
  kubeControllerManager: *switch
  kubeEtcd: *switch
  kubeProxy: *switch
  kubeScheduler: *switch
  kubeStateMetrics: [affinity, enabled, image, nodeSelector, priorityClassName, resources, tolerations]
  kubelet: *switch
  nodeExporter: [enabled, image, port, resources, tolerations]
  prometheus: [additionalPodMonitors, additionalServiceMonitors]
  prometheus.ingress: *ingress
  prometheus.prometheusSpec: [additionalAlertManagerConfigs, additionalAlertRelabelConfigs, additionalRemoteRead, additionalRemoteWrite,
    additionalScrapeConfigs, additionalScrapeConfigsSecret, alertingEndpoints, configMaps, enableFeatures, enableOTLPReceiver,
    enableRemoteWriteReceiver, externalLabels, externalUrl, logFormat, logLevel, podMonitorNamespaceSelector, podMonitorSelector,
    podMonitorSelectorNilUsesHelmValues, probeNamespaceSelector, probeSelector, probeSelectorNilUsesHelmValues, remoteRead, remoteWrite,
    retention, retentionSize, routePrefix, ruleSelector, ruleSelectorNilUsesHelmValues, scrapeConfigNamespaceSelector,
    scrapeConfigSelector, scrapeConfigSelectorNilUsesHelmValues, secrets, serviceMonitorNamespaceSelector, serviceMonitorSelector,
    serviceMonitorSelectorNilUsesHelmValues, volumeMounts, volumes]
  prometheus.prometheusSpec.query: [lookbackDelta, maxConcurrency, maxSamples, timeout]
  prometheus.prometheusSpec.storageSpec.volumeClaimTemplate.spec: [accessModes, storageClassName]
  prometheus.prometheusSpec.storageSpec.volumeClaimTemplate.spec.resources.requests: [storage]
  prometheus.prometheusSpec.tsdb: [outOfOrderTimeWindow]
  prometheus.service: [aliases, annotations, discoveryLabels, loadBalancerSourceRanges, nodePort, port, type]
  prometheus.serviceAccount: [annotations]
  store: [affinity, image, nodeSelector, priorityClassName, resources, tolerations]
  store.persistentVolume: *volume

# The fields of prometheus.prometheusSpec that scrapers get as they are.
resource: [apiserverConfig, arbitraryFSAccessThroughSMs, bodySizeLimit, convertClassicHistogramsToNHCB, enforcedBodySizeLimit,
  enforcedKeepDroppedTargets, enforcedLabelLimit, enforcedLabelNameLengthLimit, enforcedLabelValueLengthLimit, enforcedNamespaceLabel,
  enforcedSampleLimit, enforcedTargetLimit, evaluationInterval, excludedFromEnforcement, ignoreNamespaceSelectors, keepDroppedTargets,
  labelLimit, labelNameLengthLimit, labelValueLengthLimit, nameEscapingScheme, nameValidationScheme, overrideHonorLabels,
  overrideHonorTimestamps, podTargetLabels, prometheusRulesExcludedFromEnforce, sampleLimit, scrapeClasses, scrapeClassicHistograms,
  scrapeInterval, scrapeNativeHistograms, scrapeProtocols, scrapeTimeout, serviceDiscoveryRole, targetLimit]

# Further values of kube-prometheus-stack. The notes list those that are set for a part that is switched off.
inherited:
  alertmanager: [enableFeatures, extraSecret, stringConfig, tplConfig]
  alertmanager.alertmanagerSpec: [additionalArgs, additionalPeers, affinity, alertmanagerConfigMatcherStrategy,
    alertmanagerConfigNamespaceSelector, alertmanagerConfigSelector, alertmanagerConfiguration, clusterGossipInterval, clusterLabel, clusterPeerTimeout,
    clusterPushpullInterval, configMaps, configSecret, dnsConfig, dnsPolicy, forceEnableClusterMode, hostAliases, image, imagePullSecrets,
    logFormat, logLevel, nodeSelector, podAntiAffinity, podAntiAffinityTopologyKey, podMetadata, priorityClassName, schedulerName, secrets,
    tolerations, topologySpreadConstraints, useExistingSecret, volumeMounts, volumes]
  alertmanager.ingress: [extraPaths]
  alertmanager.route.*: &route [additionalRules, annotations, apiVersion, enabled, filters, hostnames, httpsRedirect, kind, labels,
    matches, parentRefs, sessionPersistence, timeouts]
  alertmanager.secret: [annotations]
  alertmanager.serviceAccount: [annotations, create, name]
  alertmanager.service: [enabled]
  alertmanager.serviceMonitor: [selfMonitor]
  coreDns: [endpoints]
  coreDns.service: &targets [port, selector, targetPort]
  defaultRules: [additionalAggregationLabels, additionalRuleAnnotations, annotations, appNamespacesOperator, appNamespacesTarget,
    keepFiringFor, labels, runbookUrl]
  defaultRules.kubeletClientCertificateExpiration: [critical, warning]
  defaultRules.kubeletServerCertificateExpiration: [critical, warning]
  defaultRules.node: [fsSelector]
  defaultRules.additionalRuleGroupAnnotations: &groups [alertmanager, configReloaders, etcd, general, k8sContainerCpuUsageSecondsTotal,
    k8sContainerMemoryCache, k8sContainerMemoryRss, k8sContainerMemorySwap, k8sContainerMemoryWorkingSetBytes, k8sContainerResource,
    k8sPodOwner, kubeApiserverAvailability, kubeApiserverBurnrate, kubeApiserverHistogram, kubeApiserverSlos, kubeControllerManager,
    kubePrometheusGeneral, kubePrometheusNodeRecording, kubeProxy, kubeSchedulerAlerting, kubeSchedulerRecording, kubeStateMetrics,
    kubelet, kubernetesApps, kubernetesResources, kubernetesStorage, kubernetesSystem, network, node, nodeExporterAlerting,
    nodeExporterRecording, prometheus, prometheusOperator]
  defaultRules.additionalRuleGroupLabels: *groups
  defaultRules.rules: *groups
  grafana: [additionalDataSources, additionalDataSourcesString, adminUser, alerting, annotations, datasources, deleteDatasources, dnsConfig,
    dnsPolicy, env, envFromConfigMaps, envFromSecret, envFromSecrets, envRenderSecret, envValueFrom, extraConfigmapMounts,
    extraContainerVolumes, extraEmptyDirMounts, extraSecretMounts, extraVolumeMounts, extraVolumes, forceDeployDashboards,
    forceDeployDatasources, grafana.ini, hostAliases, labels, ldap, plugins, podAnnotations, podLabels, prune, schedulerName, smtp,
    topologySpreadConstraints]
  grafana.image: [pullSecrets]
  grafana.ingress: [extraPaths]
  grafana.persistence: [annotations, existingClaim, extraPvcLabels, selectorLabels, subPath, volumeName]
  grafana.route.*: *route
  grafana.serviceAccount: [annotations, labels]
  grafana.serviceMonitor: [path]
  grafana.sidecar: [image, resources]
  grafana.sidecar.dashboards: [annotations, enabled, folderAnnotation, label, labelValue, resource, searchNamespace]
  grafana.sidecar.dashboards.provider: [allowUiUpdates, folder, folderUid, foldersFromFilesStructure]
  grafana.sidecar.datasources: [alertmanager, annotations, customQueryParameters, defaultDatasourceEnabled,
    defaultDatasourceScrapeInterval, exemplarTraceIdDestinations, extraJsonData, httpMethod, isDefaultDatasource, label, labelValue, name,
    timeout, uid, url, enabled, initDatasources, reloadURL, resource, searchNamespace, skipReload]
  kube-state-metrics: [affinity, collectors, collectorsExclude, collectorsExtra, customResourceState, dnsConfig, dnsPolicy, extraArgs,
    imagePullSecrets, metricAllowlist, metricAnnotationsAllowList, metricDenylist, metricLabelsAllowlist, namespaces, namespacesDenylist,
    nodeSelector, podAnnotations, podLabels, priorityClassName, releaseNamespace, resources, tolerations, volumeMounts, volumes]
  kube-state-metrics.selfMonitor: *switch
  kube-state-metrics.rbac: [extraRules]
  kubeApiServer.tlsConfig: [insecureSkipVerify, serverName]
  kubeControllerManager: [endpoints]
  kubeControllerManager.service: *targets
  kubeControllerManager.serviceMonitor: &tls [caFile, certFile, https, insecureSkipVerify, keyFile, scheme, serverName]
  kubeEtcd: [endpoints]
  kubeEtcd.service: *targets
  kubeEtcd.serviceMonitor: *tls
  kubeProxy: [endpoints]
  kubeProxy.service: *targets
  kubeProxy.serviceMonitor: *tls
  kubeScheduler: [endpoints]
  kubeScheduler.service: *targets
  kubeScheduler.serviceMonitor: *tls
  kubelet.serviceMonitor: [cAdvisor, cAdvisorInterval, cAdvisorMetricRelabelings, cAdvisorRelabelings, https,
    insecureSkipVerify, kubelet, probes, probesMetricRelabelings, probesRelabelings, resource, resourceInterval, resourceMetricRelabelings,
    resourcePath, resourceRelabelings]
  kubernetesServiceMonitors: *switch
  prometheus: [additionalRulesForClusterRole, extraSecret]
  prometheus-node-exporter: [affinity, configmaps, containerSecurityContext, dnsConfig, dnsPolicy, env, extraArgs, extraHostVolumeMounts,
    extraVolumeMounts, extraVolumes, hostNetwork, hostPID, hostRootFsMount, imagePullSecrets, namespaceOverride, nodeSelector,
    podAnnotations, podLabels, priorityClassName, resources, secrets, securityContext, tolerations]
  prometheus-node-exporter.kubeRBACProxy: [containerSecurityContext, enabled, env, extraArgs, extraVolumeMounts, image, port, resources]
  prometheus-node-exporter.service: [listenOnAllInterfaces, port]
  prometheus.ingress: [extraPaths]
  prometheus.prometheusSpec: [affinity, disableAlerting, dnsConfig, dnsPolicy, hostAliases, imagePullSecrets, nodeSelector, otlp,
    podAntiAffinity, podAntiAffinityTopologyKey, podMetadata, priorityClassName, resources, ruleQueryOffset, schedulerName, shards, tolerations,
    topologySpreadConstraints]
  prometheus.prometheusSpec.storageSpec.volumeClaimTemplate.spec: [selector, volumeName]
  prometheus.route.*: *route
  prometheus.serviceAccount: [create, name]

# Inherited names that are applied below each of several paths.
shared:
  - paths: [alertmanager.service, grafana.service, prometheus.service]
    names: [annotations, clusterIP, externalIPs, externalTrafficPolicy, ipDualStack, ipFamilies, ipFamilyPolicy, labels, loadBalancerClass,
      loadBalancerIP, loadBalancerSourceRanges, nodePort, port, sessionAffinity, sessionAffinityConfig, type]
  - paths: [alertmanager.serviceMonitor, coreDns.serviceMonitor, grafana.serviceMonitor, kube-state-metrics.prometheus.monitor,
      kube-state-metrics.prometheus.monitor.http, kubeApiServer.serviceMonitor, kubeControllerManager.serviceMonitor,
      kubeEtcd.serviceMonitor, kubeProxy.serviceMonitor, kubeScheduler.serviceMonitor, kubeStateMetrics.serviceMonitor,
      kubelet.serviceMonitor, nodeExporter.serviceMonitor, prometheus-node-exporter.prometheus.monitor, prometheus.serviceMonitor]
    names: [enabled, honorLabels, honorTimestamps, interval, labelLimit, labelNameLengthLimit, labelValueLengthLimit, metricRelabelings,
      proxyUrl, relabelings, sampleLimit, scrapeTimeout, targetLimit, trackTimestampsStaleness]

# What to use instead of values without effect.
instead:
  alertmanager.ingressPerReplica: see alertmanager.ingress
  grafana.dashboards: put dashboards into ConfigMaps with the label grafana_dashboard
  grafana.replicas: there is one pod
  kube-state-metrics.image: see kubeStateMetrics.image
  prometheus-node-exporter.image: see nodeExporter.image
  prometheus.podDisruptionBudget: see podDisruptionBudget of ingester, scraper and querier
  prometheus.prometheusSpec.additionalArgs: see extraArgs of ingester, scraper and querier
  prometheus.prometheusSpec.enableAdminAPI: alone it does nothing; querier.enableAdminAPI opens the admin routes
  prometheus.prometheusSpec.image: see image
  prometheus.prometheusSpec.replicas: ingesters replicate samples; see ingester.replicas
  prometheus.prometheusSpec.storageSpec.emptyDir: samples are always on claims
  prometheus.prometheusSpec.thanos: blocks are in object storage; see objectStorage, and import.thanos for the history
  prometheusOperator: there is no operator
