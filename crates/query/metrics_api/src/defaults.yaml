# The default rules. WINDOW is replaced by the range of rates. Names are in quotes, because they may have dots.
rules:
  # Gauges.
  - seriesQuery: '{namespace!="",__name__!~"container_.*"}'
    seriesFilters: [{isNot: "_(total|bucket)$"}]
    resources: &objects
      overrides:
        namespace: {resource: namespace}
        pod: {resource: pod}
        service: {resource: service}
        persistentvolumeclaim: {resource: persistentvolumeclaim}
        deployment: {group: apps, resource: deployment}
        statefulset: {group: apps, resource: statefulset}
        ingress: {group: networking.k8s.io, resource: ingress}
    metricsQuery: sum by (<<.GroupBy>>) ({__name__="<<.Series>>",<<.LabelMatchers>>})
  # Counters, under the names that they have in prometheus-adapter, and as NAME_per_second.
  - &counters
    seriesQuery: '{namespace!="",__name__!~"container_.*"}'
    resources: *objects
    name: {matches: "^(.+?)(?:_seconds)?_total$"}
    metricsQuery: sum by (<<.GroupBy>>) (rate({__name__="<<.Series>>",<<.LabelMatchers>>}[WINDOW]))
  - <<: *counters
    name: {matches: "^(.+)_total$", as: "${1}_per_second"}
  # The containers of a pod, without the series for the pod as a whole.
  - seriesQuery: '{__name__=~"container_.*",container!="",container!="POD",pod!=""}'
    seriesFilters: [{isNot: "_total$"}]
    resources: &pods
      overrides:
        namespace: {resource: namespace}
        pod: {resource: pod}
    name: {matches: "^container_(.+)$"}
    metricsQuery: sum by (<<.GroupBy>>) ({__name__="<<.Series>>",<<.LabelMatchers>>,container!="",container!="POD"})
  - seriesQuery: '{__name__=~"container_.*",container!="",container!="POD",pod!=""}'
    resources: *pods
    name: {matches: "^container_(.+?)(?:_seconds)?_total$"}
    metricsQuery: sum by (<<.GroupBy>>) (rate({__name__="<<.Series>>",<<.LabelMatchers>>,container!="",container!="POD"}[WINDOW]))

# An autoscaler sees the series of its own namespace.
externalRules:
  - seriesQuery: '{namespace!="",__name__!~"container_.*"}'
    seriesFilters: [{isNot: "_(total|bucket)$"}]
    resources: &namespaces
      overrides:
        namespace: {resource: namespace}
    metricsQuery: sum({__name__="<<.Series>>",<<.LabelMatchers>>})
  - seriesQuery: '{namespace!="",__name__!~"container_.*"}'
    resources: *namespaces
    name: {matches: "^(.+)_total$", as: "${1}_per_second"}
    metricsQuery: sum(rate({__name__="<<.Series>>",<<.LabelMatchers>>}[WINDOW]))

# A container has two series if it was restarted, or if two paths of the kubelet are scraped: these are not added up.
resourceRules:
  window: WINDOW
  cpu:
    containerQuery: max by (<<.GroupBy>>) (rate(container_cpu_usage_seconds_total{<<.LabelMatchers>>,container!="",container!="POD"}[WINDOW]))
    nodeQuery: max by (<<.GroupBy>>) (rate(container_cpu_usage_seconds_total{<<.LabelMatchers>>,id="/"}[WINDOW]))
    containerLabel: container
    resources: &usage
      overrides:
        namespace: {resource: namespace}
        node: {resource: node}
        pod: {resource: pod}
  memory:
    containerQuery: max by (<<.GroupBy>>) (last_over_time(container_memory_working_set_bytes{<<.LabelMatchers>>,container!="",container!="POD"}[WINDOW]))
    nodeQuery: max by (<<.GroupBy>>) (last_over_time(container_memory_working_set_bytes{<<.LabelMatchers>>,id="/"}[WINDOW]))
    containerLabel: container
    resources: *usage
