/** The stored samples behind an expression, which the steps of a graph may skip. */

import { useMemo, useState } from "preact/hooks";

import type { QueryResult, RangeSeries } from "../api/types.ts";
import { Choice, Failure, Loading, Remarks, SeriesName, Wrapped } from "../parts/basics.tsx";
import { GrowingTable } from "../parts/growing.tsx";
import { useAnswer } from "../state/answer.ts";
import { formatDuration } from "../text/duration.ts";
import { type Node, selectors, toText } from "../text/expression.ts";
import { count } from "../text/number.ts";
import { formatTime } from "../text/time.ts";

/** With more series, the server adds a warning. */
const MAX_SERIES = 100;

export function RawSamples({ expression, time, range }: { expression: string; time: number; range: number }) {
  const tree = useAnswer<Node>("parse_query", { query: expression });
  const queries = (tree.answer ? selectors(tree.answer.data) : []).map((node) =>
    toText({ ...node, type: "matrixSelector", range: range * 1000, rangeExpr: null, anchored: false, smoothed: false }),
  );
  const [chosen, choose] = useState("");
  const query = queries.includes(chosen) ? chosen : queries[0];
  const { answer, error, cancel, isLoading } = useAnswer<QueryResult>(query ? "query" : null, { query, time, limit: MAX_SERIES });
  const rows = useMemo(() => ((answer?.data.result ?? []) as RangeSeries[]).flatMap(rowsOf), [answer]);
  if (tree.error) return <Failure error={tree.error} again={tree.again} />;
  if (!query) return <p class="quiet">{tree.answer ? "The expression selects no series." : "Loading…"}</p>;
  return (
    <>
      <div class="controls">
        <Choice label="Selector" value={query} options={[...new Set(queries)].map((each) => [each, <Wrapped text={each} />] as const)} change={choose} />
        {answer && <span class="quiet">{count(rows.length, "stored sample")}</span>}
      </div>
      {isLoading && <Loading cancel={cancel} />}
      <Failure error={error} />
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
