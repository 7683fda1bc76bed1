/** Histograms over time as rows of buckets. */

import type { RangeSeries } from "../api/types.ts";
import { type Range, timesOf } from "./plot.ts";

export interface Buckets {
  times: number[];
  /** The bounds of each row, the smallest first. */
  rows: { from: number; to: number; counts: number[] }[];
}

/** Rows from native histograms, or from series with the label `le`. `null`: there are neither. */
export function toBuckets(result: RangeSeries[], range: Range): Buckets | null {
  const times = timesOf(range);
  const rows = new Map<string, { from: number; to: number; counts: number[] }>();
  const add = (from: number, to: number, time: number, count: number) => {
    const key = `${from} ${to}`;
    const row = rows.get(key) ?? { from, to, counts: new Array(times.length).fill(0) };
    rows.set(key, row);
    const at = Math.round((time - range.start) / range.step);
    if (at in row.counts && Number.isFinite(count)) row.counts[at] = (row.counts[at] ?? 0) + count;
  };
  for (const { histograms = [] } of result) {
    for (const [time, { buckets = [] }] of histograms) {
      for (const [, from, to, count] of buckets) add(Number(from), Number(to), time, Number(count));
    }
  }
  for (const [bound, below] of cumulative(result)) {
    const counts = new Map(below.counts);
    for (const [time, count] of bound.counts) add(below.le, bound.le, time, Math.max(0, count - (counts.get(time) ?? 0)));
  }
  if (rows.size === 0) return null;
  const sorted = [...rows.values()].sort((a, b) => a.to - b.to || a.from - b.from);
  return { times, rows: sorted };
}

interface Bound {
  le: number;
  counts: [number, number][];
}

/** Each bound with the next lower one. Series with the same bound are added up. */
function cumulative(result: RangeSeries[]): [Bound, Bound][] {
  const bounds = new Map<number, Map<number, number>>();
  for (const { metric, values = [] } of result) {
    const le = metric.le === undefined ? NaN : metric.le === "+Inf" ? Infinity : Number(metric.le);
    if (Number.isNaN(le)) continue;
    const counts = bounds.get(le) ?? new Map<number, number>();
    bounds.set(le, counts);
    for (const [time, value] of values) counts.set(time, (counts.get(time) ?? 0) + Number(value));
  }
  const sorted = [...bounds].map(([le, counts]) => ({ le, counts: [...counts] })).sort((a, b) => a.le - b.le);
  const lowest: Bound = { le: (sorted[0]?.le ?? 0) > 0 ? 0 : -Infinity, counts: [] };
  return sorted.map((bound, index) => [bound, sorted[index - 1] ?? lowest]);
}
