/** Generated alerts and silences, for which the pages must call muted exactly what Alertmanager does. */

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { test } from "node:test";

import type { Page } from "playwright-core";

import { open, sees } from "../browser/open.js";
import { becomes, type Condition, createButton, currentSilences, endSilences, fillSilence, fire, idOf, marks, type Matcher, mutesNow, receivedAlerts, silenceElsewhere } from "./scene.ts";

const SEED = process.env.RINGWOOD_SEED ?? "1";
const ROUNDS = 3;
const ALERTS = 16;

/** The values of the optional labels of alerts. Relabelling renames `rack` to `location`, and drops the service `unsent`. */
const LABELS: Record<string, string[]> = { service: ["api", "API", "db", "unsent"], host: ['a"b', "c\\d", "two\nlines", "ü, ö"], rack: ["1", "12"] };

/** Matchers that an absent label does not pass. Each silence needs one. */
const REQUIRING: Matcher[] = [
  ["alertname", "=", "TooHot"],
  ["alertname", "=~", "(?i)toocold"],
  ["region", "=", "eu"],
  ["service", "=", "api"],
  ["service", "=~", "[[:upper:]]+|unsent"],
  ["host", "=", 'a"b'],
  ["host", "=", "ü, ö"],
  ["host", "=~", "\\Qc\\d\\E"],
  ["host", "=~", ".+"],
  ["location", "=~", "\\d"],
  ["rack", "=", "1"],
];
const OTHERS: Matcher[] = [
  ["service", "!=", "db"],
  ["service", "!~", "(?i)api"],
  ["host", "=", ""],
  ["host", "!=", ""],
  ["host", "!~", ".*"],
  ["location", "=~", "12|"],
  ["rack", "=", ""],
];

let draws = 0;

function pick<T>(choices: readonly T[]): T {
  return choices[createHash("sha256").update(`${SEED} ${draws++}`).digest().readUInt32BE() % choices.length]!;
}

function generateConditions(): Condition[] {
  const generate = (): Condition => {
    const labels = Object.entries(LABELS).filter(() => pick([true, true, false]));
    return { rule: pick(["TooHot", "TooCold"]), ...Object.fromEntries(labels.map(([name, values]) => [name, pick(values)])) };
  };
  return [...new Map(Array.from({ length: ALERTS }, generate).map((condition) => [idOf(condition), condition])).values()];
}

function generateMatchers(): Matcher[] {
  const first = pick(REQUIRING);
  return pick([true, false]) ? [first] : [first, pick(OTHERS.filter(([name]) => name !== first[0]))];
}

/** The number of alerts that Alertmanager says each silence mutes, by comment. */
async function countsOfAlertmanager(): Promise<Record<string, number>> {
  const alerts = await receivedAlerts();
  return Object.fromEntries((await currentSilences()).map(({ id, comment }) => [comment, alerts.filter(({ status }) => status.silencedBy.includes(id)).length]));
}

/** Creates a silence in the form, and compares the preview with what the silence then mutes. */
async function silenceInForm(page: Page, comment: string, matchers: Matcher[]): Promise<void> {
  const previewed = page.waitForResponse((response) => {
    const silence = new URL(response.url()).searchParams.get("silence");
    const last = silence && JSON.parse(silence).matchers[matchers.length - 1];
    const [name, operator, value] = matchers.at(-1)!;
    return last?.name === name && last.value === value && last.isRegex === operator.endsWith("~") && last.isEqual === operator.startsWith("=");
  });
  await fillSilence(page, comment, ...matchers);
  const { length } = (await (await previewed).json()).data;
  await sees(page, length ? `Mutes ${length} alert` : "No alert that fires now has these labels.");
  await createButton(page).click();
  await page.getByRole("table", { name: "Silences" }).getByText(comment, { exact: true }).waitFor();
  assert.equal(length, (await countsOfAlertmanager())[comment], `the preview of ${JSON.stringify(matchers)}`);
}

test(`the pages call muted what Alertmanager mutes, with the seed ${SEED}`, async () => {
  const seen = new Set<string>();
  for (let round = 1; round <= ROUNDS; round++) {
    const conditions = generateConditions();
    const silences = Array.from({ length: 4 }, generateMatchers);
    const scene = JSON.stringify({ round, conditions, silences });
    await endSilences();
    await fire(...conditions);
    for (const [index, matchers] of silences.slice(2).entries()) await silenceElsewhere(`elsewhere ${index}`, ...matchers);
    await open("silences", async (page: Page) => {
      for (const [index, matchers] of silences.slice(0, 2).entries()) await silenceInForm(page, `here ${index}`, matchers);
      const counts = Object.entries(await countsOfAlertmanager()).map(([comment, count]) => [comment, String(count || "none")]);
      await becomes(() => mutesNow(page), Object.fromEntries(counts), scene);

      const expected = Object.fromEntries(conditions.map((condition) => [idOf(condition), ""]));
      for (const { annotations, status } of await receivedAlerts()) {
        if (status.state === "suppressed") expected[annotations.id] = status.silencedBy.length ? "silenced" : "inhibited";
      }
      await page.getByRole("link", { name: /^Alerts/ }).click();
      await sees(page, "to none");
      await becomes(() => marks(page), expected, scene);
      Object.values(expected).forEach((mark) => seen.add(mark));
    });
  }
  assert.ok(seen.has("") && seen.has("silenced"), "the seed yields both silenced and other alerts");
});
