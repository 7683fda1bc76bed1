import assert from "node:assert/strict";
import { test } from "node:test";

import { type Node, renamed, selectors, threshold } from "../../src/text/expression.ts";

const up = { type: "vectorSelector", name: "up", matchers: [{ name: "__name__", type: "=", value: "up" }, { name: "job", type: "=~", value: 'a"|b' }], offset: 300000, offsetExpr: null, timestamp: null, startOrEnd: null, anchored: false, smoothed: false } as Node;
const two = { type: "numberLiteral", val: "2" } as Node;

test("a metric is renamed in place, with quotes if its new name needs them", () => {
  const selector = (position: number) => ({ type: "vectorSelector", name: "a", position }) as Node;
  const tree = { type: "binaryExpr", lhs: selector(0), rhs: selector(12) } as Node;
  assert.equal(renamed('a{a="é"} / a', tree, "a", "b.c"), 'b.c{a="é"} / b.c');
  assert.equal(renamed('a{a="é"} / a', tree, "a", "b c"), '{"b c", a="é"} / {"b c"}');
});

test("only comparisons that filter have a threshold", () => {
  const compare = (op: string, bool: boolean) => ({ type: "binaryExpr", op, lhs: up, rhs: two, bool, matching: null }) as Node;
  assert.equal(threshold({ type: "parenExpr", expr: compare(">", false) } as Node)?.rhs, two);
  assert.equal(threshold(compare(">", true)), null);
  assert.equal(threshold(compare("+", false)), null);
  assert.deepEqual(selectors(compare("+", false)), [up]);
});
