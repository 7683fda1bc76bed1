/** A browser for the tests: Debian's Chromium, or the one in CHROMIUM. */

import assert from "node:assert/strict";
import { after } from "node:test";

import { chromium } from "playwright-core";

import { layoutFaults, recordCanvasTexts } from "./layout.js";

/** The address of the server, which ends with a slash. */
export const base = process.env.RINGWOOD_URL;

const browser = await chromium.launch({
  executablePath: process.env.CHROMIUM ?? "/usr/bin/chromium",
  args: ["--disable-background-networking", "--disable-component-update", "--disable-sync", "--disable-quic", "--no-first-run"],
});
after(() => browser.close());

/** Answers that are errors, and the style that Chromium itself gives to text which replaces coloured text in an editor. */
const EXPECTED = /^(Failed to load resource|Applying inline style)/;

/**
 * Opens a page, and fails if it has an error at the end.
 */
export async function open(path, work, options = {}) {
  const context = await browser.newContext({ viewport: { width: 1366, height: 900 }, timezoneId: "UTC", reducedMotion: "reduce", ...options });
  context.setDefaultTimeout(30_000);
  await context.addInitScript(recordCanvasTexts);
  const page = await context.newPage();
  const errors = [];
  page.on("pageerror", (error) => errors.push(error.stack ?? String(error)));
  page.on("console", (message) => {
    if (message.type() === "error" && !EXPECTED.test(message.text())) errors.push(message.text());
  });
  try {
    await page.goto(base + path);
    await work(page);
    assert.deepEqual(errors, []);
  } finally {
    await context.close();
  }
}

/** Waits until an element with this text is visible. */
export async function sees(page, text) {
  await page.getByText(text).first().waitFor();
}

export const PHONE = { width: 390, height: 800 };

/** Fails if a word is broken, or something overflows or overlaps. */
export async function isReadable(page) {
  assert.deepEqual(await page.evaluate(layoutFaults), [], `${page.url()} at ${page.viewportSize().width} pixels`);
}
