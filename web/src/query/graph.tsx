/** A range query as a chart. */

import { useMemo } from "preact/hooks";

import type { RangeSeries } from "../api/types.ts";
import { useDeclaredUnits } from "../chart/declared-units.ts";
import { HeatMap } from "../chart/heat-map.tsx";
import { Legend } from "../chart/legend.tsx";
import { LineChart } from "../chart/line-chart.tsx";
import { Code, Failure, Remarks } from "../parts/basics.tsx";
import { formatDuration } from "../text/duration.ts";
import { children, type Node, threshold } from "../text/expression.ts";
import { observedUnit, unitOf } from "../text/unit.ts";
import { Cost } from "./cost.tsx";
import { askDrawing, type Drawing, subjectOf } from "./drawing.ts";
import { EmptyResult } from "./empty-result.tsx";
import type { PanelState } from "./panel-state.ts";
import { useTree } from "./tree.ts";
import { QueryStatus, useResult, type View } from "./view.tsx";

/** In pixels. The place of a chart is kept while it loads, so that the panels below do not jump. */
const CHART_HEIGHT = 320;

export function Graph(view: View) {
  const { state, change } = view;
  const subject = subjectOf(state);
  const loaded = useResult(view, subject, (time, signal) => askDrawing(subject, time, signal));
  const tree = useTree(state.expression);
  const limit = tree.answer && threshold(tree.answer);
  const drawing = loaded.error ? undefined : loaded.answer;
  return (
    <>
      {limit && (
        <label class="threshold">
          <input type="checkbox" checked={state.hasThreshold} onChange={(event) => change({ hasThreshold: event.currentTarget.checked })} /> Show all values
          with the limit <Code text={limit.rhs.text} />, not only those that meet the condition
        </label>
      )}
      <QueryStatus of={loaded} />
      {drawing && <Failure error={tree.error} again={tree.again} />}
      {drawing ? (
        <Chart view={view} drawing={drawing} tree={limit && state.hasThreshold ? limit.lhs : tree.answer} took={loaded.took} />
      ) : (
        !loaded.error && <div style={{ height: `${CHART_HEIGHT}px` }} />
      )}
    </>
  );
}

/** `tree` is the part of the expression whose values are drawn. */
function Chart({ view, drawing, tree, took }: { view: View; drawing: Drawing; tree: Node | undefined; took: number }) {
  const { state, change } = view;
  const { main, range, plot, buckets } = drawing;
  const declared = useDeclaredUnits(tree);
  const measured = state.hasUnits ? tree : undefined;
  // The line of a native histogram is its number of observations.
  const hasHistograms = (main.data.result as RangeSeries[]).some((series) => series.histograms);
  const unit = measured && !hasHistograms ? unitOf(measured, declared) : null;
  const chosen = useMemo(() => new Set(state.lines), [JSON.stringify(state.lines)]);
  return (
    <>
      <Remarks warnings={[...main.warnings, ...drawing.errors.map((error) => `A part of the graph is missing: ${error.message}`)]} infos={[...main.infos, ...stepRemarks(tree, range.step)]} />
      {plot.lines.length === 0 ? (
        <EmptyResult view={view} range={range} />
      ) : buckets ? (
        <HeatMap buckets={buckets} unit={measured ? observedUnit(measured, declared) : null} isPerSecond={tree !== undefined && unitOf(tree, declared)?.isPerSecond === true} />
      ) : state.mode === "heatmap" ? (
        <p class="remark">A heat map needs histograms, or series with the label le.</p>
      ) : (
        <LineChart
          label={`Graph of ${state.expression}`}
          plot={plot}
          unit={unit}
          chosen={chosen}
          height={CHART_HEIGHT}
          isStacked={state.mode === "stacked"}
          isLogarithmic={state.isLogarithmic}
          fromZero={state.fromZero}
          exemplars={drawing.exemplars}
          zoom={(start, end) => change({ range: Math.max(1, Math.round(end - start)), end: Math.round(end), step: null })}
        />
      )}
      {!buckets && <Legend lines={plot.lines} unit={unit} chosen={chosen} choose={(names) => change({ lines: [...names] })} />}
      <Cost took={took} data={main.data} notes={notes(state, range.step)} />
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

/** A range that is shorter than the step skips samples. */
function stepRemarks(tree: Node | undefined, step: number): string[] {
  const shortest = Math.min(...(tree ? fixedRanges(tree) : []));
  return shortest < step
    ? [`The step of ${formatDuration(step)} is longer than the range [${formatDuration(shortest)}]: samples between the ranges are not included.`]
    : [];
}

/** The seconds of the ranges that are read once for each step of the graph. The ranges within a subquery follow that subquery's step. */
function fixedRanges(node: Node): number[] {
  if (node.type !== "matrixSelector" && node.type !== "subquery") return children(node).flatMap(fixedRanges);
  return node.range > 0 ? [node.range / 1000] : [];
}
