/** The buckets of a histogram over time: the stronger the colour, the more observations. */

import { useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";

import { useWidth } from "../parts/width.ts";
import { useSettings } from "../state/settings.ts";
import { plain } from "../text/number.ts";
import { formatTime } from "../text/time.ts";
import type { Unit } from "../text/unit.ts";
import type { Buckets } from "./buckets.ts";
import { themeColour, useTheme } from "./colours.ts";
import { notationOf, written } from "./notation.ts";
import { tipPlace } from "./tip.ts";

const BOTTOM = 22;
const HEIGHT = 320;
/** The least distance of two texts on each axis, in pixels. */
const [TIME_SPACE, ROW_SPACE] = [130, 16];
/** The shares of the largest count that the scale shows. */
const SCALE = [0.01, 0.1, 0.25, 0.5, 1];

/** The square root shows rare observations beside frequent ones. */
function opacity(share: number): number {
  return 0.12 + 0.88 * Math.sqrt(share);
}

/** `unit` is that of the bounds. */
export function HeatMap({ buckets, unit, isPerSecond }: { buckets: Buckets; unit: Unit | null; isPerSecond: boolean }) {
  const place = useRef<HTMLDivElement>(null);
  const canvas = useRef<HTMLCanvasElement>(null);
  /** The width of the axis. */
  const axis = useRef(0);
  const [found, show] = useState<{ left: number; top: number; text: string[] } | null>(null);
  const width = useWidth(place);
  const theme = useTheme();
  const { zone } = useSettings();
  const { times, rows } = buckets;
  const most = useMemo(() => rows.reduce((max, row) => row.counts.reduce((a, b) => Math.max(a, b), max), 0), [rows]);
  const bound = (value: number) => written(notationOf(unit, 0), value);
  const counted = isPerSecond ? "Observations per second" : "Observations";
  const look = (event: MouseEvent) => {
    const { left, top } = canvas.current!.getBoundingClientRect();
    const [x, y] = [event.clientX - left, event.clientY - top];
    const at = Math.floor(((x - axis.current) / (width - axis.current)) * times.length);
    const row = rows[rows.length - 1 - Math.floor((y / (HEIGHT - BOTTOM)) * rows.length)];
    const time = times[at];
    show(row && time !== undefined ? { left: x, top: y, text: [formatTime(time), `${bound(row.from)} to ${bound(row.to)}`, `${counted}: ${plain(row.counts[at] ?? 0)}`] } : null);
  };

  useLayoutEffect(() => {
    if (width > 0) axis.current = draw(canvas.current!, buckets, most, rows.map((row) => `≤ ${bound(row.to)}`));
  }, [buckets, unit?.base, width, theme, zone]);

  return (
    <div class="chart heat" ref={place}>
      <canvas ref={canvas} onMouseMove={look} onMouseLeave={() => show(null)} role="img" aria-label="Heat map of a histogram" />
      <div class="scale" role="group" aria-label="Scale">
        <span class="quiet">{most > 0 ? counted : "There are no observations in this range."}</span>
        {most > 0 &&
          SCALE.map((share) => (
            <span key={share}>
              <i style={{ opacity: opacity(share) }} /> {plain(most * share, 2)}
            </span>
          ))}
      </div>
      {found && (
        <div class="tip" style={tipPlace(found.left, found.top, width)}>
          {found.text.map((line) => (
            <div key={line}>{line}</div>
          ))}
        </div>
      )}
    </div>
  );
}

/** Draws the cells and both axes. Returns the width of the axis with the `names` of the rows. */
function draw(canvas: HTMLCanvasElement, { times, rows }: Buckets, most: number, names: string[]): number {
  const width = canvas.clientWidth;
  canvas.width = width * devicePixelRatio;
  canvas.height = HEIGHT * devicePixelRatio;
  const ctx = canvas.getContext("2d")!;
  ctx.clearRect(0, 0, canvas.width, canvas.height);
  ctx.scale(devicePixelRatio, devicePixelRatio);
  ctx.font = "12px system-ui, sans-serif";
  const left = Math.ceil(Math.max(...names.map((name) => ctx.measureText(name).width))) + 8;
  const cellWidth = (width - left) / times.length;
  const cellHeight = (HEIGHT - BOTTOM) / rows.length;
  // Cells begin at whole pixels, since overlaps would look like larger counts.
  const column = (at: number) => Math.round(left + at * cellWidth);
  const top = (index: number) => Math.round(HEIGHT - BOTTOM - (index + 1) * cellHeight);
  ctx.fillStyle = themeColour(canvas.parentElement!, "--accent");
  rows.forEach((row, index) => {
    let largest = 0;
    row.counts.forEach((count, at) => {
      // Steps that share a pixel show their largest count.
      largest = Math.max(largest, count);
      if (largest <= 0 || column(at + 1) === column(at)) return;
      ctx.globalAlpha = opacity(largest / most);
      ctx.fillRect(column(at), top(index), column(at + 1) - column(at), Math.max(1, top(index - 1) - top(index) - (cellHeight > 6 ? 1 : 0)));
      largest = 0;
    });
  });
  ctx.globalAlpha = 1;
  ctx.fillStyle = themeColour(canvas.parentElement!, "--quiet");
  const labels = Math.max(1, Math.floor((width - left) / TIME_SPACE));
  const isShort = (times.at(-1) ?? 0) - (times[0] ?? 0) < 1800;
  for (let index = 0; index < labels; index++) {
    const at = Math.floor((index / labels) * times.length);
    ctx.fillRect(column(at), HEIGHT - BOTTOM, 1, 5);
    ctx.fillText(formatTime(times[at] ?? 0, false).slice(5, isShort ? 19 : 16), column(at), HEIGHT - 4);
  }
  ctx.textAlign = "right";
  const every = Math.ceil(ROW_SPACE / cellHeight);
  names.forEach((name, index) => {
    const baseline = top(index) + cellHeight / 2 + 4;
    if (index % every === 0 && baseline >= 10) ctx.fillText(name, left - 6, baseline);
  });
  return left;
}
