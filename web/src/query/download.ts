/** Results as files. */

import { address, type Parameters } from "../api/client.ts";
import type { QueryResult } from "../api/types.ts";
import { labelNames } from "../text/series.ts";

/** A row for each sample: its labels, its time in seconds, and its value. */
export function toCsv(data: QueryResult): string {
  if (data.resultType === "scalar" || data.resultType === "string") {
    const [time, value] = data.result;
    return lines([["time", "value"], [String(time), data.resultType === "string" ? inert(value) : value]]);
  }
  const names = labelNames(data.result);
  const rows = data.result.flatMap((series) => {
    const labels = names.map((name) => inert(series.metric[name] ?? ""));
    const points = "value" in series && series.value ? [series.value] : "values" in series ? (series.values ?? []) : [];
    const histograms = "histogram" in series && series.histogram ? [series.histogram] : "histograms" in series ? (series.histograms ?? []) : [];
    return [
      ...points.map(([time, value]) => [...labels, String(time), value]),
      ...histograms.map(([time, histogram]) => [...labels, String(time), JSON.stringify(histogram)]),
    ];
  });
  return lines([[...names.map(inert), "time", "value"], ...rows]);
}

/** Text that a spreadsheet does not take for a formula. Labels are untrusted: any target can set them. */
function inert(text: string): string {
  return /^(\s*[-=+@＝＋－＠]|[\t\r\n])/.test(text) ? `'${text}` : text;
}

function lines(rows: string[][]): string {
  // Some spreadsheets begin a cell after a semicolon or a tab.
  const field = (text: string) => (/[",;\t\r\n]/.test(text) ? `"${text.replace(/"/g, '""')}"` : text);
  return rows.map((row) => `${row.map(field).join(",")}\r\n`).join("");
}

export function save(name: string, type: string, text: string): void {
  const link = document.createElement("a");
  link.href = URL.createObjectURL(new Blob([text], { type }));
  link.download = name;
  link.click();
  setTimeout(() => URL.revokeObjectURL(link.href), 10_000);
}

/** The request as a command for a POSIX shell. */
export function toCurl(path: string, parameters: Parameters): string {
  const shell = (text: string) => `'${text.replace(/'/g, "'\\''")}'`;
  const fields = Object.entries(parameters).map(([name, value]) => ` --data-urlencode ${shell(`${name}=${value}`)}`);
  return `curl ${shell(address(path))}${fields.join("")}`;
}
