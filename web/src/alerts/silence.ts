/** Silences as Alertmanager's API has them. */

import type { Alert, Labels } from "../api/types.ts";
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

/** Whether a silence with these matchers mutes an alert. As in Alertmanager, a missing label is an empty one. */
export function mutes(matchers: SilenceMatcher[], labels: Labels): boolean {
  return matchers.every(({ name, value, isRegex, isEqual }) => {
    const actual = labels[name] ?? "";
    return (isRegex ? new RegExp(`^(?:${value})$`, "s").test(actual) : actual === value) === isEqual;
  });
}

/** What is wrong with matchers, in words; empty if nothing is. */
export function fault(matchers: SilenceMatcher[]): string {
  if (matchers.length === 0) return "A silence needs a matcher.";
  for (const { name, value, isRegex } of matchers) {
    if (!name) return "A matcher has no label.";
    try {
      if (isRegex) new RegExp(value);
    } catch {
      return `The pattern for ${name} is no regular expression.`;
    }
  }
  const names = matchers.filter((matcher) => matcher.isEqual && !matcher.isRegex).map((matcher) => matcher.name);
  const repeated = names.find((name, index) => names.indexOf(name) !== index);
  if (repeated) return `No alert has two values of ${repeated}. Use one matcher with a regular expression.`;
  if (mutes(matchers, {})) return "These matchers would mute every alert.";
  return "";
}

export function muted(matchers: SilenceMatcher[], alerts: Alert[]): Alert[] {
  return fault(matchers) ? [] : alerts.filter((alert) => mutes(matchers, alert.labels));
}
