import { test } from "node:test";

import { open, sees } from "./open.js";

test("a firing alert is silenced, and the silence is ended", () =>
  open("alerts?state=firing", async (page) => {
    // Text of alerts stays text.
    await sees(page, "<b>x</b>");
    await page.locator("details.rule", { hasText: "TargetDown" }).getByRole("link", { name: "Silence" }).click();
    await sees(page, "Mutes 1 alert of now");
    await page.getByLabel("Your name").fill("Jo");
    await page.getByLabel("Comment").fill("maintenance");
    await page.getByLabel("I am on it").check();
    await page.getByRole("button", { name: "Create silence" }).click();
    await page.getByRole("table", { name: "Silences" }).getByText("[until resolved] maintenance").waitFor();
    await page.getByRole("link", { name: "Alerts" }).click();
    await page.locator("details.rule", { hasText: "TargetDown" }).getByText("silenced").waitFor();
    await page.getByRole("link", { name: "Silences" }).first().click();
    await page.getByRole("button", { name: "End", exact: true }).click();
    await sees(page, "There are no silences.");
  }));

test("an alert has a history, and a rule that fails says why", () =>
  open("alerts", async (page) => {
    const rule = page.locator("details.rule", { hasText: "TargetDown" });
    await rule.getByRole("button", { name: "History" }).click();
    await rule.getByText(/Fired \d+ time/).waitFor();
    await rule.locator(".u-over").waitFor();
    await page.getByRole("link", { name: "Rules" }).click();
    await page.getByRole("button", { name: "1 failed" }).click();
    await sees(page, "many-to-many matching not allowed");
  }));
