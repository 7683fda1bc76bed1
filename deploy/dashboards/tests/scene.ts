/** Clusters with known numbers. All have objects of the same names, so that a query which mixes them gives a wrong result. */

import type { Range } from "./grafana.ts";
import type { Labels, Series } from "./remote-write.ts";

export const MIB = 1 << 20;
export const GIB = 1 << 30;

const END = Math.floor(Date.now() / 60_000) * 60;
export const RANGE: Range = { from: END - 1200, to: END, scrapeInterval: 60 };

/** Adds series with common labels to a list. Each is added once for each of the `targets`. */
export class Source {
  readonly series: Series[];
  private readonly targets: Labels[];

  constructor(series: Series[] = [], targets: Labels[] = [{}]) {
    this.series = series;
    this.targets = targets;
  }

  with(...variants: Labels[]): Source {
    return new Source(
      this.series,
      this.targets.flatMap((target) => variants.map((labels) => ({ ...target, ...labels }))),
    );
  }

  /** A function gets the seconds since the end of the range, which are negative. */
  gauge(name: string, value: number | ((seconds: number) => number), labels: Labels = {}): void {
    const samples: Series["samples"] = [];
    for (let time = RANGE.from; time <= END; time += RANGE.scrapeInterval)
      samples.push([time, typeof value === "number" ? value : value(time - END)]);
    for (const target of this.targets) this.series.push({ labels: { ...target, ...labels, __name__: name }, samples });
  }

  counter(name: string, perSecond: number, labels?: Labels): void {
    this.gauge(name, (seconds) => perSecond * (86400 + seconds), labels);
  }

  /** A counter that rose by `count` ten minutes ago. */
  events(name: string, count: number): void {
    this.gauge(name, (seconds) => (seconds < -600 ? 7 : 7 + count));
  }

  /** All observations are in the bucket that ends at `bound`. */
  histogram(name: string, bound: number, labels?: Labels): void {
    for (const le of [0.1, 1, 10, Infinity])
      this.counter(`${name}_bucket`, le >= bound ? 10 : 0, { ...labels, le: le === Infinity ? "+Inf" : String(le) });
  }

  oneOf(name: string, label: string, values: string[], current: string): void {
    for (const value of values) this.gauge(name, Number(value === current), { [label]: value });
  }

  target(job: string, instance: string, isUp = true): Source {
    const source = this.with({ job, instance });
    source.gauge("up", Number(isUp));
    return source;
  }
}

export interface Cluster {
  /** Empty for no label. */
  name: string;
  isBroken: boolean;
  stateReplicas: number;
}

interface Pod {
  namespace: string;
  pod: string;
  owner: [kind: string, name: string];
  phase?: "Pending" | "Succeeded";
  cpu: number;
  memory: number;
  isCrashing?: boolean;
  /** Runs in the host's network, without requests and limits. */
  isAgent?: boolean;
}

export function scene({ name, isBroken, stateReplicas }: Cluster): Series[] {
  const cluster = new Source().with({ cluster: name });
  const replicas = Array.from({ length: stateReplicas }, (_, index) => ({ job: "kube-state-metrics", instance: `state-${index}` }));
  const state = cluster.with(...replicas);
  state.gauge("up", 1);
  const pods: Pod[] = [
    { namespace: "shop", pod: "web-1", owner: ["ReplicaSet", "web-abc"], cpu: isBroken ? 0.75 : 0.1, memory: 100 * MIB },
    {
      namespace: "shop",
      pod: "web-2",
      owner: ["ReplicaSet", "web-abc"],
      cpu: 0.25,
      memory: (isBroken ? 380 : 100) * MIB,
      isCrashing: isBroken,
    },
    // Another kind of workload with the same name.
    { namespace: "shop", pod: "web-0", owner: ["StatefulSet", "web"], cpu: 0.1, memory: 50 * MIB },
    { namespace: "shop", pod: "report-1", owner: ["Job", "report"], phase: "Succeeded", cpu: 0, memory: 0 },
    { namespace: "system", pod: "agent-1", owner: ["DaemonSet", "agent"], cpu: 0.1, memory: 494 * MIB, isAgent: true },
  ];
  if (isBroken) pods.push({ namespace: "system", pod: "web-1", owner: ["", ""], phase: "Pending", cpu: 0, memory: 0 });
  const cadvisor = cluster.with({ metrics_path: "/metrics/cadvisor", node: "node-1" }).target("kubelet", "node-1");
  for (const pod of pods) {
    podState(state, pod);
    if (!pod.phase) podUsage(cadvisor, pod);
  }
  for (const part of [workloads, nodeState]) part(state, isBroken);
  for (const part of [machines, volumes, controlPlane, coreDns, alerting]) part(cluster, isBroken);
  return cluster.series;
}

