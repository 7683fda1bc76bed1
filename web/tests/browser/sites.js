import assert from "node:assert/strict";
import { test } from "node:test";

import { looksRight } from "./looks.js";
import { isReadable, open, PHONE, sees } from "./open.js";

const TIME = "2026-12-22T12:00:00Z";

/** Answers for 499 sites with a ring and one that pushes, without an Alertmanager. `site-300` is silent, and `site-200` late. */
async function mockFleet(page, refused = []) {
  const answer = (path, data) => page.route(`**/api/v1/${path}`, (route) => route.fulfill({ json: { status: "success", data } }));
  const names = Array.from({ length: 499 }, (_, number) => `site-${number}`);
  const senders = names.map((name) => ({ labels: { cluster: name }, state: "onTime", latenessSeconds: 1, ring: { name, targets: 48, series: 91_204, versions: ["1.2.3"] } }));
  Object.assign(senders[300], { state: "silent", latenessSeconds: 408 });
  Object.assign(senders[200], { state: "late", latenessSeconds: 900 });
  await answer("status/sites", { label: "cluster", senders, refused });
  await answer("label/cluster/values?*", [...names, "pusher"]);
  await answer("query?*cluster*", { result: [{ metric: { cluster: "pusher", version: "3.1.0" }, value: [0, "7"] }] });

  const alerts = ["site-300", "site-400"].map((cluster) => ({ labels: { alertname: "Hot", cluster }, annotations: {}, state: "firing", activeAt: TIME, value: "42" }));
  const evaluated = { evaluationTime: 0.01, lastEvaluation: TIME };
  const rule = { ...evaluated, type: "alerting", name: "Hot", query: "heat > 40", state: "firing", health: "ok", labels: {}, annotations: {}, alerts, class: "waits", classReason: "it reads ALERTS" };
  const recording = { ...evaluated, type: "recording", name: "cores", query: "requested", health: "ok", labels: {}, omittedResults: { pusher: 3 } };
  const siteSets = [{ ruler: "ruler-1", sites: names, late: ["site-200", "site-300"], failing: [] }];
  await answer("alerts", { alerts });
  await answer("rules?*", { groups: [{ ...evaluated, name: "g", file: "f", interval: 30, rules: [rule, recording], siteSets }] });
  await page.route("**/api/v1/alertmanagers/*", (route) => route.fulfill({ status: 404, json: { status: "error", errorType: "not_found", error: "there is no Alertmanager" } }));

  const target = (cluster) => ({ labels: { job: "node" }, ringLabels: { cluster }, scrapePool: "node", scrapeUrl: `http://${cluster}/metrics`, health: "up", lastScrape: TIME, lastScrapeDuration: 0.01 });
  await answer("targets?*", { activeTargets: ["site-4", "site-400"].map(target) });
}

const visit = (page, name) => page.getByRole("navigation").getByRole("link", { name }).click();
const choose = (page, site) => page.getByRole("combobox", { name: "Site" }).selectOption(site);

test("of 500 sites the worst come first, and lead to their targets", () =>
  open("status", async (page) => {
    await mockFleet(page);
    await visit(page, "Sites");
    const rows = page.getByRole("table", { name: "Sites" }).locator("tbody tr");
    const expected = ["site-300;silent;6m 48s;48;;91,204;1;1.2.3", "site-200;late;15m;48;;91,204;0;1.2.3", "site-400;on time;1 s;48;;91,204;1;1.2.3", "pusher;on time;7 s;7;7;7;0;Prometheus 3.1.0"];
    for (const [index, cells] of expected.entries()) await rows.nth(index).filter({ hasText: cells.replaceAll(";", "") }).waitFor();
    await sees(page, "498 on time");
    assert.ok((await rows.count()) < 500);
    await page.getByRole("searchbox").fill("cluster=~site-.00");
    await rows.nth(4).waitFor({ state: "detached" });
    await looksRight(page, "sites of a fleet");

    await rows.filter({ hasText: "site-400" }).getByRole("link", { name: "48" }).click();
    await sees(page, "1 of 1 up");
    await sees(page, "http://site-400/metrics");
    await choose(page, "site-300");
    await sees(page, "The site site-300 is silent");
    await page.getByRole("button", { name: "Remove the filters" }).click();
    await sees(page, "2 of 2 up");
    await page.getByRole("searchbox").fill("cluster=site-4");
    await page.getByText("http://site-400/metrics").waitFor({ state: "detached" });
    await sees(page, "http://site-4/metrics");
  }));

test("a site with refused series is not on time, and leads to its cardinality", () =>
  open("status", async (page) => {
    await mockFleet(page, [{ site: "pusher", series: 30 }, { site: "site-7", series: 12_000 }]);
    await visit(page, "Sites");
    const rows = page.getByRole("table", { name: "Sites" }).locator("tbody tr");
    await rows.nth(2).filter({ hasText: "site-7losing series" }).waitFor();
    await rows.nth(3).filter({ hasText: "pusherlosing series" }).waitFor();
    await sees(page, "496 on time");
    await page.getByRole("button", { name: "2 losing series" }).click();
    await rows.nth(2).waitFor({ state: "detached" });
    await looksRight(page, "sites with refused series");

    const counts = (selector) => page.waitForRequest((request) => new URL(request.url()).searchParams.get("match[]") === selector);
    await Promise.all([counts('{cluster="site-7"}'), page.getByRole("link", { name: "12,000" }).click()]);
    assert.equal(await page.getByRole("combobox", { name: "Site" }).inputValue(), "site-7");
    await Promise.all([counts('up{cluster="site-7"}'), page.getByLabel("Selector").fill("up")]);
    await Promise.all([counts("up"), choose(page, "")]);
  }));

test("the alerts of a silent site have the age of its samples, and nothing is silenced without an Alertmanager", () =>
  open("status", async (page) => {
    await mockFleet(page);
    await visit(page, "Silences");
    await sees(page, "Silences are not available: there is no Alertmanager");
    assert.equal(await page.getByRole("button", { name: "New silence" }).count(), 0);

    await visit(page, "Rules");
    await sees(page, "Rules wait for the samples of site-200, site-300.");
    await sees(page, "Waits for a late site, because it reads ALERTS.");
    await sees(page, "The rule omits the results that a site pushes itself: 3 for pusher.");
    await choose(page, "site-300");
    await sees(page, "Rules wait for the samples of site-300.");
    assert.equal(await page.getByText("The rule omits").count(), 0);

    await visit(page, "Alerts");
    await page.getByRole("heading", { name: "Alerts", exact: true }).waitFor();
    assert.equal(await page.getByRole("combobox", { name: "Site" }).inputValue(), "site-300");
    await choose(page, "");
    await sees(page, "ago for the sites that are on time");
    await choose(page, "site-300");
    await page.getByRole("button", { name: "1 firing" }).waitFor();
    await page.getByRole("table").getByText("its samples are 6m 48s old").waitFor();
    assert.equal(await page.getByText(/evaluated .* ago/).count(), 0);
    await sees(page, "Silences are not available");
    assert.equal(await page.getByRole("link", { name: "Silence", exact: true }).count(), 0);
    await page.setViewportSize(PHONE);
    await isReadable(page);
  }));
