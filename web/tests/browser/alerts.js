import assert from "node:assert/strict";
import { test } from "node:test";

import { isReadable, open, PHONE, sees } from "./open.js";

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
    await page.locator("details.rule", { hasText: "TargetDown" }).getByText("Notifications").click();
    await sees(page, "No message is sent: the alert is silenced.");
    await sees(page, "is notified 30s after the first alert of a group");
    await page.getByRole("link", { name: "Silences" }).click();
    await page.getByText("Ended while silenced").click();
    await sees(page, "No alert that fired before this silence has ended during it.");
    await page.setViewportSize(PHONE);
    await isReadable(page);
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

test("a weekly schedule creates silences until it is removed", () =>
  open(`silences?new=${encodeURIComponent('{"job":"backup"}')}`, async (page) => {
    await page.getByLabel("Every week").check();
    await page.getByLabel("Time zone").fill("Asia/Tokyo");
    await page.getByLabel("Your name").fill("Jo");
    await page.getByLabel("Comment").fill("nightly");
    await page.getByRole("button", { name: "Create silence" }).click();
    await sees(page, "weekdays: at least one is required");
    for (const day of await page.getByRole("group", { name: "Weekdays" }).getByRole("button").all()) await day.click();
    await page.getByRole("button", { name: "Create silence" }).click();
    await page.getByRole("table", { name: "Silences" }).getByText(/nightly \[schedule .*T13:00:00Z]/).first().waitFor();
    await page.getByRole("table", { name: "Schedules" }).getByRole("button", { name: "Remove" }).click();
    await sees(page, "There are no silences.");
  }));

test("a recording rule is backfilled", () =>
  open("rules?search=job:up:avg", async (page) => {
    await page.getByText("Backfill").click();
    await page.getByLabel("The last").fill("10m");
    await page.getByLabel("The last").blur();
    await page.getByRole("button", { name: "Start" }).click();
    await page.getByText(/[1-9]\d* samples stored. Done./).waitFor();
  }));

test("the menu and the page count alerts alike, and a filter finds single alerts, also on a phone", () =>
  open("flags", async (page) => {
    const common = { health: "ok", evaluationTime: 0.01, lastEvaluation: "2026-12-22T12:00:00Z" };
    const annotations = { runbook_url: "https://runbooks.example.org/runbooks/kubernetes/kubepersistentvolumefillingup" };
    const alert = (alertname, state, labels) => ({ labels: { alertname, ...labels }, annotations, state, activeAt: common.lastEvaluation, value: "1.5e+10" });
    const rule = (name, ...alerts) => {
      const query = 'kubelet_volume_stats_available_bytes{job="kubelet",metrics_path="/metrics"}/kubelet_volume_stats_capacity_bytes<0.03';
      return { ...common, type: "alerting", state: "firing", name, query, labels: {}, annotations, alerts: alerts.map((each) => alert(name, ...each)) };
    };
    const rules = [
      rule("Watchdog", ["firing", {}]),
      rule("AlertmanagerClusterFailedToSendAlerts", ["firing", { severity: "critical", id: "f".repeat(64) }], ["firing", { severity: "warning" }], ["pending", { severity: "info" }]),
    ];
    const answer = (data) => (route) => route.fulfill({ json: { status: "success", data } });
    await page.route("**/api/v1/rules?*", answer({ groups: [{ ...common, name: "g", file: "f", interval: 30, rules }] }));
    await page.route("**/api/v1/alerts", answer({ alerts: rules.flatMap((each) => each.alerts) }));
    await page.reload();
    await page.getByRole("link", { name: "Alerts 2 firing" }).click();
    await page.getByRole("button", { name: "2 firing" }).waitFor();
    await page.getByRole("button", { name: "1 pending" }).waitFor();
    await isReadable(page);
    await page.setViewportSize(PHONE);
    await page.getByRole("searchbox").fill("severity=critical");
    await sees(page, "1 of 3 alerts");
    await page.getByRole("link", { name: "Silence", exact: true }).first().waitFor();
    assert.equal(await page.getByRole("link", { name: "Silence", exact: true }).count(), 1);
    await isReadable(page);
  }));