function podState(state: Source, { namespace, pod, owner, phase, isCrashing, isAgent }: Pod): void {
  const own = state.with({ namespace, pod, uid: `${namespace}-${pod}` });
  const node = phase === "Pending" ? "" : "node-1";
  own.gauge("kube_pod_info", 1, { node, host_network: String(Boolean(isAgent)) });
  own.gauge("kube_pod_created", END - 7200);
  own.gauge("kube_pod_owner", 1, { owner_kind: owner[0], owner_name: owner[1] });
  own.oneOf("kube_pod_status_phase", "phase", ["Pending", "Running", "Succeeded"], phase ?? "Running");
  const container = own.with({ container: "app" });
  for (const [resource, request] of isAgent ? [] : Object.entries({ cpu: 0.5, memory: 200 * MIB })) {
    container.gauge("kube_pod_container_resource_requests", request, { resource, node });
    container.gauge("kube_pod_container_resource_limits", 2 * request, { resource, node });
  }
  // A pod that is not scheduled has neither this condition nor the status of containers.
  if (phase === "Pending") return;
  own.oneOf("kube_pod_status_ready", "condition", ["true", "false"], String(!phase && !isCrashing));
  container.events("kube_pod_container_status_restarts_total", isCrashing ? 5 : 0);
  if (!isCrashing) return;
  container.gauge("kube_pod_container_status_waiting_reason", 1, { reason: "CrashLoopBackOff" });
  container.gauge("kube_pod_container_status_last_terminated_reason", 1, { reason: "OOMKilled" });
  container.gauge("kube_pod_container_status_last_terminated_exitcode", 137);
}

function podUsage(cadvisor: Source, { namespace, pod, cpu, memory, isCrashing, isAgent }: Pod): void {
  const own = cadvisor.with({ namespace, pod });
  // The cgroup of the whole pod repeats the usage of its container.
  const cgroups = own.with({ container: "app", image: "app", id: `/${pod}/app` }, { id: `/${pod}` });
  cgroups.counter("container_cpu_usage_seconds_total", cpu);
  cgroups.gauge("container_memory_working_set_bytes", memory);
  cgroups.counter("container_cpu_cfs_periods_total", 10);
  cgroups.counter("container_cpu_cfs_throttled_periods_total", isCrashing ? 4 : 0);
  cgroups.counter("container_fs_reads_bytes_total", 30);
  cgroups.counter("container_fs_writes_bytes_total", 40);
  const sandbox = own.with({ image: "pause", interface: "eth0" });
  for (const [direction, bytes] of Object.entries({ receive: 1000, transmit: 2000 })) {
    sandbox.counter(`container_network_${direction}_bytes_total`, isAgent ? MIB : bytes);
    sandbox.counter(`container_network_${direction}_packets_dropped_total`, isCrashing || isAgent ? 3 : 0);
    sandbox.counter(`container_network_${direction}_errors_total`, isCrashing ? 1 : 0);
  }
}

function workloads(state: Source, isBroken: boolean): void {
  const shop = state.with({ namespace: "shop" });
  const system = state.with({ namespace: "system" });
  for (const namespace of [shop, system]) namespace.gauge("kube_namespace_status_phase", 1, { phase: "Active" });
  shop.gauge("kube_replicaset_owner", 1, { replicaset: "web-abc", owner_kind: "Deployment", owner_name: "web" });
  shop.gauge("kube_deployment_spec_replicas", 2, { deployment: "web" });
  shop.gauge("kube_deployment_status_replicas_updated", 2, { deployment: "web" });
  shop.gauge("kube_deployment_status_replicas_available", isBroken ? 1 : 2, { deployment: "web" });
  for (const name of ["replicas", "status_replicas_available", "status_replicas_updated"])
    shop.gauge(`kube_statefulset_${name}`, 1, { statefulset: "web" });
  shop.gauge("kube_resourcequota", 4, { resourcequota: "team", resource: "pods", type: "hard" });
  shop.gauge("kube_resourcequota", 3, { resourcequota: "team", resource: "pods", type: "used" });
  for (const [claim, phase] of Object.entries({ data: "Bound", spare: isBroken ? "Pending" : "Bound" })) {
    shop
      .with({ persistentvolumeclaim: claim })
      .oneOf("kube_persistentvolumeclaim_status_phase", "phase", ["Bound", "Pending", "Lost"], phase);
  }
}

