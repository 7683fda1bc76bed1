/** The sites `east` and `west` deliver, and `north` is silent. */

import assert from "node:assert/strict";
import { test } from "node:test";

import type { Page } from "playwright-core";

import { looksRight } from "../browser/looks.js";
import { isReadable, open, PHONE, sees } from "../browser/open.js";
import { button, choice, menuLink, NOT_FOUND_ADVICE } from "./page.ts";

test("the pages about sites are readable on a wide and a narrow screen", () =>
  open("status", async (page: Page) => {
    const texts = { Sites: "2 on time", Targets: "ring north has no scraper", "Service discovery": "8 dropped", Alerts: "TargetDown", Rules: "samples of north", Cardinality: "page_total", Cluster: "remove-ring north" };
    for (const [name, text] of Object.entries(texts)) {
      await page.getByRole("navigation").getByRole("link", { name: new RegExp(`^${name}( \\d|$)`) }).click();
      await sees(page, text);
      await isReadable(page);
      const wide = page.viewportSize()!;
      await page.setViewportSize(PHONE);
      await isReadable(page);
      await page.setViewportSize(wide);
    }
  }));

test("only the rule that drops a target is marked", () =>
  open("service-discovery?site=east&pool=pods", async (page: Page) => {
    await page.locator("details.rule summary").first().click();
    await sees(page, "drops the target");
    const outcomes = await page.locator(".steps > li > :last-child").allTextContents();
    assert.deepEqual(outcomes, ["drops the target", ...Array(5).fill("is not reached")]);
  }));

test("the filter Pool has the pools of the sites, also one without an active target", () =>
  open("targets", async (page: Page) => {
    await choice(page, "Pool").selectOption("pods");
    assert.deepEqual(await choice(page, "Pool").getByRole("option").allTextContents(), ["all", "broken", "pods", "shop"]);
  }));

test("service discovery lists and counts the dropped targets of a site and a pool", () =>
  open("service-discovery", async (page: Page) => {
    const cases: [site: string, pool: string, scraped: number, dropped: number, unlisted: number][] = [
      ["", "", 3, 8, 3],
      ["east", "pods", 0, 5, 3],
      ["west", "pods", 0, 3, 0],
      ["east", "", 2, 5, 3],
      ["", "shop", 2, 0, 0],
    ];
    for (const [site, pool, scraped, dropped, unlisted] of cases) {
      await choice(page, "Site").selectOption(site);
      await choice(page, "Pool").selectOption(pool);
      await button(page, `${scraped} scraped`).waitFor();
      await button(page, `${dropped} dropped`).waitFor();
      assert.equal(await page.locator("details.rule").count(), scraped + dropped - unlisted);
      assert.equal(await page.getByText(`The list lacks ${unlisted} dropped targets`).count(), Math.sign(unlisted));
    }
    await choice(page, "Site").selectOption("north");
    await sees(page, "The site north is silent");
    assert.equal(await page.getByText(NOT_FOUND_ADVICE).count(), 0);
  }));

test("links keep the chosen site", () =>
  open("targets?site=west", async (page: Page) => {
    const follow = async (name: string | RegExp, heading: string): Promise<void> => {
      await page.getByRole("link", { name }).first().click();
      await page.getByRole("heading", { name: heading, exact: true }).waitFor();
      assert.equal(await choice(page, "Site").inputValue(), "west", heading);
    };
    await follow("Is a target missing?", "Service discovery");
    await page.locator("details.rule summary", { hasText: "scraped" }).click();
    await follow("Its scrapes", "Targets");
    await follow("Discovered labels", "Service discovery");
    await follow(/^Alerts/, "Alerts");
    await follow("Rules", "Rules");
    await follow("Cardinality", "Cardinality");
    await menuLink(page, "Flags").click();
    assert.equal(new URL(page.url()).search, "");
  }));

test("the menu and Targets count no target of the silent site as down", () =>
  open("status", async (page: Page) => {
    await menuLink(page, "Targets 1 down").click();
    await button(page, "1 down").waitFor();
  }));

test("the closed menu of a phone shows what needs attention, and leads there", () =>
  open("targets?site=west", async (page: Page) => {
    await sees(page, "1 of 1 up");
    await menuLink(page, "Alerts 2 firing").waitFor();
    await looksRight(page, "targets of a fleet");
    for (const name of ["1 down", "1 silent"]) await page.getByRole("link", { name, exact: true }).waitFor();
    await page.getByRole("link", { name: "2 firing", exact: true }).click();
    await button(page, "2 firing").waitFor();
  }));
