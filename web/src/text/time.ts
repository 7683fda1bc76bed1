/** Times in the zone that the settings name. The offset is always shown. */

import { currentSettings } from "../state/settings.ts";
import { parseDuration } from "./duration.ts";

/** What `parseTime` reads, for people. */
export const TIME_FORMATS = "Enter a time like 2026-12-22 13:05, seconds since 1970, or -2h. An empty field means now.";

const two = (number: number) => String(number).padStart(2, "0");

/** The offset of a time in minutes: 60 for `+01:00`. */
function offset(time: Date): number {
  return currentSettings().zone === "utc" ? 0 : -time.getTimezoneOffset();
}

export function formatOffset(minutes: number): string {
  if (minutes === 0) return "UTC";
  const size = Math.abs(minutes);
  return `UTC${minutes < 0 ? "-" : "+"}${two(Math.floor(size / 60))}:${two(size % 60)}`;
}

/** `2026-12-22 13:05:00 UTC+01:00`, from seconds. */
export function formatTime(seconds: number, withOffset = true): string {
  const time = new Date(seconds * 1000);
  if (Number.isNaN(time.getTime())) return "never";
  const minutes = offset(time);
  const [day, clock = ""] = new Date(time.getTime() + minutes * 60000).toISOString().split("T");
  const ms = seconds % 1 === 0 ? "" : clock.slice(8, 12);
  return `${day} ${clock.slice(0, 8)}${ms === ".000" ? "" : ms}${withOffset ? ` ${formatOffset(minutes)}` : ""}`;
}

/**
 * Seconds of a time that a person has typed: `2026-12-22 13:05` in the zone of the settings, a number of seconds or milliseconds since
 * 1970, or a duration before now like `-2h`. `null` for now, `undefined` if it is none of these.
 */
export function parseTime(text: string): number | null | undefined {
  const trimmed = text.trim();
  if (trimmed === "" || trimmed === "now") return null;
  if (/^\d{9,}(\.\d+)?$/.test(trimmed)) return Number(trimmed) > 1e11 ? Number(trimmed) / 1000 : Number(trimmed);
  const ago = trimmed.startsWith("-") ? parseDuration(trimmed.slice(1)) : null;
  if (ago !== null) return Math.round(Date.now() / 1000 - ago);
  // `Date.parse` alone would read February 30 as a day in March.
  if (startOfUtcDay(trimmed.slice(0, 10)) === null) return undefined;
  const hasZone = /(Z|[+-]\d\d:?\d\d)$/.test(trimmed.slice(10));
  const clock = trimmed.length === 10 ? `${trimmed}T00:00` : trimmed.replace(" ", "T");
  const time = Date.parse(hasZone || currentSettings().zone === "local" ? clock : `${clock}Z`);
  return Number.isNaN(time) ? undefined : time / 1000;
}

/** A time in a URL: `2026-12-22 13:05:00`, always in UTC, as Prometheus has it. */
export function toParameter(seconds: number): string {
  return new Date(seconds * 1000).toISOString().slice(0, 19).replace("T", " ");
}

export function fromParameter(text: string): number | null {
  const hasZone = /(Z|[+-]\d\d:?\d\d)$/.test(text);
  const time = Date.parse(hasZone ? text : `${text.trim().replace(" ", "T")}Z`);
  return Number.isNaN(time) ? null : time / 1000;
}

/** Seconds of a time of the API; `null` for Go's zero time. */
export function readTime(text: string): number | null {
  const time = Date.parse(text);
  return Number.isNaN(time) || time < 0 ? null : time / 1000;
}

/** The date of a time in UTC, as `2026-11-30`. */
export function utcDay(seconds: number): string {
  return new Date(seconds * 1000).toISOString().slice(0, 10);
}

/** The start of the UTC day with such a date, in seconds; `null` if there is no such day. */
export function startOfUtcDay(date: string): number | null {
  const seconds = Date.parse(`${date}T00:00:00Z`) / 1000;
  return Number.isFinite(seconds) && utcDay(seconds) === date ? seconds : null;
}
