import assert from "node:assert/strict";
import { test } from "node:test";

import { extentOf, limits } from "../../src/chart/extent.ts";
import { notationOf } from "../../src/chart/notation.ts";
import type { Unit } from "../../src/text/unit.ts";

/** The share of the chart's height that values cover. */
function height(...values: number[]): number {
  const [low, high] = limits(extentOf([values]), false);
  return Math.round(((Math.max(...values) - Math.min(...values)) / (high - low)) * 10) / 10;
}

test("rounding noise is flat, and small real changes are not", () => {
  assert.equal(height(0.3, 0.1 + 0.2, 0.3), 0);
  assert.equal(height(-1, -1.00000001, -0.99999999), 0);
  assert.equal(height(0, 5e-17, -3e-17), 0);
  assert.equal(height(7, 7), 0);
  assert.equal(height(1e10, 1e10 + 1, 1e10), 0.9);
  assert.equal(height(1797941232.5, 1797941292.25), 0.9);
  assert.equal(height(0.9999, 1, 0.9999), 0.9);
  assert.equal(height(1e-9, 3e-9, 2e-9), 0.9);
  assert.deepEqual(limits(extentOf([[0, null]]), true), [0, 1]);
});

function legend(unit: Unit | null, ...values: number[]): string[] {
  return values.map(notationOf(unit, Math.max(...values)).together(values));
}

test("the values of a legend have one prefix", () => {
  assert.deepEqual(legend(null, 0.047, 0.00231, 0.000355), ["0.047", "0.00231", "0.000355"]);
  assert.deepEqual(legend(null, 1234567.8, 3), ["1,234,568", "3"]);
  assert.deepEqual(legend({ base: "seconds" }, 0.047, 0.00231, 0.000355), ["47 ms", "2.31 ms", "0.355 ms"]);
  assert.deepEqual(legend({ base: "seconds" }, 0), ["0 s"]);
  assert.deepEqual(legend({ base: "bytes" }, 3 * 2 ** 30, 2 ** 29, 0), ["3 GiB", "0.5 GiB", "0 GiB"]);
  assert.deepEqual(legend({ base: "bytes" }, 3 * 2 ** 30, 2 ** 20), ["3,072 MiB", "1 MiB"]);
  assert.deepEqual(legend({ base: "bytes", isPerSecond: true }, 2048), ["2 KiB/s"]);
  assert.deepEqual(legend({ base: "seconds", isPerSecond: true }, 0.25), ["0.25"]);
  assert.deepEqual(legend({ base: "ratio" }, 0.995, 0.07), ["99.5%", "7%"]);
  assert.deepEqual(legend({ base: "ratio" }, 500), ["500"]);
});

test("the values tell a point in time from a duration", () => {
  assert.match(legend({ base: "time" }, 1797941232, 0).join(), /^2026-12-2\d \d\d:\d\d:12 UTC.*,0$/);
  assert.deepEqual(legend({ base: "time" }, 7200), ["2 h"]);
  assert.deepEqual(legend({ base: "time" }, 1797941232000), ["1,797,941,232,000"]);
});

function ticks(unit: Unit | null, low: number, high: number): string[] {
  return [...notationOf(unit, high).ticks(low, high, 4).values()];
}

test("ticks are round in their unit, and differ", () => {
  assert.deepEqual(ticks(null, -0.0001, 0.0031), ["0", "0.001", "0.002", "0.003"]);
  assert.deepEqual(ticks(null, 0, 1600), ["0", "0.5k", "1k", "1.5k"]);
  assert.deepEqual(ticks(null, 999_999_999.5, 1_000_000_002.5), ["1G", "1.000000001G", "1.000000002G"]);
  assert.deepEqual(ticks({ base: "bytes" }, 1e9, 4e9), ["1 GiB", "2 GiB", "3 GiB"]);
  assert.deepEqual(ticks({ base: "ratio" }, 0.99984, 1.00001), ["99.985%", "99.99%", "99.995%", "100%"]);
  assert.equal(new Set(ticks({ base: "time" }, 1797941232, 1797941250)).size, 4);
});
