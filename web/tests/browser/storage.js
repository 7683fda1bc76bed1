/** Cardinality, explosions, bytes at rest, unused metrics and deletions. Most answers are made up, since a server needs weeks to have such ones. */

import assert from "node:assert/strict";
import { test } from "node:test";

import { looksRight } from "./looks.js";
import { base, open, sees } from "./open.js";

const GIB = 2 ** 30;

/** Answers a status route with what `data` returns for the request's tenant and parameters. */
function answer(page, path, data) {
  return page.route(`**/api/v1/status/${path}*`, (route) => route.fulfill({ json: { status: "success", data: data(route.request().headers()["x-scope-orgid"], new URL(route.request().url()).searchParams) } }));
}

/** Makes the page ask again. */
function refresh(page) {
  return page.evaluate(() => dispatchEvent(new Event("ready")));
}

test("an explosion is shown for its site and tenant, until an entry takes the place of its command", () =>
  open("status", async (page) => {
    const text = 'The metric "logins_total" at site "eu" fills the heads.';
    const command = `ringwood ctl drop add '{cluster="eu",__name__="logins_total"}'`;
    let drops = { entries: [], explosions: [{ text, command, entry: null }] };
    const isOwn = (tenant = "anonymous", parameters) => tenant === "anonymous" && (parameters.get("site") ?? "eu") === "eu";
    await answer(page, "drops", (...request) => (isOwn(...request) ? drops : { entries: [], explosions: [] }));
    const sender = (cluster) => ({ labels: { cluster }, state: "onTime", latenessSeconds: 1, ring: { name: cluster, targets: 2, series: 319, versions: [] } });
    await answer(page, "sites", () => ({ label: "cluster", senders: ["eu", "us"].map(sender), refused: [], removed: [] }));
    await page.getByRole("navigation").getByRole("link", { name: "Cardinality" }).click();
    await sees(page, command);
    await page.getByRole("combobox", { name: "Site" }).selectOption("us");
    await page.getByText(text).waitFor({ state: "detached" });
    await page.getByRole("combobox", { name: "Site" }).selectOption("eu");
    await sees(page, command);

    await page.getByRole("button", { name: "Tenant anonymous" }).click();
    await page.getByRole("dialog").getByLabel("Tenant").fill("team-b");
    await page.keyboard.press("Enter");
    await page.getByText(text).waitFor({ state: "detached" });
    await page.getByRole("dialog").getByLabel("Tenant").fill("anonymous");
    await page.keyboard.press("Enter");
    await page.keyboard.press("Escape");
    await sees(page, command);

    const entry = { id: "00c0ffee00000000", selector: '{cluster="eu",__name__="logins_total"}', without: [], reason: "the label user explodes", until: "2026-01-03T03:00:00Z", series: 30_000 };
    drops = { entries: [entry], explosions: [{ text, command: null, entry: entry.id }] };
    await refresh(page);
    await sees(page, `The entry ${entry.id} covers this explosion.`);
    assert.equal(await page.getByText("ringwood ctl drop add").count(), 0);
    await looksRight(page, "cardinality-drops");

    await page.goto(`${base}sites`);
    await page.getByRole("table", { name: "Sites" }).waitFor();
    const cells = page.getByRole("table", { name: "Dropped or summed series" }).locator("td");
    await cells.first().waitFor();
    assert.deepEqual(await cells.allTextContents(), [entry.selector, "drops", "30,000", "2026-01-03 03:00:00 UTC", entry.reason, entry.id]);
  }));

test("the total of cardinality has no series of other tenants", () =>
  open("status", async (page) => {
    const lists = { seriesCountByMetricName: [], labelValueCountByLabelName: [], memoryInBytesByLabelName: [], seriesCountByLabelValuePair: [] };
    // The heads of the whole cluster answer a request without a selector.
    await answer(page, "tsdb", (_, parameters) => ({ ...lists, headStats: { numSeries: parameters.has("match[]") ? 7 : 9000, numLabelPairs: 3 } }));
    await page.getByRole("navigation").getByRole("link", { name: "Cardinality" }).click();
    await sees(page, "7 series in the last three hours");
  }));

test("cardinality shows what a sum over pods would leave, and which rules it would change", () =>
  open("cardinality?match=node_load1", async (page) => {
    const cells = page.getByRole("table", { name: "Without pod and instance" }).locator("td");
    await cells.first().waitFor();
    assert.deepEqual(await cells.allTextContents(), ["node_load1", "1", "1", "gauge", "all are safe"]);

    const unsafeRules = [{ name: "HighLoad", reason: "applies avg before it aggregates instance away" }];
    await answer(page, "sums", () => [{ metric: "node_load1", operation: "gauge", doubt: null, unsafeRules }]);
    await page.reload();
    await page.getByText("1 rule would change").click();
    await sees(page, "HighLoad applies avg before it aggregates instance away.");
  }));

test("no click makes a selector that names its metric twice", () =>
  open("cardinality?match=up", async (page) => {
    const row = (table, text) => page.getByRole("table", { name: table }).getByRole("row").filter({ hasText: text });
    for (const [table, text] of [["Series of each metric", "up"], ["Series of each label value", "__name__=up"]]) {
      await row(table, text).waitFor();
      assert.equal(await row(table, text).getByRole("button").count(), 0);
    }
    await page.getByLabel("Selector").fill('{__name__=~"up|node_load1"}');
    await page.getByRole("button", { name: "__name__=node_load1" }).click();
    await sees(page, "1 series in the last three hours");
    await page.getByRole("link", { name: "Query these series" }).click();
    await page.getByRole("cell", { name: "node_load1" }).waitFor();
  }));

