/** Checks that the two clusters of tests/e2e/kubernetes/join_test.go fill all dashboards. The argument is the queriers' address. */

import assert from "node:assert/strict";

import { dashboards, hasData, View } from "./grafana.ts";
import { eventually, Tenant } from "./server.ts";

const OBJECTS = { job: "ringwood", namespace: "shop", workload_type: "statefulset", workload: "till", pod: "till-0" };

/** The queries about what these clusters do not have. */
const ABSENT = [
  // Their etcd does not sync its log, and their CoreDNS has no upstream server.
  /^Control plane: Disk latency .* log sync/,
  /^CoreDNS: Latency of upstream servers/,
  // The release has no pushes, remote write, blocks, limits or cost attribution. The test of Ringwood's own dashboards has them.
  /^Ingest: Pushed samples/,
  /^Overview: (.*remote write|Lag of each endpoint)/i,
  /^Queries: (Pages of blocks|Page cache on disk|Size of caches: pages on disk)/,
  /^Tenants: .*(series limit|Refused series|grew most|Bytes in the bucket|cost attribution)/,
];

/** An edge cluster has no Alertmanager, and stores nothing. */
function clustersOf(uid: string): string[] {
  return /^ringwood-kubernetes-(?!alertmanager|clusters)/.test(uid) ? ["home", "east"] : ["home"];
}

const tenant = new Tenant(process.argv[2] ?? assert.fail("the address of the queriers is missing"), "anonymous");
const filled = new Set<string>();
const absent = await eventually(async () => {
  const to = Math.floor(Date.now() / 1000);
  const range = { from: to - 600, to, scrapeInterval: 15 };
  const empty: string[] = [];
  for (const { uid } of dashboards) {
    for (const cluster of clustersOf(uid)) {
      const view = await View.open(uid, tenant, range, { ...OBJECTS, cluster });
      for (const [place, target] of view.targets()) {
        const query = `${cluster} ${place} ${target.refId}`;
        if (filled.has(query) || hasData(await view.run(target))) filled.add(query);
        else empty.push(`${place} (${cluster})`);
      }
    }
  }
  const unexpected = empty.filter((place) => !ABSENT.some((pattern) => pattern.test(place)));
  assert.ok(unexpected.length === 0, `these queries have no data:\n${unexpected.join("\n")}`);
  const all = await View.open("ringwood-kubernetes-clusters", tenant, range);
  for (const cluster of ["home", "east"]) assert.equal((await all.read("Clusters", { cluster }))["Pods not ready"], 1, cluster);
  return empty;
});
console.log(`${filled.size} queries of ${dashboards.length} dashboards have data. These ${absent.length} have none:\n${absent.join("\n")}`);
