/** The values of an alerting rule with their limit, and the times when it fired. */

import { useMemo, useState } from "preact/hooks";

import type { AlertingRule, InstantSeries, Labels, QueryResult, RangeSeries } from "../api/types.ts";
import { useDeclaredUnits } from "../chart/declared-units.ts";
import { Legend } from "../chart/legend.tsx";
import { LineChart } from "../chart/line-chart.tsx";
import { lastRange, type Range, toPlot } from "../chart/plot.ts";
import { Choice, Failure } from "../parts/basics.tsx";
import { useTree } from "../query/tree.ts";
import { useAnswer } from "../state/answer.ts";
import { parseDuration } from "../text/duration.ts";
import { threshold } from "../text/expression.ts";
import { count } from "../text/number.ts";
import { unitOf } from "../text/unit.ts";
import { endOfMinute, firingSelector, timesFired } from "./firing.ts";

const POINTS = 300;

/** Only the alerts of the rule that have `labels` count as times when it fired. */
export function AlertHistory({ rule, labels }: { rule: AlertingRule; labels: Labels }) {
  const [length, setLength] = useState("6h");
  const [now] = useState(() => Math.floor(Date.now() / 1000));
  const [chosen, choose] = useState<ReadonlySet<string>>(new Set());
  const range = useMemo((): Range => {
    const seconds = parseDuration(length) ?? 21600;
    return lastRange(seconds, Math.max(1, Math.round(seconds / POINTS)), now);
  }, [length, now]);
  const { answer: tree, error: treeError } = useTree(rule.query);
  const limit = tree && threshold(tree);
  const declared = useDeclaredUnits(tree);
  const unit = tree ? unitOf(limit?.lhs ?? tree, declared) : null;
  const values = useAnswer<QueryResult>(tree ? "query_range" : null, { query: limit ? limit.lhs.text : rule.query, ...range, unlisted: true });
  const bounds = useAnswer<QueryResult>(limit ? "query_range" : null, { query: limit ? limit.rhs.text : "", ...range, unlisted: true });
  // Rules may share a name and differ in their labels. A label with a template has another value in each alert.
  const fixedLabels = Object.fromEntries(Object.entries(rule.labels).filter(([, value]) => !value.includes("{{")));
  const alerts = firingSelector({ ...fixedLabels, ...labels, alertname: rule.name });
  // An alert can begin and end between two steps.
  const firing = useAnswer<QueryResult>("query_range", { query: `count(last_over_time(${alerts}[${range.step}s]) or ${alerts})`, ...range, unlisted: true });
  const fired = useAnswer<{ result: InstantSeries[] }>("query", { query: timesFired(alerts, length), time: endOfMinute(now), unlisted: true });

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
        {fired.answer && <span class="quiet">Fired {count(Number(fired.answer.data.result[0]?.value?.[1] ?? 0), "time")} (coloured)</span>}
      </div>
      <Failure error={treeError ?? values.error ?? bounds.error ?? firing.error ?? fired.error} />
      <LineChart label={`History of ${rule.name}`} plot={plot} unit={unit} periods={periods} chosen={chosen} height={220} />
      <Legend lines={plot.lines} unit={unit} chosen={chosen} choose={choose} />
    </div>
  );
}

/** The times without a break between two points. Each point stands for the step that ends with it. */
export function periodsOf(result: RangeSeries[], step: number): [number, number][] {
  const periods: [number, number][] = [];
  for (const [time] of result[0]?.values ?? []) {
    const last = periods.at(-1);
    if (last && time - last[1] < step * 1.5) last[1] = time;
    else periods.push([time - step, time]);
  }
  return periods;
}
