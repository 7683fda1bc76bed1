/** The range of values that a chart shows. */

type Column = readonly (number | null)[];

export interface Extent {
  low: number;
  high: number;
  /** Whether the values differ by rounding errors at most. */
  isConstant: boolean;
}

/** Relative differences below this are errors of floating-point arithmetic, and so are absolute ones around zero. */
const PRECISION = 1e-12;
/** Rates of large counters have larger errors. Integers and lines that move in one direction have none. */
const NOISE = 1e-6;

export function extentOf(columns: readonly Column[]): Extent {
  let [low, high] = [Infinity, -Infinity];
  for (const column of columns) {
    for (const value of column) {
      if (value === null) continue;
      if (value < low) low = value;
      if (value > high) high = value;
    }
  }
  if (low > high) return { low: 0, high: 1, isConstant: false };
  if (low <= 0 && high >= 0 && high - low < PRECISION) return { low: 0, high: 0, isConstant: true };
  const spread = (high - low) / Math.max(-low, high);
  return { low, high, isConstant: spread < PRECISION || (spread < NOISE && columns.some(isNoisy)) };
}

function isNoisy(column: Column): boolean {
  const values = column.filter((value) => value !== null);
  const moves = (sign: number) => values.some((value, index) => Math.sign(value - (values[index - 1] ?? value)) === sign);
  return !values.every(Number.isInteger) && moves(1) && moves(-1);
}

/** The limits of the axis, with some space. A constant is in the middle, with `margin` above and below it. */
export function limits({ low, high, isConstant }: Extent, fromZero: boolean, margin = Math.abs(high) * 0.1 || 1): [number, number] {
  const [from, to] = fromZero ? [Math.min(0, low), Math.max(0, high)] : [low, high];
  const space = isConstant ? margin : to * 0.05 - from * 0.05;
  return [fromZero && from === 0 ? 0 : from - space, fromZero && to === 0 && from < 0 ? 0 : to + space];
}