function nodeState(state: Source, isBroken: boolean): void {
  for (const [node, isReady] of Object.entries({ "node-1": true, "node-2": !isBroken })) {
    const own = state.with({ node });
    const statuses = ["true", "false", "unknown"];
    own.with({ condition: "Ready" }).oneOf("kube_node_status_condition", "status", statuses, isReady ? "true" : "unknown");
    own.with({ condition: "DiskPressure" }).oneOf("kube_node_status_condition", "status", statuses, String(isReady && isBroken));
    own.gauge("kube_node_spec_unschedulable", Number(!isReady));
    own.gauge("kube_node_status_allocatable", 2, { resource: "cpu" });
    own.gauge("kube_node_status_allocatable", 2 * GIB, { resource: "memory" });
  }
}

function machines(cluster: Source, isBroken: boolean): void {
  machine(cluster.with({ node: "node-1" }).target("node-exporter", "192.0.2.1:9100"), isBroken);
  const second = cluster.with({ node: "node-2" }).target("node-exporter", "192.0.2.2:9100", !isBroken);
  if (!isBroken) machine(second, false);
}

export function machine(node: Source, isBroken: boolean): void {
  const free = isBroken ? 0.1 : 0.5;
  const cores = node.with({ cpu: "0" }, { cpu: "1" });
  cores.counter("node_cpu_seconds_total", free, { mode: "idle" });
  cores.counter("node_cpu_seconds_total", 1 - free, { mode: "user" });
  node.gauge("node_load1", 3);
  node.gauge("node_memory_MemTotal_bytes", 4 * GIB);
  node.gauge("node_memory_MemAvailable_bytes", isBroken ? GIB : 3 * GIB);
  node.gauge("node_boot_time_seconds", END - 86400);
  node.events("node_vmstat_oom_kill", isBroken ? 2 : 0);
  for (const resource of ["cpu", "memory", "io"]) node.counter(`node_pressure_${resource}_waiting_seconds_total`, 0.01);
  for (const [mountpoint, share] of Object.entries({ "/": free, "/read-only": 0 })) {
    const values = { size_bytes: 1000, avail_bytes: 500 * share, files: 100, files_free: 200 * share, readonly: Number(share === 0) };
    for (const [name, value] of Object.entries(values)) node.gauge(`node_filesystem_${name}`, value, { mountpoint, fstype: "ext4" });
  }
  const disks = node.with({ device: "sda" }, { device: "dm-0" });
  for (const [name, value] of Object.entries({ read_bytes: 100, written_bytes: 200, io_time_seconds: 0.3 }))
    disks.counter(`node_disk_${name}_total`, value);
  const interfaces = node.with({ device: "eth0" }, { device: "veth1" });
  for (const direction of ["receive", "transmit"]) {
    for (const [name, value] of Object.entries({ bytes: MIB, drop: 3, errs: 0 }))
      interfaces.counter(`node_network_${direction}_${name}_total`, value);
  }
  node.counter("node_netstat_Tcp_OutSegs", 100);
  node.counter("node_netstat_Tcp_RetransSegs", isBroken ? 6 : 0);
  node.gauge("node_nf_conntrack_entries", isBroken ? 850 : 10);
  node.gauge("node_nf_conntrack_entries_limit", 1000);
}

function volumes(cluster: Source, isBroken: boolean): void {
  const claim = cluster
    .with({ job: "kubelet", namespace: "shop", persistentvolumeclaim: "data" })
    .with({ node: "node-1" }, { node: "node-2" });
  const used = (seconds: number) => (isBroken ? 92_000 + seconds : 10_000);
  claim.gauge("kubelet_volume_stats_capacity_bytes", 100_000);
  claim.gauge("kubelet_volume_stats_used_bytes", used);
  claim.gauge("kubelet_volume_stats_available_bytes", (seconds) => 100_000 - used(seconds));
  claim.gauge("kubelet_volume_stats_inodes", 100);
  claim.gauge("kubelet_volume_stats_inodes_used", isBroken ? 30 : 5);
}

