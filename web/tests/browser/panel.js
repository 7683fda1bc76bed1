/** What the tests of the query page do in a panel. */

/** @typedef {import("playwright-core").Page} Page */

/**
 * Replaces the text of the editor key by key, without running it.
 * @param {Page} page
 * @param {string} text
 */
export async function type(page, text) {
  await page.locator(".cm-content").first().click();
  await page.keyboard.press("Control+A");
  await page.keyboard.type(text);
}

/**
 * Replaces the text of the editor at once, without running it.
 * @param {Page} page
 * @param {string} text
 */
export async function paste(page, text) {
  await page.locator(".cm-content").first().focus();
  await page.keyboard.press("Control+A");
  await page.keyboard.insertText(text);
  await page.locator(".cm-content").first().blur();
}

/**
 * @param {Page} page
 * @param {string} expression
 */
export async function run(page, expression) {
  await paste(page, expression);
  await press(page, "Run");
}

/**
 * @param {Page} page
 * @param {string} name
 */
export async function press(page, name) {
  await page.getByRole("button", { name, exact: true }).click();
}

/** @type {(tab: string, expression: string, more?: string) => string} */
export const panel = (tab, expression, more = "") => `query?g0.tab=${tab}&g0.expr=${encodeURIComponent(expression)}${more}`;

/** @type {(page: Page) => Promise<string>} */
export const axisTexts = (page) => page.locator("canvas").evaluate(({ texts }) => texts.map(({ text }) => text).join(" "));
