/** Ringwood's own dashboards, over what a running process scrapes from itself. */

import assert from "node:assert/strict";
import { createServer } from "node:http";
import { test } from "node:test";

import { hasData, tagged, View } from "./grafana.ts";
import { recordingRules } from "./rules.ts";
import { eventually, listen, startRingwood, type Tenant } from "./server.ts";

const FLAGS = ["--tenants.file=tenants.yml", "--block.duration=10s", "--storage.local-retention=0s", "--query.disk-cache-bytes=1MiB"];
const SERIES_LIMIT = 4;
/** One process reads its shards without requests, so these quantiles are NaN here. */
const REMOTE_READS = ["Reads of a shard, by its ingester", "Latency of a shard's first response"];

/** `sink` is the Alertmanager and the endpoint of remote write. */
function files(address: string, sink: string) {
  return {
    "prometheus.yml": {
      global: { scrape_interval: "2s", evaluation_interval: "2s" },
      rule_files: ["rules.yml"],
      scrape_configs: [{ job_name: "ringwood", static_configs: [{ targets: [address] }] }],
      alerting: { alertmanagers: [{ static_configs: [{ targets: [sink] }] }] },
      remote_write: [{ name: "sink", url: `http://${sink}/`, queue_config: { batch_send_deadline: "1s" } }],
    },
    "rules.yml": { groups: [{ name: "all", rules: [...recordingRules("ringwood.yml"), { alert: "Always", expr: "vector(1)" }] }] },
    "tenants.yml": { overrides: { team: { max_global_series_per_user: SERIES_LIMIT, cost_attribution_labels: ["app"] } } },
  };
}

const login = (user: number) => ({ __name__: "logins", app: "shop", user: String(user) });

async function push(team: Tenant): Promise<void> {
  const samples: [number, number][] = [[Date.now() / 1000, 1]];
  const tooMany = Array.from({ length: SERIES_LIMIT + 1 }, (_, user) => login(user));
  await assert.rejects(team.write(tooMany.map((labels) => ({ labels, samples }))), /max_global_series_per_user/);
}

test("each query about Ringwood has data", async (context) => {
  const sink = createServer((request, response) => request.resume().on("end", () => response.end()));
  const sinkAddress = await listen(sink);
  context.after(() => sink.close());
  const ringwood = await startRingwood([...FLAGS, "--rules.alert.resend-delay=1s"], (address) => files(address, sinkAddress));
  context.after(ringwood.close);
  const own = ringwood.tenant("anonymous");
  const team = ringwood.tenant("team");
  const from = Math.floor(Date.now() / 1000);
  const open = (uid: string) => View.open(uid, own, { from, to: Math.floor(Date.now() / 1000), scrapeInterval: 5 }, { job: "ringwood" });

  // Series that arrive before the limit is in effect are never refused.
  await eventually(async () => {
    await team.write([{ labels: login(0), samples: [[Date.now() / 1000, 1]] }]);
    const limits = await own.query("query", { query: "ringwood_tenant_series_limit" });
    assert.ok(hasData(limits), "the limits of tenants are not in effect");
  });
  const filled = new Set<string>();
  await eventually(async () => {
    await push(team);
    const empty = [];
    for (const { uid } of tagged("ringwood")) {
      const view = await open(uid);
      for (const [place, target] of view.targets()) {
        if (filled.has(place)) continue;
        const series = await view.run(target);
        const isFilled = REMOTE_READS.some((title) => place.includes(title)) ? series.length > 0 : hasData(series);
        if (isFilled) filled.add(place);
        else empty.push(place);
      }
    }
    assert.deepEqual(empty, []);
  });
  await eventually(async () => {
    const tenants = await open("ringwood-tenants");
    assert.deepEqual(await tenants.read("Active series", { tenant: "team" }), { team: SERIES_LIMIT });
    assert.deepEqual(await tenants.read("Nearest series limit"), { value: 1 });
  });
});
