import assert from "node:assert/strict";
import { test } from "node:test";

import { periodsOf } from "../../src/alerts/history.tsx";
import { mutingOf } from "../../src/alerts/muting.ts";
import { replay } from "../../src/alerts/replay.ts";
import { fault, mutes, type SilenceMatcher } from "../../src/alerts/silence.ts";
import { toBuckets } from "../../src/chart/buckets.ts";

const matcher = (name: string, value: string, isRegex = false, isEqual = true): SilenceMatcher => ({ name, value, isRegex, isEqual });

test("silences mute the alerts that Alertmanager would mute", () => {
  const labels = { alertname: "Down", job: "api" };
  assert.ok(mutes([matcher("alertname", "Down"), matcher("job", "a.*", true)], labels));
  assert.ok(!mutes([matcher("job", "a", true)], labels));
  assert.ok(mutes([matcher("team", "x", false, false)], labels));
  assert.ok(mutes([matcher("team", "")], labels));
});

test("matchers that make no sense are named", () => {
  assert.match(fault([]), /needs a matcher/);
  assert.match(fault([matcher("job", ".*", true)]), /every alert/);
  assert.match(fault([matcher("job", "a"), matcher("job", "b")]), /two values of job/);
  assert.match(fault([matcher("job", "(", true)]), /regular expression/);
  assert.equal(fault([matcher("job", "a")]), "");
});

test("an alert is found although Alertmanager knows more labels", () => {
  const managed = [{ labels: { alertname: "Down", job: "api", region: "eu" }, receivers: [{ name: "slack" }], status: { state: "suppressed", silencedBy: ["1"] } }];
  assert.deepEqual(mutingOf({ alertname: "Down", job: "api" }, managed), { isMuted: true, reason: "silenced", receivers: ["slack"] });
  assert.equal(mutingOf({ alertname: "Down", job: "db" }, managed), null);
});

test("points without a break are one period", () => {
  assert.deepEqual(periodsOf([{ metric: {}, values: [[10, "1"], [20, "1"], [50, "1"]] }], 10), [[10, 20], [50, 55]]);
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
