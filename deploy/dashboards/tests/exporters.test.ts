/** Checks names and labels against scrapes of a real cluster, which the known scenes could get wrong in the same way as a panel. */

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { appendFileSync, existsSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { test, type TestContext } from "node:test";

import { View } from "./grafana.ts";
import type { Labels } from "./remote-write.ts";
import { record, usedMetrics } from "./rules.ts";
import { RANGE, Source } from "./scene.ts";
import { eventually, freeAddress, startRingwood, stop } from "./server.ts";

const TARGETS: Record<string, Labels> = {
  "k8s-1.35-kube-state-metrics": { job: "kube-state-metrics" },
  "k8s-1.35-kubelet-cadvisor": { job: "kubelet", metrics_path: "/metrics/cadvisor", node: "datagen-1-35" },
  "k8s-1.35-kube-apiserver": { job: "apiserver" },
  "k8s-1.35-etcd": { job: "kube-etcd" },
  "k8s-1.35-kube-scheduler": { job: "kube-scheduler" },
  "k8s-1.35-kube-controller-manager": { job: "kube-controller-manager" },
  "alertmanager-0.25": { job: "alertmanager" },
  "node_exporter-e2e": { job: "node-exporter", node: "datagen-1-35" },
};

/** The queries for which the scrapes have nothing. */
const ABSENT = [
  /: (Firing alerts|Why containers fail|Last terminations|Used share of quotas):/,
  // The test with a running node_exporter checks their metrics.
  /^Nodes: .*(memory usage|: Memory$|file system|inode|network)/i,
  /^Network: (Traffic|Lost packets):/,
];

/** `make test-dashboards` lists the skipped tests, and fails for them if RINGWOOD_REQUIRE_ALL is set. */
function skip(context: TestContext, reason: string): void {
  const list = process.env.RINGWOOD_SKIPPED;
  if (list) appendFileSync(list, `SKIPPED dashboards ${context.name}: ${reason}\n`);
  context.skip(reason);
}

function findShared(folder: string): string | undefined {
  if (existsSync(join(folder, "shared/conformance"))) return join(folder, "shared");
  return folder === dirname(folder) ? undefined : findShared(dirname(folder));
}

/** All counters grow, and those with a higher recorded value grow faster. */
function replay(target: Source, text: string): void {
  for (const [, name = "", pairs = "", value] of text.matchAll(/^(\w+)(?:{(.*)})? (\S+)/gm)) {
    if (!usedMetrics.has(name)) continue;
    const labels = Object.fromEntries([...pairs.matchAll(/(\w+)="((?:\\.|[^"\\])*)"/g)].map((match) => match.slice(1)));
    if (/(_total|_bucket|Segs)$/.test(name)) target.counter(name, (Number(value) + 1) / 100, labels);
    else target.gauge(name, Number(value), labels);
  }
}

test("panels have data for the scrapes of a real cluster", async (context) => {
  const shared = process.env.RINGWOOD_SHARED ?? findShared(process.cwd());
  if (!shared) return skip(context, "there is no shared folder with corpus/expositions");
  const ringwood = await startRingwood([], () => ({ "prometheus.yml": {} }));
  context.after(ringwood.close);
  const cluster = new Source().with({ cluster: "real" });
  for (const [file, labels] of Object.entries(TARGETS)) {
    const target = cluster.with({ ...labels, instance: file });
    target.gauge("up", 1);
    replay(target, readFileSync(join(shared, `corpus/expositions/${file}.prom`), "utf8"));
  }
  // The corpus has no page of Ringwood.
  cluster.gauge("ringwood_ring_lateness_seconds", 0, { ring: "real" });
  const tenant = ringwood.tenant("anonymous");
  await tenant.write(cluster.series.map(({ labels, samples }) => ({ labels, samples: samples.slice(-3) })));
  await record(tenant, RANGE);

  const empty: string[] = [];
  const check = async (name: string, chosen?: Labels) => {
    const view = await View.open(`ringwood-kubernetes-${name}`, tenant, RANGE, {
      namespace: "scraper",
      pod: "e2e-statefulset-0",
      ...chosen,
    });
    empty.push(...(await view.empty()));
  };
  for (const name of ["clusters", "cluster", "namespace", "pod", "nodes", "network", "control-plane", "alertmanager", "requests"])
    await check(name);
  for (const kind of ["deployment", "statefulset", "daemonset"]) await check("workload", { workload_type: kind, workload: `e2e-${kind}` });
  const unexpected = empty.filter((place) => !ABSENT.some((pattern) => pattern.test(place)));
  assert.deepEqual(unexpected, []);
});

test("a running node_exporter has the metrics of memory, file systems and network", async (context) => {
  const program = "/usr/bin/prometheus-node-exporter";
  if (!existsSync(program)) return skip(context, `there is no ${program}`);
  const address = await freeAddress();
  // In a container, all file systems may be of types that are left out by default.
  const collectors = ["disable-defaults", "meminfo", "netdev", "netdev.device-exclude=^$", "filesystem", "filesystem.fs-types-exclude=^$"];
  const flags = [`--web.listen-address=${address}`, "--log.level=error", ...collectors.map((flag) => `--collector.${flag}`)];
  const exporter = spawn(program, flags, { stdio: ["ignore", "ignore", "inherit"] });
  context.after(() => stop(exporter));
  const text = await eventually(async () => {
    const response = await fetch(`http://${address}/metrics`);
    return response.text();
  });
  const names = [...usedMetrics].filter((name) => /^node_(memory|filesystem|network)_/.test(name));
  assert.ok(names.length > 10, String(names));
  for (const name of names) assert.ok(text.includes(`# TYPE ${name} `), name);
});
