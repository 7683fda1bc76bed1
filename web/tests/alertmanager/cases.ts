/** Single cases in which the pages could say something else than Alertmanager. */

import assert from "node:assert/strict";
import { test } from "node:test";

import type { Page } from "playwright-core";

import { open, sees } from "../browser/open.js";
import { proxy } from "./proxy.ts";
import { becomes, createButton, currentSilences, fillSilence, fire, idOf, marks, mutesNow, silenceElsewhere } from "./scene.ts";

const SERVICE = { rule: "TooHot", service: "api" };
const HOST = { ...SERVICE, host: "a" };

test("a start that is no time is refused, and a later start is kept", () =>
  open("silences", async (page: Page) => {
    await fillSilence(page, "later", ["service", "=", "api"]);
    for (const text of ["22:00", "tomorrow 22:00", "2099-02-30 22:00"]) {
      await page.getByLabel("From").fill(text);
      await sees(page, `${text} is not a time.`);
      await page.getByLabel("From").press("Enter");
      assert.ok(await createButton(page).isDisabled());
    }
    await page.getByLabel("From").fill("2099-02-28 22:00");
    await page.getByLabel("From").press("Enter");
    await page.getByRole("table", { name: "Silences" }).getByText("pending").waitFor();
    assert.deepEqual((await currentSilences()).map(({ startsAt }) => startsAt), ["2099-02-28T22:00:00.000Z"]);
  }));

test("a silence for an external label has its alerts, also those that have ended", async () => {
  await fire(SERVICE, HOST);
  await open("silences", async (page: Page) => {
    await fillSilence(page, "region", ["region", "=", "eu"]);
    await sees(page, "Mutes 2 alerts of now");
    await createButton(page).click();
    await becomes(() => mutesNow(page), { region: "2" });
    await fire(SERVICE);
    await page.getByText("Ended while silenced").click();
    await becomes(() => page.getByRole("table", { name: "Alerts that ended while silenced" }).locator(".labels").allTextContents(), ["alertname=TooHothost=aregion=euservice=api"]);
  });
});

test("patterns have the syntax of Alertmanager", async () => {
  await fire(SERVICE, HOST);
  await silenceElsewhere("elsewhere", ["alertname", "=~", "(?i)TOOHOT"]);
  await open("silences", async (page: Page) => {
    await fillSilence(page, "here", ["alertname", "=~", "(?=Too).*"]);
    await sees(page, "matchers: alertname:");
    assert.ok(await createButton(page).isDisabled());
    await page.getByLabel("Value", { exact: true }).fill(".*");
    await sees(page, "at least one must not match the empty string");
    assert.ok(await createButton(page).isDisabled());
    await page.getByLabel("Value", { exact: true }).fill("(?i)toohot");
    await sees(page, "Mutes 2 alerts of now");
    await createButton(page).click();
    await becomes(() => mutesNow(page), { here: "2", elsewhere: "2" });
  });
});

test("an alert is not taken for another one that has further labels", async () => {
  // Alertmanager sorts by fingerprint, so with many hosts one of them precedes the alert without a host.
  const hosts = [..."abcdefgh"].map((host) => ({ ...SERVICE, host }));
  await fire(SERVICE, ...hosts);
  await silenceElsewhere("hosts", ["host", "=~", ".+"]);
  await open("alerts", async (page: Page) => {
    await becomes(() => marks(page), { [idOf(SERVICE)]: "", ...Object.fromEntries(hosts.map((host) => [idOf(host), "silenced"])) });
    await sees(page, "8 muted");
  });
});

test("the button of an alert silences it although relabelling renames one of its labels", async () => {
  await fire({ ...SERVICE, rack: "7" });
  await open("alerts", async (page: Page) => {
    await sees(page, "to none");
    await page.getByRole("link", { name: "Silence", exact: true }).click();
    await sees(page, "Mutes 1 alert of now");
  });
});

test("a double click creates one silence while Alertmanager is slow, and a failure can be retried", () =>
  open("silences", async (page: Page) => {
    await fillSilence(page, "once", ["service", "=", "web"]);
    proxy.failingPath = "/api/v2/silences";
    await createButton(page).click();
    await sees(page, "status 500: out of order");
    Object.assign(proxy, { failingPath: undefined, delayMs: 400 });
    await createButton(page).dblclick();
    await page.getByRole("table", { name: "Silences" }).getByText("once").first().waitFor();
    assert.equal((await currentSilences()).length, 1);
  }));

test("the pages say that Alertmanager fails, and not that nothing is muted", async () => {
  await fire(SERVICE);
  await silenceElsewhere("api", ["service", "=", "api"]);
  await open("status", async (page: Page) => {
    await page.clock.install();
    await page.getByRole("link", { name: /^Alerts/ }).click();
    await becomes(() => marks(page), { [idOf(SERVICE)]: "silenced" });
    proxy.failingPath = "/api/v2/alerts";
    await page.clock.fastForward("10:00");
    await sees(page, /The marks of muted alerts may be out of date: .*500/);
    assert.deepEqual(await marks(page), { [idOf(SERVICE)]: "silenced" });
    await page.reload();
    await sees(page, /It is not known which alerts are muted: .*500/);

    await page.getByRole("link", { name: "Silences" }).click();
    await becomes(() => mutesNow(page), { api: "unknown" });
    await fillSilence(page, "anyway", ["service", "=", "api"]);
    await sees(page, /It is not known which alerts this silence would mute: .*500/);
    // The silence is active at once, although the clock of the browser is now ahead.
    await createButton(page).click();
    await becomes(() => mutesNow(page), { api: "unknown", anyway: "unknown" });
  });
});

test("the history counts an alert that fired between two steps, and only for its own rule", async () => {
  await fire({ rule: "Brief" });
  await fire();
  await open("alerts?search=Brief&week=1", async (page: Page) => {
    await becomes(() => page.locator('tr:has-text("Brief") td[data-title="Times fired"]').allTextContents(), ["1"]);
    for (const [severity, text] of [["warning", "Fired 1 time "], ["critical", "Fired 0 times"]]) {
      const rule = page.locator("details.rule", { hasText: severity });
      await rule.locator("summary").click();
      await rule.getByRole("button", { name: "History" }).click();
      for (const range of ["1h", "1w", "4w"]) {
        const counted = page.waitForResponse((response) => response.url().includes(`${range}%3A1m`));
        await rule.getByRole("button", { name: range }).click();
        assert.ok((await counted).ok());
        await rule.getByText(text).waitFor();
      }
    }
  });
});

test("a refresh keeps what is being typed into the form", () =>
  open("status", async (page: Page) => {
    await page.clock.install();
    await page.getByRole("link", { name: "Silences" }).click();
    await page.getByRole("button", { name: "New silence" }).click();
    const keeps = async (label: string, text: string): Promise<void> => {
      const field = page.locator("form.silence").getByLabel(label, { exact: true });
      await field.fill(text);
      // A new silence in the table shows that the page has been rendered again.
      await silenceElsewhere(`typing ${label}`, ["service", "=", "web"]);
      await page.clock.fastForward("10:00");
      await page.getByRole("table", { name: "Silences" }).getByText(`typing ${label}`).waitFor();
      assert.equal(await field.inputValue(), text);
    };
    for (const [label, text] of Object.entries({ Label: "serv", Value: "ap", From: "2099-0", for: "1h3", "Your name": "J", Comment: "half a" })) await keeps(label, text);
    await page.getByLabel("Every week").check();
    await keeps("Time zone", "Asia/To");
  }));
