import assert from "node:assert/strict";
import { test } from "node:test";

import { base, isReadable, open, PHONE, sees } from "./open.js";

test("a target that is down has its error, and its pool a configuration", () =>
  open("targets?health=down", async (page) => {
    await sees(page, "connection refused");
    await page.getByRole("cell", { name: "first-scraper", exact: true }).waitFor();
    await page.getByRole("button", { name: "Configuration" }).click();
    await page.getByRole("dialog").getByText("job_name: broken").waitFor();
  }));

test("links of Prometheus and label matchers choose targets", () =>
  open("targets#pool-node", async (page) => {
    const hasOnly = (pool) => page.waitForFunction((pool) => [...document.querySelectorAll(".rule > summary > b")].map((each) => each.textContent).join() === pool, pool);
    await hasOnly("node");
    for (const [link, pool] of [["pool=ringwood", "ringwood"], ["health=unknown&health=down", "broken"], ["scrapePool=ringwood", "ringwood"], ['search=job="node"', "node"]]) {
      await page.evaluate((link) => (history.pushState(null, "", `?${link}`), dispatchEvent(new Event("popstate"))), link);
      await hasOnly(pool);
    }
  }));

test("a long error leaves the other columns as they are", () =>
  open("targets", async (page) => {
    const { data } = await (await page.request.get(`${base}api/v1/targets?owners=true`)).json();
    await page.route("**/api/v1/targets?*", (route) => route.fulfill({ json: { status: "success", data } }));
    await sees(page, "connection refused");
    const widthsWith = async (lastError) => {
      Object.assign(data.activeTargets.find((target) => target.health === "down"), { lastError, lastScrape: "0001-01-01T00:00:00Z" });
      await page.evaluate(() => dispatchEvent(new Event("ready")));
      await sees(page, lastError);
      return page.getByRole("table", { name: "Targets of broken" }).locator("th").evaluateAll((all) => all.map((each) => each.offsetWidth));
    };
    const long = 'Get "https://prometheus-node-exporter.monitoring.svc.cluster.local:9100/metrics": x509: certificate signed by unknown authority; '.repeat(5).trim();
    assert.deepEqual(await widthsWith("timeout"), await widthsWith(long));
    await isReadable(page);
    await page.setViewportSize(PHONE);
    await isReadable(page);
  }));

test("a missing target is found with the rule that drops it", () =>
  open("service-discovery?state=dropped", async (page) => {
    await page.locator("details.rule summary").first().click();
    await sees(page, "drops the target");
  }));

test("cardinality is narrowed by clicks", () =>
  open("cardinality?limit=100", async (page) => {
    await page.getByRole("button", { name: "node_cpu_seconds_total", exact: true }).first().click();
    await page.waitForURL((url) => url.searchParams.get("match") === '{__name__="node_cpu_seconds_total"}');
    await page.getByRole("button", { name: "mode=idle" }).click();
    await page.waitForURL((url) => url.searchParams.get("match") === '{__name__="node_cpu_seconds_total", mode="idle"}');
    await page.getByLabel("Selector").fill("{");
    await sees(page, "unexpected end of input");
  }));

test("cardinality is shown for a past day", () =>
  open("cardinality", async (page) => {
    await sees(page, "in the last three hours");
    await page.getByLabel("Day (UTC)").fill("2020-02-29");
    await sees(page, "0 series on 2020-02-29");
    await sees(page, "since the day before");
    await page.getByRole("button", { name: "Now", exact: true }).click();
    await sees(page, "in the last three hours");
  }));

