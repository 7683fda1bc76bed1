/** Lines over time. */

import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import uPlot from "uplot";

import type { Exemplar } from "../api/types.ts";
import { LabelList, SeriesName } from "../parts/basics.tsx";
import { useSettings } from "../state/settings.ts";
import { short } from "../text/number.ts";
import { formatTime } from "../text/time.ts";
import { themeColour } from "./colours.ts";
import { isolated, type Line, type Plot, stack } from "./plot.ts";
import { drawRaster } from "./raster.ts";

export interface ChartOptions {
  isStacked?: boolean;
  isLogarithmic?: boolean;
  fromZero?: boolean;
  /** Periods with a coloured background, in seconds. */
  periods?: readonly (readonly [number, number])[];
  exemplars?: readonly Exemplar[];
  height?: number;
}

interface Props extends ChartOptions {
  plot: Plot;
  /** The lines that are drawn; all if it is empty. */
  chosen?: ReadonlySet<string>;
  zoom?: (start: number, end: number) => void;
  label: string;
}

/** What is below the pointer. */
type Found = { left: number; top: number } & ({ line: Line; time: number; value: number } | { exemplar: Exemplar });

/** Interval, text, and text at the start of a year, month, day, hour, minute and second. The last member: the second text is added. */
const TICKS: uPlot.Axis.Values = [
  [365 * 86400, "{YYYY}", null, null, null, null, null, null, 1],
  [28 * 86400, "{MMM}", "\n{YYYY}", null, null, null, null, null, 1],
  [86400, "{MM}-{DD}", "\n{YYYY}", null, null, null, null, null, 1],
  [60, "{HH}:{mm}", "\n{YYYY}-{MM}-{DD}", null, "\n{MM}-{DD}", null, null, null, 1],
  [1, ":{ss}", "\n{YYYY}-{MM}-{DD} {HH}:{mm}", null, "\n{MM}-{DD} {HH}:{mm}", null, "\n{HH}:{mm}", null, 1],
  [0.001, ":{ss}.{fff}", "\n{YYYY}-{MM}-{DD} {HH}:{mm}", null, "\n{MM}-{DD} {HH}:{mm}", null, "\n{HH}:{mm}", null, 1],
];

/** With more lines than this, they are one pixel wide. */
const MAX_WIDE_LINES = 50;
/** With more points than this, a line is not emphasized while the pointer moves, and lines are drawn as pixels. */
const MAX_FOCUSED_POINTS = 100_000;
/** A series that only counts for the scale. */
const UNDRAWN: uPlot.Series = { paths: () => null, points: { show: false } };

export function LineChart(props: Props) {
  const { plot, chosen, isStacked = false, isLogarithmic = false, fromZero = false, periods, exemplars, height = 320 } = props;
  const place = useRef<HTMLDivElement>(null);
  const zoom = useRef(props.zoom);
  zoom.current = props.zoom;
  const [found, show] = useState<Found | null>(null);
  const { zone, theme } = useSettings();
  const width = useWidth(place);

  useLayoutEffect(() => {
    if (!place.current || width === 0) return;
    const lines = chosen?.size ? plot.lines.filter((line) => chosen.has(line.name)) : plot.lines;
    const columns = isStacked ? stack(lines) : lines.map((line) => line.values);
    const element = place.current;
    const token = (name: string) => themeColour(element, name);
    const axis = { stroke: token("--quiet"), grid: { stroke: token("--line"), width: 1 }, ticks: { stroke: token("--line"), width: 1 } };
    const isSmall = plot.times.length * lines.length < MAX_FOCUSED_POINTS;
    const isRaster = !isSmall && !isStacked && lines.length > MAX_WIDE_LINES;
    const drawn = isLogarithmic ? columns.map((column) => column.map((value) => (value != null && value > 0 ? value : null))) : columns;

    const look = (chart: uPlot) => {
      const { left = -1, top = -1, idx } = chart.cursor;
      if (left < 0 || idx == null) return show(null);
      const exemplar = exemplars?.find((each) => Math.hypot(chart.valToPos(each.timestamp, "x") - left, exemplarTop(chart, each) - top) < 8);
      if (exemplar) return show({ exemplar, left, top });
      let best = Infinity;
      let nearest = -1;
      columns.forEach((column, index) => {
        const value = column[idx];
        const away = value == null ? Infinity : Math.abs(chart.valToPos(value, "y") - top);
        if (away < best) [best, nearest] = [away, index];
      });
      const line = lines[nearest];
      const value = line?.values[idx];
      show(line && value != null ? { line, time: plot.times[idx] ?? 0, value, left, top } : null);
    };

    const chart = new uPlot(
      {
        width,
        height,
        tzDate: zone === "utc" ? (seconds) => uPlot.tzDate(new Date(seconds * 1000), "Etc/UTC") : undefined,
        legend: { show: false },
        focus: { alpha: isSmall ? 0.35 : 1 },
        cursor: {
          points: isRaster ? { show: false } : { one: true, size: 7 },
          focus: { prox: isSmall ? 40 : -1 },
          drag: { x: true, y: false, setScale: false },
          // A double click zooms out, which is not the chart's own business.
          bind: { dblclick: () => () => null },
        },
        scales: {
          x: { time: true, range: [plot.times[0] ?? 0, plot.times.at(-1) ?? 1] },
          y: {
            distr: isLogarithmic ? 3 : 1,
            range: isLogarithmic ? undefined : (_, low, high) => limits(low, high, fromZero || isStacked),
          },
        },
        axes: [{ ...axis, values: TICKS }, { ...axis, size: 64, values: (_, ticks) => ticks.map((tick) => (tick == null ? "" : short(tick))) }],
        series: [{}, ...lines.map((line, index) => (isRaster ? UNDRAWN : seriesOptions(line, columns[index] ?? [], isStacked, lines.length)))],
        bands: isStacked ? lines.slice(1).map((_, index) => ({ series: [index + 2, index + 1] as [number, number] })) : [],
        hooks: {
          drawClear: [(chart) => drawPeriods(chart, periods ?? [], token("--bad"))],
          draw: [(chart) => drawRaster(chart, isRaster ? lines : [], isLogarithmic), (chart) => drawExemplars(chart, exemplars ?? [], token("--text"))],
          setCursor: [look],
          setSelect: [
            (chart) => {
              const { left, width: size } = chart.select;
              if (size > 4) zoom.current?.(chart.posToVal(left, "x"), chart.posToVal(left + size, "x"));
              chart.setSelect({ left: 0, top: 0, width: 0, height: 0 }, false);
            },
          ],
        },
      },
      [plot.times, ...drawn],
      place.current,
    );
    return () => {
      show(null);
      chart.destroy();
    };
  }, [plot, chosen, width, height, isStacked, isLogarithmic, fromZero, periods, exemplars, zone, theme]);

  return (
    <div class="chart" ref={place} role="img" aria-label={props.label}>
      {found && <Tip found={found} width={width} />}
    </div>
  );
}

