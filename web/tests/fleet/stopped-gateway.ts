/** The only gateway has stopped, so all sites are silent. */

import assert from "node:assert/strict";
import { test } from "node:test";

import type { Page } from "playwright-core";

import { open, sees } from "../browser/open.js";
import { button, menuLink, withQuery } from "./page.ts";

test("Cluster leads with the gateway, and advises no removal of a site", () =>
  open("cluster", async (page: Page) => {
    await sees(page, "Ring west has no scraper in contact");
    assert.match(await page.locator("h1 + *").innerText(), /^No gateway runs any more.* Start a process with --role=gateway\./);
    assert.doesNotMatch(await page.locator("main").innerText(), /run `ringwood ctl (remove-ring|clusters remove)/);
  }));

test("the menu and Targets agree that no target is known to be down", () =>
  open("status", async (page: Page) => {
    await withQuery(page, "up == 0", () => page.reload());
    await menuLink(page, "Sites 2 silent").waitFor();
    await menuLink(page, "Targets").click();
    await sees(page, "ring west has no scraper in contact");
    await button(page, "0 down").waitFor();
    assert.equal(await page.getByText("There are no targets").count(), 0);
  }));
