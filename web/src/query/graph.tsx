/** A range query as a chart. */

import { useMemo, useState } from "preact/hooks";

import type { Parameters } from "../api/client.ts";
import type { ExemplarSeries, QueryResult, RangeSeries } from "../api/types.ts";
import { toBuckets } from "../chart/buckets.ts";
import { useDeclaredUnits } from "../chart/declared-units.ts";
import { HeatMap } from "../chart/heat-map.tsx";
import { Legend } from "../chart/legend.tsx";
import { LineChart } from "../chart/line-chart.tsx";
import { type Line, lastRange, type Plot, type Range, toPlot } from "../chart/plot.ts";
import { Code, Failure, Loading, Remarks } from "../parts/basics.tsx";
import { type Loaded, useAnswer } from "../state/answer.ts";
import { formatDuration } from "../text/duration.ts";
import { type Node, selectors, threshold, toText } from "../text/expression.ts";
import { observedUnit, unitOf } from "../text/unit.ts";
import { Cost } from "./cost.tsx";
import { EmptyResult } from "./empty-result.tsx";
import { type PanelState, stepOf } from "./panel-state.ts";

const NOTHING: ReadonlySet<string> = new Set();

export function rangeOf(state: PanelState, now: number): Range {
  return lastRange(state.range, stepOf(state), state.end ?? now);
}

export function rangeParameters(query: string, range: Range): Parameters {
  return { query, ...range, stats: "all", reads: true };
}

/** The lines of a range query. */
function useLines(query: string | null, range: Range, now: number, { isDashed = false, shift = 0, columns = true }): Loaded<QueryResult> & { plot: Plot | null } {
  const shifted = { ...range, start: range.start - shift, end: range.end - shift };
  const loaded = useAnswer<QueryResult>(query === null ? null : "query_range", query === null ? {} : { ...rangeParameters(query, shifted), columns }, 0, now);
  const result = loaded.answer?.data.result as RangeSeries[] | undefined;
  const plot = useMemo(() => {
    if (!result || query === null) return null;
    const { lines } = toPlot(result, shifted, isDashed);
    return { times: toPlot([], range).times, lines };
  }, [result]);
  return { ...loaded, plot };
}

export function Graph(props: {
  state: PanelState;
  now: number;
  change: (change: Partial<PanelState>) => void;
}) {
  const { state, now, change } = props;
  const range = rangeOf(state, now);
  const tree = useAnswer<Node>("parse_query", { query: state.expression }).answer?.data;
  const limit = tree && threshold(tree);
  const hasLimit = state.hasThreshold && limit != null;
  const main = useLines(hasLimit ? toText(limit.lhs) : state.expression, range, now, { columns: state.mode !== "heatmap" });
  const bound = useLines(hasLimit ? toText(limit.rhs) : null, range, now, { isDashed: true });
  const earlier = useLines(state.compare ? state.expression : null, range, now, { isDashed: true, shift: state.compare });
  const exemplars = useAnswer<ExemplarSeries[]>(state.hasExemplars ? "query_exemplars" : null, { query: state.expression, start: range.start, end: range.end });
  const [chosen, choose] = useState(NOTHING);

  const { answer, plot } = main;
  const declared = useDeclaredUnits(tree);
  const drawn = state.hasUnits ? (hasLimit ? limit.lhs : tree) : undefined;
  // The line of a native histogram is its number of observations.
  const hasHistograms = (answer?.data.result as RangeSeries[] | undefined)?.some((series) => series.histograms);
  const unit = drawn && !hasHistograms ? unitOf(drawn, declared) : null;
  const all = useMemo(() => plot && { ...plot, lines: [...plot.lines, ...named(bound.plot, "limit"), ...named(earlier.plot, "")] }, [plot, bound.plot, earlier.plot]);
  const buckets = useMemo(
    () => (state.mode === "heatmap" && answer ? toBuckets(answer.data.result as RangeSeries[], range) : null),
    [state.mode, answer],
  );
  const points = useMemo(() => (state.hasExemplars ? (exemplars.answer?.data.flatMap((series) => series.exemplars) ?? []) : []), [exemplars.answer, state.hasExemplars]);

  if (main.error) return <Failure error={main.error} again={main.again} isQuery />;
  if (!all || !answer) return <Loading cancel={main.cancel} />;
  return (
    <>
      {main.isLoading && <Loading cancel={main.cancel} />}
      <Remarks warnings={answer.warnings} infos={[...answer.infos, ...stepRemarks(tree, range.step)]} />
      <Failure error={bound.error ?? earlier.error ?? exemplars.error} />
      {all.lines.length === 0 ? (
        <EmptyResult expression={state.expression} time={range.end} change={change} />
      ) : state.mode === "heatmap" && !buckets ? (
        !main.isLoading && <p class="remark">A heat map needs histograms, or series with the label le.</p>
      ) : buckets ? (
        <HeatMap buckets={buckets} unit={drawn ? observedUnit(drawn, declared) : null} isPerSecond={tree !== undefined && unitOf(tree, declared)?.isPerSecond === true} />
      ) : (
        <LineChart
          label={`Graph of ${state.expression}`}
          plot={all}
          unit={unit}
          chosen={chosen}
          isStacked={state.mode === "stacked"}
          isLogarithmic={state.isLogarithmic}
          fromZero={state.fromZero}
          exemplars={points}
          zoom={(start, end) => change({ range: Math.max(1, Math.round(end - start)), end: Math.round(end), step: null })}
        />
      )}
      {limit && (
        <label class="threshold">
          <input type="checkbox" checked={state.hasThreshold} onChange={(event) => change({ hasThreshold: event.currentTarget.checked })} /> Show all values
          with the limit <Code text={toText(limit.rhs)} />, not only those that meet the condition
        </label>
      )}
      {!buckets && <Legend lines={all.lines} unit={unit} chosen={chosen} choose={choose} />}
      <Cost took={main.took} data={answer.data} notes={notes(state, range.step)} />
    </>
  );
}

/** The settings that one must know to read the graph. */
function notes(state: PanelState, step: number): string[] {
  return [
    `step ${formatDuration(step)}`,
    state.mode === "stacked" && "stacked",
    state.isLogarithmic && "logarithmic",
    state.compare > 0 && `dashed: ${formatDuration(state.compare)} earlier`,
  ].filter((note) => note !== false);
}

/** Lines of a second query; a number without labels gets a name. */
function named(plot: Plot | null, name: string): Line[] {
  return (plot?.lines ?? []).map((line) => (name && line.name === "{}" ? { ...line, name, labels: { __name__: name }, colour: "#888" } : line));
}

/** A range that is shorter than the step skips samples. */
function stepRemarks(tree: Node | undefined, step: number): string[] {
  const ranges = tree ? selectors(tree).flatMap((node) => (node.type === "matrixSelector" && node.range > 0 ? [node.range / 1000] : [])) : [];
  const shortest = Math.min(...ranges);
  return shortest < step
    ? [`The step of ${formatDuration(step)} is longer than the range [${formatDuration(shortest)}]: samples between the ranges are not included.`]
    : [];
}
