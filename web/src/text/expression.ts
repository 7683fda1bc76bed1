/** The syntax tree of `/parse_query?texts=true`. */

import { quote } from "./series.ts";

export interface Matcher {
  name: string;
  type: "=" | "!=" | "=~" | "!~";
  value: string;
}

interface Printed {
  /** The node with its descendants, as the server prints it. */
  text: string;
}

export interface Shifted extends Printed {
  offset: number;
  offsetExpr: object | null;
  offsetText: string;
  timestamp: number | null;
  startOrEnd: "start" | "end" | null;
}

export interface VectorSelector extends Shifted {
  type: "vectorSelector";
  name: string;
  matchers: Matcher[];
  /** The name and the matchers. */
  seriesText: string;
  /** The modifiers `@` and `offset`, each after a space. */
  shiftText: string;
  /** The selector's first byte in the expression. */
  position: number;
  anchored: boolean;
  smoothed: boolean;
}

export interface MatrixSelector extends Omit<VectorSelector, "type"> {
  type: "matrixSelector";
  /** In milliseconds; 0 if the range is computed. */
  range: number;
  rangeText: string;
}

export interface Subquery extends Shifted {
  type: "subquery";
  expr: Node;
  /** In milliseconds; 0 if the range is computed. */
  range: number;
  rangeText: string;
}

export interface Aggregation extends Printed {
  type: "aggregation";
  op: string;
  expr: Node;
  param: Node | null;
  grouping: string[];
  without: boolean;
}

export interface Matching {
  card: "one-to-one" | "many-to-one" | "one-to-many" | "many-to-many";
  labels: string[];
  on: boolean;
  include: string[];
  fillValues: { lhs: number | null; rhs: number | null };
}

export interface Binary extends Printed {
  type: "binaryExpr";
  op: string;
  lhs: Node;
  rhs: Node;
  bool: boolean;
  matching: Matching | null;
}

export interface Call extends Printed {
  type: "call";
  func: { name: string; returnType: string };
  args: Node[];
}

export type Node =
  | VectorSelector
  | MatrixSelector
  | Subquery
  | Aggregation
  | Binary
  | Call
  | { type: "numberLiteral"; text: string; val: string }
  | { type: "stringLiteral"; text: string; val: string }
  | { type: "parenExpr"; text: string; expr: Node }
  | { type: "unaryExpr"; text: string; op: string; expr: Node };

/** The operands and arguments of a node. */
export function children(node: Node): Node[] {
  switch (node.type) {
    case "aggregation":
      return node.param ? [node.param, node.expr] : [node.expr];
    case "binaryExpr":
      return [node.lhs, node.rhs];
    case "call":
      return node.args;
    case "parenExpr":
    case "unaryExpr":
    case "subquery":
      return [node.expr];
    default:
      return [];
  }
}

/** All selectors of an expression. */
export function selectors(node: Node): (VectorSelector | MatrixSelector)[] {
  if (node.type === "vectorSelector" || node.type === "matrixSelector") return [node];
  return children(node).flatMap(selectors);
}

const COMPARISONS = ["==", "!=", ">", "<", ">=", "<="];

/** The sides of the comparison that filters the result, as in most alerts: `rate(errors[5m]) > 3`. `lhs` has the values, also in `3 < x`. */
export function threshold(node: Node): Pick<Binary, "lhs" | "rhs"> | null {
  if (node.type === "parenExpr") return threshold(node.expr);
  if (node.type !== "binaryExpr" || !COMPARISONS.includes(node.op) || node.bool) return null;
  return isScalar(node.lhs) ? { lhs: node.rhs, rhs: node.lhs } : node;
}

/** How an operator matches series; `null` unless both of its sides are series. */
export function vectorMatching(node: Node): Matching | null {
  return node.type === "binaryExpr" && !isScalar(node.lhs) && !isScalar(node.rhs) ? node.matching : null;
}

/** Whether the value is a number or a string, and not a set of series. */
export function isScalar(node: Node): boolean {
  switch (node.type) {
    case "numberLiteral":
    case "stringLiteral":
      return true;
    case "parenExpr":
    case "unaryExpr":
      return isScalar(node.expr);
    case "binaryExpr":
      return isScalar(node.lhs) && isScalar(node.rhs);
    case "call":
      return node.func.returnType === "scalar";
    default:
      return false;
  }
}

/** A query for the number of series of a node. */
export function countQuery(node: Node): string {
  // `last_over_time` refuses ranges that are anchored or smoothed.
  if (node.type === "matrixSelector") return `count(last_over_time(${withRange(node, node.rangeText)}))`;
  return node.type === "subquery" ? `count(last_over_time(${node.text}))` : `count(${node.text})`;
}

/** A selector for the stored samples of the same series in a range. */
export function withRange(node: VectorSelector | MatrixSelector, range: string): string {
  return `${node.seriesText}[${range}]${node.shiftText}`;
}

/** The index in a text of a position of the server, which counts the bytes of UTF-8. */
export function indexOfByte(text: string, byte: number): number {
  return new TextDecoder().decode(new TextEncoder().encode(text).subarray(0, byte)).length;
}

/** Replaces the name of a metric in all selectors of an expression, and leaves the rest as it was typed. */
export function renamed(expression: string, tree: Node, from: string, to: string): string {
  const starts = selectors(tree).flatMap((node) => (node.name === from ? [indexOfByte(expression, node.position)] : []));
  return starts.reduceRight((text, start) => text.slice(0, start) + withName(to, text.slice(start + from.length)), expression);
}

/** Puts a name before the rest of an expression. A name that needs quotes stands among the matchers. */
function withName(name: string, rest: string): string {
  if (/^[\p{L}_:][\p{L}\d_:.]*$/u.test(name)) return name + rest;
  const [brace] = /^\s*\{/.exec(rest) ?? [];
  return brace ? `{${quote(name)}, ${rest.slice(brace.length)}` : `{${quote(name)}}${rest}`;
}
