import assert from "node:assert/strict";
import { test } from "node:test";

import { filterFault, search, type Searched } from "../../src/text/filter.ts";

const ITEMS: Record<string, Searched> = {
  a: { texts: ["TargetDown", "up == 0"], labels: { job: "node", severity: "critical", team: "Data base" } },
  b: { texts: ["DiskFull"], labels: { job: "node-exporter", severity: "warning", "k8s.pod": 'x"y', url: "http://h/?a=b" } },
  c: { texts: ['rate(errors{job="api"}[5m]) != 0'] },
};

function check(filter: string, expected: string) {
  assert.equal(search(filter, Object.entries(ITEMS), ([, item]) => item).map(([name]) => name).join(""), expected, filter);
}

test("words are found in texts, and in names and values of labels", () => {
  check("", "abc");
  check("targetdown CRITICAL", "a");
  check("severity", "ab");
  check("severity=", "ab");
  check("up == 0", "a");
  check("!= 0", "c");
  check('"data base"', "a");
  check("http://h/?a=b", "b");
});

test("matchers are written as pages and PromQL write them", () => {
  for (const filter of ["job=node", 'job="node"', "job='node'", 'job = "node"', "job = node", '{job="node", severity="critical"}', 'TargetDown{job="node"}']) check(filter, "a");
  check('team="Data base"', "a");
  check('"k8s.pod"="x\\"y"', "b");
  check("url=http://h/?a=b", "b");
  check("severity!=critical", "bc");
  check('job=~"node.*"', "ab");
  check('job=~"(?i)NODE"', "a");
  check("severity!~crit.*|warn.*", "c");
  check('team=""', "bc");
  check('job="nod"', "");
  check("severity=node", "");
  check("constructor=x", "");
});

test("a value that is being typed is a beginning", () => {
  check("severity=cri", "a");
  check('job="no', "ab");
});

test("a matcher is found in an expression", () => {
  check('job="api"', "c");
  check("job=api", "c");
  check('rate(errors{job="api"}[5m])', "c");
});

test("an invalid pattern is named", () => {
  check('job=~"("', "");
  assert.equal(filterFault('job=~"("'), "The pattern for job is not a regular expression.");
  assert.equal(filterFault("job=("), "");
});
