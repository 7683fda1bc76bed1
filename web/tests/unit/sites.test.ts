import assert from "node:assert/strict";
import { test } from "node:test";

import type { AlertingRule, RuleGroup, Targets } from "../../src/api/types.ts";
import { discoveredOf } from "../../src/sites/discovered.ts";
import { groupsOfSite, omissionsOf } from "../../src/sites/groups.ts";
import { reportedSites, retiredSites, sampledSite, type Sender, type SiteState, withRefusals } from "../../src/sites/site.ts";
import { withMatcher } from "../../src/text/series.ts";

function ring(name: string, dc: string, state: SiteState, latenessSeconds: number): Sender {
  return { labels: { dc }, state, latenessSeconds, ring: { name, targets: 1, series: 1, versions: [] } };
}

const sites = reportedSites("dc", [ring("a-1", "a", "onTime", 0), ring("a-2", "a", "late", 9), ring("a-3", "a", "late", 40), ring("other", "", "silent", 1)]);

test("a site is as late as its worst ring", () => {
  assert.deepEqual([...sites.values()].map((site) => [site.name, site.state, site.latenessSeconds, site.rings.length]), [["a", "late", 40, 3]]);
});

test("a site without a report has the state of its samples", () => {
  const ages = new Map([["a", 90], ["b", 91]]);
  assert.deepEqual(["a", "b", "c"].map((name) => sampledSite("dc", name, ages).state), ["onTime", "late", "silent"]);
  assert.equal(sampledSite("dc", "a", undefined).state, "unknown");
});

test("the site of a removed ring is retired until another sender delivers for it", () => {
  const removed = ["old", "recent", "pushing"].map((dc) => ({ labels: { dc }, removedMs: 100_000 }));
  assert.deepEqual([...retiredSites("dc", removed, new Map([["recent", 95], ["pushing", 101]]))], ["old", "recent"]);
});

test("dropped targets belong to the site of their ring or of their label, and are counted by pool", () => {
  const dropped = (ring: string, discoveredLabels = {}) => ({ scrapePool: "pods", ring, discoveredLabels });
  const targets: Targets = {
    activeTargets: [],
    droppedTargets: [dropped("a-1"), dropped("a-1", { dc: "b" }), dropped("a-2"), dropped("b"), dropped("", { dc: "a" })],
    droppedTargetCountsByRing: { "a-1": { pods: 10, nodes: 100 }, "a-2": { pods: 1 }, b: { pods: 1 }, "": { pods: 1 } },
  };
  const numbers = (site: string) => {
    const { listed, unlisted, isKnown } = discoveredOf(targets, site, "pods", { label: "dc", sites });
    return [listed.length, unlisted, isKnown];
  };
  assert.deepEqual(["", "a", "b", "pushing"].map(numbers), [[5, 8, true], [3, 8, true], [2, 0, true], [0, 0, false]]);
});

test("a site with refused series is not on time, and is listed without any sample", () => {
  const reported = reportedSites("dc", [ring("a", "a", "onTime", 0), ring("b", "b", "late", 9), ring("c", "c", "onTime", 0)]);
  const all = withRefusals("dc", reported, [{ site: "a", series: 5 }, { site: "b", series: 6 }, { site: "new", series: 7 }]);
  const expected = [["b", "late", 6], ["a", "refused", 5], ["c", "onTime", undefined], ["new", "refused", 7]];
  assert.deepEqual([...all.values()].map((site) => [site.name, site.state, site.refusedSeries]), expected);
});

test("the matcher of a site is added to any selector", () => {
  const added = ["", "up", "{ }", 'up{job="a"} ', '{job="a",}', '{job="{"}'].map((text) => withMatcher(text, 'dc="eu"'));
  assert.deepEqual(added, ['{dc="eu"}', 'up{dc="eu"}', '{dc="eu"}', 'up{job="a", dc="eu"}', '{job="a", dc="eu"}', '{job="{", dc="eu"}']);
});

test("a site has neither the alerts, the failures nor the own rules of others", () => {
  const alerts = [{ labels: { dc: "a" }, state: "pending" }, { labels: { dc: "b" }, state: "firing" }];
  const siteSets = [{ ruler: "r", sites: ["a", "b", "c"], late: [], failing: ["b"] }];
  const groups = [
    { name: "central", file: "rules.yml", siteSets, rules: [{ type: "alerting", state: "firing", health: "err", alerts }] },
    { name: "own", file: "PrometheusRule shop/orders of ring a-2", rules: [] },
  ] as RuleGroup[];
  const seen = (site: string) => {
    const found = groupsOfSite(groups, site, { label: "dc", sites });
    const rule = found[0].rules[0] as AlertingRule;
    return [found.map((group) => group.name).join(), rule.state, rule.health];
  };
  assert.deepEqual(seen("a"), ["central,own", "pending", "ok"]);
  assert.deepEqual(seen("b"), ["central", "firing", "err"]);
  assert.deepEqual(seen("c"), ["central", "inactive", "ok"]);
});

test("a rule shows its omitted results for all sites, or for the chosen one", () => {
  const omittedResults: Record<string, number> = { a: 1200, b: 1, c: 1, d: 1, e: 1, f: 2 };
  const groups = [{ file: "f", rules: [{ type: "recording", omittedResults }] }] as RuleGroup[];
  const shown = (site: string) => omissionsOf(groupsOfSite(groups, site, { label: "dc", sites })[0].rules[0])?.split(": ")[1];
  assert.deepEqual(["", "f", "g"].map(shown), ["1,200 for a, 1 for b, 1 for c, 1 for d, 1 for e, and others for 1 more site.", "2 for f.", undefined]);
});