test("compaction has its backlog, failures and workers", () =>
  open("cluster", async (page) => {
    await sees(page, "Not merged yet");
    const { data } = await (await page.request.get(`${base}api/v1/status/cluster`)).json();
    await page.route("**/api/v1/status/cluster*", (route) => route.fulfill({ json: { status: "success", data } }));
    const show = async (compaction, text) => {
      data.compaction = compaction;
      await page.evaluate(() => dispatchEvent(new Event("ready")));
      await sees(page, text);
    };
    const markup = "<img src=x><b>team</b>";
    const task = `64 blocks of tenant ${markup} from 2026-12-22T12:00:00Z, part 2 of 3`;
    const workers = [
      { name: "ringwood-compactor-6d5f7c9b8-x2x7q.monitoring.svc.cluster.local:9090", isIngester: false, task },
      { name: "node 1", isIngester: true, task: "" },
    ];
    const damaged = [`blocks/${markup}/01JFQ8Z5X4N7M2K9R3T6V8W0YB/index: the checksum does not match`];
    const counts = { blocks: 23_040, blockBytes: 3 << 20, runs: 1, runBytes: 1 << 30, queuedJobs: 5, runningJobs: 1, completedJobs: 1200, failedJobs: 2 };
    const busy = { ...counts, paused: "", lastError: `merge ${task}: access denied`, damaged, workers };
    await show(busy, "Not merged yet: 23,040 blocks with 3 MiB. Merged: 1 run with 1 GiB.");
    await sees(page, "5 queued, 1 running; 1,200 completed and 2 failed");
    await sees(page, `Last failure: ${busy.lastError}`);
    await sees(page, damaged[0]);
    const cells = await page.getByRole("table", { name: "Workers of compaction" }).locator("td").allTextContents();
    assert.deepEqual(cells, [workers[0].name, "compactor", "merging", task, "node 1", "ingester", "standby", ""]);
    await isReadable(page);
    await page.setViewportSize(PHONE);
    await isReadable(page);

    await show({ ...busy, paused: "it is turned off", lastError: "", damaged: [], workers: [] }, "Compaction is paused: it is turned off");
    assert.equal(await page.getByText(/Last failure|damaged or missing/).count(), 0);
    await show(null, "Not known: meta has no leader");
  }));

test("a silent cluster has its last report", () =>
  open("cluster", async (page) => {
    await sees(page, "Certificate ends");
    const { data } = await (await page.request.get(`${base}api/v1/status/cluster`)).json();
    const times = { contactMs: Date.now() - 7_200_000, certificateExpiresMs: Date.UTC(2020, 5, 15) };
    const lastReport = { ...times, hasBacklog: true, backlogBytes: 3 << 20, targets: 12, series: 34_000, versions: ["1.2.3"] };
    const unused = { name: "", scrapers: 0, targets: 0, externalLabels: [], tenants: [], lastReport: null };
    data.rings = [unused, { ...unused, name: "eu-west-1", lastReport }, { ...unused, name: "old", isDormant: true }];
    await page.route("**/api/v1/status/cluster*", (route) => route.fulfill({ json: { status: "success", data } }));
    await page.evaluate(() => dispatchEvent(new Event("ready")));
    await sees(page, "eu-west-1");
    const cells = await page.getByRole("table", { name: "Rings" }).locator("td").allTextContents();
    assert.match(cells.join(";"), /^eu-west-1;none;2h.* ago;3 MiB;12;34,000;1\.2\.3;2020-06-1.*;old;retired;/);
    await isReadable(page);
  }));

test("the menu counts silent sites and the doctor's problems on every page", () =>
  open("flags", async (page) => {
    const answer = (path, data) => page.route(`**/api/v1/${path}*`, (route) => route.fulfill({ json: { status: "success", data } }));
    const sender = (cluster, state) => ({ labels: { cluster }, state, latenessSeconds: 90, ring: null });
    await answer("status/sites", { label: "cluster", senders: [sender("a", "silent"), sender("a", "silent"), sender("b", "silent"), sender("c", "late")] });
    // This site has no report, and queries no longer see its samples.
    await answer("label/cluster/values", ["d"]);
    await answer("status/cluster", { problems: [{ id: "RingwoodRingSilent" }] });
    await page.reload();
    await page.getByRole("link", { name: "Sites 3 silent", exact: true }).waitFor();
    await page.getByRole("link", { name: "Cluster 1 problem", exact: true }).waitFor();
    await isReadable(page);
  }));

