/** Opens the committed dashboards with the requests that Grafana sends. */

import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";

import type * as grafana from "@grafana/grafana-foundation-sdk/dashboard";
import type { Dataquery } from "@grafana/grafana-foundation-sdk/prometheus";

import { FOLDER } from "../src/files.ts";
import type { Labels, Series } from "./remote-write.ts";
import type { Tenant } from "./server.ts";

export type Panel = Omit<grafana.Panel, "targets"> & { title: string; targets: Dataquery[] };
export type Dashboard = Omit<grafana.Dashboard, "panels"> & { uid: string; panels: Panel[] };

/** In seconds. Grafana's step is at least the scrape interval of the data source. */
export interface Range {
  from: number;
  to: number;
  scrapeInterval: number;
}

const DATA_SOURCE_NAME = "Ringwood";

export const dashboards = readdirSync(FOLDER).map((file) => {
  const dashboard = JSON.parse(readFileSync(join(FOLDER, file), "utf8")) as Dashboard;
  return { ...dashboard, panels: dashboard.panels.filter((panel) => panel.type !== "row") };
});

export const tagged = (tag: string) => dashboards.filter((dashboard) => dashboard.tags?.includes(tag));
export const expressions = (dashboard: Dashboard) => dashboard.panels.flatMap((panel) => panel.targets.map((target) => target.expr));
export const hasData = (series: Series[]) => series.some(({ samples }) => samples.some(([, value]) => Number.isFinite(value)));

export function byUid(uid: string): Dashboard {
  return dashboards.find((dashboard) => dashboard.uid === uid) ?? assert.fail(`there is no dashboard ${uid}`);
}

/** The title of a query's column, or its legend. */
export function nameOf(panel: Panel, target: Dataquery): string {
  if (panel.type !== "table") return target.legendFormat ?? "value";
  const { renameByName } = panel.transformations?.find(({ id }) => id === "organize")?.options;
  return renameByName[panel.targets.length > 1 ? `Value #${target.refId}` : "Value"];
}

/** The values of a setting in a panel's overrides, by column. */
export function overrides<Value>(panel: Panel, setting: string): Map<string, Value> {
  const found = new Map<string, Value>();
  for (const { matcher, properties } of panel.fieldConfig?.overrides ?? []) {
    for (const { id, value } of properties) if (id === setting) found.set(matcher.options, value);
  }
  return found;
}

/** A dashboard with a time range and the values of its variables. */
export class View {
  readonly options: Record<string, string[]> = {};
  readonly values: Labels = { datasource: "ringwood" };
  readonly dashboard: Dashboard;
  private readonly tenant: Tenant;
  private readonly range: Range;

  private constructor(dashboard: Dashboard, tenant: Tenant, range: Range) {
    this.dashboard = dashboard;
    this.tenant = tenant;
    this.range = range;
  }

  /** A variable that is not `chosen` gets "All", or else its first option. */
  static async open(uid: string, tenant: Tenant, range: Range, chosen: Labels = {}): Promise<View> {
    const view = new View(byUid(uid), tenant, range);
    for (const variable of view.dashboard.templating.list ?? []) {
      if (variable.type === "query") await view.choose(variable, chosen[variable.name]);
    }
    return view;
  }

  panel(title: string): Panel {
    return this.dashboard.panels.find((panel) => panel.title === title) ?? assert.fail(`${this.dashboard.uid} has no panel ${title}`);
  }

  /** Every query, with its dashboard, panel and name. */
  targets(): [place: string, target: Dataquery][] {
    const title = this.dashboard.title?.replace(/.* \/ /, "");
    return this.dashboard.panels.flatMap((panel) =>
      panel.targets.map((target): [string, Dataquery] => [`${title}: ${panel.title}: ${nameOf(panel, target)}`, target]),
    );
  }

  run(target: Dataquery): Promise<Series[]> {
    const { from, to, scrapeInterval: step } = this.range;
    const query = this.interpolate(target.expr);
    if (target.instant) return this.tenant.query("query", { query, time: to });
    return this.tenant.query("query_range", { query, start: from - (from % step), end: to - (to % step), step });
  }

  /** The places of the queries that return no number. */
  async empty(): Promise<string[]> {
    const places = [];
    for (const [place, target] of this.targets()) if (!hasData(await this.run(target))) places.push(place);
    return places;
  }

  /** The numbers of all stat panels, in their order. One without data is `undefined`. */
  async stats(): Promise<Record<string, number | undefined>> {
    const stats: Record<string, number | undefined> = {};
    for (const { title, type } of this.dashboard.panels) if (type === "stat") stats[title] = (await this.read(title)).value;
    return stats;
  }

