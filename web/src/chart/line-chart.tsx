/** Lines over time. */

import { useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";
import uPlot from "uplot";

import type { Exemplar } from "../api/types.ts";
import { LabelList, SeriesName } from "../parts/basics.tsx";
import { useWidth } from "../parts/width.ts";
import { useSettings } from "../state/settings.ts";
import { formatTime } from "../text/time.ts";
import type { Unit } from "../text/unit.ts";
import { themeColour, useTheme } from "./colours.ts";
import { extentOf, limits } from "./extent.ts";
import { type Notation, notationOf, written } from "./notation.ts";
import { chosenLines, isolated, type Line, type Plot, stack } from "./plot.ts";
import { drawRaster } from "./raster.ts";
import { tipPlace } from "./tip.ts";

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
  unit: Unit | null;
  /** The lines that are drawn; all if it names none of them. */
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
  [1, "{HH}:{mm}:{ss}", "\n{YYYY}-{MM}-{DD}", null, "\n{MM}-{DD}", null, null, null, 1],
  [0.001, ":{ss}.{fff}", "\n{HH}:{mm}", null, "\n{HH}:{mm}", null, "\n{HH}:{mm}", null, 1],
];
const FONT = "12px system-ui, sans-serif";
/** The least distance of two times on the axis in pixels, which is more than the width of a date. */
const TIME_SPACE = 76;
/** The distances of ticks in seconds. The library's own have gaps that leave a narrow chart with one time. */
const TIME_STEPS = [
  [0.001, 10, 100, 200, 500],
  [1, 1, 2, 5, 10, 15, 20, 30],
  [60, 1, 2, 3, 5, 10, 15, 20, 30],
  [3600, 1, 2, 3, 4, 6, 8, 12],
  [86400, 1, 2, 3, 5, 7, 10, 15],
  [30 * 86400, 1, 2, 3, 4, 6],
  [365 * 86400, 1, 2, 5, 10, 25, 100],
].flatMap(([unit = 1, ...counts]) => counts.map((count) => count * unit));
/** The seconds above and below a point in time that does not change. */
const TIME_MARGIN = 3600;

/** With more lines than this, they are one pixel wide. */
const MAX_WIDE_LINES = 50;
/** With more points than this, a line is not emphasized while the pointer moves, and lines are drawn as pixels. */
const MAX_FOCUSED_POINTS = 100_000;
/** A series that only counts for the scale. */
const UNDRAWN: uPlot.Series = { paths: () => null, points: { show: false } };

