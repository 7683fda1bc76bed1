/** Sets up alerts and silences, and reads them from Alertmanager itself and from the pages. */

import assert from "node:assert/strict";
import { beforeEach } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";

import type { Locator, Page } from "playwright-core";

import { base } from "../browser/open.js";
import { ALERTMANAGER_URL, proxy } from "./proxy.ts";

/** The labels of a series that makes the rule in its label `rule` fire. */
export type Condition = Record<string, string>;
export type Matcher = [name: string, operator: string, value: string];

interface Received {
  annotations: { id: string };
  status: { state: string; silencedBy: string[] };
}

interface Silence {
  id: string;
  comment: string;
  startsAt: string;
  status: { state: string };
}

async function alertmanager<T>(path: string, method = "GET", body?: unknown): Promise<T> {
  const response = await fetch(`${ALERTMANAGER_URL}api/v2/${path}`, { method, headers: { "Content-Type": "application/json" }, body: JSON.stringify(body) });
  const text = await response.text();
  assert.ok(response.ok, `${method} ${path}: ${text}`);
  return text ? JSON.parse(text) : (undefined as T);
}

export const receivedAlerts = (): Promise<Received[]> => alertmanager("alerts");

export async function currentSilences(): Promise<Silence[]> {
  return (await alertmanager<Silence[]>("silences")).filter(({ status }) => status.state !== "expired");
}

export async function endSilences(): Promise<void> {
  for (const { id } of await currentSilences()) await alertmanager(`silence/${id}`, "DELETE");
}

beforeEach(endSilences);

/** Creates a silence without Ringwood. */
export async function silenceElsewhere(comment: string, ...matchers: Matcher[]): Promise<void> {
  await alertmanager("silences", "POST", {
    matchers: matchers.map(([name, operator, value]) => ({ name, value, isRegex: operator.endsWith("~"), isEqual: operator.startsWith("=") })),
    startsAt: new Date().toISOString(),
    endsAt: new Date(Date.now() + 3_600_000).toISOString(),
    createdBy: "Jo",
    comment,
  });
}

/** Waits until `read` returns the expected value, and fails with the difference if it does not. */
export async function becomes<T>(read: () => Promise<T>, expected: T, context?: string): Promise<void> {
  const deadline = Date.now() + 30_000;
  let actual = await read();
  while (!isDeepStrictEqual(actual, expected) && Date.now() < deadline) actual = await sleep(50).then(read);
  assert.deepEqual(actual, expected, JSON.stringify({ actual, expected, context }));
}

const ids = new Map<string, string>();

/** The value of a condition's series, which its alert has as its value and as the annotation `id`. */
export function idOf(condition: Condition): string {
  const key = JSON.stringify(Object.entries(condition).sort());
  return ids.getOrInsert(key, String(ids.size + 1));
}

/** Makes exactly these alerts fire, and waits until the ruler, the series `ALERTS` and Alertmanager all have them. */
export async function fire(...conditions: Condition[]): Promise<void> {
  const quote = (value: string): string => `"${value.replace(/["\\]/g, "\\$&").replaceAll("\n", "\\n")}"`;
  const line = (condition: Condition): string => `condition{${Object.entries(condition).map(([name, value]) => `${name}=${quote(value)}`)}} ${idOf(condition)}\n`;
  proxy.metrics = conditions.map(line).join("");
  const ringwood = async (path: string) => (await (await fetch(`${base}api/v1/${path}`)).json()).data;
  const idsOf = (alerts: Received[]): string[] => alerts.map(({ annotations }) => annotations.id).sort();
  await becomes(async () => idsOf((await ringwood("alerts")).alerts), conditions.map(idOf).sort());
  await becomes(async () => (await ringwood("query?query=ALERTS")).result.length, conditions.length);
  await becomes(async () => idsOf(await receivedAlerts()), conditions.filter(({ service }) => service !== "unsent").map(idOf).sort());
}

/** Opens the form on the page Silences, and fills it in. */
export async function fillSilence(page: Page, comment: string, ...matchers: Matcher[]): Promise<void> {
  await page.getByRole("button", { name: "New silence" }).click();
  for (const [index, [name, operator, value]] of matchers.entries()) {
    if (index > 0) await page.getByRole("button", { name: "Add matcher" }).click();
    const row = page.locator(".matcher").nth(index);
    await row.getByLabel("Label", { exact: true }).fill(name);
    await row.getByLabel("Operator").selectOption(operator);
    await row.getByLabel("Value", { exact: true }).fill(value);
  }
  await page.getByLabel("Your name").fill("Jo");
  await page.getByLabel("Comment").fill(comment);
}

export const createButton = (page: Page): Locator => page.getByRole("button", { name: "Create silence" });

/** The texts of a column of all tables on the page, by the texts of another column. */
function column(page: Page, key: string, title: string): Promise<Record<string, string>> {
  return page.locator(`tr:has(> td[data-title="${title}"])`).evaluateAll(
    (rows, titles) => Object.fromEntries(rows.map((row) => titles.map((each) => row.querySelector(`td[data-title="${each}"]`)!.textContent))),
    [key, title],
  );
}

/** The column "Mutes now" of the page Silences, by comment. */
export const mutesNow = (page: Page): Promise<Record<string, string>> => column(page, "Comment", "Mutes now");

/** What the page Alerts calls each alert, by its id: "silenced", "inhibited", or nothing. */
export async function marks(page: Page): Promise<Record<string, string>> {
  const states = Object.entries(await column(page, "Value", "State"));
  return Object.fromEntries(states.map(([id, state]) => [id, /silenced|inhibited/.exec(state)?.[0] ?? ""]));
}
