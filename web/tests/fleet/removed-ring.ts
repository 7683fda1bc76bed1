/** `ctl remove-ring` has removed the ring of `north`, whose samples are still recent. */

import assert from "node:assert/strict";
import { test } from "node:test";

import type { Page } from "playwright-core";

import { open, sees } from "../browser/open.js";
import { choice, menuLink, NOT_FOUND_ADVICE, withQuery } from "./page.ts";

test("a site leaves Sites with its ring", () =>
  open("status", async (page: Page) => {
    // The page sends this query once it knows that `north` has samples and no ring.
    await withQuery(page, 'count by (cluster) (up{cluster=~"north"})', () => menuLink(page, "Sites").click());
    assert.deepEqual(await page.getByRole("table", { name: "Sites" }).locator("tbody b").allTextContents(), ["east", "west"]);
    await menuLink(page, "Sites").waitFor();
  }));

test("the menu does not count the targets of a removed ring", () =>
  open("status", async (page: Page) => {
    await menuLink(page, "Targets 1 down").waitFor();
  }));

test("service discovery is blamed for a missing target only if the list is complete", () =>
  open("service-discovery?site=west", async (page: Page) => {
    await sees(page, NOT_FOUND_ADVICE);
    await choice(page, "Site").selectOption("east");
    await sees(page, "The list lacks 3 dropped targets");
    assert.equal(await page.getByText(NOT_FOUND_ADVICE).count(), 0);
  }));
