/** Loads all that a graph shows. The parts arrive together, so that they always belong to one expression and one range. */

import { type Answer, ask, type Parameters } from "../api/client.ts";
import type { Exemplar, ExemplarSeries, QueryResult, RangeSeries } from "../api/types.ts";
import { type Buckets, toBuckets } from "../chart/buckets.ts";
import { colour, type Line, lastRange, type Plot, type Range, toPlot } from "../chart/plot.ts";
import { threshold } from "../text/expression.ts";
import { type PanelState, stepOf } from "./panel-state.ts";
import { askTree } from "./tree.ts";

/** The settings that decide what is loaded. */
export interface Subject extends Pick<PanelState, "expression" | "range" | "compare" | "hasThreshold" | "hasExemplars"> {
  step: number;
  isHeatMap: boolean;
}

export interface Drawing {
  main: Answer<QueryResult>;
  range: Range;
  plot: Plot;
  buckets: Buckets | null;
  exemplars: Exemplar[];
  /** Why the limit, the earlier lines or the exemplars are missing. */
  errors: Error[];
}

export function subjectOf(state: PanelState): Subject {
  const { expression, range, compare, hasThreshold, hasExemplars } = state;
  return { expression, range, compare, hasThreshold, hasExemplars, step: stepOf(state), isHeatMap: state.mode === "heatmap" };
}

export function rangeParameters(query: string, range: Range): Parameters {
  return { query, ...range, stats: "all", reads: true };
}

export async function askDrawing(subject: Subject, end: number, signal: AbortSignal): Promise<Drawing> {
  const { expression, compare, isHeatMap } = subject;
  const range = lastRange(subject.range, subject.step, end);
  const limit = subject.hasThreshold ? threshold(await askTree(expression, signal)) : null;
  const query = limit?.lhs.text ?? expression;
  const errors: Error[] = [];
  const optional = <T>(part: Promise<T[]>): Promise<T[]> =>
    part.catch((error: Error) => {
      signal.throwIfAborted();
      errors.push(error);
      return [];
    });
  const [main, bounds, earlier, exemplars] = await Promise.all([
    ask<QueryResult>("query_range", { ...rangeParameters(query, range), columns: !isHeatMap }, signal),
    limit ? optional(askDashedLines(limit.rhs.text, range, signal)) : [],
    compare ? optional(askDashedLines(query, { ...range, start: range.start - compare, end: end - compare }, signal)) : [],
    subject.hasExemplars ? optional(askExemplars(expression, range, signal)) : [],
  ]);
  const result = main.data.result as RangeSeries[];
  const { times, lines } = toPlot(result, range);
  const plot = { times, lines: [...lines, ...bounds.map(asLimit), ...inColoursOf(lines, earlier)] };
  return { main, range, plot, buckets: isHeatMap ? toBuckets(result, range) : null, exemplars, errors };
}

async function askDashedLines(query: string, range: Range, signal: AbortSignal): Promise<Line[]> {
  const { data } = await ask<{ result: RangeSeries[] }>("query_range", { query, ...range, columns: true }, signal);
  return toPlot(data.result, range, true).lines;
}

async function askExemplars(query: string, { start, end }: Range, signal: AbortSignal): Promise<Exemplar[]> {
  const { data } = await ask<ExemplarSeries[]>("query_exemplars", { query, start, end }, signal);
  return data.flatMap((series) => series.exemplars);
}

/** A limit that is a number has no labels, and gets a name. */
function asLimit(line: Line): Line {
  return { ...line, isLimit: true, ...(line.name === "{}" && { name: "limit", labels: { __name__: "limit" }, colour: "#888" }) };
}

/** Gives each earlier line the colour of the present line with its name, or else a colour that no present line has. */
function inColoursOf(present: Line[], earlier: Line[]): Line[] {
  const colours = new Map(present.map((line) => [line.name, line.colour]));
  return earlier.map((line, index) => ({ ...line, colour: colours.get(line.name) ?? colour(present.length + index) }));
}
