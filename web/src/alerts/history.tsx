/** The values of an alerting rule with their limit, and the times when it fired. */

import { useMemo, useState } from "preact/hooks";

import type { AlertingRule, QueryResult, RangeSeries } from "../api/types.ts";
import { useDeclaredUnits } from "../chart/declared-units.ts";
import { Legend } from "../chart/legend.tsx";
import { LineChart } from "../chart/line-chart.tsx";
import { lastRange, type Range, toPlot } from "../chart/plot.ts";
import { Choice, Failure } from "../parts/basics.tsx";
import { useAnswer } from "../state/answer.ts";
import { parseDuration } from "../text/duration.ts";
import { type Node, threshold, toText } from "../text/expression.ts";
import { count } from "../text/number.ts";
import { quote } from "../text/series.ts";
import { unitOf } from "../text/unit.ts";

const POINTS = 300;

export function AlertHistory({ rule }: { rule: AlertingRule }) {
  const [length, setLength] = useState("6h");
  const [now] = useState(() => Math.floor(Date.now() / 1000));
  const [chosen, choose] = useState<ReadonlySet<string>>(new Set());
  const range = useMemo((): Range => {
    const seconds = parseDuration(length) ?? 21600;
    return lastRange(seconds, Math.max(1, Math.round(seconds / POINTS)), now);
  }, [length, now]);
  const tree = useAnswer<Node>("parse_query", { query: rule.query }).answer?.data;
  const limit = tree && threshold(tree);
  const declared = useDeclaredUnits(tree);
  const unit = tree ? unitOf(limit?.lhs ?? tree, declared) : null;
  const values = useAnswer<QueryResult>(tree ? "query_range" : null, { query: limit ? toText(limit.lhs) : rule.query, ...range, unlisted: true });
  const bounds = useAnswer<QueryResult>(limit ? "query_range" : null, { query: limit ? toText(limit.rhs) : "", ...range, unlisted: true });
  const firing = useAnswer<QueryResult>("query_range", { query: `count(ALERTS{alertname=${quote(rule.name)}, alertstate="firing"})`, ...range, unlisted: true });

  const plot = useMemo(() => {
    const lines = toPlot((values.answer?.data.result ?? []) as RangeSeries[], range).lines;
    const limits = toPlot((bounds.answer?.data.result ?? []) as RangeSeries[], range, true).lines;
    return { times: toPlot([], range).times, lines: [...lines, ...limits.map((line) => (line.name === "{}" ? { ...line, name: "limit", labels: { __name__: "limit" }, colour: "#888" } : line))] };
  }, [values.answer, bounds.answer, range]);
  const periods = useMemo(() => periodsOf((firing.answer?.data.result ?? []) as RangeSeries[], range.step), [firing.answer, range]);
  return (
    <div>
      <div class="controls">
        <Choice label="Range" value={length} options={[["1h", "1h"], ["6h", "6h"], ["1d", "1d"], ["1w", "1w"], ["4w", "4w"]]} change={setLength} />
        <span class="quiet">Fired {count(periods.length, "time")} (coloured)</span>
      </div>
      <Failure error={values.error ?? bounds.error ?? firing.error} />
      <LineChart label={`History of ${rule.name}`} plot={plot} unit={unit} periods={periods} chosen={chosen} height={220} />
      <Legend lines={plot.lines} unit={unit} chosen={chosen} choose={choose} />
    </div>
  );
}

/** The times without a break between two points. */
export function periodsOf(result: RangeSeries[], step: number): [number, number][] {
  const periods: [number, number][] = [];
  for (const [time] of result[0]?.values ?? []) {
    const last = periods.at(-1);
    if (last && time - last[1] < step * 1.5) last[1] = time;
    else periods.push([time, time + step / 2]);
  }
  return periods;
}
