/** The kinds of panels: a number, a graph and a table. */

import * as common from "@grafana/grafana-foundation-sdk/common";
import * as grafana from "@grafana/grafana-foundation-sdk/dashboard";
import { DataqueryBuilder, PromQueryFormat } from "@grafana/grafana-foundation-sdk/prometheus";
import { PanelBuilder as Stat } from "@grafana/grafana-foundation-sdk/stat";
import { PanelBuilder as Table } from "@grafana/grafana-foundation-sdk/table";
import { PanelBuilder as Graph } from "@grafana/grafana-foundation-sdk/timeseries";

import { quantile } from "./promql.ts";

export type Panel = Stat | Table | Graph;
export type Unit = "short" | "percentunit" | "s" | "bytes" | "binBps" | "cps" | "reqps" | "pps" | "suffix:cores";
export const CORES = "suffix:cores";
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
  /** Rows are sorted by the first column, in descending order. */
  columns: [Column, ...Column[]];
  /** URLs by the label or the title of a column. */
  links?: Record<string, string>;
}

export function stat(title: string, unit: Unit, expr: string, levels?: Levels): Stat {
  const missing: grafana.SpecialValueMap = {
    type: grafana.MappingType.SpecialValue,
    options: { match: grafana.SpecialValueMatch.NullAndNan, result: { text: "No data", color: "text" } },
  };
  return new Stat()
    .title(title)
    .unit(unit)
    .span(6)
    .height(4)
    .graphMode(common.BigValueGraphMode.None)
    .reduceOptions(new common.ReduceDataOptionsBuilder().calcs(["lastNotNull"]))
    .thresholds(thresholds(levels))
    .mappings([missing])
    .withTarget(query(expr, 0).instant());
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
    .targets(Object.entries(lines).map(([legend, expr], index) => query(expr, index).range().legendFormat(legend)));
}

/** A graph with the median and the 99th percentile of a histogram of seconds. */
export function latency(title: string, buckets: string, label?: string): Graph {
  const prefix = label ? `{{${label}}} ` : "";
  return graph(title, "s", { [`${prefix}p50`]: quantile(0.5, buckets, label), [`${prefix}p99`]: quantile(0.99, buckets, label) });
}

export function table(title: string, { labels, columns, links = {} }: TableOptions): Table {
  // Grafana adds the query's name to that of a field only if there are several queries.
  const field = (index: number) => (columns.length > 1 ? `Value #${queryName(index)}` : "Value");
  const renameByName = Object.fromEntries(columns.map(([name], index) => [field(index), name]));
  const order = [...labels, ...Object.keys(renameByName)];
  const indexByName = Object.fromEntries(order.map((name, index) => [name, index]));
  const panel = new Table()
    .title(title)
    .span(24)
    .height(8)
    // Links get the text of cells, so a name such as 007 must not be formatted as a number.
    .unit("string")
    .minWidth(100)
    .filterable(true)
    .targets(columns.map(([, , expr], index) => query(expr, index).instant().format(PromQueryFormat.Table)))
    .withTransformation({ id: "merge", options: {} })
    .withTransformation({ id: "organize", options: { excludeByName: { Time: true }, indexByName, renameByName } })
    .sortBy([new common.TableSortByFieldStateBuilder().displayName(columns[0][0]).desc(true)]);
  for (const [name, unit, , levels] of columns) {
    const properties: grafana.DynamicConfigValue[] = [
      { id: "unit", value: unit },
      { id: "noValue", value: "-" },
    ];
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
