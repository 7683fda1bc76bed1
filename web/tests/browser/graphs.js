/** A panel and the page Explore show only what is true of the present expression. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";

import { open, sees } from "./open.js";
import { axisTexts, panel, paste, press, run, type } from "./panel.js";

/** @typedef {import("playwright-core").Page} Page */

/** @type {(name: string, value: number) => string} */
const constant = (name, value) => `label_replace(vector(${value}), "line", "${name}", "", "")`;

/**
 * Waits for a line in the legend, and returns the names of all lines that are drawn.
 * @param {Page} page
 * @param {string} awaited
 */
async function drawnLines(page, awaited) {
  await page.locator(".legend").getByText(awaited).first().waitFor();
  return page.locator(".legend [aria-pressed=true] .series").allTextContents();
}

/** @type {(page: Page, expression: string) => Promise<void>} */
const hasRun = (page, expression) => page.waitForURL((url) => url.searchParams.get("g0.expr") === expression);

/** @type {(page: Page, pattern: string, data: (parameters: URLSearchParams) => unknown) => Promise<unknown>} */
const answer = (page, pattern, data) =>
  page.route(`**/api/v1/${pattern}`, (route) => route.fulfill({ json: { status: "success", data: data(new URL(route.request().url()).searchParams) } }));

test("the lines of an earlier time and of a limit leave with their options", () =>
  open(panel("graph", `${constant("old", 5)} > 3`, "&g0.compare=1h&g0.threshold=1"), async (page) => {
    assert.deepEqual(await drawnLines(page, "limit"), ['{line="old"}', "limit", '{line="old"}']);
    await page.getByLabel(/Show all values/).uncheck();
    await press(page, "More");
    await page.getByLabel("Compare with").selectOption("nothing");
    await run(page, constant("new", 1));
    assert.deepEqual(await drawnLines(page, "new"), ['{line="new"}']);
  }));

test("no view shows the result of the previous expression while the next one loads", () =>
  open(panel("table", "up"), async (page) => {
    await page.route(/api\/v1\/.*sleepy/, () => {});
    await press(page, "More");
    for (const [view, result] of [["Table", "table"], ["Graph", ".legend"], ["Explain", ".tree"], ["Raw samples", "table"], ["As an alert", "table"]]) {
      await press(page, view);
      await page.locator(`.panel ${result}:visible`).first().waitFor();
      await run(page, "sleepy");
      await sees(page, "Loading…");
      assert.equal(await page.locator(`.panel ${result}`).count(), 0, view);
      await page.goBack();
    }
  }));

test("a line that is chosen in the legend does not hide the lines of the next expression", () =>
  open(panel("graph", `${constant("a", 1)} or ${constant("b", 2)}`), async (page) => {
    await page.locator(".legend button").first().click();
    await run(page, `${constant("a", 1)} or ${constant("c", 3)}`);
    assert.deepEqual(await drawnLines(page, '"c"'), ['{line="a"}', '{line="c"}']);
    await page.goto(`${page.url()}&g0.line=gone`);
    assert.deepEqual(await drawnLines(page, '"c"'), ['{line="a"}', '{line="c"}']);
  }));

test("Graph draws the text in the editor", () =>
  open(panel("table", constant("old", 1)), async (page) => {
    await paste(page, constant("new", 2));
    await press(page, "Graph");
    assert.deepEqual(await drawnLines(page, "line="), ['{line="new"}']);
  }));

test("a graph that is opened an hour after the last run ends now", () =>
  open(panel("table", "time()"), async (page) => {
    await sees(page, "scalar in");
    const later = Math.floor(Date.now() / 1000) + 3600;
    await page.clock.setFixedTime(later * 1000);
    const [request] = await Promise.all([page.waitForRequest(/query_range/), press(page, "Graph")]);
    assert.equal(new URL(request.url()).searchParams.get("end"), String(later));
  }));

test("Run repeats a canceled query at a chosen time", () =>
  open(panel("explain", "absent(sleepy)", "&g0.end_input=2026-01-01 00:00"), async (page) => {
    let isSlow = true;
    await page.route(/api\/v1\/query(_range)?\?.*sleepy/, (route) => isSlow || route.continue());
    await press(page, "More");
    for (const [view, result] of [["Table", "1 series in"], ["Graph", "1 series in"], ["Raw samples", "stored sample"], ["As an alert", "would have fired"]]) {
      isSlow = true;
      await press(page, view);
      await press(page, "Cancel");
      await sees(page, "Canceled.");
      isSlow = false;
      await press(page, "Run");
      await sees(page, result);
    }
  }));

