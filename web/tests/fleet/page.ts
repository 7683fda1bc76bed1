/** Parts of the pages that several stages use. */

import type { Locator, Page } from "playwright-core";

export const NOT_FOUND_ADVICE = "service discovery has not found it";

/** The link in the menu whose text, with its badge, is exactly `name`. */
export function menuLink(page: Page, name: string): Locator {
  return page.getByRole("navigation").getByRole("link", { name, exact: true });
}

export function choice(page: Page, name: "Site" | "Pool"): Locator {
  return page.getByRole("combobox", { name });
}

export function button(page: Page, name: string): Locator {
  return page.getByRole("button", { name, exact: true });
}

/** Waits until a page has the answers to its first requests and to those that follow from them. */
export async function settle(page: Page): Promise<void> {
  await page.waitForLoadState("networkidle");
}