  /** The last values of a graph by their legends, or the cells of the table's row with these labels. */
  async read(title: string, row: Labels = {}): Promise<Record<string, number>> {
    const panel = this.panel(title);
    const shown: Record<string, number> = {};
    for (const target of panel.targets) {
      for (const { labels, samples } of await this.run(target)) {
        if (!matches(labels, row)) continue;
        const name = nameOf(panel, target).replace(/{{(\w+)}}/g, (_, label) => labels[label] ?? "");
        assert.ok(!(name in shown), `${title} has several series named ${name}`);
        shown[name] = rounded(samples.at(-1)?.[1] ?? NaN);
      }
    }
    return shown;
  }

  /** The legends of a graph's lines. */
  async legends(title: string): Promise<string[]> {
    return Object.keys(await this.read(title)).sort();
  }

  /** The URL of a table's cell. */
  async link(title: string, column: string, row: Labels = {}): Promise<string> {
    const panel = this.panel(title);
    const results = await Promise.all(panel.targets.map((target) => this.run(target)));
    const found = results.flat().find(({ labels }) => matches(labels, row)) ?? assert.fail(`${title} has no such row`);
    const link = overrides<{ url: string }[]>(panel, "links").get(column)?.[0] ?? assert.fail(`${column} has no link`);
    return link.url
      .replace("${datasource:text}", DATA_SOURCE_NAME)
      .replace("${__url_time_range}", `from=${this.range.from * 1000}&to=${this.range.to * 1000}`)
      .replace(/\${(\w+):queryparam}/g, (_, name) => `var-${name}=${this.interpolate(`$${name}`)}`)
      .replace(/\${__data\.fields\.(\w+):percentencode}/g, (_, label) => encodeURIComponent(found.labels[label] ?? ""));
  }

  /** Follows the link of a table's cell to a dashboard. */
  async click(title: string, column: string, row: Labels = {}): Promise<View> {
    const text = await this.link(title, column, row);
    const url = new URL(text, "http://localhost");
    const { from, to, ...chosen } = Object.fromEntries([...url.searchParams].map(([name, value]) => [name.replace("var-", ""), value]));
    const range = { ...this.range, from: Number(from) / 1000, to: Number(to) / 1000 };
    assert.deepEqual(range, this.range, `${text} loses the time`);
    assert.equal(chosen.datasource, this.values.datasource, `${text} loses the data source`);
    const view = await View.open(url.pathname.replace("/d/", ""), this.tenant, range, chosen);
    for (const name of Object.keys(chosen)) assert.ok(name in view.values, `${text} sets the unknown variable ${name}`);
    return view;
  }

  private async choose(variable: grafana.VariableModel, chosen: string | undefined): Promise<void> {
    const { name } = variable;
    const options = await this.load(variable);
    this.options[name] = variable.sort ? options.sort() : options;
    if (chosen !== undefined) {
      assert.ok(options.includes(chosen), `${this.dashboard.uid}: ${name} offers ${options}, but not "${chosen}"`);
      this.values[name] = variable.multi ? escape(chosen) : chosen;
    } else if (variable.includeAll) {
      this.values[name] = variable.allValue ?? `(${options.map(escape).join("|")})`;
    } else {
      this.values[name] = options[0] ?? "";
    }
  }

  private async load(variable: grafana.VariableModel): Promise<string[]> {
    const text = this.interpolate((variable.query as { query: string }).query);
    const [, series, label] = /^label_values\((.+), (\w+)\)$/.exec(text) ?? [];
    if (series && label)
      return this.tenant.labelValues(label, { "match[]": series, start: this.range.from, end: this.range.to, limit: 40000 });
    const query = /^query_result\((.+)\)$/.exec(text)?.[1] ?? assert.fail(`unknown kind of variable: ${text}`);
    const pattern = new RegExp(variable.regex?.slice(1, -1) ?? "(.*)");
    const results = await this.tenant.query("query", { query, time: this.range.to });
    return results.flatMap(({ labels: { __name__ = "", ...labels }, samples }) => {
      const pairs = Object.entries(labels).map(([name, value]) => `${name}="${value}"`);
      return pattern.exec(`${__name__}{${pairs}} ${samples[0]?.[1]} ${this.range.to * 1000}`)?.[1] ?? [];
    });
  }

  private interpolate(text: string): string {
    const window = 4 * this.range.scrapeInterval;
    const values: Labels = {
      ...this.values,
      __range: `${this.range.to - this.range.from}s`,
      __interval: `${this.range.scrapeInterval}s`,
      __rate_interval: `${Math.floor(window / 60)}m${window % 60}s`,
    };
    return text.replace(/\$([a-z_]\w*)/gi, (_, name) => values[name] ?? assert.fail(`unknown variable ${name} in ${text}`));
  }
}

export const rounded = (value: number) => Number(value.toFixed(4));

function matches(labels: Labels, wanted: Labels): boolean {
  return Object.entries(wanted).every(([name, value]) => (labels[name] ?? "") === value);
}

function escape(value: string): string {
  return value.replace(/[$^*{}[\]+?.()|]/g, "\\\\$&");
}
