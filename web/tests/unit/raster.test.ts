import assert from "node:assert/strict";
import { test } from "node:test";

import { drawLine } from "../../src/chart/raster.ts";

function picture(values: (number | null)[]): string[] {
  const pixels = new Uint32Array(15);
  drawLine(pixels, 5, { values, isDashed: false }, (value) => 2 - value, 1);
  return [0, 5, 10].map((at) => pixels.slice(at, at + 5).join(""));
}

test("lines of pixels are connected, and keep their gaps and spikes", () => {
  assert.deepEqual(picture([0, 2, 2]), ["00111", "01100", "11000"]);
  assert.deepEqual(picture([0, null, 2, null, 1]), ["00100", "00001", "10000"]);
  assert.deepEqual(picture(Array.from({ length: 101 }, (_, step) => (step === 50 ? 2 : 0))), ["00100", "00100", "11111"]);
});