function seriesOptions(line: Line, column: (number | null)[], isStacked: boolean, count: number): uPlot.Series {
  const alone = isolated(column);
  return {
    stroke: line.colour,
    // Wider lines take several times longer to draw.
    width: count > MAX_WIDE_LINES ? 1 / devicePixelRatio : 1.5,
    dash: line.isDashed ? [5, 4] : undefined,
    fill: isStacked ? `color-mix(in srgb, ${line.colour} 35%, transparent)` : undefined,
    points: { size: 4, fill: line.colour, filter: (_, __, isShown) => (isShown ? null : alone) },
  };
}

/** The width of an element, which follows that of the window. */
function useWidth(place: { current: HTMLElement | null }): number {
  const [width, setWidth] = useState(0);
  useEffect(() => {
    if (!place.current) return;
    const watcher = new ResizeObserver(([entry]) => entry && setWidth(Math.floor(entry.contentRect.width)));
    watcher.observe(place.current);
    return () => watcher.disconnect();
  }, []);
  return width;
}

/** The range of values, with some space, and not too small for a constant. */
function limits(low: number | null, high: number | null, fromZero: boolean): [number, number] {
  let [from, to] = [low ?? 0, high ?? 1];
  if (fromZero) [from, to] = [Math.min(0, from), Math.max(0, to)];
  const space = (to - from) * 0.05 || Math.abs(to) * 0.1 || 1;
  return [fromZero && from === 0 ? 0 : from - space, fromZero && to === 0 ? 0 : to + space];
}

function drawPeriods(chart: uPlot, periods: readonly (readonly [number, number])[], colour: string): void {
  const { ctx, bbox } = chart;
  ctx.save();
  ctx.fillStyle = colour;
  ctx.globalAlpha = 0.12;
  for (const [start, end] of periods) {
    const left = Math.max(bbox.left, chart.valToPos(start, "x", true));
    const right = Math.min(bbox.left + bbox.width, chart.valToPos(end, "x", true));
    if (right > left) ctx.fillRect(left, bbox.top, right - left, bbox.height);
  }
  ctx.restore();
}

/** Exemplars of buckets have values of their own, which can be far outside of the chart. */
function exemplarTop(chart: uPlot, exemplar: Exemplar): number {
  const top = chart.valToPos(Number(exemplar.value), "y");
  return Math.min(Math.max(top, 4), chart.over.clientHeight - 4);
}

function drawExemplars(chart: uPlot, exemplars: readonly Exemplar[], colour: string): void {
  const { ctx, bbox } = chart;
  ctx.save();
  ctx.fillStyle = colour;
  for (const exemplar of exemplars) {
    const left = chart.valToPos(exemplar.timestamp, "x", true);
    const top = bbox.top + exemplarTop(chart, exemplar) * devicePixelRatio;
    const size = 4 * devicePixelRatio;
    ctx.beginPath();
    ctx.moveTo(left, top - size);
    ctx.lineTo(left + size, top);
    ctx.lineTo(left, top + size);
    ctx.lineTo(left - size, top);
    ctx.fill();
  }
  ctx.restore();
}

function Tip({ found, width }: { found: Found; width: number }) {
  const isRight = found.left > width / 2;
  const style = { top: `${found.top + 14}px`, [isRight ? "right" : "left"]: `${isRight ? width - found.left - 50 : found.left + 80}px` };
  return (
    <div class="tip" style={style}>
      {"line" in found ? (
        <>
          <div>
            <i style={{ background: found.line.colour }} /> <b>{String(found.value)}</b>
          </div>
          <div class="quiet">{formatTime(found.time)}</div>
          <SeriesName labels={found.line.labels} />
        </>
      ) : (
        <>
          <div>
            Exemplar <b>{found.exemplar.value}</b>
          </div>
          <div class="quiet">{formatTime(found.exemplar.timestamp)}</div>
          <LabelList labels={found.exemplar.labels} />
        </>
      )}
    </div>
  );
}
