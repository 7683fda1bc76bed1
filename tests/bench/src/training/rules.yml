groups:
  - name: cpu
    rules:
      - record: instance_mode:node_cpu_seconds:rate
        expr: sum by (cluster, instance, mode) (rate(node_cpu_seconds_total{job="node"}[30s]))
      - record: instance_cpu:node_cpu_seconds:irate
        expr: |
          sum by (cluster, instance, cpu) (irate(node_cpu_seconds_total{job="node", mode!="idle"}[30s]))
          * on (cluster, instance) group_left (job) topk by (cluster, instance) (1, max by (cluster, instance, job) (up))
      - record: instance:node_cpu:ratio
        expr: 1 - avg without (cpu) (sum without (mode) (rate(node_cpu_seconds_total{mode=~"idle|iowait|steal"}[30s])))
      - record: cluster:node_cpu:ratio
        expr: avg by (cluster) (instance:node_cpu:ratio)
  - name: requests
    rules:
      - record: handler:http_request_duration_seconds:p99
        expr: histogram_quantile(0.99, sum by (cluster, handler, le) (rate(http_request_duration_seconds_bucket[30s]))) > 0
      - record: instance:http_slow_requests:ratio
        expr: |
          1 - sum by (cluster, instance) (increase(http_request_duration_seconds_bucket{le=~"1(\\.0)?"}[1m]))
          / sum by (cluster, instance) (increase(http_request_duration_seconds_bucket{le="+Inf"}[1m]))
  - name: resources
    rules:
      - record: instance_device:node_filesystem_avail:bytes
        expr: node_filesystem_avail_bytes{fstype!=""} * on (cluster, instance) group_left () max by (cluster, instance) (up)
      - record: instance:node_memory:ratio
        expr: 1 - (node_memory_MemAvailable_bytes or node_memory_MemFree_bytes) / node_memory_MemTotal_bytes
      - record: job:node_cpus:count
        expr: count by (cluster, job) (label_replace(node_cpu_seconds_total{mode="idle"}, "node", "$1", "instance", "(.*)"))
  - name: alerts
    rules:
      - alert: Load
        expr: node_load1 / on (cluster, instance) count by (cluster, instance) (node_cpu_seconds_total{mode="idle"}) > 30
        for: 10s
        annotations: {summary: "{{ $labels.instance }} has a load of {{ $value | humanize }} for each CPU."}
      - alert: DiskFills
        expr: predict_linear(node_filesystem_avail_bytes[1m], 3600) < 0 and node_filesystem_avail_bytes > 0
      - alert: NoTraffic
        expr: rate(node_network_receive_bytes_total{device!~"lo|veth.+"}[30s]) == 0 unless on (cluster, instance) up == 0
      - alert: Restarts
        expr: max_over_time(node_cpu_seconds_total[30s]) < 0 or changes(node_memory_MemTotal_bytes[1m]) > 0
      - alert: Errors
        expr: sum by (cluster, instance) (rate(node_network_receive_errs_total[30s])) > 0
      - alert: Silent
        expr: absent(up{job="node"} == 1)