test("a refresh keeps a day that is half typed", () =>
  open("cardinality", async (page) => {
    await sees(page, "in the last three hours");
    await page.getByLabel("Day (UTC)").pressSequentially("0229");
    await Promise.all([page.waitForResponse("**/status/tsdb*"), refresh(page)]);
    await page.keyboard.type("2020");
    await sees(page, "0 series on 2020-02-29");
  }));

test("metrics that nothing has read get a command that drops them, or a retention rule", () =>
  open("cardinality?limit=10", async (page) => {
    const sizes = { apiserver_request_sli_duration_seconds_bucket: 30, node_cpu_seconds_total: 20, "http.server.duration": 10, go_goroutines: 5, up: 1 };
    const metrics = Object.entries(sizes).map(([name, size]) => ({ name, bytes: size * GIB, samples: size * 2e9 }));
    const tenants = [{ name: "anonymous", bytes: 75 * GIB }, { name: "team-b", bytes: 25 * GIB }];
    const now = Math.floor(Date.now() / 1000);
    const patterns = ["node_cpu_.*", "[[:upper:]]+"].map((regex) => ({ selector: `{__name__=~"${regex}"}`, regex, queries: 1, lastQuery: now }));
    await answer(page, "storage", (tenant) => ({ bytes: 100 * GIB, days: 28, sampledDays: 4, metrics, tenants: tenant ? undefined : tenants }));
    await answer(page, "metric_usage", () => ({ since: now - 2 * 86400, metrics: [{ name: "go_goroutines", queries: 3, lastQuery: now }], patterns }));
    await page.reload();

    await sees(page, "100 GiB in the bucket, for 28 days. The figures of metrics are estimated from 4 days.");
    await sees(page, `ringwood ctl drop add --tenant=anonymous '{__name__=~"apiserver_request_sli_duration_seconds_bucket|http\\\\.server\\\\.duration"}'`);
    await page.getByRole("button", { name: "Retention rule" }).click();
    await sees(page, `ringwood ctl retention add --tenant=anonymous '{__name__=~"apiserver_request_sli_duration_seconds_bucket|http\\\\.server\\\\.duration"}: 7d'`);
    await sees(page, "This frees about 30 GiB of 40 GiB.");
    await sees(page, 'by {__name__=~"node_cpu_.*"}');
    await sees(page, 'check that yourself: {__name__=~"[[:upper:]]+"}');
    await sees(page, "counted for less than a week");
    await page.locator("pre").scrollIntoViewIfNeeded();
    await looksRight(page, "cardinality-unused");

    await page.getByRole("button", { name: "team-b" }).click();
    await sees(page, "--tenant=team-b");
    assert.equal(await page.getByRole("table", { name: "Bytes of each tenant" }).count(), 0);
    await page.getByRole("checkbox", { name: "http.server.duration" }).uncheck();
    await page.getByRole("button", { name: "Retention rule" }).click();
    await page.getByLabel("Keep for").selectOption("30");
    await sees(page, `_bucket"}: 30d'`);
    await sees(page, "This frees nothing yet.");
    // A refresh keeps the choices.
    await Promise.all([page.waitForResponse("**/status/storage*"), refresh(page)]);
    await sees(page, `_bucket"}: 30d'`);
    await page.getByRole("button", { name: "Drop", exact: true }).click();
    await sees(page, `drop add --tenant=team-b '{__name__=~"apiserver_request_sli_duration_seconds_bucket"}'`);
    await sees(page, "This saves about 1.07 GiB a day");

    // A query counts for 30 days.
    const queried = (name, days) => ({ name, queries: 1, lastQuery: now - days * 86400 });
    await answer(page, "metric_usage", () => ({ since: now - 90 * 86400, metrics: [queried("go_goroutines", 31), queried("node_cpu_seconds_total", 29)], patterns: [] }));
    await page.reload();
    await sees(page, `server\\\\.duration|go_goroutines"}' --reason=unused`);
    assert.equal(await page.getByRole("checkbox", { name: "node_cpu_seconds_total" }).count(), 0);

    // Without the usage, no metric is called unused.
    await page.route("**/api/v1/status/metric_usage*", (route) => route.fulfill({ status: 503, body: "meta has no leader" }));
    await page.reload();
    await sees(page, "meta has no leader");
    await sees(page, "100 GiB in the bucket");
    assert.equal(await page.getByText("Metrics that nothing has read").count(), 0);
  }));

test("deletions are shown until they are complete", () =>
  open("cluster", async (page) => {
    const requestedMs = Date.UTC(2026, 0, 2, 3);
    const selectors = ['http_requests_total{namespace="dev", user=~"<b>.+"}', "up"];
    const common = { tenant: "team-b", selectors, endMs: requestedMs, requestedMs, dueMs: requestedMs + 86_400_000, remainingFiles: 1200, remainingBytes: 3 * GIB };
    let deletions = ["pending", "rewriting", "waiting", "purging"].map((state, index) => ({ ...common, id: `00c0ffee0000000${index}`, state, startMs: index ? 0 : null }));
    await answer(page, "deletions", () => deletions);
    await page.reload();
    await sees(page, "Until 2026-01-03 03:00:00 UTC, this takes the deletion back");
    assert.deepEqual(await page.getByText("deletions cancel").allTextContents(), ["ringwood ctl deletions cancel 00c0ffee00000000"]);
    const cells = await page.getByRole("table", { name: "Deletions" }).locator("td").allTextContents();
    assert.deepEqual(cells.slice(0, 7), [selectors.join("or "), "team-b", "the beginning", "2026-01-02 03:00:00 UTC", "pending", "1,200", "3 GiB"]);
    await looksRight(page, "cluster-deletions");

    deletions = [];
    await refresh(page);
    await page.getByRole("heading", { name: "Deletions" }).waitFor({ state: "detached" });
  }));