test("a running query is ended", () =>
  open("queries", async (page) => {
    let isEnded = false;
    const running = [{ id: 7, query: "sum(x)", tenant: "anonymous", seconds: 75 }];
    await page.route("**/status/queries", (route) => route.fulfill({ json: { status: "success", data: { running: isEnded ? [] : running, slowest: [] } } }));
    await page.route("**/status/queries/7", (route) => {
      isEnded = route.request().method() === "DELETE";
      return route.fulfill({ status: 204 });
    });
    await sees(page, "1m 15s");
    await page.getByRole("button", { name: "End" }).click();
    await sees(page, "No query is running.");
  }));

test("behind a proxy, the button that ends a query is disabled, and the page names its flag", () =>
  open(
    "queries",
    async (page) => {
      const running = [{ id: 7, query: "sum(x)", tenant: "anonymous", seconds: 75 }];
      await page.route("**/status/queries", (route) => route.fulfill({ json: { status: "success", data: { running, slowest: [] } } }));
      await sees(page, "--web.enable-ending-queries");
      await page.getByRole("button", { name: "End", disabled: true }).waitFor();
    },
    { extraHTTPHeaders: { "X-Forwarded-For": "192.0.2.1" } },
  ));

test("a server that starts or is away is reported, and pages recover", () =>
  open("flags", async (page) => {
    await sees(page, "--config.file");
    let answer = (route) => route.fulfill({ status: 503, body: "Service Unavailable: the state of the cluster is not loaded yet\n" });
    await page.route(/-\/ready|api\/v1/, (route) => answer(route));
    await page.reload();
    await sees(page, "Ringwood is not ready: the state of the cluster is not loaded yet");
    answer = (route) => route.abort();
    await sees(page, "The server does not answer.");
    answer = (route) => route.continue();
    await sees(page, "--config.file");
    await page.getByText("The server does not answer.").waitFor({ state: "hidden" });
  }));

test("100,000 targets can be filtered", () =>
  open("queries", async (page) => {
    const target = (number) => ({
      discoveredLabels: {},
      labels: { instance: `host-${number}:9100`, job: "node" },
      scrapePool: `pool-${number % 700}`,
      scrapeUrl: `http://host-${number}:9100/metrics`,
      globalUrl: `http://host-${number}:9100/metrics`,
      lastError: "",
      lastScrape: "2026-12-22T12:00:00Z",
      lastScrapeDuration: 0.01,
      health: "up",
      scrapeInterval: "15s",
      scrapeTimeout: "10s",
    });
    const activeTargets = Array.from({ length: 100_000 }, (_, number) => target(number));
    const body = JSON.stringify({ status: "success", data: { activeTargets, droppedTargets: [], droppedTargetCounts: {} } });
    await page.route("**/api/v1/targets?*", (route) => route.fulfill({ contentType: "application/json", body }));
    await page.getByRole("link", { name: "Targets" }).click();
    await sees(page, "100,000 up");
    await page.getByRole("searchbox").fill("host-99999:");
    await sees(page, "http://host-99999:9100/metrics");
    assert.ok((await page.locator("tr").count()) < 10);
  }));

test("5,000 rules can be filtered, also in one group", () =>
  open("queries", async (page) => {
    const common = { health: "ok", evaluationTime: 0.01, lastEvaluation: "2026-12-22T12:00:00Z" };
    const rule = { ...common, type: "alerting", state: "inactive", query: "up == 0", labels: {}, annotations: {}, alerts: [] };
    const rules = Array.from({ length: 5000 }, (_, number) => ({ ...rule, name: `Rule${number}` }));
    const groups = [{ ...common, name: "g", file: "f", interval: 30, rules }];
    await page.route("**/api/v1/rules?*", (route) => route.fulfill({ json: { status: "success", data: { groups } } }));
    for (const [name, text] of [["Rules", "5,000 rules"], ["Alerts", "5,000 inactive"]]) {
      await page.getByRole("navigation").getByRole("link", { name }).click();
      await sees(page, text);
      assert.ok((await page.locator("tr, details").count()) < 500);
      await page.getByRole("searchbox").fill("Rule4999");
      await sees(page, "Rule4999");
    }
  }));
