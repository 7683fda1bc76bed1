import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";

import { hasData, overrides, rounded, tagged, View } from "./grafana.ts";
import type { Labels, Series } from "./remote-write.ts";
import { record } from "./rules.ts";
import { GIB, machine, MIB, RANGE, scene, Source } from "./scene.ts";
import { type Ringwood, startRingwood } from "./server.ts";

const OBJECTS = { namespace: "shop", workload_type: "deployment", workload: "web", pod: "web-2" };
const NAMES = tagged("ringwood-kubernetes").map(({ uid }) => uid.replace("ringwood-kubernetes-", ""));
const OF_ONE_CLUSTER = NAMES.filter((name) => name !== "clusters");

const CRASH = { "Pods not ready": 1, "Failing containers": 1, "Restarts, last hour": 5 };
const LIMITS = { "Nearest memory limit": 0.95, "Worst CPU throttling": 0.4 };
const FIRST_LINES: Record<string, Record<string, number>> = {
  clusters: {
    "Silent clusters": 1,
    "Critical alerts": 1,
    Warnings: 1,
    "Nodes not ready": 1,
    "Pods not ready": 2,
    "Targets down": 2,
    "Late clusters": 1,
    "Longest delay": 150,
  },
  cluster: { ...CRASH, Alerts: 2, "Nodes not ready": 1, "Pods not ready": 2, "Targets down": 2 },
  namespace: { Alerts: 1, ...CRASH, ...LIMITS },
  workload: { "Missing replicas": 1, ...CRASH, ...LIMITS },
  pod: { Alerts: 1, ...CRASH, ...LIMITS },
  nodes: {
    "Exporters down": 1,
    "Highest CPU usage": 0.9,
    "Highest memory usage": 0.75,
    "Fullest file system": 0.95,
    "Highest inode usage": 0.8,
    "OOM kills, last hour": 2,
  },
  volumes: { "Claims not bound": 1, "Fullest volume": 0.92, "Highest inode usage": 0.3, "Full within four days": 1 },
  network: {
    "Dropped packets of pods": 6,
    "Packet errors of pods": 2,
    "Most TCP retransmissions of a node": 0.06,
    "Fullest conntrack table": 0.85,
  },
  "control-plane": {
    "Components down": 1,
    "API errors": 0.1,
    "API latency (p99)": 0.991,
    "etcd without a leader": 1,
    "etcd quota used": 0.85,
    "Unschedulable pods": 1,
  },
  coredns: { "Servers down": 0, "Failed responses": 0.2, "Latency (p99)": 0.991, "Panics, last hour": 1 },
  alertmanager: {
    "Replicas down": 0,
    "Failed configuration reloads": 2,
    "Failed notifications, last hour": 6,
    "Invalid alerts, last hour": 0,
  },
  requests: { "Unused CPU requests": 0.65, "Unused memory requests": 250 * MIB, "No CPU request": 1, "No memory request": 1, ...LIMITS },
};

function comparable(series: Series[]): string[] {
  return series
    .map(({ labels, samples }) => JSON.stringify([{ ...labels, cluster: undefined }, samples.map((sample) => sample.map(rounded))]))
    .sort();
}

