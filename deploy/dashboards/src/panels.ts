/** The kinds of panels: a number, a graph and a table. */

import * as common from "@grafana/grafana-foundation-sdk/common";
import * as grafana from "@grafana/grafana-foundation-sdk/dashboard";
import { DataqueryBuilder, PromQueryFormat } from "@grafana/grafana-foundation-sdk/prometheus";
import { PanelBuilder as Stat } from "@grafana/grafana-foundation-sdk/stat";
import { PanelBuilder as Table } from "@grafana/grafana-foundation-sdk/table";
import { PanelBuilder as Graph } from "@grafana/grafana-foundation-sdk/timeseries";

import { largest, quantile, withDefault } from "./promql.ts";

export type Panel = Stat | Table | Graph;
export type Unit = "short" | "percentunit" | "s" | "m" | "bytes" | "binBps" | "cps" | "reqps" | "pps" | typeof CORES;
/** With an SI prefix, as in "250 mcores". */
export const CORES = "si:cores";
export const DATA_SOURCE = { type: "prometheus", uid: "${datasource}" };

/** The values from which a number is orange and red. */
export interface Levels {
  warning?: number;
  critical?: number;
}
export const WARNING: Levels = { warning: 1 };
export const CRITICAL: Levels = { critical: 1 };
export const NEARLY_FULL: Levels = { warning: 0.8, critical: 0.9 };
export const ERROR_SHARE: Levels = { warning: 0.01, critical: 0.05 };

/** Expressions by their legend. */
export type Lines = Record<string, string>;
export type Column = [title: string, unit: Unit, expr: string, levels?: Levels];

export interface TableOptions {
  /** The labels that identify a row. All expressions are aggregated by them. */
  labels: string[];
  columns: [Column, ...Column[]];
  /** URLs by the label or the title of a column. */
  links?: Record<string, string>;
  /** The labels that rows are sorted by. The default is the first of `columns`, in descending order. */
  sortBy?: string[];
  /** Replaces "No data" in a table for which it is normal to have no rows. */
  whenEmpty?: string;
}

/** The part of the time range in which a graph finds its ten highest lines. */
export interface Ranking {
  window: string;
  description: string;
}
/** A query with a window as long as its range is not sliced, and needs memory for all samples of the range at once. */
export const LAST_DAY: Ranking = {
  window: "min_of($__range, 1d)",
  description: "The ten lines with the highest peaks. In a longer time range, only the peaks of its last day count.",
};
/** For expressions that read few series. Ringwood may be monitored by an older Prometheus, which lacks `min_of`. */
export const WHOLE_RANGE: Ranking = { window: "$__range", description: "The ten lines with the highest peaks." };

/** Pixels for the labels whose values have a known length. They apply only beside a name, which gets the remaining width. */
const LABEL_WIDTHS: Record<string, number> = { severity: 110, phase: 110, workload_type: 145, namespace: 140, reason: 210 };
const MIN_NAME_WIDTH = 230;
/** By default, Grafana shows three significant digits of any share, as in "0.00548%". */
const PERCENT_DECIMALS = 1;

export function stat(title: string, unit: Unit, expr: string, levels?: Levels): Stat {
  const missing: grafana.SpecialValueMap = {
    type: grafana.MappingType.SpecialValue,
    options: { match: grafana.SpecialValueMatch.NullAndNan, result: { text: "No data", color: "text" } },
  };
  const panel = new Stat()
    .title(title)
    .unit(unit)
    .span(6)
    .height(4)
    .graphMode(common.BigValueGraphMode.None)
    .reduceOptions(new common.ReduceDataOptionsBuilder().calcs(["lastNotNull"]))
    .thresholds(thresholds(levels))
    .mappings([missing])
    .withTarget(query(expr, 0).instant());
  return unit === "percentunit" ? panel.decimals(PERCENT_DECIMALS) : panel;
}

export function graph(title: string, unit: Unit, lines: Lines): Graph {
  return new Graph()
    .title(title)
    .unit(unit)
    .span(12)
    .height(8)
    .axisSoftMin(0)
    .legend(new common.VizLegendOptionsBuilder().showLegend(true))
    .tooltip(new common.VizTooltipOptionsBuilder().mode(common.TooltipDisplayMode.Multi).sort(common.SortOrder.Descending))
    .targets(Object.entries(lines).map(([legend, expr], index) => query(named(expr, legend), index).range().legendFormat(legend)));
}

/** The label `cluster` is optional, and Grafana shows an empty legend as "Value". */
function named(expr: string, legend: string): string {
  return legend.includes("{{cluster}}") ? withDefault(expr, "cluster", "unnamed cluster") : expr;
}

