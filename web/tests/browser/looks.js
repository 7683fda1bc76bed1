/** Checks a page as it is shown, in both themes and at two widths. */

import assert from "node:assert/strict";
import { mkdir, readFile } from "node:fs/promises";
import { createRequire } from "node:module";
import { join } from "node:path";

import { isReadable, PHONE } from "./open.js";

const axe = await readFile(createRequire(import.meta.url).resolve("axe-core/axe.min.js"), "utf8");
const screenshots = process.env.RINGWOOD_SCREENSHOTS;

async function save(page, name) {
  if (!screenshots) return;
  await mkdir(screenshots, { recursive: true });
  await page.screenshot({ path: join(screenshots, `${name.replace(/\W+/g, "-")}.png`) });
}

/** Fails unless the page is accessible and readable. It has the width of a phone afterwards. `name` is that of its screenshots. */
export async function looksRight(page, name) {
  await isReadable(page);
  // The debugger's evaluation is not subject to the page's policy.
  await page.evaluate(axe);
  for (const colorScheme of ["light", "dark"]) {
    await page.emulateMedia({ colorScheme });
    await save(page, `${name}-${colorScheme}`);
    // Themes differ in their colours only.
    const options = colorScheme === "dark" ? { runOnly: ["color-contrast"] } : {};
    const { violations } = await page.evaluate((options) => window.axe.run(options), options);
    const serious = violations.filter(({ impact }) => impact === "serious" || impact === "critical");
    assert.deepEqual(serious.map(({ id, nodes }) => [id, nodes.map((node) => node.html).slice(0, 3)]), []);
  }
  await page.setViewportSize(PHONE);
  await isReadable(page);
  await save(page, `${name}-phone`);
}
