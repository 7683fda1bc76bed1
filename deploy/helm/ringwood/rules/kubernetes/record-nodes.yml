# Recorded series of nodes. A CPU counts as busy unless it is idle, waits for a disk, or serves another virtual machine.
groups:
  - name: nodeExporterRecording
    rules:
      - record: instance:node_num_cpu:sum
        expr: count without (cpu, mode) (node_cpu_seconds_total{job="node-exporter", mode="idle"})
      - record: instance:node_cpu_utilisation:rate5m
        expr: |
          sum without (cpu, mode) (rate(node_cpu_seconds_total{job="node-exporter", mode!~"idle|iowait|steal"}[5m]))
            /
          count without (cpu, mode) (last_over_time(node_cpu_seconds_total{job="node-exporter", mode="idle"}[5m]))
      - record: instance:node_load1_per_cpu:ratio
        expr: node_load1{job="node-exporter"} / count without (cpu, mode) (node_cpu_seconds_total{job="node-exporter", mode="idle"})
      - record: instance:node_memory_utilisation:ratio
        expr: 1 - node_memory_MemAvailable_bytes{job="node-exporter"} / node_memory_MemTotal_bytes{job="node-exporter"}
      - record: instance:node_vmstat_pgmajfault:rate5m
        expr: rate(node_vmstat_pgmajfault{job="node-exporter"}[5m])
      - record: instance_device:node_disk_io_time_seconds:rate5m
        expr: rate(node_disk_io_time_seconds_total{job="node-exporter", device!~"(loop|ram|zram|sr|fd)[0-9]+"}[5m])
      - record: instance_device:node_disk_io_time_weighted_seconds:rate5m
        expr: rate(node_disk_io_time_weighted_seconds_total{job="node-exporter", device!~"(loop|ram|zram|sr|fd)[0-9]+"}[5m])
      - record: instance:node_network_receive_bytes_excluding_lo:rate5m
        expr: sum without (device) (rate(node_network_receive_bytes_total{job="node-exporter", device!="lo"}[5m]))
      - record: instance:node_network_transmit_bytes_excluding_lo:rate5m
        expr: sum without (device) (rate(node_network_transmit_bytes_total{job="node-exporter", device!="lo"}[5m]))
      - record: instance:node_network_receive_drop_excluding_lo:rate5m
        expr: sum without (device) (rate(node_network_receive_drop_total{job="node-exporter", device!="lo"}[5m]))
      - record: instance:node_network_transmit_drop_excluding_lo:rate5m
        expr: sum without (device) (rate(node_network_transmit_drop_total{job="node-exporter", device!="lo"}[5m]))
      - record: instance:node_network_receive_bytes_physical:rate5m
        expr: |
          sum without (device) (
            rate(node_network_receive_bytes_total{job="node-exporter", device!~"lo|(veth|cali|cilium|cni|docker|flannel|lxc|tunl).*"}[5m])
          )
      - record: instance:node_network_transmit_bytes_physical:rate5m
        expr: |
          sum without (device) (
            rate(node_network_transmit_bytes_total{job="node-exporter", device!~"lo|(veth|cali|cilium|cni|docker|flannel|lxc|tunl).*"}[5m])
          )
      - record: instance:node_network_receive_drop_physical:rate5m
        expr: |
          sum without (device) (
            rate(node_network_receive_drop_total{job="node-exporter", device!~"lo|(veth|cali|cilium|cni|docker|flannel|lxc|tunl).*"}[5m])
          )
      - record: instance:node_network_transmit_drop_physical:rate5m
        expr: |
          sum without (device) (
            rate(node_network_transmit_drop_total{job="node-exporter", device!~"lo|(veth|cali|cilium|cni|docker|flannel|lxc|tunl).*"}[5m])
          )

  - name: node
    rules:
      - record: "node_namespace_pod:kube_pod_info:"
        expr: |
          topk by (cluster, namespace, pod) (1, group by (cluster, node, namespace, pod) (kube_pod_info{job="kube-state-metrics", node!=""}))
      # The chart's job sets the label `node`. For an exporter without it, the node is that of its pod. `topk` is for a pod that
      # moves: a ruler that has restarted does not mark the series with its former node as stale.
      - record: node:node_num_cpu:sum
        expr: |
          max by (cluster, node) (
            count without (cpu) (node_cpu_seconds_total{job="node-exporter", mode="idle", node!=""})
              or
            count without (cpu) (node_cpu_seconds_total{job="node-exporter", mode="idle", node=""})
              * on (cluster, namespace, pod) group_left (node)
            topk by (cluster, namespace, pod) (1, node_namespace_pod:kube_pod_info:)
          )
      - record: node:node_cpu_utilization:ratio_rate5m
        expr: |
          max by (cluster, node) (
            sum without (cpu, mode) (rate(node_cpu_seconds_total{job="node-exporter", mode!~"idle|iowait|steal", node!=""}[5m]))
              or
            sum without (cpu, mode) (rate(node_cpu_seconds_total{job="node-exporter", mode!~"idle|iowait|steal", node=""}[5m]))
              * on (cluster, namespace, pod) group_left (node)
            topk by (cluster, namespace, pod) (1, node_namespace_pod:kube_pod_info:)
          )
            / on (cluster, node)
          max by (cluster, node) (node:node_num_cpu:sum)
      - record: cluster:node_cpu:ratio_rate5m
        expr: |
          avg by (cluster) (
            sum by (cluster, instance) (rate(node_cpu_seconds_total{job="node-exporter", mode!~"idle|iowait|steal"}[5m]))
              /
            count by (cluster, instance) (last_over_time(node_cpu_seconds_total{job="node-exporter", mode="idle"}[5m]))
          )
      - record: ":node_memory_MemAvailable_bytes:sum"
        expr: sum by (cluster) (max by (cluster, instance) (node_memory_MemAvailable_bytes{job="node-exporter"}))

  - name: kubePrometheusNodeRecording
    rules:
      - record: instance:node_cpu:rate:sum
        expr: |
          sum by (cluster, instance) (
            max by (cluster, instance, cpu, mode) (rate(node_cpu_seconds_total{job="node-exporter", mode!~"idle|iowait|steal"}[3m]))
          )
      - record: instance:node_network_receive_bytes:rate:sum
        expr: |
          sum by (cluster, instance) (
            max by (cluster, instance, device) (rate(node_network_receive_bytes_total{job="node-exporter"}[3m]))
          )
      - record: instance:node_network_transmit_bytes:rate:sum
        expr: |
          sum by (cluster, instance) (
            max by (cluster, instance, device) (rate(node_network_transmit_bytes_total{job="node-exporter"}[3m]))
          )
      - record: instance:node_cpu:ratio
        expr: avg without (cpu) (sum without (mode) (rate(node_cpu_seconds_total{job="node-exporter", mode!~"idle|iowait|steal"}[5m])))
      - record: cluster:node_cpu:sum_rate5m
        expr: |
          sum by (cluster) (
            max by (cluster, instance, cpu, mode) (rate(node_cpu_seconds_total{job="node-exporter", mode!~"idle|iowait|steal"}[5m]))
          )
      - record: cluster:node_cpu:ratio
        expr: |
          max by (cluster) (cluster:node_cpu:sum_rate5m)
            /
          count by (cluster) (group by (cluster, instance, cpu) (last_over_time(node_cpu_seconds_total{job="node-exporter", mode="idle"}[5m])))

  - name: kubelet
    rules:
      - record: node_quantile:kubelet_pleg_relist_duration_seconds:histogram_quantile
        labels: {quantile: "0.5"}
        expr: |
          histogram_quantile(0.5, sum by (cluster, node, instance, le) (
            rate(kubelet_pleg_relist_duration_seconds_bucket{job="kubelet"}[5m])
          ))
      - record: node_quantile:kubelet_pleg_relist_duration_seconds:histogram_quantile
        labels: {quantile: "0.9"}
        expr: |
          histogram_quantile(0.9, sum by (cluster, node, instance, le) (
            rate(kubelet_pleg_relist_duration_seconds_bucket{job="kubelet"}[5m])
          ))
      - record: node_quantile:kubelet_pleg_relist_duration_seconds:histogram_quantile
        labels: {quantile: "0.99"}
        expr: |
          histogram_quantile(0.99, sum by (cluster, node, instance, le) (
            rate(kubelet_pleg_relist_duration_seconds_bucket{job="kubelet"}[5m])
          ))
