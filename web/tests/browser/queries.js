import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { test } from "node:test";

import { isReadable, open, PHONE, sees } from "./open.js";
import { axisTexts, panel, type } from "./panel.js";

test("an expression is completed, run, and shown as table and graph", () =>
  open("", async (page) => {
    await type(page, "node_loa");
    await page.locator(".cm-tooltip-autocomplete").getByText("node_load1", { exact: true }).click();
    await page.keyboard.press("Enter");
    await sees(page, "1 series");
    assert.match(page.url(), /g0.expr=node_load1/);
    await page.getByRole("button", { name: "Graph" }).click();
    await page.locator(".u-over").waitFor();
    await page.goBack();
    await page.getByRole("table", { name: "Result" }).waitFor();
  }));

test("a part of a graph is enlarged, and a line is isolated", () =>
  open(`query?g0.tab=graph&g0.expr=${encodeURIComponent('vector(1) or label_replace(vector(2), "a", "x", "", "")')}`, async (page) => {
    const { x, y, width } = await page.locator(".u-over").boundingBox();
    await page.mouse.move(x + width * 0.9, y + 50);
    await page.mouse.down();
    await page.mouse.move(x + width * 0.95, y + 60);
    await page.mouse.up();
    await page.waitForURL(/range_input=3m/);
    const lines = page.locator(".legend button");
    await lines.first().click();
    assert.deepEqual(await lines.evaluateAll((all) => all.map((each) => each.getAttribute("aria-pressed"))), ["true", "false"]);
  }));

test("an old link of Prometheus shows the same", () =>
  open("graph?g0.expr=up%20%3D%3D%200&g0.tab=0&g0.range_input=2h", async (page) => {
    await page.getByLabel(/Show all values with the limit 0/).check();
    await page.locator(".legend").getByText("limit").waitFor();
    await page.waitForURL(/query\?.*threshold=1/);
  }));

test("mistakes and empty results are explained", () =>
  open("query?g0.expr=sum(", async (page) => {
    await sees(page, "unclosed left parenthesis");
    await type(page, "node_lod1");
    await page.getByRole("button", { name: "Run" }).click();
    await sees(page, "No series matched");
    await type(page, "up > 5");
    await page.getByRole("button", { name: "Run" }).click();
    await sees(page, "none meets the conditions");
  }));

test("a metric is found, and its labels are chosen", () =>
  open("", async (page) => {
    await page.getByRole("button", { name: "Metrics" }).click();
    await page.getByLabel("Search metrics").fill("cpu seconds");
    await page.getByRole("button", { name: "node_cpu_seconds_total" }).click();
    await page.getByRole("button", { name: "idle", exact: true }).click();
    await page.getByRole("button", { name: "Use its rate" }).click();
    await page.waitForURL((url) => url.searchParams.get("g0.expr") === 'rate(node_cpu_seconds_total{mode="idle"}[5m])');
  }));

test("a query that takes too long is canceled", () =>
  open("", async (page) => {
    let isCanceled = false;
    page.on("requestfailed", (request) => (isCanceled ||= request.url().includes("sleepy")));
    await page.route(/query\?query=sleepy/, () => {});
    await type(page, "sleepy");
    await page.getByRole("button", { name: "Run" }).click();
    await page.getByRole("button", { name: "Cancel" }).click();
    await sees(page, "Canceled.");
    assert.ok(isCanceled);
  }));

test("the metrics of a job are small graphs", () =>
  open("explore", async (page) => {
    await page.getByLabel("Job").selectOption("node");
    await page.getByRole("searchbox").fill("load1");
    await page.locator(".u-over").first().waitFor();
    await page.getByRole("link", { name: "node_load1", exact: true }).click();
    await page.waitForURL((url) => url.searchParams.get("g0.expr") === 'node_load1{job="node"}');
  }));

test("results are saved with their labels", () =>
  open('query?g0.expr=up{job="node"}', async (page) => {
    await page.getByRole("button", { name: "More" }).click();
    const [download] = await Promise.all([page.waitForEvent("download"), page.getByRole("button", { name: "CSV" }).click()]);
    const text = await readFile(await download.path(), "utf8");
    assert.match(text, /^__name__,instance,job,time,value\r\nup,node-127\.0\.0\.1,node,[\d.]+,1\r\n$/);
  }));

test("a short link shows the same query, whose cost names the shards", () =>
  open("query?g0.expr=up", async (page) => {
    await page.getByRole("button", { name: "Short link" }).click();
    const link = await page.getByRole("link", { name: /\/s\/[0-9a-f]{16}$/ }).textContent();
    assert.equal((await page.request.get(link.replace(/\w{16}$/, "0".repeat(16)))).status(), 404);
    await page.goto(link);
    await page.locator(".cost summary", { hasText: "3 series" }).click();
    await page.getByRole("table", { name: "Reads" }).getByText("shard 1").waitFor();
  }));

test("a graph on a phone has units, few controls, and the others one click away", () =>
  open(
    panel("graph", "node_memory_MemTotal_bytes", "&g0.range_input=1m"),
    async (page) => {
      await page.locator(".legend").getByText(/\d [MGT]iB$/).waitFor();
      assert.match(await axisTexts(page), /\d [MGT]iB/);
      assert.ok((await page.locator("canvas").boundingBox()).y < PHONE.height / 2);
      assert.ok((await page.locator(".panel :is(button, input, select):not(.legend *):visible").count()) <= 10);
      await page.getByRole("button", { name: "More" }).click();
      await page.getByLabel("Units").uncheck();
      await page.locator(".legend").getByText(/\d,\d{3},\d{3}$/).waitFor();
      await isReadable(page);
      await page.getByRole("button", { name: "History" }).click();
      await sees(page, "Add this query to the favourites");
      await isReadable(page);
    },
    { viewport: PHONE },
  ));

test("a heat map has a scale", () =>
  open(
    panel("graph", 'label_replace(vector(3), "le", "0.5", "", "") or label_replace(vector(11), "le", "+Inf", "", "")', "&g0.display_mode=heatmap"),
    async (page) => {
      await page.getByRole("group", { name: "Scale" }).getByText("8", { exact: true }).waitFor();
      assert.match(await axisTexts(page), /≤ 0.5 ≤ \+Inf/);
      await isReadable(page);
    },
    { viewport: PHONE },
  ));

test("an empty result leads to the reason why two sides do not match, and to a matching that works", () =>
  open("query?g0.expr=node_cpu_seconds_total/node_load1", async (page) => {
    await page.getByRole("button", { name: "Show why" }).click();
    await sees(page, "Only the left side has the labels cpu, mode.");
    await page.getByRole("link", { name: "/ on (instance, job) group_left ()" }).click();
    await page.getByRole("table", { name: "Result" }).waitFor();
    await page.getByRole("link", { name: "Queries" }).click();
    await page.getByRole("table", { name: "Slowest queries" }).waitFor();
    assert.equal(await page.getByText(/^count\((up == 0|node_load1)\)$/).count(), 0);
  }));
