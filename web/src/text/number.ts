/** Numbers for people. */

const PREFIXES = ["", "k", "M", "G", "T", "P", "E"];

/** At most four digits, and a prefix for large numbers: `12.3k`. */
export function short(value: number): string {
  const size = Math.abs(value);
  if (!(size >= 1000 && size < 1e21)) return plain(value);
  const step = Math.floor(Math.log10(size) / 3 + 1e-9);
  return `${plain(value / 1000 ** step)}${PREFIXES[step]}`;
}

/** Without a prefix: `0.000355`, `1,234,568`. It has `digits` significant digits, or all before the point. */
export function plain(value: number, digits = 4): string {
  if (!Number.isFinite(value)) return value > 0 ? "+Inf" : value < 0 ? "-Inf" : "NaN";
  const size = Math.abs(value);
  if (size === 0) return "0";
  if (size < 1e-7 || size >= 1e15) return Number(value.toPrecision(digits)).toExponential();
  return value.toLocaleString("en-US", size >= 10 ** digits ? { maximumFractionDigits: 0 } : { maximumSignificantDigits: digits });
}

/** With separators: `1,234,567`. */
export function whole(value: number): string {
  return value.toLocaleString("en-US");
}

export function bytes(value: number): string {
  const units = ["B", "KiB", "MiB", "GiB", "TiB", "PiB"];
  const step = value < 1 ? 0 : Math.min(units.length - 1, Math.floor(Math.log2(value) / 10));
  return `${Number((value / 1024 ** step).toPrecision(3))} ${units[step]}`;
}

/** One word for one thing, another for several: `count(2, "series", "series")`. */
export function count(number: number, one: string, several = `${one}s`): string {
  return `${whole(number)} ${number === 1 ? one : several}`;
}
