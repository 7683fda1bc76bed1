/** How the values of a chart are written: with their unit, and those that stand together with the same prefix. */

import { plain } from "../text/number.ts";
import { formatTime } from "../text/time.ts";
import type { Unit } from "../text/unit.ts";

/** The size of a prefixed unit, and its text. */
type Prefix = readonly [size: number, text: string];

const NONE: Prefix = [1, ""];
const THOUSANDS = ["", "k", "M", "G", "T", "P", "E"].map((text, power): Prefix => [1000 ** power, text]);
const BYTES = ["B", "KiB", "MiB", "GiB", "TiB", "PiB"].map((text, power): Prefix => [1024 ** power, ` ${text}`]);
const SECONDS: Prefix[] = [[1e-9, " ns"], [1e-6, " µs"], [1e-3, " ms"], [1, " s"], [60, " min"], [3600, " h"], [86400, " d"]];
const CLOCK_STEPS = [1, 2, 5, 10, 30, 60, 120, 300, 600, 1800, 3600, 3 * 3600, 6 * 3600, 12 * 3600];

/** Seconds are points in time from 2001 to 2286. */
const [FIRST_TIME, LAST_TIME] = [1e9, 1e10];
/** OpenTelemetry calls each gauge without a unit a ratio. Above this, it is not written as a percentage. */
const MAX_RATIO = 10;

export interface Notation {
  isTime?: boolean;
  /** Writes values that stand together, such as those of a legend. */
  together: (values: readonly number[]) => (value: number) => string;
  /** At most about `count` round values between two limits, with texts that differ. */
  ticks: (low: number, high: number, count: number) => Map<number, string>;
}

/** The notation for values of a unit whose largest absolute value is `most`. */
export function notationOf(unit: Unit | null, most: number): Notation {
  const { base, isPerSecond } = unit ?? {};
  if (base === "bytes") return prefixed(BYTES.map(([size, text]) => [size, isPerSecond ? `${text}/s` : text]));
  if (isPerSecond) return prefixed(null);
  if (base === "time" && most >= FIRST_TIME) return most < LAST_TIME ? TIMES : prefixed(null);
  if (base === "time" || base === "seconds") return prefixed(SECONDS);
  return prefixed(base === "ratio" && most <= MAX_RATIO ? [[0.01, "%"]] : null);
}

/** A value that stands alone. */
export function written(notation: Notation, value: number): string {
  return notation.together([value])(value);
}

/** Numbers without a unit have prefixes only on an axis, where space is short. */
function prefixed(prefixes: Prefix[] | null): Notation {
  return {
    together(values) {
      const [size, text] = prefixes ? commonPrefix(prefixes, values) : NONE;
      return (value) => (Number.isFinite(value) ? `${plain(value / size)}${text}` : plain(value));
    },
    ticks(low, high, count) {
      const most = Math.max(Math.abs(low), Math.abs(high));
      const [size, text] = commonPrefix(prefixes ?? THOUSANDS, [most]);
      const step = roundStep((high - low) / size / count);
      const digits = Math.min(17, Math.max(1, Math.ceil(Math.log10(most / size / step)) + 1));
      return multiples(low, high, step * size, (value) => (value === 0 && !prefixes ? "0" : `${plain(value / size, digits)}${text}`));
    },
  };
}

/** The prefix that suits the largest value, or a smaller one if small values need it and the largest stays readable. */
function commonPrefix(prefixes: Prefix[], values: readonly number[]): Prefix {
  const sizes = values.map(Math.abs).filter((size) => size > 0 && size < Infinity);
  if (sizes.length === 0) return prefixes.find(([size]) => size === 1) ?? prefixes[0] ?? NONE;
  const [least, most] = [sizes.reduce((a, b) => Math.min(a, b)), sizes.reduce((a, b) => Math.max(a, b))];
  const readable = prefixes.filter(([size], index) => (index === 0 || most >= size) && most / size < 1e6);
  return readable.findLast(([size]) => least / size >= 0.01) ?? readable[0] ?? prefixes.at(-1) ?? NONE;
}

const TIMES: Notation = {
  isTime: true,
  // Exporters have 0 for what has not happened yet.
  together: () => (value) => (value < FIRST_TIME ? plain(value) : formatTime(Math.round(value))),
  ticks(low, high, count) {
    const least = (high - low) / count;
    const step = CLOCK_STEPS.find((each) => each >= least) ?? roundStep(Math.max(1, least / 86400)) * 86400;
    const [from, to] = step >= 86400 ? [0, 10] : step >= 60 ? [5, 16] : [11, 19];
    return multiples(low, high, step, (value) => formatTime(value, false).slice(from, to));
  },
};

/** The next of 1, 2, 5, 10, 20 and so on. */
function roundStep(least: number): number {
  const power = 10 ** Math.floor(Math.log10(least));
  return power * ([1, 2, 5].find((factor) => power * factor >= least) ?? 10);
}

function multiples(low: number, high: number, step: number, text: (value: number) => string): Map<number, string> {
  const first = Math.ceil(low / step);
  const values = Array.from({ length: Math.floor(high / step) - first + 1 || 0 }, (_, index) => (first + index) * step + 0);
  return new Map(values.map((value) => [value, text(value)]));
}
