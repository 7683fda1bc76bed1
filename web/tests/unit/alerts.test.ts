import assert from "node:assert/strict";
import { test } from "node:test";

import { periodsOf } from "../../src/alerts/history.tsx";
import { indexByRuleLabels } from "../../src/alerts/muting.ts";
import { replay } from "../../src/alerts/replay.ts";
import { fault, type SilenceMatcher } from "../../src/alerts/silence.ts";
import { toBuckets } from "../../src/chart/buckets.ts";
import { parseTime } from "../../src/text/time.ts";

const matcher = (name: string, value: string, isRegex = false, isEqual = true): SilenceMatcher => ({ name, value, isRegex, isEqual });

test("matchers that make no sense are named", () => {
  assert.match(fault([]), /needs a matcher/);
  assert.match(fault([matcher("", "a")]), /no label/);
  assert.match(fault([matcher("job", "a"), matcher("job", "b")]), /two values of job/);
  assert.equal(fault([matcher("job", "(?i)a", true)]), "");
  assert.equal(fault([matcher("job", "a")]), "");
});

test("an alert is found by all its labels, in any order", () => {
  const sent = { ruleLabels: { job: "api", instance: "a" }, labels: { job: "api", region: "eu" } };
  const sentAs = indexByRuleLabels([sent]);
  assert.equal(sentAs({ instance: "a", job: "api" }), sent);
  assert.equal(sentAs({ job: "api" }), undefined);
});

test("a day that does not exist is no time", () => {
  assert.equal(parseTime("2027-02-30 22:00"), undefined);
  assert.equal(parseTime("2027-02-28T22:00Z"), Date.UTC(2027, 1, 28, 22) / 1000);
});

test("points without a break are one period", () => {
  assert.deepEqual(periodsOf([{ metric: {}, values: [[10, "1"], [20, "1"], [50, "1"]] }], 10), [[0, 20], [40, 50]]);
});

test("cumulative buckets become counts of each", () => {
  const series = (le: string, value: string) => ({ metric: { le }, values: [[0, value]] as [number, string][] });
  const buckets = toBuckets([series("+Inf", "10"), series("1", "4"), series("5", "9")], { start: 0, end: 0, step: 1 });
  assert.deepEqual(buckets?.rows, [
    { from: 0, to: 1, counts: [4] },
    { from: 1, to: 5, counts: [5] },
    { from: 5, to: Infinity, counts: [1] },
  ]);
});

test("a replay waits for `for`, and bridges gaps with `keep_firing_for`", () => {
  const result = [{ metric: {}, values: [0, 20, 30, 40, 60, 100].map((time): [number, string] => [time, "1"]) }];
  const fired = (hold: number, keep: number) => replay(result, { start: 0, end: 100, step: 10 }, hold, keep).map(({ start, end }) => [start, end]);
  assert.deepEqual(fired(0, 0), [[0, 10], [20, 50], [60, 70], [100, null]]);
  assert.deepEqual(fired(20, 0), [[40, 50]]);
  assert.deepEqual(fired(20, 10), [[40, 80]]);
});