export function LineChart(props: Props) {
  const { plot, unit, chosen, isStacked = false, isLogarithmic = false, fromZero = false, periods, exemplars, height = 320 } = props;
  const place = useRef<HTMLDivElement>(null);
  const zoom = useRef(props.zoom);
  zoom.current = props.zoom;
  const [found, show] = useState<Found | null>(null);
  const { zone } = useSettings();
  const theme = useTheme();
  const width = useWidth(place);
  const { lines, columns, extent } = useMemo(() => {
    const lines = chosenLines(plot.lines, chosen);
    const columns = isStacked ? stack(lines) : lines.map((line) => line.values);
    return { lines, columns, extent: extentOf(columns) };
  }, [plot, chosen, isStacked]);
  const notation = useMemo(() => notationOf(unit, Math.max(-extent.low, extent.high)), [unit?.base, unit?.isPerSecond, extent]);

  useLayoutEffect(() => {
    if (!place.current || width === 0) return;
    const element = place.current;
    const token = (name: string) => themeColour(element, name);
    const axis = { font: FONT, stroke: token("--quiet"), grid: { stroke: token("--line"), width: 1 }, ticks: { stroke: token("--line"), width: 1, size: 5 } };
    const isSmall = plot.times.length * lines.length < MAX_FOCUSED_POINTS;
    const isRaster = !isSmall && !isStacked && lines.length > MAX_WIDE_LINES;
    const drawn = isLogarithmic ? columns.map((column) => column.map((value) => (value != null && value > 0 ? value : null))) : columns;

    const look = (chart: uPlot) => {
      const { left = -1, top = -1, idx } = chart.cursor;
      if (left < 0 || idx == null) return show(null);
      const exemplar = exemplars?.find((each) => Math.hypot(chart.valToPos(each.timestamp, "x") - left, exemplarTop(chart, each) - top) < 8);
      if (exemplar) return show({ exemplar, left: left + chart.over.offsetLeft, top });
      let best = Infinity;
      let nearest = -1;
      columns.forEach((column, index) => {
        const value = column[idx];
        const away = value == null ? Infinity : Math.abs(chart.valToPos(value, "y") - top);
        if (away < best) [best, nearest] = [away, index];
      });
      const line = lines[nearest];
      const value = line?.values[idx];
      show(line && value != null ? { line, time: plot.times[idx] ?? 0, value, left: left + chart.over.offsetLeft, top } : null);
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
            range: isLogarithmic ? undefined : () => limits(extent, fromZero || isStacked, notation.isTime ? TIME_MARGIN : undefined),
          },
        },
        // Half of a date may stand on each side of the plotting area.
        padding: [10, TIME_SPACE / 2, 0, 0],
        axes: [{ ...axis, values: TICKS, incrs: TIME_STEPS, space: TIME_SPACE, size: 44 }, { ...axis, ...valueAxis(notation, isLogarithmic, height) }],
        series: [{}, ...lines.map((line, index) => (isRaster ? UNDRAWN : seriesOptions(line, columns[index] ?? [], isStacked, lines.length)))],
        bands: isStacked ? lines.filter((line) => !line.isDashed).slice(1).map((_, index) => ({ series: [index + 2, index + 1] as [number, number] })) : [],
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
  }, [columns, notation, width, height, isStacked, isLogarithmic, fromZero, periods, exemplars, zone, theme]);

  return (
    <div class="chart" ref={place} role="img" aria-label={props.label}>
      {found && <Tip found={found} width={width} notation={notation} />}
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
    fill: isStacked && !line.isDashed ? `color-mix(in srgb, ${line.colour} 35%, transparent)` : undefined,
    points: { size: 4, fill: line.colour, filter: (_, __, isShown) => (isShown ? null : alone) },
  };
}

/** The axis of values, as wide as its longest text. */
function valueAxis(notation: Notation, isLogarithmic: boolean, height: number): uPlot.Axis {
  const size: uPlot.Axis.Size = ({ ctx }, texts) => {
    ctx.save();
    ctx.font = FONT;
    const longest = Math.max(0, ...(texts ?? []).map((text) => ctx.measureText(text ?? "").width));
    ctx.restore();
    return Math.max(TIME_SPACE / 2, Math.ceil(longest) + 14);
  };
  if (isLogarithmic) return { size, values: (_, ticks) => ticks.map((tick) => (tick == null ? "" : written(notation, tick))) };
  let ticks = new Map<number, string>();
  const splits: uPlot.Axis.Splits = (_, __, low, high) => {
    ticks = notation.ticks(low, high, Math.max(3, (height - 50) / 36));
    return [...ticks.keys()];
  };
  // The library draws no axis unless it accepts one of these steps, which are not used. Below 5, it accepts only its own.
  const incrs: uPlot.Axis.Incrs = (_, __, low, high) => [Math.max(5, high - low)];
  return { size, splits, incrs, space: 1, values: (_, values) => values.map((value) => ticks.get(value) ?? "") };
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

function Tip({ found, width, notation }: { found: Found; width: number; notation: Notation }) {
  return (
    <div class="tip" style={tipPlace(found.left, found.top, width)}>
      {"line" in found ? (
        <>
          <div>
            <i style={{ background: found.line.colour }} /> <b>{written(notation, found.value)}</b>{" "}
            {written(notation, found.value) !== String(found.value) && <span class="quiet">{found.value}</span>}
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
