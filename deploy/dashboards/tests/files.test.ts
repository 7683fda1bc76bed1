import assert from "node:assert/strict";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { basename, join } from "node:path";
import { test } from "node:test";
import { gzipSync } from "node:zlib";

import { parse } from "yaml";

import { FOLDER, files } from "../src/files.ts";
import { byUid, dashboards, expressions, nameOf, overrides } from "./grafana.ts";
import { metricsOf } from "./rules.ts";

const RELEASED = ["consensus", "ingest", "overview", "queries", "storage", "tenants"];
const KIB = 1024;
const read = (name: string) => readFileSync(join(FOLDER, name), "utf8");

test("the committed dashboards are the generated ones", () => {
  assert.deepEqual(readdirSync(FOLDER).sort(), [...files.keys()].sort());
  for (const [name, text] of files) assert.ok(read(name) === text, `${name} is outdated: run \`make dashboards\``);
});

test("released dashboards keep their files and uids", () => {
  for (const name of RELEASED) assert.equal(JSON.parse(read(`${name}.json`)).uid, `ringwood-${name}`);
});

test("each number has a unit, and each panel its own title and a place in the grid", () => {
  for (const { uid, panels } of dashboards) {
    assert.equal(new Set(panels.map(({ title }) => title)).size, panels.length, uid);
    for (const panel of panels) {
      const place = `${uid}: ${panel.title}`;
      assert.ok(panel.gridPos && Number.isInteger(panel.gridPos.w) && panel.gridPos.x + panel.gridPos.w <= 24, place);
      for (const target of panel.targets) {
        const unit = panel.type === "table" ? overrides(panel, "unit").get(nameOf(panel, target)) : panel.fieldConfig?.defaults.unit;
        assert.ok(unit, place);
      }
    }
  }
});

test("links above the panels are visible, and keep the time and the variables", () => {
  for (const { uid, links } of dashboards)
    assert.ok(
      links?.every((link) => !link.placement && link.keepTime && link.includeVars),
      uid,
    );
});

test("all clusters are shown from recorded totals only", () => {
  assert.deepEqual(metricsOf('sum by (job) (rate(a:b{c="d"}[5m])) or 0 * up'), ["a:b", "up"]);
  // The lateness has one series for each ring.
  for (const name of expressions(byUid("ringwood-kubernetes-clusters")).flatMap(metricsOf))
    assert.match(name, /^(cluster|namespace)(_[a-z]+)?:\w+:\w+$|^ringwood_ring_lateness_seconds$/);
});

test("dashboards fit into ConfigMaps, and take at most a fifth of a Helm release", () => {
  const texts = [...files.values()];
  const quoted = texts.map((text) => JSON.stringify(JSON.stringify(JSON.parse(text))));
  // `kubectl apply` copies an object into an annotation, whose limit is 256 KiB.
  for (const text of quoted) assert.ok(text.length < 200 * KIB);
  // A release has the chart's files in Base64 and the manifest. It is compressed, and encoded once more.
  const release = JSON.stringify([texts.map((text) => Buffer.from(text).toString("base64")), quoted]);
  const size = gzipSync(release).toString("base64").length;
  assert.ok(size < 200 * KIB, `${size} bytes`);
});

const { grafana } = parse(readFileSync("../../docker-compose.yml", "utf8")).services;

test("Compose has Ringwood's dashboards and the one for nodes", () => {
  const sources = (grafana.volumes as string[]).map((volume) => volume.replace(/:.*/, ""));
  for (const source of sources) assert.ok(existsSync(join("../..", source)), source);
  const names = sources.filter((source) => source.endsWith(".json")).map((source) => basename(source, ".json"));
  assert.deepEqual(names, [...RELEASED, "kubernetes-nodes"]);
});

test("Grafana of Compose is local, and read-only without a login", () => {
  assert.deepEqual(grafana.ports, ["${GRAFANA_ADDRESS:-127.0.0.1}:3000:3000"]);
  assert.equal(grafana.environment.GF_AUTH_ANONYMOUS_ORG_ROLE, "Viewer");
});
