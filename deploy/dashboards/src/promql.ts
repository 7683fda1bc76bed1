/** Builds the text of PromQL expressions. `by` and `matchers` are comma-separated lists, as in PromQL. */

export type Selector = (metric: string, matchers?: string) => string;

/** Makes selectors that all have these matchers. */
export function selector(...common: string[]): Selector {
  return (metric, matchers) => `${metric}{${[...common, matchers].filter(Boolean).join(", ")}}`;
}

function aggregation(operator: string) {
  return (expr: string, by?: string) => (by ? `${operator} by (${by}) (${expr})` : `${operator}(${expr})`);
}

export const sum = aggregation("sum");
export const avg = aggregation("avg");
export const min = aggregation("min");
export const max = aggregation("max");
export const count = aggregation("count");
export const group = aggregation("group");

export const rate = (series: string) => `rate(${series}[$__rate_interval])`;
export const sumRate = (series: string, by?: string) => sum(rate(series), by);
export const lastHour = (series: string) => `increase(${series}[1h])`;
export const ratio = (part: string, whole: string) => `(${part}) / (${whole})`;

/**
 * The ten series with the highest peaks in a window at the end of the time range.
 * A plain `topk` chooses anew at each step, so a graph gets any number of lines, with gaps.
 */
export function largest(expr: string, window: string): string {
  return `(${expr}) and topk(10, max_over_time((${expr})[${window}:$__interval] @ end()))`;
}

/** Gives the series that lack a label this value for it. */
export const withDefault = (expr: string, label: string, value: string) =>
  `label_replace(${expr}, "${label}", "${value}", "${label}", "")`;

/** The series of all expressions, each with its key as the value of a new label. */
export function union(label: string, exprs: Record<string, string>): string {
  return Object.entries(exprs)
    .map(([value, expr]) => withDefault(expr, label, value))
    .join(" or ");
}

/** Adds a 0 for each series of `present` that `expr` lacks. Unlike `or vector(0)`, missing data do not look healthy. */
export const orZero = (expr: string, present: string) => `(${expr} or 0 * ${present})`;

/** How often something was counted in the last hour. */
export const events = (series: string, by?: string) => `round(${sum(lastHour(series), by)})`;

/** The number of series with the value 0. */
export const zeros = (expr: string, by?: string) => sum(`${expr} == bool 0`, by);

export function quantile(rank: number, buckets: string, by?: string): string {
  return `histogram_quantile(${rank}, ${sumRate(buckets, by ? `le, ${by}` : "le")})`;
}

/** The share of a counter's increase that has these matchers. Series for errors often appear only with the first error. */
export function share(select: Selector, metric: string, matchers: string): string {
  const all = sumRate(select(metric));
  return `${orZero(sumRate(select(metric, matchers)), all)} / ${all}`;
}

export function hitRatio(hits: string, misses: string): string {
  return `${sumRate(hits)} / (${sumRate(hits)} + ${sumRate(misses)})`;
}
