import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { test } from "node:test";

import { dropCommand, freedBytes, retentionCommand } from "../../src/storage/savings.ts";
import { readUses } from "../../src/storage/usage.ts";

function uses(regexes: string[], named: Record<string, number> = {}) {
  return readUses({
    since: 0,
    metrics: Object.entries(named).map(([name, lastQuery]) => ({ name, lastQuery, queries: 1 })),
    patterns: regexes.map((regex, index) => ({ selector: `{${regex}}`, regex, queries: 1, lastQuery: 10 + index })),
  });
}

test("a metric is used by its name or by a pattern, whichever came last", () => {
  const { of } = uses(["node_.*", "node_load1|up"], { up: 20, node_load1: 5, other: 0 });
  assert.deepEqual(of("up"), { lastQuery: 20 });
  assert.deepEqual(of("other"), { lastQuery: 0 });
  assert.deepEqual(of("node_load1"), { lastQuery: 11, selector: "{node_load1|up}" });
  assert.deepEqual(of("node_load15"), { lastQuery: 10, selector: "{node_.*}" });
  assert.deepEqual([of("my_node_load1"), of("backup")], [undefined, undefined]);
  assert.equal(readUses({ since: 0, metrics: [] }).of("up"), undefined);
});

test("patterns have the syntax of RE2", () => {
  const cases = [["(?i)NODE_.+", "node_a"], ["a\\-b\\:c\\.d", "a-b:c.d"], ["(?P<x>a|b)_[a-z\\_]+", "b_c_d"], ["a.b", "a\nb"], ["a\\\\\\)+", "a\\))"]] as const;
  for (const [regex, name] of cases) assert.ok(uses([regex]).of(name), regex);
  assert.equal(uses(["a\\.b"]).of("axb"), undefined);
});

test("a pattern that can't be evaluated, or not quickly, is named", () => {
  for (const regex of ["[[:alpha:]]+", "\\Qa.b\\E", "\\pL+", "a\\z", "(.+)+x", ".*.*.*.*.*.*x"]) assert.deepEqual(uses([regex]).unchecked, [`{${regex}}`]);
  assert.deepEqual(uses(["a.*|b.*|c.*|d.*|e.*|f.*", "(a|b)_.+_(sum|count)?"]).unchecked, []);
});

test("a shell passes on the tenant and the rule unchanged", () => {
  assert.equal(retentionCommand("team-a", ["a", "b:c"], 7), `ringwood ctl retention add --tenant=team-a '{__name__=~"a|b:c"}: 7d'`);
  const command = retentionCommand("it's (a)!*", ["a.b", `it's "$(echo x)"`, "`c`|\\\n"], 30);
  const words = execFileSync("sh", ["-c", `ringwood() { printf '%s\\n' "$4" "$5" $#; }; ${command}`], { encoding: "utf8" });
  const rule = String.raw`{__name__=~"a\\.b|it's \"\\$\\(echo x\\)\"|${"`c`"}\\|\\\\\\x{a}"}: 30d`;
  assert.equal(words, `--tenant=it's (a)!*\n${rule}\n5\n`);
});

test("a relabelling has the names of its place", () => {
  assert.equal(dropCommand("team", ["a.b", "it's"]), `ringwood ctl drop add --tenant=team '{__name__=~"a\\\\.b|it'\\''s"}' --reason=unused`);
});

test("a rule frees the days beyond its period", () => {
  assert.deepEqual([freedBytes(1000, 10, 7), freedBytes(1000, 7, 7), freedBytes(1000, 3, 7), freedBytes(0, 0, 7)], [300, 0, 0, 0]);
});
