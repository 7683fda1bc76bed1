/** The chart's recording rules that the dashboards depend on. */

import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";

import { parse } from "yaml";

import { expressions, type Range, tagged } from "./grafana.ts";
import type { Labels } from "./remote-write.ts";
import type { Tenant } from "./server.ts";

interface Rule {
  record: string;
  expr: string;
  labels?: Labels;
}

const FOLDER = "../helm/ringwood/rules";

export function recordingRules(file: string): Rule[] {
  const { groups } = parse(readFileSync(join(FOLDER, file), "utf8")) as { groups: { rules: Rule[] }[] };
  return groups.flatMap((group) => group.rules).filter((rule) => rule.record);
}

/** The names of the metrics that an expression selects. */
export function metricsOf(expr: string): string[] {
  const bare = expr.replace(/"[^"]*"/g, "").replace(/{[^}]*}|\[[^\]]*]|\b(by|without|on|ignoring|group_left|group_right) ?\([^)]*\)/g, " ");
  const names = bare.match(/\b[a-zA-Z_][\w:]*(?![\w:]|\s*\()/g) ?? [];
  return names.filter((name) => !["and", "or", "unless", "bool", "offset"].includes(name));
}

const all = readdirSync(join(FOLDER, "kubernetes")).flatMap((file) => recordingRules(join("kubernetes", file)));

/** Each rule follows those that it reads. */
const needed: Rule[] = [];
/** What the dashboards about Kubernetes read, directly or through rules. `kube_namespace_status_phase` is for a variable. */
export const usedMetrics = new Set(["kube_namespace_status_phase"]);

function visit(expr: string): void {
  for (const name of metricsOf(expr)) {
    if (usedMetrics.has(name)) continue;
    usedMetrics.add(name);
    const rules = all.filter((rule) => rule.record === name);
    assert.ok(rules.length > 0 || !name.includes(":"), `no rule records ${name}`);
    for (const rule of rules) visit(rule.expr);
    needed.push(...rules);
  }
}
tagged("ringwood-kubernetes").flatMap(expressions).forEach(visit);

/** Stores what a ruler would have recorded during the range. */
export async function record(tenant: Tenant, range: Range): Promise<void> {
  for (const rule of needed) {
    const results = await tenant.query("query_range", { query: rule.expr, start: range.from, end: range.to, step: range.scrapeInterval });
    const series = results.map(({ labels, samples }) => ({ labels: { ...labels, ...rule.labels, __name__: rule.record }, samples }));
    if (series.length > 0) await tenant.write(series);
  }
}
