/** The stored samples behind an expression, which the steps of a graph may skip. */

import { useMemo } from "preact/hooks";

import type { QueryResult, RangeSeries } from "../api/types.ts";
import { Choice, Failure, Remarks, SeriesName, Wrapped } from "../parts/basics.tsx";
import { GrowingTable } from "../parts/growing.tsx";
import { formatDuration } from "../text/duration.ts";
import { selectors, withRange } from "../text/expression.ts";
import { count } from "../text/number.ts";
import { formatTime } from "../text/time.ts";
import { useTree } from "./tree.ts";
import { QueryStatus, useInstantQuery, type View } from "./view.tsx";

/** With more series, the server adds a warning. */
const MAX_SERIES = 100;

export function RawSamples(view: View) {
  const { state, change } = view;
  const tree = useTree(state.expression);
  // The names have no range, so that the choice outlasts a change of the range.
  const queries = new Map((tree.answer ? selectors(tree.answer) : []).map((node) => [node.seriesText + node.shiftText, withRange(node, formatDuration(state.range))]));
  const [first = ""] = queries.keys();
  const chosen = queries.has(state.selector) ? state.selector : first;
  const query = queries.get(chosen);
  const loaded = useInstantQuery<QueryResult>(view, query ? { query, limit: MAX_SERIES } : null);
  const answer = loaded.error ? undefined : loaded.answer;
  const rows = useMemo(() => ((answer?.data.result ?? []) as RangeSeries[]).flatMap(rowsOf), [answer]);
  if (tree.error) return <Failure error={tree.error} again={tree.again} />;
  if (!query) return <p class="quiet">{tree.answer ? "The expression selects no series." : "Loading…"}</p>;
  return (
    <>
      <div class="controls">
        <Choice label="Selector" value={chosen} options={[...queries].map(([name, text]) => [name, <Wrapped text={text} />] as const)} change={(selector) => change({ selector })} />
        {answer && <span class="quiet">{count(rows.length, "stored sample")}</span>}
      </div>
      <QueryStatus of={loaded} />
      <Remarks warnings={answer?.warnings} />
      {answer && (
        <GrowingTable
          label="Raw samples"
          rows={rows}
          name={(_, index) => String(index)}
          reset={query}
          empty="There are no samples in this range."
          columns={[
            { title: "Series", share: 55, cell: (row) => <SeriesName labels={row.metric} /> },
            { title: "Time", order: (row) => row.time, cell: (row) => formatTime(row.time) },
            { title: "After", isNumber: true, order: (row) => row.gap, cell: (row) => (row.gap ? formatDuration(row.gap) : "") },
            { title: "Value", isNumber: true, order: (row) => parseFloat(row.value) || 0, cell: (row) => <span class="value">{row.value}</span> },
          ]}
        />
      )}
    </>
  );
}

/** The samples of a series, the newest first, each with the time since the one before it. */
function rowsOf({ metric, values = [], histograms = [] }: RangeSeries) {
  const all = [...values, ...histograms.map(([time, { count, sum }]) => [time, `${count} with sum ${sum}`] as const)].sort(([a], [b]) => b - a);
  return all.map(([time, value], index) => ({ metric, time, value, gap: Math.round((time - (all[index + 1]?.[0] ?? time)) * 1000) / 1000 }));
}