function controlPlane(cluster: Source, isBroken: boolean): void {
  const api = cluster.target("apiserver", "api");
  api.counter("process_cpu_seconds_total", 0.5);
  api.gauge("process_resident_memory_bytes", GIB);
  api.counter("apiserver_request_total", 90, { code: "200", verb: "GET", resource: "pods" });
  if (isBroken) api.counter("apiserver_request_total", 10, { code: "503", verb: "GET", resource: "pods" });
  api.histogram("apiserver_request_sli_duration_seconds", isBroken ? 1 : 0.1, { verb: "GET" });
  api.histogram("apiserver_request_sli_duration_seconds", 10, { verb: "WATCH" });
  api.gauge("apiserver_current_inflight_requests", 3, { request_kind: "readOnly" });
  const etcd = cluster.target("kube-etcd", "etcd");
  etcd.gauge("etcd_server_has_leader", Number(!isBroken));
  etcd.gauge("etcd_server_quota_backend_bytes", 1000);
  etcd.gauge("etcd_mvcc_db_total_size_in_bytes", isBroken ? 850 : 200);
  etcd.gauge("etcd_mvcc_db_total_size_in_use_in_bytes", 100);
  etcd.histogram("etcd_disk_wal_fsync_duration_seconds", 0.1);
  etcd.histogram("etcd_disk_backend_commit_duration_seconds", 0.1);
  etcd.counter("etcd_server_proposals_committed_total", 20);
  etcd.counter("etcd_server_proposals_failed_total", 1);
  etcd.events("etcd_server_leader_changes_seen_total", 1);
  const scheduler = cluster.target("kube-scheduler", "scheduler");
  scheduler.gauge("scheduler_pending_pods", Number(isBroken), { queue: "unschedulable" });
  scheduler.counter("scheduler_schedule_attempts_total", 1, { result: "scheduled" });
  cluster.target("kube-scheduler", "standby", !isBroken);
  const queue = cluster.target("kube-controller-manager", "controllers").with({ name: "job" });
  queue.gauge("workqueue_depth", 4);
  queue.counter("workqueue_retries_total", 1);
}

function coreDns(cluster: Source, isBroken: boolean): void {
  const dns = cluster.target("coredns", "dns");
  dns.counter("coredns_dns_requests_total", 100, { type: "A" });
  for (const [rcode, rate] of Object.entries({ NOERROR: 50, NXDOMAIN: 30, SERVFAIL: isBroken ? 20 : 0 }))
    dns.counter("coredns_dns_responses_total", rate, { rcode });
  dns.histogram("coredns_dns_request_duration_seconds", isBroken ? 1 : 0.1);
  dns.histogram(`coredns_${isBroken ? "proxy" : "forward"}_request_duration_seconds`, 0.1, { to: "upstream" });
  dns.with({ type: "success" }, { type: "denial" }).counter("coredns_cache_hits_total", 30);
  dns.events("coredns_panics_total", Number(isBroken));
}

function alerting(cluster: Source, isBroken: boolean): void {
  const replicas = cluster.with({ job: "alertmanager" }).with({ instance: "first" }, { instance: "second" });
  replicas.gauge("up", 1);
  replicas.gauge("alertmanager_config_last_reload_successful", Number(!isBroken));
  replicas.gauge("alertmanager_alerts", 3, { state: "active" });
  replicas.gauge("alertmanager_silences", 1, { state: "active" });
  replicas.gauge("alertmanager_cluster_members", 2);
  replicas.counter("alertmanager_alerts_received_total", 1);
  replicas.events("alertmanager_alerts_invalid_total", 0);
  replicas.counter("alertmanager_notifications_total", 0, { integration: "email" });
  const webhook = replicas.with({ integration: "webhook" });
  webhook.counter("alertmanager_notifications_total", 1);
  webhook.events("alertmanager_notifications_failed_total", isBroken ? 3 : 0);
  webhook.histogram("alertmanager_notification_latency_seconds", 1);
  cluster.gauge("ALERTS", 1, { alertname: "Watchdog", alertstate: "firing", severity: "none" });
  cluster.gauge("ALERTS", 1, { alertname: "KubeJobFailed", alertstate: "pending", severity: "warning", namespace: "shop" });
  if (!isBroken) return;
  cluster.gauge("ALERTS", 1, {
    alertname: "KubePodCrashLooping",
    alertstate: "firing",
    severity: "warning",
    namespace: "shop",
    pod: "web-2",
  });
  cluster.gauge("ALERTS", 1, { alertname: "etcdNoLeader", alertstate: "firing", severity: "critical" });
}
