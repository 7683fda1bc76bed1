# Recorded series of the API server and the scheduler. A request is bad if it fails with 5xx, or is slow: a write or the read of
# one object takes over 1 s, a list in a namespace over 5 s, or a list in the whole cluster over 30 s.
groups:
  - name: kubeApiserverBurnrate
    rules:
      # Only these first rules read raw series. The long windows read their results: six series for each cluster.
      - record: cluster_verb:apiserver_request:rate5m
        labels: {verb: read}
        expr: sum by (cluster) (rate(apiserver_request_total{job="apiserver", verb=~"GET|LIST"}[5m]))
      - record: cluster_verb_reason:apiserver_request_bad:rate5m
        labels: {verb: read, reason: failed}
        expr: |
          sum by (cluster) (rate(apiserver_request_total{job="apiserver", verb=~"GET|LIST", code=~"5.."}[5m]))
            or
          0 * sum by (cluster) (cluster_verb:apiserver_request:rate5m{verb="read"})
      - record: cluster_verb_reason:apiserver_request_bad:rate5m
        labels: {verb: read, reason: slow}
        expr: |
          sum by (cluster) (
            rate(apiserver_request_sli_duration_seconds_bucket{
              job="apiserver", verb=~"GET|LIST", subresource!~"attach|exec|log|portforward|proxy", le="+Inf"
            }[5m])
              - ignoring (le) group_right ()
            (
              rate(apiserver_request_sli_duration_seconds_bucket{
                job="apiserver", verb=~"GET|LIST", subresource!~"attach|exec|log|portforward|proxy", scope=~"|resource", le=~"1|1[.]0"
              }[5m])
                or
              rate(apiserver_request_sli_duration_seconds_bucket{
                job="apiserver", verb=~"GET|LIST", subresource!~"attach|exec|log|portforward|proxy", scope="namespace", le=~"5|5[.]0"
              }[5m])
                or
              rate(apiserver_request_sli_duration_seconds_bucket{
                job="apiserver", verb=~"GET|LIST", subresource!~"attach|exec|log|portforward|proxy", scope="cluster", le=~"30|30[.]0"
              }[5m])
            )
          )
      - record: cluster_verb:apiserver_request:rate5m
        labels: {verb: write}
        expr: sum by (cluster) (rate(apiserver_request_total{job="apiserver", verb=~"DELETE|PATCH|POST|PUT"}[5m]))
      - record: cluster_verb_reason:apiserver_request_bad:rate5m
        labels: {verb: write, reason: failed}
        expr: |
          sum by (cluster) (rate(apiserver_request_total{job="apiserver", verb=~"DELETE|PATCH|POST|PUT", code=~"5.."}[5m]))
            or
          0 * sum by (cluster) (cluster_verb:apiserver_request:rate5m{verb="write"})
      - record: cluster_verb_reason:apiserver_request_bad:rate5m
        labels: {verb: write, reason: slow}
        expr: |
          sum by (cluster) (
            rate(apiserver_request_sli_duration_seconds_bucket{
              job="apiserver", verb=~"DELETE|PATCH|POST|PUT", subresource!~"attach|exec|log|portforward|proxy", le="+Inf"
            }[5m])
              - ignoring (le) group_right ()
            rate(apiserver_request_sli_duration_seconds_bucket{
              job="apiserver", verb=~"DELETE|PATCH|POST|PUT", subresource!~"attach|exec|log|portforward|proxy", le=~"1|1[.]0"
            }[5m])
          )
      - record: apiserver_request:burnrate5m
        expr: |
          sum by (cluster, verb) (cluster_verb_reason:apiserver_request_bad:rate5m)
            /
          (sum by (cluster, verb) (cluster_verb:apiserver_request:rate5m) > 0)
      - record: apiserver_request:burnrate30m
        expr: |
          sum by (cluster, verb) (sum_over_time(cluster_verb_reason:apiserver_request_bad:rate5m[30m]))
            /
          (sum by (cluster, verb) (sum_over_time(cluster_verb:apiserver_request:rate5m[30m])) > 0)
      - record: apiserver_request:burnrate1h
        expr: |
          sum by (cluster, verb) (sum_over_time(cluster_verb_reason:apiserver_request_bad:rate5m[1h]))
            /
          (sum by (cluster, verb) (sum_over_time(cluster_verb:apiserver_request:rate5m[1h])) > 0)
      - record: apiserver_request:burnrate2h
        expr: |
          sum by (cluster, verb) (sum_over_time(cluster_verb_reason:apiserver_request_bad:rate5m[2h]))
            /
          (sum by (cluster, verb) (sum_over_time(cluster_verb:apiserver_request:rate5m[2h])) > 0)
      - record: apiserver_request:burnrate6h
        expr: |
          sum by (cluster, verb) (sum_over_time(cluster_verb_reason:apiserver_request_bad:rate5m[6h]))
            /
          (sum by (cluster, verb) (sum_over_time(cluster_verb:apiserver_request:rate5m[6h])) > 0)
      - record: apiserver_request:burnrate1d
        expr: |
          sum by (cluster, verb) (sum_over_time(cluster_verb_reason:apiserver_request_bad:rate5m[1d]))
            /
          (sum by (cluster, verb) (sum_over_time(cluster_verb:apiserver_request:rate5m[1d])) > 0)
      - record: apiserver_request:burnrate3d
        expr: |
          sum by (cluster, verb) (sum_over_time(cluster_verb_reason:apiserver_request_bad:rate5m[3d]))
            /
          (sum by (cluster, verb) (sum_over_time(cluster_verb:apiserver_request:rate5m[3d])) > 0)

  - name: kubeApiserverAvailability.rates
    rules:
      - record: code_resource:apiserver_request_total:rate5m
        labels: {verb: read}
        expr: sum by (cluster, code, resource) (rate(apiserver_request_total{job="apiserver", verb=~"GET|LIST"}[5m]))
      - record: code_resource:apiserver_request_total:rate5m
        labels: {verb: write}
        expr: sum by (cluster, code, resource) (rate(apiserver_request_total{job="apiserver", verb=~"DELETE|PATCH|POST|PUT"}[5m]))

  - name: kubeApiserverAvailability
    interval: 3m
    rules:
      - record: code_verb:apiserver_request_total:increase1h
        expr: |
          sum by (cluster, code, verb) (
            increase(apiserver_request_total{job="apiserver", verb=~"GET|LIST|DELETE|PATCH|POST|PUT", code=~"[2-5].."}[1h])
          )
      - record: cluster_verb_scope_le:apiserver_request_sli_duration_seconds_bucket:increase1h
        expr: |
          sum by (cluster, verb, scope, le) (
            increase(apiserver_request_sli_duration_seconds_bucket{job="apiserver", subresource!~"attach|exec|log|portforward|proxy"}[1h])
          )
      # An hour has 20 evaluations. An average would count a status code that was seen for one day as if it had lasted for 30.
      - record: code_verb:apiserver_request_total:increase30d
        expr: sum_over_time(code_verb:apiserver_request_total:increase1h[30d]) / 20
      - record: cluster_verb_scope_le:apiserver_request_sli_duration_seconds_bucket:increase30d
        expr: sum_over_time(cluster_verb_scope_le:apiserver_request_sli_duration_seconds_bucket:increase1h[30d]) / 20
      - record: cluster_verb_scope:apiserver_request_sli_duration_seconds_count:increase1h
        expr: max without (le) (cluster_verb_scope_le:apiserver_request_sli_duration_seconds_bucket:increase1h{le="+Inf"})
      - record: cluster_verb_scope:apiserver_request_sli_duration_seconds_count:increase30d
        expr: max without (le) (cluster_verb_scope_le:apiserver_request_sli_duration_seconds_bucket:increase30d{le="+Inf"})
      - record: code:apiserver_request_total:increase30d
        labels: {verb: read}
        expr: sum by (cluster, code) (code_verb:apiserver_request_total:increase30d{verb=~"GET|LIST"})
      - record: code:apiserver_request_total:increase30d
        labels: {verb: write}
        expr: sum by (cluster, code) (code_verb:apiserver_request_total:increase30d{verb=~"DELETE|PATCH|POST|PUT"})
      - record: cluster_verb:apiserver_request_bad:increase30d
        labels: {verb: read}
        expr: |
          sum by (cluster) (
            cluster_verb_scope:apiserver_request_sli_duration_seconds_count:increase30d
              - ignoring (le) group_right ()
            (
              cluster_verb_scope_le:apiserver_request_sli_duration_seconds_bucket:increase30d{
                verb=~"GET|LIST", scope=~"|resource", le=~"1|1[.]0"
              }
                or
              cluster_verb_scope_le:apiserver_request_sli_duration_seconds_bucket:increase30d{
                verb=~"GET|LIST", scope="namespace", le=~"5|5[.]0"
              }
                or
              cluster_verb_scope_le:apiserver_request_sli_duration_seconds_bucket:increase30d{
                verb=~"GET|LIST", scope="cluster", le=~"30|30[.]0"
              }
            )
              or
            code_verb:apiserver_request_total:increase30d{verb=~"GET|LIST", code=~"5.."}
              or
            0 * code_verb:apiserver_request_total:increase30d{verb=~"GET|LIST"}
          )
      - record: cluster_verb:apiserver_request_bad:increase30d
        labels: {verb: write}
        expr: |
          sum by (cluster) (
            cluster_verb_scope:apiserver_request_sli_duration_seconds_count:increase30d
              - ignoring (le) group_right ()
            cluster_verb_scope_le:apiserver_request_sli_duration_seconds_bucket:increase30d{
              verb=~"DELETE|PATCH|POST|PUT", le=~"1|1[.]0"
            }
              or
            code_verb:apiserver_request_total:increase30d{verb=~"DELETE|PATCH|POST|PUT", code=~"5.."}
              or
            0 * code_verb:apiserver_request_total:increase30d{verb=~"DELETE|PATCH|POST|PUT"}
          )
      - record: apiserver_request:availability30d
        expr: |
          1 - sum by (cluster, verb) (cluster_verb:apiserver_request_bad:increase30d)
            /
          (sum by (cluster, verb) (code:apiserver_request_total:increase30d) > 0)
      - record: apiserver_request:availability30d
        labels: {verb: all}
        expr: |
          1 - sum by (cluster) (cluster_verb:apiserver_request_bad:increase30d)
            /
          (sum by (cluster) (code:apiserver_request_total:increase30d) > 0)

  - name: kubeApiserverHistogram
    rules:
      - record: cluster_quantile:apiserver_request_sli_duration_seconds:histogram_quantile
        labels: {verb: read, quantile: "0.99"}
        expr: |
          histogram_quantile(0.99, sum by (cluster, resource, le) (
            rate(apiserver_request_sli_duration_seconds_bucket{
              job="apiserver", verb=~"GET|LIST", subresource!~"attach|exec|log|portforward|proxy"
            }[5m])
          )) > 0
      - record: cluster_quantile:apiserver_request_sli_duration_seconds:histogram_quantile
        labels: {verb: write, quantile: "0.99"}
        expr: |
          histogram_quantile(0.99, sum by (cluster, resource, le) (
            rate(apiserver_request_sli_duration_seconds_bucket{
              job="apiserver", verb=~"DELETE|PATCH|POST|PUT", subresource!~"attach|exec|log|portforward|proxy"
            }[5m])
          )) > 0

  - name: kubeSchedulerRecording
    rules:
      - record: cluster_quantile:scheduler_scheduling_attempt_duration_seconds:histogram_quantile
        labels: {quantile: "0.5"}
        expr: |
          histogram_quantile(0.5, sum by (cluster, job, profile, result, le) (
            rate(scheduler_scheduling_attempt_duration_seconds_bucket{job="kube-scheduler"}[5m])
          ))
      - record: cluster_quantile:scheduler_scheduling_attempt_duration_seconds:histogram_quantile
        labels: {quantile: "0.9"}
        expr: |
          histogram_quantile(0.9, sum by (cluster, job, profile, result, le) (
            rate(scheduler_scheduling_attempt_duration_seconds_bucket{job="kube-scheduler"}[5m])
          ))
      - record: cluster_quantile:scheduler_scheduling_attempt_duration_seconds:histogram_quantile
        labels: {quantile: "0.99"}
        expr: |
          histogram_quantile(0.99, sum by (cluster, job, profile, result, le) (
            rate(scheduler_scheduling_attempt_duration_seconds_bucket{job="kube-scheduler"}[5m])
          ))
      - record: cluster_quantile:scheduler_scheduling_algorithm_duration_seconds:histogram_quantile
        labels: {quantile: "0.5"}
        expr: |
          histogram_quantile(0.5, sum by (cluster, job, le) (
            rate(scheduler_scheduling_algorithm_duration_seconds_bucket{job="kube-scheduler"}[5m])
          ))
      - record: cluster_quantile:scheduler_scheduling_algorithm_duration_seconds:histogram_quantile
        labels: {quantile: "0.9"}
        expr: |
          histogram_quantile(0.9, sum by (cluster, job, le) (
            rate(scheduler_scheduling_algorithm_duration_seconds_bucket{job="kube-scheduler"}[5m])
          ))
      - record: cluster_quantile:scheduler_scheduling_algorithm_duration_seconds:histogram_quantile
        labels: {quantile: "0.99"}
        expr: |
          histogram_quantile(0.99, sum by (cluster, job, le) (
            rate(scheduler_scheduling_algorithm_duration_seconds_bucket{job="kube-scheduler"}[5m])
          ))
      - record: cluster_quantile:scheduler_pod_scheduling_sli_duration_seconds:histogram_quantile
        labels: {quantile: "0.5"}
        expr: |
          histogram_quantile(0.5, sum by (cluster, job, attempts, le) (
            rate(scheduler_pod_scheduling_sli_duration_seconds_bucket{job="kube-scheduler"}[5m])
          ))
      - record: cluster_quantile:scheduler_pod_scheduling_sli_duration_seconds:histogram_quantile
        labels: {quantile: "0.9"}
        expr: |
          histogram_quantile(0.9, sum by (cluster, job, attempts, le) (
            rate(scheduler_pod_scheduling_sli_duration_seconds_bucket{job="kube-scheduler"}[5m])
          ))
      - record: cluster_quantile:scheduler_pod_scheduling_sli_duration_seconds:histogram_quantile
        labels: {quantile: "0.99"}
        expr: |
          histogram_quantile(0.99, sum by (cluster, job, attempts, le) (
            rate(scheduler_pod_scheduling_sli_duration_seconds_bucket{job="kube-scheduler"}[5m])
          ))
