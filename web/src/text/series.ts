/** Series as text. */

import type { Labels } from "../api/types.ts";

const PLAIN_METRIC = /^[a-zA-Z_:][a-zA-Z0-9_:]*$/;
const PLAIN_LABEL = /^[a-zA-Z_][a-zA-Z0-9_]*$/;

/** A string literal of PromQL. */
export function quote(text: string): string {
  return `"${text.replace(/[\\"]/g, "\\$&").replace(/\n/g, "\\n").replace(/\r/g, "\\r").replace(/\t/g, "\\t")}"`;
}

/** A regular expression that matches exactly these names. It has no control characters, which a terminal would act on. */
export function anyOf(names: readonly string[]): string {
  const literal = (name: string) => name.replace(/[\\.+*?()|[\]{}^$]/g, "\\$&").replace(/[\p{C}\p{Zl}\p{Zp}]/gu, (sign) => `\\x{${sign.codePointAt(0)!.toString(16)}}`);
  return names.map(literal).join("|");
}

/** A regular expression for the names that contain the words of a text, in any case: `http.ser` finds `http.server.active`. */
export function containing(text: string): string {
  const words = text.match(/[\p{L}\d_:]+/gu) ?? [];
  return `(?i).*${words.map((word) => `${word}.*`).join("")}`;
}

export function labelName(name: string): string {
  return PLAIN_LABEL.test(name) ? name : quote(name);
}

/** The parts of a selector: its metric name, if that needs no quotes, and its matchers. */
export function selectorParts(labels: Labels): { name: string; matchers: string[] } {
  const { __name__: metric, ...others } = labels;
  const matchers = Object.entries(others).map(([name, value]) => `${labelName(name)}=${quote(value)}`);
  if (metric === undefined || PLAIN_METRIC.test(metric)) return { name: metric ?? "", matchers };
  return { name: "", matchers: [quote(metric), ...matchers] };
}

/** A selector that matches the series: `up{job="a"}`. */
export function selector(labels: Labels): string {
  const { name, matchers } = selectorParts(labels);
  return matchers.length || !name ? `${name}{${matchers.join(", ")}}` : name;
}

/** Adds a matcher to the text of a selector, which may be empty or only a metric name. */
export function withMatcher(text: string, matcher: string): string {
  const trimmed = text.trim();
  if (!trimmed.endsWith("}")) return `${trimmed}{${matcher}}`;
  const open = trimmed.slice(0, -1).trimEnd();
  return `${open}${open.endsWith("{") ? "" : open.endsWith(",") ? " " : ", "}${matcher}}`;
}

/** The names of all labels that some of the series have. */
export function labelNames(rows: { metric: Labels }[]): string[] {
  return [...new Set(rows.flatMap((row) => Object.keys(row.metric)))].sort();
}