test("a refresh keeps the graph and what is being typed", () =>
  open(panel("graph", "up", "&refresh=1s"), async (page) => {
    await page.locator(".legend").waitFor();
    const legend = await page.locator(".legend").elementHandle();
    await paste(page, "node_load1");
    for (const [label, text] of [["until", "2026-"], ["Range", "2"]]) {
      const field = page.getByLabel(label, { exact: true });
      await field.fill(text);
      // The second request shows that the page has rendered the answer to the first one.
      for (let round = 0; round < 2; round++) await page.waitForResponse(/query_range/);
      assert.equal(await field.inputValue(), text);
    }
    assert.equal(await page.locator(".cm-content").textContent(), "node_load1");
    assert.ok(await legend.evaluate((element) => element.isConnected));
  }));

test("a query that is slower than the refresh finishes", () =>
  open(panel("graph", "up", "&refresh=1s"), async (page) => {
    await page.route(/query_range/, async (route) => {
      await sleep(1500);
      await route.continue();
    });
    await run(page, constant("slow", 1));
    assert.deepEqual(await drawnLines(page, "slow"), ['{line="slow"}']);
    await page.waitForRequest(/query_range/);
    await page.unrouteAll({ behavior: "wait" });
  }));

test("a stacked graph adds neither the limit nor the earlier lines to the present ones", () =>
  open(panel("graph", `(${constant("a", 40)} or ${constant("b", 40)}) > 100`, "&g0.compare=1h&g0.threshold=1&g0.display_mode=stacked"), async (page) => {
    await drawnLines(page, "limit");
    await page.waitForFunction(() => document.querySelector("canvas")?.texts?.length);
    assert.match(await axisTexts(page), / 80 100$/);
  }));

test("an earlier line has the colour of its series, also beside a series that is new", () =>
  open(panel("graph", `${constant("a", 1)} and on() vector(time()) > ${Math.floor(Date.now() / 1000) - 3600} or ${constant("b", 2)}`, "&g0.compare=1d"), async (page) => {
    assert.deepEqual(await drawnLines(page, '"a"'), ['{line="a"}', '{line="b"}', '{line="b"}']);
    const [, present, earlier] = await page.locator(".legend i").evaluateAll((marks) => marks.map((mark) => mark.style.background));
    assert.equal(earlier, present);
  }));

test("a number on the left of a comparison is the limit", () =>
  open(panel("graph", `3 < ${constant("a", 1)}`, "&g0.threshold=1"), async (page) => {
    await sees(page, "with the limit 3,");
    assert.deepEqual(await drawnLines(page, "limit"), ['{line="a"}', "limit"]);
  }));

test("a change of the settings keeps what is being typed", () =>
  open(panel("table", "up"), async (page) => {
    await paste(page, "node_load1");
    await press(page, "Settings");
    const editor = await page.locator(".cm-content").elementHandle();
    await page.getByLabel("Mark mistakes in expressions").uncheck();
    await editor.waitForElementState("hidden");
    assert.equal(await page.locator(".cm-content").textContent(), "node_load1");
  }));

test("names with dots and bitwise operators are completed", () =>
  open("", async (page) => {
    const names = ["http.server.active", "http_server_errors"];
    await answer(page, "label/__name__/values?*", (parameters) => {
      const pattern = JSON.parse(/=~(".*")/.exec(parameters.get("match[]"))[1]).replace("(?i)", "");
      return names.filter((name) => new RegExp(`^${pattern}$`).test(name));
    });
    const accept = (text) => page.locator(".cm-tooltip-autocomplete").getByText(text, { exact: true }).click();
    await type(page, "http.server.a");
    await accept("http.server.active");
    await page.keyboard.type(" bita");
    await accept("bitand");
    assert.equal(await page.locator(".cm-content").textContent(), "http.server.active bitand");
  }));

