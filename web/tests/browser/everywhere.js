/** What holds for all pages: no errors, readable by everybody, also on a telephone. */

import assert from "node:assert/strict";
import { test } from "node:test";

import { isReadable, open, PHONE, sees } from "./open.js";
import { layoutFaults } from "./layout.js";
import { looksRight } from "./looks.js";
import { PAGES } from "./pages.js";

for (const [path, text] of Object.entries(PAGES)) {
  test(`${path.split("?")[0]} is accessible in both themes, and readable on a wide and a narrow screen`, () =>
    open(path, async (page) => {
      await sees(page, text);
      await looksRight(page, path);
      await page.getByRole("button", { name: "Menu" }).click();
      await page.getByRole("link", { name: "Cluster" }).waitFor();
    }));
}

test("the measurement finds broken words and overflows", () =>
  open(
    "flags",
    async (page) => {
      await sees(page, "--config.file");
      await page.locator("h1").evaluate((heading) => (heading.style.width = "2em"));
      await page.locator("td").first().evaluate((cell) => (cell.style.cssText = "white-space: nowrap; letter-spacing: 5em"));
      const faults = (await page.evaluate(layoutFaults)).join("\n");
      assert.match(faults, /the word Flags is broken/);
      assert.match(faults, /overflows/);
    },
    { viewport: PHONE },
  ));

test("the chosen tenant is shown, and named where it has nothing", () =>
  open("rules", async (page) => {
    await page.getByRole("button", { name: "Tenant anonymous" }).click();
    await page.getByRole("dialog").getByLabel("Tenant").fill("team-b");
    await page.getByRole("dialog").getByRole("button", { name: "Close" }).click();
    await page.setViewportSize(PHONE);
    await page.getByRole("button", { name: "Tenant team-b" }).waitFor();
    await sees(page, "The tenant team-b has no rules.");
    await isReadable(page);
    await page.getByRole("button", { name: "Use the tenant anonymous" }).click();
    await sees(page, "TargetDown");
  }));

test("a refresh keeps the duration that is being typed", () =>
  open("query?g0.expr=up&g0.tab=graph", async (page) => {
    const range = page.getByLabel("Range", { exact: true });
    await sees(page, "up{");
    await range.fill("3");
    await page.route("**/api/v1/alerts", (route) => route.fulfill({ json: { status: "success", data: { alerts: [] } } }));
    await page.evaluate(() => dispatchEvent(new Event("ready")));
    await page.getByRole("link", { name: "Alerts", exact: true }).waitFor();
    await range.pressSequentially("h");
    await range.press("Enter");
    await page.waitForURL((url) => url.searchParams.get("g0.range_input") === "3h");
  }));

test("a filter that has not applied yet does not reach the next page", () =>
  open("flags", async (page) => {
    await sees(page, "--config.file");
    await page.clock.install();
    await page.clock.pauseAt(Date.now() + 60_000);
    await page.getByRole("searchbox").fill("storage");
    await page.getByRole("navigation").getByRole("link", { name: "Rules" }).click();
    await page.clock.resume();
    await page.clock.runFor(1000);
    await sees(page, "TargetDown");
    assert.equal(new URL(page.url()).search, "");
  }));

test("choosing the default tenant by its name changes nothing", () =>
  open("cluster", async (page) => {
    await page.getByRole("button", { name: "Tenant anonymous" }).click();
    await page.getByRole("dialog").getByLabel("Tenant").fill("anonymous");
    await page.getByRole("dialog").getByRole("button", { name: "Close" }).click();
    const status = page.waitForResponse("**/api/v1/status/cluster");
    await page.reload();
    assert.equal((await status).status(), 200);
  }));

test("settings apply to all pages", () =>
  open("status", async (page) => {
    await page.getByRole("button", { name: "Settings" }).click();
    await page.getByRole("button", { name: "dark" }).click();
    await page.getByRole("dialog").getByRole("button", { name: "Close" }).click();
    assert.equal(await page.evaluate(() => getComputedStyle(document.body).backgroundColor), "rgb(22, 25, 30)");
    await page.reload();
    await sees(page, "Threads");
    assert.equal(await page.evaluate(() => document.documentElement.style.colorScheme), "dark");
  }));
