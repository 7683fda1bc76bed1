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

/** Runs an action, and waits for the answer to the query with this text that follows from it. */
export async function withQuery(page: Page, text: string, action: () => Promise<unknown>): Promise<void> {
  const answer = page.waitForResponse((response) => new URL(response.url()).searchParams.get("query")?.includes(text) ?? false);
  await Promise.all([answer, action()]);
  await (await answer).finished();
}
