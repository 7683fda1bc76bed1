/** Results of range queries in the form that charts draw: columns of values with common times. */

import type { Labels, RangeSeries } from "../api/types.ts";
import { selector } from "../text/series.ts";

export interface Line {
  labels: Labels;
  name: string;
  /** `null` where there is no sample, or none that can be drawn. */
  values: (number | null)[];
  colour: string;
  isDashed: boolean;
  /** Whether other lines are compared with this one, which is no part of their sum. */
  isLimit?: boolean;
}

export interface Plot {
  times: number[];
  lines: Line[];
}

export interface Range {
  start: number;
  end: number;
  step: number;
}

/** Colours that differ in hue and lightness, readable on both themes. */
const COLOURS = ["#c8552b", "#2f7fd1", "#2c9a58", "#a24ac0", "#b98900", "#d13f78", "#0f9a9a", "#7a6ad8", "#7c8a1f", "#a8694a", "#5484a5", "#d0663f"];

export function colour(index: number): string {
  // After the fixed colours, hues in steps of the golden angle.
  return COLOURS[index] ?? `hsl(${Math.round((index * 137.508) % 360)} 62% 50%)`;
}

/** The steps of the last `seconds`. The end is one of them, so that the newest samples are there. */
export function lastRange(seconds: number, step: number, end: number): Range {
  return { start: end - Math.floor(seconds / step) * step, end, step };
}

/** The times at which a range query is evaluated. */
export function timesOf({ start, end, step }: Range): number[] {
  const count = Math.floor((end - start) / step + 1e-6) + 1;
  return Array.from({ length: count }, (_, index) => start + index * step);
}

export function toPlot(result: RangeSeries[], range: Range, isDashed = false): Plot {
  const times = timesOf(range);
  const lines = result.map(({ metric, column, values = [], histograms = [] }, index) => {
    const row: (number | null)[] = column ?? new Array(times.length).fill(null);
    const put = (time: number, value: number) => {
      const at = Math.round((time - range.start) / range.step);
      if (at >= 0 && at < row.length) row[at] = Number.isFinite(value) ? value : null;
    };
    for (const [time, value] of values) put(time, Number(value));
    // A line has one value at a time: that of a histogram is its number of observations.
    for (const [time, histogram] of histograms) put(time, Number(histogram.count));
    return { labels: metric, name: selector(metric), values: row, colour: colour(index), isDashed };
  });
  return { times, lines };
}

/** The lines with the chosen names; all lines if none of them is chosen, so that a chart is never empty for a choice that it no longer offers. */
export function chosenLines(lines: Line[], chosen: ReadonlySet<string> | undefined): Line[] {
  const found = lines.filter((line) => chosen?.has(line.name));
  return found.length > 0 ? found : lines;
}

/** Sums of each line and those before it, for a stacked chart. Gaps count as 0. Dashed lines have their own stack, and limits are in none. */
export function stack(lines: Line[]): (number | null)[][] {
  const solid: number[] = [];
  const dashed: number[] = [];
  return lines.map(({ values, isDashed, isLimit }) => {
    if (isLimit) return values;
    const sums = isDashed ? dashed : solid;
    return values.map((value, index) => {
      sums[index] = (sums[index] ?? 0) + (value ?? 0);
      return value === null ? null : (sums[index] ?? null);
    });
  });
}

/** The samples between two gaps, which a line alone would not show. */
export function isolated(values: readonly (number | null | undefined)[]): number[] {
  const found: number[] = [];
  values.forEach((value, index) => {
    if (value != null && values[index - 1] == null && values[index + 1] == null) found.push(index);
  });
  return found;
}
