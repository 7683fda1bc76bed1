import type { Definition } from "../dashboard.ts";
import { CORES, CRITICAL, ERROR_SHARE, graph, NEARLY_FULL, row, stat, table, topGraph, WARNING } from "../panels.ts";
import { events, max, min, quantile, rate, ratio, selector, share, sum, sumRate, zeros } from "../promql.ts";
import { cluster, clusters } from "./clusters.ts";
import { clusterVariable, IN_CLUSTER } from "./navigation.ts";

const apiServer = selector('job="apiserver"', IN_CLUSTER);
const etcd = selector('job="kube-etcd"', IN_CLUSTER);
const scheduler = selector('job="kube-scheduler"', IN_CLUSTER);
const controllers = selector('job="kube-controller-manager"', IN_CLUSTER);
const components = selector('job=~"apiserver|kube-etcd|kube-scheduler|kube-controller-manager"', IN_CLUSTER);

// Watches and streams last as long as their client wants.
const durations = apiServer(
  "apiserver_request_sli_duration_seconds_bucket",
  'verb!~"WATCH|CONNECT", subresource!~"log|exec|attach|portforward|proxy"',
);
const database = etcd("etcd_mvcc_db_total_size_in_bytes");
const quota = etcd("etcd_server_quota_backend_bytes");

export const controlPlane: Definition = {
  name: "kubernetes-control-plane",
  title: "Kubernetes / Control plane",
  description: "API server, etcd, scheduler and controller manager. Managed clusters often expose only the API server.",
  variables: [clusterVariable],
  parents: [clusters, cluster],
  problems: [
    stat("Components down", "short", zeros(components("up")), CRITICAL),
    stat("API errors", "percentunit", share(apiServer, "apiserver_request_total", 'code=~"5.."'), ERROR_SHARE),
    stat("API latency (p99)", "s", quantile(0.99, durations), { warning: 1, critical: 5 }),
    stat("etcd without a leader", "short", zeros(etcd("etcd_server_has_leader")), CRITICAL),
    stat("etcd quota used", "percentunit", max(ratio(database, quota)), NEARLY_FULL),
    stat("Unschedulable pods", "short", max(scheduler("scheduler_pending_pods", 'queue="unschedulable"')), WARNING),
  ],
  panels: [
    table("Components", {
      labels: ["job", "instance"],
      columns: [
        ["Down", "short", zeros(components("up"), "job, instance"), CRITICAL],
        ["CPU", CORES, sumRate(components("process_cpu_seconds_total"), "job, instance")],
        ["Memory", "bytes", max(components("process_resident_memory_bytes"), "job, instance")],
      ],
    }),
    row("API server"),
    graph("Requests by status", "reqps", { "{{code}}": sumRate(apiServer("apiserver_request_total"), "code") }),
    graph("Latency by verb (p99)", "s", { "{{verb}}": quantile(0.99, durations, "verb") }),
    topGraph("Most frequent requests", "reqps", "{{verb}} {{resource}}", sumRate(apiServer("apiserver_request_total"), "verb, resource")),
    graph("Requests in flight", "short", { "{{request_kind}}": sum(apiServer("apiserver_current_inflight_requests"), "request_kind") }),
    row("etcd"),
    graph("Disk latency (p99)", "s", {
      "{{instance}} log sync": quantile(0.99, etcd("etcd_disk_wal_fsync_duration_seconds_bucket"), "instance"),
      "{{instance}} commit": quantile(0.99, etcd("etcd_disk_backend_commit_duration_seconds_bucket"), "instance"),
    }),
    graph("Database size", "bytes", {
      "{{instance}}": database,
      "{{instance}} in use": etcd("etcd_mvcc_db_total_size_in_use_in_bytes"),
      quota: min(quota),
    }).description("Defragmentation frees what is not in use."),
    graph("Proposals", "cps", {
      committed: max(rate(etcd("etcd_server_proposals_committed_total"))),
      failed: sumRate(etcd("etcd_server_proposals_failed_total")),
    }),
    graph("Leader changes per hour", "short", { "{{instance}}": events(etcd("etcd_server_leader_changes_seen_total"), "instance") }),
    row("Scheduler and controller manager"),
    graph("Pending pods", "short", { "{{queue}}": max(scheduler("scheduler_pending_pods"), "queue") }),
    graph("Scheduling attempts", "cps", { "{{result}}": sumRate(scheduler("scheduler_schedule_attempts_total"), "result") }),
    topGraph("Longest work queues", "short", "{{name}}", sum(controllers("workqueue_depth"), "name")),
    topGraph("Most retries", "cps", "{{name}}", sumRate(controllers("workqueue_retries_total"), "name")),
  ],
};