describe("dashboards about Kubernetes", () => {
  let ringwood: Ringwood;
  const open = (name: string, chosen: Labels = {}, tenant = "fleet") =>
    View.open(`ringwood-kubernetes-${name}`, ringwood.tenant(tenant), RANGE, { cluster: "west", ...OBJECTS, ...chosen });

  before(async () => {
    ringwood = await startRingwood([], () => ({ "prometheus.yml": {} }));
    const healthy = (name: string) => scene({ name, isBroken: false, stateReplicas: 1 });
    const silent = healthy("silent").map(({ labels, samples }) => ({ labels, samples: samples.slice(0, 2) }));
    const centre = new Source();
    for (const [ring, seconds] of Object.entries({ west: 150, east: 15, "not-a-label": 30 }))
      centre.gauge("ringwood_ring_lateness_seconds", seconds, { ring, cluster: "centre" });
    const tenants = {
      fleet: [...healthy("east"), ...scene({ name: "west", isBroken: true, stateReplicas: 2 }), ...healthy(""), ...silent, ...centre.series],
      alone: [...scene({ name: "", isBroken: true, stateReplicas: 1 }), ...centre.series],
    };
    for (const [name, series] of Object.entries(tenants)) {
      await ringwood.tenant(name).write(series);
      await record(ringwood.tenant(name), RANGE);
    }
  });
  after(() => ringwood.close());

  for (const name of NAMES) {
    test(`${name}: the first line shows the known faults`, async () => {
      const view = await open(name);
      assert.deepEqual(await view.stats(), FIRST_LINES[name]);
    });

    test(`${name}: variables have options, lines have distinct legends, and columns and links fit`, async () => {
      const view = await open(name);
      for (const [variable, options] of Object.entries(view.options)) assert.notDeepEqual(options, [], variable);
      for (const panel of view.dashboard.panels) {
        if (panel.type === "timeseries") await view.read(panel.title);
        if (panel.type !== "table") continue;
        const results = await Promise.all(panel.targets.map((target) => view.run(target)));
        const labelNames = results.map((series) => [...new Set(series.flatMap(({ labels }) => Object.keys(labels)))].sort());
        for (const names of labelNames) assert.deepEqual(names, labelNames[0], `the columns of ${panel.title} can't be merged`);
        for (const [column, [link]] of overrides<{ url: string }[]>(panel, "links")) {
          const { labels } = results.flat().find(({ labels }) => labels[column]) ?? {};
          if (link?.url.startsWith("/d/")) await view.click(panel.title, column, labels);
        }
      }
    });
  }

  for (const name of OF_ONE_CLUSTER) {
    test(`${name}: each query has data, which other clusters and a second kube-state-metrics do not change`, async () => {
      const inFleet = await open(name);
      const alone = await open(name, { cluster: "" }, "alone");
      for (const [place, target] of inFleet.targets()) {
        const series = await inFleet.run(target);
        assert.ok(hasData(series), place);
        assert.deepEqual(comparable(series), comparable(await alone.run(target)), place);
      }
    });

    test(`${name}: the first line is green for a healthy cluster, and has no data for a silent one`, async () => {
      const healthy = await open(name, { cluster: "east", namespaces: "shop" });
      for (const [title, value] of Object.entries(await healthy.stats())) {
        const level = healthy.panel(title).fieldConfig?.defaults.thresholds?.steps[1]?.value ?? Infinity;
        assert.ok(value !== undefined && value < level, `${title}: ${value}`);
      }
      const silent = await open(name, { cluster: "silent" });
      const current = Object.entries(await silent.stats()).filter(([title]) => !title.endsWith("last hour"));
      for (const [title, value] of current) assert.equal(value, undefined, title);
    });
  }

  test("links lead from all clusters to the crashing pod and its node", async () => {
    const clusters = await open("clusters");
    assert.deepEqual(await clusters.read("Most delayed clusters"), { west: 2.5, east: 0.25, "not-a-label": 0.5 });
    for (const cluster of ["centre", "not-a-label"]) assert.deepEqual(await clusters.read("Clusters", { cluster }), {});
    assert.deepEqual(await clusters.read("Clusters", { cluster: "silent" }), { Critical: 0, Warnings: 0, "Last scrape": 1140 });
    assert.deepEqual(await clusters.read("Clusters", { cluster: "west" }), {
      Critical: 1,
      Warnings: 1,
      "Last scrape": 0,
      Delay: 150,
      "Nodes down": 1,
      "Pods not ready": 2,
      "Targets down": 2,
      CPU: 0.3,
      "CPU requests": 0.5,
      Memory: 0.25,
      "Memory requests": rounded(800 / 4096),
    });
    assert.deepEqual(await clusters.read("Highest CPU usage", { cluster: "east" }), { east: 0.1375 });

    const faults = { "Not ready": 1, "Restarts, 1h": 5 };
    const cluster = await clusters.click("Clusters", "cluster", { cluster: "west" });
    assert.deepEqual(await cluster.read("Namespaces", { namespace: "shop" }), {
      ...faults,
      "Active pods": 3,
      CPU: 1.1,
      "CPU requests": 1.5,
      Memory: 530 * MIB,
      "Memory requests": 600 * MIB,
    });
    assert.deepEqual(await cluster.read("Nodes", { node: "node-1" }), {
      "Not ready": 0,
      "Under pressure": 1,
      Cordoned: 0,
      "CPU requests": 0.75,
      "Memory requests": rounded(600 / 2048),
    });

    const namespace = await cluster.click("Namespaces", "namespace", { namespace: "shop" });
    assert.deepEqual(await namespace.read("Workloads", { workload_type: "deployment" }), {
      ...faults,
      "Active pods": 2,
      CPU: 1,
      "CPU requests": 1,
      Memory: 480 * MIB,
      "Memory requests": 400 * MIB,
    });
    assert.deepEqual(await namespace.read("Used share of quotas"), { "team pods": 0.75 });

    const workload = await namespace.click("Workloads", "workload", { workload_type: "deployment" });
    assert.deepEqual(await workload.read("CPU"), { "web-1": 0.75, "web-2": 0.25, "request of a pod": 0.5, "limit of a pod": 1 });
    assert.deepEqual(await workload.read("Network"), { received: 2000, sent: 4000 });

    const pod = await workload.click("Pods", "pod", { pod: "web-2" });
    assert.deepEqual(await pod.read("Last terminations", { reason: "OOMKilled" }), { "Exit code": 137 });
    assert.deepEqual(await pod.read("Memory"), { app: 380 * MIB, "app request": 200 * MIB, "app limit": 400 * MIB });
    assert.deepEqual(await pod.read("Disk"), { read: 30, written: 40 });
    assert.deepEqual(await pod.read("Phase and node", { phase: "Running" }), { Age: 7200 });

    const node = await pod.click("Phase and node", "node");
    assert.deepEqual(await node.read("Nodes"), {
      Down: 0,
      CPU: 0.9,
      Memory: 0.75,
      "Fullest file system": 0.95,
      Cores: 2,
      "Total memory": 4 * GIB,
      Uptime: 86400,
    });
  });

  test("a cluster without the label can be opened, alone and beside others", async () => {
    for (const [tenant, options] of Object.entries({ alone: [""], fleet: ["", "east", "silent", "west"] })) {
      const clusters = await open("clusters", {}, tenant);
      // Only a named ring reports its delay.
      assert.deepEqual(await clusters.empty(), tenant === "alone" ? ["All clusters: Clusters: Delay"] : []);
      const cluster = await clusters.click("Clusters", "Critical", { cluster: "" });
      assert.deepEqual(cluster.options.cluster, options);
    }
  });

  test("a silent cluster shows the alert about its ring", async () => {
    const source = new Source();
    for (const cluster of ["gone", "fine"]) source.with({ cluster }).gauge("cluster:up:max_timestamp", RANGE.from);
    const alert = { alertname: "RingwoodRingSilent", alertstate: "firing", severity: "critical" };
    for (const ring of ["gone", "not-a-label"]) source.gauge("ALERTS", 1, { ...alert, ring });
    source.gauge("ALERTS", 1, { ...alert, alertname: "OfAnotherRing", ring: "fine" });
    await ringwood.tenant("rings").write(source.series);
    await record(ringwood.tenant("rings"), RANGE);
    const clusters = await open("clusters", {}, "rings");
    for (const [cluster, count] of Object.entries({ gone: 1, fine: 0, "not-a-label": undefined }))
      assert.equal((await clusters.read("Clusters", { cluster })).Critical, count, cluster);
    for (const [cluster, rows] of Object.entries({ gone: { Alerts: 1 }, fine: {} })) {
      const view = await View.open("ringwood-kubernetes-cluster", ringwood.tenant("rings"), RANGE, { cluster });
      assert.deepEqual(await view.read("Firing alerts"), rows, cluster);
    }
  });

  test("all columns about clusters have a label by which Grafana merges them, also without the label cluster", async () => {
    const clusters = await open("clusters", {}, "alone");
    const results = await Promise.all(clusters.panel("Clusters").targets.map((target) => clusters.run(target)));
    assert.deepEqual([...new Set(results.flat().map(({ labels }) => labels.row))], ["of "]);
  });

  test("no legend is empty, whether or not a cluster has a name", async () => {
    for (const tenant of ["alone", "fleet"]) {
      const clusters = await open("clusters", {}, tenant);
      const expected = tenant === "alone" ? ["unnamed cluster"] : ["east", "silent", "unnamed cluster", "west"];
      assert.deepEqual(await clusters.legends("Most targets down"), expected);
    }
    for (const name of NAMES) {
      const view = await open(name, { cluster: "" }, "alone");
      for (const { title } of view.dashboard.panels.filter(({ type }) => type === "timeseries"))
        for (const legend of await view.legends(title)) assert.notEqual(legend.trim(), "", `${name}: ${title}`);
    }
  });

  test("dashboards open on a namespace with running containers, and offer each one that has something to show", async () => {
    const source = new Source();
    const state = source.with({ job: "kube-state-metrics" });
    for (const namespace of ["alerting", "backup", "claims", "default", "ended", "quota"])
      state.gauge("kube_namespace_status_phase", 1, { namespace, phase: "Active" });
    source.gauge("ALERTS", 1, { namespace: "alerting", alertname: "Absent", alertstate: "firing" });
    state.gauge("kube_pod_info", 1, { namespace: "backup", pod: "completed" });
    state.gauge("kube_persistentvolumeclaim_status_phase", 1, { namespace: "claims", phase: "Pending" });
    state.gauge("kube_resourcequota", 1, { namespace: "quota" });
    const usage = { __name__: "namespace_memory:container_usage:sum", namespace: "ended" };
    const ended: Series = { labels: usage, samples: [[RANGE.from + 60, 1]] };
    const tenant = ringwood.tenant("idle");
    await tenant.write([...source.series, ended, ...scene({ name: "", isBroken: false, stateReplicas: 1 })]);
    await record(tenant, RANGE);
    for (const name of ["namespace", "workload", "pod"]) {
      const view = await View.open(`ringwood-kubernetes-${name}`, tenant, RANGE);
      assert.equal(view.values.namespace, "shop", name);
      assert.deepEqual(view.options.namespace?.toSorted(), ["alerting", "backup", "claims", "ended", "quota", "shop", "system"]);
    }
  });

  test("Pod opens on a running pod, and also offers finished and deleted ones", async () => {
    const source = new Source();
    const state = source.with({ job: "kube-state-metrics" });
    for (const [pod, running] of [["a-finished", 0], ["z-running", 1]] as const) {
      state.gauge("kube_pod_info", 1, { namespace: "jobs", pod });
      state.gauge("kube_pod_status_phase", running, { namespace: "jobs", pod, phase: "Running" });
    }
    const labels = { __name__: "kube_pod_info", job: "kube-state-metrics", namespace: "jobs", pod: "b-deleted" };
    const tenant = ringwood.tenant("jobs");
    await tenant.write([...source.series, { labels, samples: [[RANGE.from + 60, 1]] }]);
    const view = await View.open("ringwood-kubernetes-pod", tenant, RANGE);
    assert.equal(view.values.pod, "z-running");
    assert.deepEqual(view.options.pod?.toSorted(), ["a-finished", "b-deleted", "z-running"]);
  });

  test("a healthy dashboard begins with a panel that has data, and its empty panels say what is absent", async () => {
    for (const name of NAMES) {
      const view = await open(name, { cluster: "east" });
      const panels = view.dashboard.panels.filter(({ type }) => type !== "stat");
      for (const panel of panels) {
        const results = await Promise.all(panel.targets.map((target) => view.run(target)));
        if (results.some(hasData)) continue;
        assert.notEqual(panel.gridPos?.y, panels[0]?.gridPos?.y, `${name} begins with ${panel.title}`);
        assert.match(panel.fieldConfig?.defaults.noValue ?? "", /^No (?!data)/, `${name}: ${panel.title}`);
      }
    }
  });

  test("a firing alert links to its rule and its namespace", async () => {
    const cluster = await open("cluster");
    const row = { alertname: "KubePodCrashLooping" };
    assert.equal(await cluster.link("Firing alerts", "alertname", row), "/alerting/Ringwood/KubePodCrashLooping/find");
    const namespace = await cluster.click("Firing alerts", "namespace", row);
    assert.deepEqual(await namespace.read("Firing alerts", row), { Alerts: 1 });
  });

  test("an alert without a severity gets one that is sorted after the critical ones", async () => {
    const source = new Source();
    source.target("kube-state-metrics", "state").gauge("ALERTS", 1, { alertname: "Plain", alertstate: "firing" });
    await ringwood.tenant("plain").write(source.series);
    const cluster = await open("cluster", { cluster: "" }, "plain");
    assert.deepEqual(await cluster.read("Firing alerts", { severity: "unknown" }), { Alerts: 1 });
  });

  test("a graph of the largest has the ten lines with the highest peaks, without gaps", async () => {
    const source = new Source();
    const names = Array.from({ length: 20 }, (_, index) => `site-${index + 10}`);
    for (const [index, cluster] of names.entries()) {
      // Each has the highest value for one minute. Those with the highest peaks have the lowest values at all other times.
      const value = (seconds: number) => (seconds === -60 * index ? 100 + index : 20 - index);
      const site = source.with({ cluster });
      site.gauge("cluster:kube_pod_not_ready:count", value);
      site.gauge("namespace_cpu:container_usage:sum", value);
      site.gauge("cluster_resource:kube_node_status_allocatable:sum", 200, { resource: "cpu" });
    }
    await ringwood.tenant("peaks").write(source.series);
    const view = await open("clusters", {}, "peaks");
    for (const title of ["Most pods not ready", "Highest CPU usage"]) {
      assert.deepEqual(await view.legends(title), names.slice(10), title);
      for (const target of view.panel(title).targets)
        for (const { samples } of await view.run(target)) assert.equal(samples.length, 21, title);
    }
  });

  const KNOWN: [what: string, dashboard: string, chosen: Labels, panel: string, row: Labels, Record<string, number>][] = [
    [
      "kinds of workloads are kept apart",
      "workload",
      { workload_type: "statefulset" },
      "Replicas",
      {},
      { desired: 1, available: 1, updated: 1 },
    ],
    ["a pod without a node is shown", "pod", { namespace: "system", pod: "web-1" }, "Phase and node", { phase: "Pending" }, { Age: 7200 }],
    [
      "a volume on two nodes counts once",
      "volumes",
      {},
      "Claims",
      { persistentvolumeclaim: "data" },
      { Used: 0.92, Inodes: 0.3, "Not bound": 0, Free: 8000, Capacity: 100_000, "Full in": 8000 },
    ],
    ["pods in the host's network do not count", "network", {}, "Namespaces", {}, { Dropped: 6, Errors: 2, Received: 3000, Sent: 6000 }],
    ["interfaces of pods do not count for a node", "nodes", {}, "Network sent", {}, { "node-1 192.0.2.1:9100": MIB }],
    [
      "a busy pod does not hide an idle one",
      "requests",
      {},
      "CPU of workloads",
      { workload_type: "deployment" },
      { Unused: 0.25, Requested: 1, Used: 1, "Of requests": 1, "Without request": 0, Throttled: 0.2 },
    ],
    ["both kinds of DNS cache hits count", "coredns", {}, "Cache hits", {}, { hits: 0.6 }],
    ["an older CoreDNS has upstream latency", "coredns", { cluster: "east" }, "Latency of upstream servers (p99)", {}, { upstream: 0.099 }],
    ["unused integrations are hidden", "alertmanager", {}, "Notifications", {}, { webhook: 2, "webhook failed": 0 }],
    ["alerts count once for all replicas", "alertmanager", {}, "Alerts", {}, { active: 3 }],
  ];
  for (const [what, name, chosen, panel, row, expected] of KNOWN) {
    test(what, async () => {
      const view = await open(name, chosen);
      assert.deepEqual(await view.read(panel, row), expected);
    });
  }

  test("the dashboard for nodes needs neither Kubernetes nor rules", async () => {
    const source = new Source();
    machine(source.target("node", "node-exporter:9100"), false);
    await ringwood.tenant("compose").write(source.series);
    const view = await open("nodes", { cluster: "" }, "compose");
    assert.deepEqual(await view.empty(), []);
  });
});
