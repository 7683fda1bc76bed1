/** What the nodes of an expression do, in words. */

import { formatDuration } from "./duration.ts";
import { type Aggregation, type Binary, type Matcher, type Node, type Shifted, vectorMatching } from "./expression.ts";
import { quote } from "./series.ts";
import { formatTime } from "./time.ts";

const MATCHES: Record<Matcher["type"], string> = {
  "=": "is",
  "!=": "is not",
  "=~": "matches",
  "!~": "does not match",
};

const AGGREGATIONS: Record<string, string> = {
  sum: "The sum",
  avg: "The average",
  min: "The smallest value",
  max: "The largest value",
  count: "The number of series",
  group: "The value 1",
  stddev: "The standard deviation",
  stdvar: "The variance",
  topk: "The series with the largest values",
  bottomk: "The series with the smallest values",
  quantile: "The quantile",
  count_values: "The number of series with each value",
  limitk: "Some series",
  limit_ratio: "A share of the series",
};

/** The functions of PromQL by name. */
export const FUNCTIONS: Record<string, string> = {
  abs: "The value without its sign.",
  absent: "1 if there is no series, nothing otherwise.",
  absent_over_time: "1 if no series has a sample in the range, nothing otherwise.",
  avg_over_time: "The average of all samples in the range.",
  ceil: "Rounds up.",
  changes: "How often the value changed in the range.",
  clamp: "Limits values to a minimum and a maximum.",
  clamp_max: "Limits values to a maximum.",
  clamp_min: "Limits values to a minimum.",
  count_over_time: "The number of samples in the range.",
  delta: "The difference between the end and the start of the range, for gauges.",
  deriv: "The slope per second of a line through the samples, for gauges.",
  double_exponential_smoothing: "A smoothed value that follows the trend.",
  floor: "Rounds down.",
  histogram_avg: "The average of the observed values.",
  histogram_count: "The number of observed values.",
  histogram_fraction: "The share of observed values between two bounds.",
  histogram_quantile: "An estimate of a quantile from the buckets of a histogram.",
  histogram_sum: "The sum of the observed values.",
  idelta: "The difference between the last two samples.",
  increase: "How much the counter increased in the range, resets included.",
  irate: "The increase per second between the last two samples.",
  label_join: "Joins the values of labels into another label.",
  label_replace: "Sets a label from a part of another one.",
  last_over_time: "The last sample in the range.",
  max_over_time: "The largest sample in the range.",
  min_over_time: "The smallest sample in the range.",
  predict_linear: "The value in some seconds if the trend continues.",
  present_over_time: "1 for each series with a sample in the range.",
  quantile_over_time: "A quantile of the samples in the range.",
  rate: "The increase per second, averaged over the range, resets included. Only for counters.",
  resets: "How often the counter was reset in the range.",
  round: "Rounds to the nearest multiple.",
  scalar: "The value of the only series as a number.",
  sgn: "1 for positive values, -1 for negative ones.",
  sort: "Sorts by value, the smallest first.",
  sort_desc: "Sorts by value, the largest first.",
  sum_over_time: "The sum of all samples in the range.",
  time: "The time of the evaluation, in seconds since 1970.",
  timestamp: "The time of each sample, in seconds since 1970.",
  vector: "A number as a series without labels.",
};

export function describe(node: Node): string {
  switch (node.type) {
    case "vectorSelector":
      return `${node.smoothed ? "The interpolated value" : "The newest sample"} of each series${where(node.name, node.matchers)}.${when(node)}`;
    case "matrixSelector":
      return `All samples of the last ${node.rangeText} of each series${where(node.name, node.matchers)}.${when(node)}`;
    case "subquery":
      return `The results of the expression over ${node.rangeText}, one for each step.${when(node)}`;
    case "aggregation":
      return describeAggregation(node);
    case "binaryExpr":
      return describeBinary(node);
    case "call":
      return FUNCTIONS[node.func.name] ?? "";
    case "unaryExpr":
      return node.op === "-" ? "Changes the sign." : "";
    default:
      return "";
  }
}

function where(name: string, matchers: Matcher[]): string {
  const others = matchers.filter((matcher) => !(name && matcher.name === "__name__"));
  const conditions = others.map(({ name: label, type, value }) =>
    value === "" && type === "=" ? `${label} is missing` : value === "" && type === "!=" ? `${label} exists` : `${label} ${MATCHES[type]} ${quote(value)}`,
  );
  return `${name && ` of ${name}`}${conditions.length ? ` where ${conditions.join(" and ")}` : ""}`;
}

/** A sentence about `@` and `offset`, after a space; empty if there is neither. */
function when({ offset, offsetExpr, offsetText, timestamp, startOrEnd }: Shifted): string {
  const fixed = startOrEnd ? `the ${startOrEnd} of the query` : timestamp === null ? "" : formatTime(timestamp / 1000);
  const distance = offset < 0 ? `${formatDuration(-offset / 1000)} after` : offset > 0 || offsetExpr ? `${offsetText} before` : "";
  return fixed || distance ? ` This is read ${distance || "at"} ${fixed || "the time of the evaluation"}.` : "";
}

function describeAggregation({ op, grouping, without }: Aggregation): string {
  const what = AGGREGATIONS[op] ?? op;
  if (without) return `${what} for each combination of labels, ${grouping.join(", ") || "none"} left out.`;
  return grouping.length ? `${what} for each ${grouping.join(" and ")}.` : `${what} over all series.`;
}

const SET_OPERATORS: Record<string, string> = {
  and: "Series of the left side that have a counterpart on the right.",
  or: "Series of the left side, and those of the right without a counterpart.",
  unless: "Series of the left side without a counterpart on the right.",
};

const GROUPS: Record<string, string> = {
  "many-to-one": "Several series on the left may match one on the right.",
  "one-to-many": "Several series on the right may match one on the left.",
};

function describeBinary(node: Binary): string {
  const isComparison = ["==", "!=", ">", "<", ">=", "<="].includes(node.op);
  const comparison = node.bool ? "1 where the comparison is true, 0 otherwise." : "Keeps series for which the comparison is true.";
  const action = isComparison ? comparison : (SET_OPERATORS[node.op] ?? "");
  const matching = vectorMatching(node);
  if (!matching) return action;
  const labels = matching.labels.join(", ");
  const pairs = matching.on
    ? labels
      ? `Series match if they have the same ${labels}.`
      : "No label is compared, so all series match."
    : labels
      ? `Series match if all labels but ${labels} are equal.`
      : "Series match if all labels are equal.";
  return [action, pairs, GROUPS[matching.card]].filter(Boolean).join(" ");
}