/** A graph with at most ten lines. */
export function topGraph(title: string, unit: Unit, legend: string, expr: string, ranking = LAST_DAY): Graph {
  return graph(title, unit, { [legend]: largest(expr, ranking.window) }).description(ranking.description);
}

/** A graph with the median and the 99th percentile of a histogram of seconds. */
export function latency(title: string, buckets: string, label?: string): Graph {
  const prefix = label ? `{{${label}}} ` : "";
  return graph(title, "s", { [`${prefix}p50`]: quantile(0.5, buckets, label), [`${prefix}p99`]: quantile(0.99, buckets, label) });
}

export function table(title: string, { labels, columns, links = {}, sortBy, whenEmpty }: TableOptions): Table {
  // Grafana adds the query's name to that of a field only if there are several queries.
  const field = (index: number) => (columns.length > 1 ? `Value #${queryName(index)}` : "Value");
  const renameByName = Object.fromEntries(columns.map(([name], index) => [field(index), name]));
  const order = [...labels, ...Object.keys(renameByName)];
  const indexByName = Object.fromEntries(order.map((name, index) => [name, index]));
  const sorted = (name: string) => new common.TableSortByFieldStateBuilder().displayName(name);
  // Grafana merges rows by the labels that all queries have, and the label `cluster` is optional.
  const needsKey = labels.includes("cluster");
  const keyed = (expr: string) => (needsKey ? `label_replace(${expr}, "row", "of $1", "cluster", "(.*)")` : expr);
  const excludeByName = needsKey ? { Time: true, row: true } : { Time: true };
  const panel = new Table()
    .title(title)
    .span(24)
    .height(8)
    // Links get the text of cells, so a name such as 007 must not be formatted as a number.
    .unit("string")
    .targets(columns.map(([, , expr], index) => query(keyed(expr), index).instant().format(PromQueryFormat.Table)))
    .withTransformation({ id: "merge", options: {} })
    .withTransformation({ id: "organize", options: { excludeByName, indexByName, renameByName } })
    .sortBy(sortBy?.map((label) => sorted(label).desc(false)) ?? [sorted(columns[0][0]).desc(true)]);
  if (whenEmpty) panel.noValue(whenEmpty);
  const hasName = labels.some((label) => !(label in LABEL_WIDTHS));
  for (const label of labels) {
    const width = hasName ? LABEL_WIDTHS[label] : undefined;
    const properties: grafana.DynamicConfigValue[] = [
      width ? { id: "custom.width", value: width } : { id: "custom.minWidth", value: MIN_NAME_WIDTH },
      { id: "custom.wrapText", value: true },
      { id: "custom.filterable", value: true },
    ];
    // Otherwise an empty cell would show that text, and pass it to links.
    if (whenEmpty) properties.push({ id: "noValue", value: "" });
    panel.overrideByName(label, properties);
  }
  for (const [index, [name, unit, , levels]] of columns.entries()) {
    const properties: grafana.DynamicConfigValue[] = [
      { id: "unit", value: unit },
      { id: "noValue", value: "-" },
      { id: "custom.width", value: numberWidth(name, unit, index === 0 && !sortBy) },
    ];
    if (unit === "percentunit") properties.push({ id: "decimals", value: PERCENT_DECIMALS });
    if (levels) {
      properties.push({ id: "thresholds", value: thresholds(levels).build() });
      properties.push({ id: "custom.cellOptions", value: { type: common.TableCellDisplayMode.ColorText } });
    }
    panel.overrideByName(name, properties);
  }
  for (const [name, url] of Object.entries(links)) {
    panel.overrideByName(name, [{ id: "links", value: [{ title: "Show details", url }] }]);
  }
  return panel;
}

/** Pixels for a column's title with the arrow of sorting, or for a value such as "54.8 mcores". */
function numberWidth(title: string, unit: Unit, isSorted: boolean): number {
  const value = unit === "short" || unit === "percentunit" ? 70 : 105;
  return Math.max(value, Math.ceil(7.5 * title.length) + 24 + (isSorted ? 30 : 0));
}

export const row = (title: string) => new grafana.RowBuilder(title);

function queryName(index: number): string {
  return String.fromCharCode("A".charCodeAt(0) + index);
}

function query(expr: string, index: number): DataqueryBuilder {
  return new DataqueryBuilder().refId(queryName(index)).expr(expr);
}

function thresholds(levels?: Levels): grafana.ThresholdsConfigBuilder {
  const steps: grafana.Threshold[] = [{ value: null, color: levels ? "green" : "text" }];
  if (levels?.warning !== undefined) steps.push({ value: levels.warning, color: "orange" });
  if (levels?.critical !== undefined) steps.push({ value: levels.critical, color: "red" });
  return new grafana.ThresholdsConfigBuilder().mode(grafana.ThresholdsMode.Absolute).steps(steps);
}
