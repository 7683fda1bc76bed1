/** The unit of an expression's values, as far as the names or the metadata of its metrics give it. */

import { type Binary, type Call, isScalar, type Node, selectors } from "./expression.ts";

export interface Unit {
  /** `time` is seconds that may be a point in time, which only the values tell. `count` is a number of events. */
  base: "bytes" | "seconds" | "time" | "ratio" | "count";
  isPerSecond?: boolean;
}

/** The units in the metadata of metrics, by name. */
export type Declared = Record<string, string | undefined>;

/** Units as OpenMetrics and OpenTelemetry write them. */
const DECLARED: Record<string, string> = { bytes: "bytes", By: "bytes", seconds: "seconds", s: "seconds", ratio: "ratio" };

/** The name under which a metric may have metadata. */
export function familyOf(name: string): string {
  return name.replace(/_(total|sum|count|bucket)$/, "");
}

export function unitOfMetric(name: string, declared: Declared = {}): Unit | null {
  const [, metric, operations] = /^[^:]*:([^:]+):([^:]+)$/.exec(name) ?? [];
  if (metric && operations) return unitOfRecorded(metric, operations);
  if (/_(count|bucket)$/.test(name)) return { base: "count" };
  if (/_bytes_per_second$/.test(name)) return { base: "bytes", isPerSecond: true };
  if (/_(timestamp|created|expiry)$/.test(name)) return { base: "time" };
  const family = familyOf(name);
  const word = /[_.](bytes|seconds|ratio)$/.exec(family)?.[1] ?? DECLARED[declared[name] ?? declared[family] ?? ""];
  if (word === "seconds") return { base: family === name ? "time" : "seconds" };
  if (word === "bytes" || word === "ratio") return { base: word };
  return name.endsWith("_total") ? { base: "count" } : null;
}

/** Recording rules are named `level:metric:operations`. */
function unitOfRecorded(metric: string, operations: string): Unit | null {
  if (/(^|_)ratio/.test(operations)) return { base: "ratio" };
  if (/^((sum|avg|min|max)_)?i?rate\w*$/.test(operations)) return perSecond(unitOfMetric(metric));
  return /^(sum|avg|min|max)$/.test(operations) ? unitOfMetric(metric) : null;
}

export function perSecond(unit: Unit | null): Unit | null {
  return unit && !unit.isPerSecond ? { base: unit.base === "time" ? "seconds" : unit.base, isPerSecond: true } : null;
}

export function unitOf(node: Node, declared: Declared = {}): Unit | null {
  switch (node.type) {
    case "vectorSelector":
    case "matrixSelector":
      return unitOfMetric(node.name, declared);
    case "parenExpr":
    case "unaryExpr":
    case "subquery":
      return unitOf(node.expr, declared);
    case "aggregation":
      if (node.op === "count") return { base: "count" };
      return ["group", "count_values", "stdvar"].includes(node.op) ? null : unitOf(node.expr, declared);
    case "call":
      return unitOfCall(node, declared);
    case "binaryExpr":
      return unitOfBinary(node, declared);
    default:
      return null;
  }
}

/** The unit of what the histograms of an expression have observed. */
export function observedUnit(node: Node, declared: Declared = {}): Unit | null {
  const [first] = selectors(node);
  const unit = first && unitOfMetric(`${familyOf(first.name)}_sum`, declared);
  return unit ?? null;
}

/** Functions whose result has the unit of their first argument. */
const SAME_UNIT =
  /^(abs|ceil|floor|round|clamp.*|sort.*|label_.*|scalar|vector|info|increase|i?delta|predict_linear|double_exponential_smoothing|histogram_sum|(avg|min|max|sum|first|last|mad|stddev)_over_time)$/;

function unitOfCall({ func: { name }, args }: Call, declared: Declared): Unit | null {
  const [first, last] = [args[0], args.at(-1)];
  if (name === "time" || name === "timestamp") return { base: "time" };
  if (name === "histogram_fraction") return { base: "ratio" };
  if (!first || !last) return null;
  if (["histogram_quantile", "histogram_avg", "histogram_stddev"].includes(name)) return observedUnit(last, declared);
  if (name === "histogram_count") return { base: "count", isPerSecond: unitOf(first, declared)?.isPerSecond };
  if (name === "quantile_over_time") return unitOf(last, declared);
  if (["rate", "irate", "deriv"].includes(name)) return perSecond(unitOf(first, declared));
  return SAME_UNIT.test(name) ? unitOf(first, declared) : null;
}

function unitOfBinary({ op, bool, lhs, rhs }: Binary, declared: Declared): Unit | null {
  const [left, right] = [unitOf(lhs, declared), unitOf(rhs, declared)];
  const kind = (unit: Unit) => (unit.base === "time" ? "seconds" : unit.base);
  const haveSameRate = left && right && !left.isPerSecond === !right.isPerSecond;
  const areSame = haveSameRate && kind(left) === kind(right);
  switch (op) {
    case "+":
    case "-":
      return areSame ? left : !right && isScalar(rhs) ? left : !left && isScalar(lhs) ? right : null;
    case "or":
      return areSame ? left : null;
    case "/":
      // A number as a factor or divisor often converts to another unit, so the result has none.
      if (!haveSameRate) return null;
      if (right.base === "count") return left.base === "count" ? null : { base: left.base };
      return areSame ? { base: "ratio" } : null;
    case "*":
      // An info metric adds labels, and is 1.
      return rhs.type === "vectorSelector" && rhs.name.endsWith("_info") ? left : null;
    case "%":
    case "^":
    case "atan2":
    case "bitand":
    case "bitor":
    case "bitxor":
      return null;
    default:
      return bool ? null : isScalar(lhs) ? right : left;
  }
}
