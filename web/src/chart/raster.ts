/** Lines as pixels. Without a graphics card, a canvas takes many times longer for paths with a million segments. */

import type uPlot from "uplot";

import type { Line } from "./plot.ts";

/** Draws lines that are one pixel wide into the plotting area. Their steps are evenly spread over its width. */
export function drawRaster(chart: uPlot, lines: readonly Line[], isLogarithmic: boolean): void {
  const [width, height] = [Math.round(chart.bbox.width), Math.round(chart.bbox.height)];
  if (lines.length === 0 || width < 1 || height < 1) return;
  const scale = isLogarithmic ? Math.log : Number;
  const [low, high] = [scale(chart.scales.y?.min ?? 0), scale(chart.scales.y?.max ?? 1)];
  const rowOf = (value: number) => ((high - scale(value)) / (high - low)) * (height - 1);
  const image = new ImageData(width, height);
  const pixels = new Uint32Array(image.data.buffer);
  const colours = pixelColours(lines);
  lines.forEach((line, index) => drawLine(pixels, width, line, rowOf, colours[index] ?? 0));
  // Through a second canvas, so that the grid stays visible.
  const layer = context(width, height);
  layer.putImageData(image, 0, 0);
  chart.ctx.drawImage(layer.canvas, Math.round(chart.bbox.left), Math.round(chart.bbox.top));
}

/** Connects each value with the one before it, by a vertical run in each column of pixels, so that no spike is lost. */
export function drawLine(pixels: Uint32Array, width: number, line: Pick<Line, "values" | "isDashed">, rowOf: (value: number) => number, colour: number): void {
  const { values, isDashed } = line;
  const spacing = (width - 1) / Math.max(1, values.length - 1);
  const lastRow = pixels.length / width - 1;
  let lastX = -1;
  let lastY = 0;
  for (let index = 0; index < values.length; index++) {
    const value = values[index];
    const row = value == null ? NaN : rowOf(value);
    if (!Number.isFinite(row)) {
      lastX = -1;
      continue;
    }
    const x = (index * spacing + 0.5) | 0;
    const y = (Math.max(0, Math.min(lastRow, row)) + 0.5) | 0;
    if (lastX < 0) lastY = y;
    for (let column = lastX < 0 ? x : Math.min(lastX + 1, x); column <= x; column++) {
      const to = lastY + (((y - lastY) / (x - column + 1)) | 0);
      if (!isDashed || column % 9 < 5) {
        const end = Math.max(lastY, to) * width + column;
        for (let at = Math.min(lastY, to) * width + column; at <= end; at += width) pixels[at] = colour;
      }
      lastY = to;
    }
    lastX = x;
  }
}

/** The colours of lines as pixels. The browser converts them, since they have any notation of CSS. */
function pixelColours(lines: readonly Line[]): Uint32Array {
  const side = Math.ceil(Math.sqrt(lines.length));
  const palette = context(side, side);
  lines.forEach((line, index) => {
    palette.fillStyle = line.colour;
    palette.fillRect(index % side, Math.floor(index / side), 1, 1);
  });
  return new Uint32Array(palette.getImageData(0, 0, side, side).data.buffer);
}

function context(width: number, height: number): OffscreenCanvasRenderingContext2D {
  const found = new OffscreenCanvas(width, height).getContext("2d", { willReadFrequently: true });
  if (!found) throw new Error("The browser can't draw.");
  return found;
}
