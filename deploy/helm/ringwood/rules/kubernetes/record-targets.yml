# Recorded series of scrape targets.
groups:
  - name: clusters
    rules:
      # When a part of a cluster last answered. It is kept while the part has targets, or else for a day. The parts whose `…Down`
      # alert reads it are kept until their whole cluster has been silent for a day. Those that the chart has switched off end with their targets.
      # A part that has never answered, such as a managed scheduler, has no series, and so no alert.
      - record: cluster_job:up:last_success_timestamp_seconds
        expr: |
          max by (cluster, job) (
            timestamp(up{job=~"apiserver|kubelet|kube-(state-metrics|scheduler|controller-manager|proxy)|.*etcd.*"} == 1)
              or
            last_over_time(cluster_job:up:last_success_timestamp_seconds[2h]) > time() - 86400
              or
            last_over_time(cluster_job:up:last_success_timestamp_seconds[2h]) and on (cluster, job) up == 0
              or
            last_over_time(cluster_job:up:last_success_timestamp_seconds{job=~"kube-(state-metrics|scheduler|controller-manager|proxy)"}[2h])
              and on (cluster)
            last_over_time(cluster_job:up:last_success_timestamp_seconds{job=~"apiserver|kubelet|kube-state-metrics"}[2h]) > time() - 86400
          )

  - name: lost-targets
    rules:
      # A target that has left service discovery keeps its labels here for a day. The value is about the time of its last scrape.
      - record: target:lost:timestamp_seconds
        expr: (timestamp(up offset 2m) or target:lost:timestamp_seconds > time() - 86400) unless up

  - name: kubePrometheusGeneral
    rules:
      - record: count:up1
        expr: sum without (instance, node, pod) (up) > 0
      - record: count:up0
        expr: sum without (instance, node, pod) (1 - up) > 0
