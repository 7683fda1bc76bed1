/** Which series of the two sides of an operator match, and why the others do not. */

import type { Labels } from "../api/types.ts";
import type { Binary, Matching } from "../text/expression.ts";
import { labelName, quote, selector } from "../text/series.ts";

/** The series whose compared labels are equal. */
export interface MatchGroup {
  labels: Labels;
  left: Labels[];
  right: Labels[];
}

export function matchGroups(left: Labels[], right: Labels[], { on, labels: named }: Pick<Matching, "on" | "labels">): MatchGroup[] {
  const isCompared = (name: string) => (on ? named.includes(name) : name !== "__name__" && !named.includes(name));
  const groups = new Map<string, MatchGroup>();
  for (const [side, all] of [["left", left], ["right", right]] as const) {
    for (const series of all) {
      const labels = Object.fromEntries(Object.entries(series).filter(([name]) => isCompared(name)).sort(([a], [b]) => (a < b ? -1 : 1)));
      const key = selector(labels);
      const group = groups.get(key) ?? { labels, left: [], right: [] };
      groups.set(key, group);
      group[side].push(series);
    }
  }
  return [...groups.values()];
}

export function isMatched(group: MatchGroup): boolean {
  return group.left.length > 0 && group.right.length > 0;
}

/** The side that has several series where the operator allows one. */
export function ambiguousSide(group: MatchGroup, card: Matching["card"]): "left" | "right" | null {
  if (card === "many-to-many") return null;
  const one = card === "one-to-many" ? "left" : "right";
  if (group[one].length > 1) return one;
  return card === "one-to-one" && isMatched(group) && group.left.length > 1 ? "left" : null;
}

/** Why series have no match or too many, in sentences. */
export function reasons(groups: MatchGroup[], card: Matching["card"]): string[] {
  const found: string[] = [];
  for (const side of ["left", "right"] as const) {
    const several = groups.find((group) => ambiguousSide(group, card) === side)?.[side];
    if (!several) continue;
    const differing = [...valuesOf(several)].filter(([name]) => several.some((series) => series[name] !== several[0]?.[name])).map(([name]) => name);
    found.push(`Several series on the ${side} have the same compared labels, where only one is allowed. They differ in ${differing.join(", ")}.`);
  }
  const alone = (side: "left" | "right") => valuesOf(groups.filter((group) => !isMatched(group) && group[side].length > 0).map((group) => group.labels));
  const all = (side: "left" | "right") => valuesOf(groups.filter((group) => group[side].length > 0).map((group) => group.labels));
  const [left, right] = [all("left"), all("right")];
  for (const [side, own, other] of [["left", alone("left"), right], ["right", alone("right"), left]] as const) {
    const extra = [...own.keys()].filter((name) => !other.has(name));
    if (extra.length > 0) found.push(`Only the ${side} side has the ${extra.length === 1 ? "label" : "labels"} ${extra.join(", ")}.`);
  }
  for (const [name, values] of left) {
    const others = right.get(name);
    if (!others) continue;
    const [onlyLeft, onlyRight] = [[...values].filter((value) => !others.has(value)), [...others].filter((value) => !values.has(value))];
    const sides = [onlyLeft.length > 0 && `${examples(onlyLeft)} only on the left`, onlyRight.length > 0 && `${examples(onlyRight)} only on the right`].filter(Boolean);
    if (sides.length > 0) found.push(`The label ${name} is ${sides.join(", and ")}.`);
  }
  if (found.length === 0 && !groups.every(isMatched)) found.push("Both sides have the same labels and values, but in other combinations.");
  return found;
}

/** A matching by the labels that have a value in common, if it gives an unambiguous result. */
export function suggestion(left: Labels[], right: Labels[], current: Matching): Matching | null {
  const others = valuesOf(right);
  const common = [...valuesOf(left)].filter(([name, values]) => name !== "__name__" && [...values].some((value) => others.get(name)?.has(value)));
  const labels = common.map(([name]) => name).sort();
  const groups = matchGroups(left, right, { on: true, labels });
  if (labels.length === 0 || !groups.some(isMatched)) return null;
  const cards = current.card === "many-to-many" ? [current.card] : (["one-to-one", "many-to-one", "one-to-many"] as const);
  const card = cards.find((each) => groups.every((group) => !ambiguousSide(group, each)));
  return card ? { ...current, on: true, labels, card, include: card === current.card ? current.include.filter((name) => !labels.includes(name)) : [] } : null;
}

/** The text of an operator with the matching that `suggestion` has found. */
export function suggestedOperator({ op, bool }: Binary, { labels, card, include, fillValues }: Matching): string {
  const list = (names: string[]) => `(${names.map(labelName).join(", ")})`;
  return [
    op,
    bool && "bool",
    `on ${list(labels)}`,
    card === "many-to-one" && `group_left ${list(include)}`,
    card === "one-to-many" && `group_right ${list(include)}`,
    fillValues.lhs !== null && `fill_left (${fillValues.lhs})`,
    fillValues.rhs !== null && `fill_right (${fillValues.rhs})`,
  ]
    .filter(Boolean)
    .join(" ");
}

function valuesOf(all: Labels[]): Map<string, Set<string>> {
  const values = new Map<string, Set<string>>();
  for (const [name, value] of all.flatMap((labels) => Object.entries(labels))) values.set(name, (values.get(name) ?? new Set<string>()).add(value));
  return values;
}

function examples(values: string[]): string {
  return `${values.slice(0, 3).map(quote).join(", ")}${values.length > 3 ? ` and ${values.length - 3} more` : ""}`;
}
