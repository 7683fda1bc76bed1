import assert from "node:assert/strict";
import { test } from "node:test";

import type { Labels } from "../../src/api/types.ts";
import { matchGroups, reasons, suggestion } from "../../src/query/matching.ts";
import type { Matching } from "../../src/text/expression.ts";

function explain(left: Labels[], right: Labels[], given: Partial<Matching> = {}): string[] {
  const matching: Matching = { card: "one-to-one", on: false, labels: [], include: [], fillValues: { lhs: null, rhs: null }, ...given };
  const better = suggestion(left, right, matching);
  return [...reasons(matchGroups(left, right, matching), matching.card), better ? `${better.card} on ${better.labels}` : "no suggestion"];
}

const CPUS = [{ __name__: "a", host: "x", cpu: "0" }, { __name__: "a", host: "x", cpu: "1" }];
const HOSTS = [{ __name__: "b", host: "x" }];

test("a label of one side is named", () => {
  assert.deepEqual(explain(CPUS, HOSTS), ["Only the left side has the label cpu.", "many-to-one on host"]);
  assert.deepEqual(explain(HOSTS, CPUS, { card: "many-to-many" }), ["Only the right side has the label cpu.", "many-to-many on host"]);
  assert.deepEqual(explain(CPUS, HOSTS, { labels: ["cpu"], card: "many-to-one" }), ["many-to-one on host"]);
});

test("different values are named", () => {
  assert.deepEqual(explain([{ host: "x", mode: "idle" }], [{ host: "x", mode: "user" }]), [
    'The label mode is "idle" only on the left, and "user" only on the right.',
    "one-to-one on host",
  ]);
  assert.deepEqual(explain([{ a: "1", b: "1" }, { a: "2", b: "2" }], [{ a: "1", b: "2" }, { a: "2", b: "1" }]), [
    "Both sides have the same labels and values, but in other combinations.",
    "no suggestion",
  ]);
});

test("several series where one is allowed are named with the labels in which they differ", () => {
  const several = (side: string) => `Several series on the ${side} have the same compared labels, where only one is allowed. They differ in cpu.`;
  assert.deepEqual(explain(CPUS, HOSTS, { on: true, labels: ["host"] }), [several("left"), "many-to-one on host"]);
  assert.deepEqual(explain(HOSTS, CPUS, { on: true, labels: ["host"], card: "many-to-one" }), [several("right"), "one-to-many on host"]);
});
