/**
 * What is drawn follows from the URL alone: during a generated sequence of actions, a second window loads the URL and shows the same.
 *
 * RINGWOOD_SEEDS=1,2,3 chooses other sequences.
 */

import assert from "node:assert/strict";
import { hash } from "node:crypto";
import { test } from "node:test";
import { isDeepStrictEqual } from "node:util";

import { base, open } from "./open.js";
import { panel, paste, press, run } from "./panel.js";

/** @typedef {import("playwright-core").Page} Page */
/** @typedef {<T>(choices: T[]) => T} Pick */

const SEEDS = (process.env.RINGWOOD_SEEDS ?? "1,2").split(",").map(Number);
const ACTIONS_PER_SEED = 18;
/** Loading a window takes much longer than an action. */
const ACTIONS_PER_RELOAD = 3;
const TIMEOUT_MS = 30_000;

/** They differ in their units, lines, limits and selectors. One has no result, and one has a mistake. */
const EXPRESSIONS = [
  "up",
  "up > 0",
  "node_memory_MemTotal_bytes > 1024",
  "up or node_memory_MemTotal_bytes offset 1ms",
  'label_replace(vector(3), "le", "0.5", "", "") or label_replace(vector(11), "le", "+Inf", "", "") < 20',
  "node_memory_MemTotl_bytes / 2",
  "sum(",
];

/**
 * Each action has a selector for its controls, and is chosen only while one of them is there.
 * @type {Record<string, [string, (control: import("playwright-core").Locator, pick: Pick) => Promise<unknown>]>}
 */
const ACTIONS = {
  run: [".editor", (editor, pick) => run(editor.page(), pick(EXPRESSIONS))],
  "edit and open a view": [
    "[aria-label='Show as'] button:text-is('Graph')",
    async (button, pick) => {
      await paste(button.page(), pick(EXPRESSIONS));
      await button.click();
    },
  ],
  "open a view": ["[aria-label='Show as'] button, button:text-is('Raw samples'), button:text-is('As an alert')", (button) => button.click()],
  "choose a line": [".legend button", (line, pick) => line.click({ modifiers: pick([[], ["Control"]]) })],
  "switch the limit": [".threshold input", (box) => box.click()],
  "switch an option": [".options [type=checkbox], .spread [type=checkbox]", (box) => box.click()],
  compare: [".options select", async (list) => list.selectOption((await list.inputValue()) === "0" ? "3600" : "0")],
  "choose a kind or a selector": ["[aria-label=Kind] button, [aria-label=Selector] button", (button) => button.click()],
  "move in time": ["button:text-matches('^Zoom'), [aria-label=Earlier], [aria-label=Later]:enabled", (button) => button.click()],
  "take a similar metric": [".similar button", (button) => button.click()],
  "go back": ["body", (body) => body.page().goBack()],
};

/**
 * A linear congruential generator, with the constants of Numerical Recipes.
 * @param {number} seed
 * @returns {Pick}
 */
function picker(seed) {
  let state = Math.imul(seed, 0x9e3779b1);
  return (choices) => {
    state = (Math.imul(state, 1664525) + 1013904223) >>> 0;
    return choices[Math.floor((state / 2 ** 32) * choices.length)];
  };
}

/** Runs in the browser. Returns what the panel shows after the next frames, or `null` while it says that it loads. */
async function shown() {
  for (let frame = 0; frame < 3; frame++) await new Promise(requestAnimationFrame);
  const panel = document.querySelector(".panel");
  const result = [...(panel?.querySelectorAll(":scope > :not(.expression, .panel-bar, .options)") ?? [])];
  const text = result.map((part) => part.innerText).join("\n");
  if (!text || /…|^No result\.$/m.test(text)) return null;
  const controls = [...panel.querySelectorAll(":is(input, [aria-pressed]):not(.options *)")];
  return {
    editor: panel.querySelector(".editor").shadowRoot?.querySelector(".cm-content")?.textContent,
    // The cost of a query differs from run to run, and the rows of a table have no order.
    lines: text.replace(/ in [\d.]+ [µm]?s(, [\d,]+ samples?)?/, "").split("\n").sort(),
    controls: controls.map((control) => control.ariaPressed ?? (control.type === "checkbox" ? control.checked : control.value)),
    pictures: [...panel.querySelectorAll("canvas")].map((canvas) => canvas.toDataURL()),
  };
}

/**
 * Waits until a window has loaded its result, and returns what it shows, with a hash in place of each picture.
 * @param {Page} page
 */
async function loaded(page) {
  const deadline = Date.now() + TIMEOUT_MS;
  while (Date.now() < deadline) {
    const found = await page.evaluate(shown);
    if (found) return { ...found, pictures: found.pictures.map((picture) => hash("sha1", picture)) };
  }
  throw new Error(`The result of ${page.url()} does not arrive.`);
}

/**
 * Waits until a window that loads the URL of the page shows the same.
 * @param {Page} page
 * @param {Page} reloaded
 * @param {string[]} done
 */
async function showsTheSame(page, reloaded, done) {
  await reloaded.goto(page.url());
  const deadline = Date.now() + TIMEOUT_MS;
  let actual, expected;
  do {
    [actual, expected] = await Promise.all([loaded(page), loaded(reloaded)]);
  } while (!isDeepStrictEqual(actual, expected) && Date.now() < deadline);
  const where = `${page.url()} after: ${done.join(", ")}`;
  assert.deepEqual({ where, ...actual }, { where, ...expected });
}

for (const seed of SEEDS) {
  test(`a reload shows the same after the actions of the sequence ${seed}`, () =>
    open(panel("graph", "up > 0", "&g0.range_input=1m"), async (page) => {
      // Both windows stand still at a time up to which all scrapes are stored.
      const { data } = await (await page.request.get(`${base}api/v1/query?query=min(timestamp(up))`)).json();
      await page.clock.setFixedTime(Number(data.result[0].value[1]) * 1000);
      await page.reload();
      const [first, reloaded] = [page.url(), await page.context().newPage()];
      await press(page, "More");
      const pick = picker(seed);
      const done = [];
      await loaded(page);
      while (done.length < ACTIONS_PER_SEED) {
        const [name, [selector, act]] = pick(Object.entries(ACTIONS));
        const control = pick(await page.locator(selector).all());
        if (!control || (name === "go back" && page.url() === first)) continue;
        await act(control, pick);
        // A chart emphasizes the line below the pointer.
        await page.mouse.move(0, 0);
        done.push(name);
        await (done.length % ACTIONS_PER_RELOAD === 0 ? showsTheSame(page, reloaded, done) : loaded(page));
      }
    }));
}
