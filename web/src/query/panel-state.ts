/** What a panel of the query page shows, and how the URL says it: `g0.expr=up&g0.tab=graph`, as in Prometheus. */

import { formatDuration, parseDuration } from "../text/duration.ts";
import { fromParameter, toParameter } from "../text/time.ts";

export interface PanelState {
  expression: string;
  tab: "table" | "graph" | "explain" | "raw" | "alert";
  /** Seconds. */
  range: number;
  /** The end of the range and the time of instant queries, in seconds; `null`: now. */
  end: number | null;
  density: "low" | "medium" | "high";
  /** Seconds between two points; `null`: chosen by `density`. */
  step: number | null;
  mode: "lines" | "stacked" | "heatmap";
  fromZero: boolean;
  isLogarithmic: boolean;
  hasExemplars: boolean;
  /** Writes values in the unit that the metrics have. */
  hasUnits: boolean;
  /** Draws the same query of this many seconds earlier, too. */
  compare: number;
  /** Draws the left side of a comparison with its limit, instead of only what is beyond it. */
  hasThreshold: boolean;
  /** `for` and `keep_firing_for` of the expression as an alert, in seconds. */
  hold: number;
  keep: number;
  /** The names of the lines that are chosen in the legend. */
  lines: string[];
  /** The selector whose raw samples are shown; empty for the first one. */
  selector: string;
  /** Gives each label a column of the table. */
  hasColumns: boolean;
}

export const NEW_PANEL: PanelState = {
  expression: "",
  tab: "table",
  range: 3600,
  end: null,
  density: "medium",
  step: null,
  mode: "lines",
  fromZero: false,
  isLogarithmic: false,
  hasExemplars: false,
  hasUnits: true,
  compare: 0,
  hasThreshold: false,
  hold: 0,
  keep: 0,
  lines: [],
  selector: "",
  hasColumns: false,
};

/** Applies a change. What was chosen among the lines or selectors of one expression does not pass to another one. */
export function changed(panel: PanelState, change: Partial<PanelState>): PanelState {
  const next = { ...panel, ...change };
  return next.expression === panel.expression ? next : { ...next, lines: [], selector: "" };
}

/** The number of points of a chart. */
const POINTS = { low: 100, medium: 250, high: 750 };

/** The time between two points in seconds, at least a second unless a shorter one is asked for. */
export function stepOf({ step, range, density }: PanelState): number {
  return step ?? Math.max(1, Math.floor(range / POINTS[density]));
}

/** Reads the panels of a URL. Old links of Prometheus have numbers for tabs, and other names for some parameters. */
export function readPanels(parameters: URLSearchParams): PanelState[] {
  const indexes = new Set<number>();
  for (const name of parameters.keys()) {
    const found = /^g(\d+)\./.exec(name);
    if (found) indexes.add(Number(found[1]));
  }
  const panels = [...indexes].sort((a, b) => a - b).map((index) => readPanel((name) => parameters.getAll(`g${index}.${name}`)));
  return panels.length ? panels : [NEW_PANEL];
}

function readPanel(values: (name: string) => string[]): PanelState {
  const value = (name: string) => values(name)[0] ?? null;
  const tab = value("tab");
  const mode = value("display_mode");
  const density = value("res_density");
  const step = parseDuration(value("res_step") ?? value("step_input") ?? "");
  const isFixed = value("step_input") !== null || ["fixed", "custom"].includes(value("res_type") ?? "");
  return {
    expression: value("expr") ?? "",
    tab: tab === "0" || tab === "graph" ? "graph" : tab === "explain" || tab === "raw" || tab === "alert" ? tab : "table",
    range: parseDuration(value("range_input") ?? "") || NEW_PANEL.range,
    end: fromParameter(value("end_input") ?? value("moment_input") ?? ""),
    density: density === "low" || density === "high" ? density : "medium",
    step: isFixed && step ? step : null,
    mode: mode === "stacked" || value("stacked") === "1" ? "stacked" : mode === "heatmap" ? "heatmap" : "lines",
    fromZero: value("y_axis_min") === "0",
    isLogarithmic: value("y_log") === "1",
    hasExemplars: value("show_exemplars") === "1",
    hasUnits: value("units") !== "0",
    compare: parseDuration(value("compare") ?? "") ?? 0,
    hasThreshold: value("threshold") === "1",
    hold: parseDuration(value("for") ?? "") ?? 0,
    keep: parseDuration(value("keep_firing_for") ?? "") ?? 0,
    lines: values("line"),
    selector: value("selector") ?? "",
    hasColumns: value("columns") === "1",
  };
}

/** The parameters of panels. Those with their default value are left out, so that links stay short. */
export function writePanels(panels: PanelState[]): URLSearchParams {
  const parameters = new URLSearchParams();
  panels.forEach((panel, index) => {
    const put = (name: string, value: string | false) => value && parameters.append(`g${index}.${name}`, value);
    parameters.set(`g${index}.expr`, panel.expression);
    put("tab", panel.tab);
    put("range_input", panel.range !== NEW_PANEL.range && formatDuration(panel.range));
    put("end_input", panel.end !== null && toParameter(panel.end));
    put("res_density", panel.density !== "medium" && panel.density);
    put("res_type", panel.step !== null && "fixed");
    put("res_step", panel.step !== null && formatDuration(panel.step));
    put("display_mode", panel.mode !== "lines" && panel.mode);
    put("y_axis_min", panel.fromZero && "0");
    put("y_log", panel.isLogarithmic && "1");
    put("show_exemplars", panel.hasExemplars && "1");
    put("units", !panel.hasUnits && "0");
    put("compare", panel.compare > 0 && formatDuration(panel.compare));
    put("threshold", panel.hasThreshold && "1");
    put("for", panel.hold > 0 && formatDuration(panel.hold));
    put("keep_firing_for", panel.keep > 0 && formatDuration(panel.keep));
    for (const line of panel.lines) put("line", line);
    put("selector", panel.selector);
    put("columns", panel.hasColumns && "1");
  });
  return parameters;
}