test("completions that arrive after the editor has lost the focus do not cover the controls", () =>
  open("", async (page) => {
    await Promise.all([page.waitForResponse(/api\/v1\/metadata/), paste(page, "node_loa"), page.waitForResponse(/format_query/)]);
    assert.equal(await page.locator(".cm-tooltip-autocomplete").count(), 0);
  }));

test("the editor marks what the server refuses, and nothing else", () =>
  open("", async (page) => {
    const marks = page.locator(".cm-lintRange, .cm-lintPoint");
    // Only the server knows that its experimental functions are off.
    await paste(page, 'http.server.active{a="é"} bitand 1 +\n größe + mad_over_time(a[5m])');
    await marks.waitFor();
    assert.deepEqual(await marks.allTextContents(), ["mad_over_time"]);
    await Promise.all([page.waitForResponse(/format_query/), paste(page, "http.server.active + a bitand 1")]);
    await marks.waitFor({ state: "detached" });
  }));

test("a similar metric replaces only the name", () =>
  open(panel("table", 'sum by(job)(node_lod1{job!="é"})  / sum by(job)(node_lod1 offset 1ms) # node_lod1'), async (page) => {
    await page.getByRole("button", { name: "node_load1", exact: true }).first().click();
    await hasRun(page, 'sum by(job)(node_load1{job!="é"})  / sum by(job)(node_load1 offset 1ms) # node_lod1');
    await page.getByRole("table", { name: "Result" }).waitFor();
  }));

test("explanations are true for computed ranges, modifiers and empty lists of labels", () =>
  open(panel("explain", ""), async (page) => {
    for (const [expression, words] of [
      ["rate(up[1m*2])", "All samples of the last 1m * 2 of each series of up."],
      ["up / ignoring() group_left up", "Several series on the left may match one on the right."],
      ["max_over_time(up[1h/2:1m] offset 1d)", "over 1h / 2, one for each step. This is read 1d before the time of the evaluation."],
      ["rate(up[1m] anchored @ 60 offset -5s)", "This is read 5s after 1970-01-01 00:01:00 UTC."],
      ["http.server.active and on() up", "No label is compared, so all series match."],
    ]) {
      await run(page, expression);
      await sees(page, words);
      await page.locator(".tree .label", { hasText: "…" }).first().waitFor({ state: "detached" });
      assert.deepEqual(await page.locator(".panel [role=alert]").allTextContents(), [], expression);
    }
  }));

test("Explore draws a rate only for what is a counter", () =>
  open("explore", async (page) => {
    const types = { open_count: "gauge", pool: "gauge", wait: "summary", queue: "gaugehistogram", sent: "counter" };
    const expected = { open_count: false, pool_sum: true, wait_count: true, queue_count: false, sent: true, plain: false };
    await answer(page, "label/__name__/values?*", () => Object.keys(expected));
    await answer(page, "metadata?*", (parameters) => {
      const asked = Object.entries(types).filter(([name]) => name === (parameters.get("metric") ?? name));
      return Object.fromEntries(asked.map(([name, type]) => [name, [{ type, help: "", unit: "" }]]));
    });
    await page.getByLabel("Job").selectOption("node");
    await page.getByRole("link", { name: "plain" }).waitFor();
    await page.locator(".wall").getByText("Loading…").first().waitFor({ state: "detached" });
    const rates = await page.locator(".wall a").evaluateAll((links) => links.map((link) => [link.textContent, link.search.includes("expr=rate")]));
    assert.deepEqual(Object.fromEntries(rates), expected);
  }));

test("Explore draws all series of a metric, or says that it does not", () =>
  open("explore?search=node_load15", async (page) => {
    let count = 80;
    // The server evaluates this many series instead of the metric, and applies the limit of the page. The last one is an outlier.
    await page.route(/query_range/, async (route) => {
      const url = new URL(route.request().url());
      const series = Array.from({ length: count }, (_, index) => (index < count - 1 ? constant(`a${index}`, 1) : constant("z", 900)));
      url.searchParams.set("query", series.join(" or "));
      await route.continue({ url: url.href });
    });
    await page.getByLabel("Job").selectOption("node");
    await sees(page, "gauge");
    assert.match(await axisTexts(page), /\b[5-9]00\b/);
    assert.equal(await page.locator(".wall .remark").count(), 0);
    count = 201;
    await press(page, "15m");
    await sees(page, "Only the first 200 series are drawn.");
  }));
