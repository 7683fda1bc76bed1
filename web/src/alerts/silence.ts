/** Silences as Alertmanager's API has them. */

import { labelName, quote } from "../text/series.ts";

export interface SilenceMatcher {
  name: string;
  value: string;
  isRegex: boolean;
  /** False for `!=` and `!~`. */
  isEqual: boolean;
}

export interface Silence {
  id: string;
  matchers: SilenceMatcher[];
  startsAt: string;
  endsAt: string;
  createdBy: string;
  comment: string;
  status: { state: "active" | "pending" | "expired" };
}

export function operator({ isRegex, isEqual }: SilenceMatcher): string {
  return `${isEqual ? "=" : "!"}${isRegex ? "~" : isEqual ? "" : "="}`;
}

/** Matchers as in PromQL, without braces. */
export function matchersText(matchers: SilenceMatcher[]): string {
  return matchers.map((each) => `${labelName(each.name)}${operator(each)}${quote(each.value)}`).join(", ");
}

export function fromOperator(text: string): Pick<SilenceMatcher, "isRegex" | "isEqual"> {
  return { isRegex: text.endsWith("~"), isEqual: text.startsWith("=") };
}

/** What is plainly wrong with matchers, in words; empty if nothing is. The server checks patterns, because their syntax is not JavaScript's. */
export function fault(matchers: SilenceMatcher[]): string {
  if (matchers.length === 0) return "A silence needs a matcher.";
  if (matchers.some((matcher) => !matcher.name)) return "A matcher has no label.";
  const names = matchers.filter((matcher) => matcher.isEqual && !matcher.isRegex).map((matcher) => matcher.name);
  const repeated = names.find((name, index) => names.indexOf(name) !== index);
  return repeated ? `No alert has two values of ${repeated}. Use one matcher with a regular expression.` : "";
}
