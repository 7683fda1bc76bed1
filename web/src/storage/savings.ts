/** The settings that keep less of some metrics, and what they save. */

import { anyOf, quote } from "../text/series.ts";
import { shellWord } from "../text/shell.ts";

/** The command that keeps these metrics for some days. */
export function retentionCommand(tenant: string, names: readonly string[], days: number): string {
  return `ringwood ctl retention add --tenant=${shellWord(tenant)} ${shellWord(`{__name__=~${quote(anyOf(names))}}: ${days}d`)}`;
}

/** The part of a scrape configuration, or of the endpoint of a monitor, that drops these metrics. */
export function relabelling(names: readonly string[], place: "job" | "monitor"): string {
  const [list, source] = place === "job" ? ["metric_relabel_configs", "source_labels"] : ["metricRelabelings", "sourceLabels"];
  return `${list}:\n  - ${source}: [__name__]\n    regex: '${anyOf(names).replaceAll("'", "''")}'\n    action: drop`;
}

/** The part of `bytes` that is older than `keptDays`, if each of the stored days has the same share. */
export function freedBytes(bytes: number, storedDays: number, keptDays: number): number {
  return storedDays > keptDays ? Math.round((bytes * (storedDays - keptDays)) / storedDays) : 0;
}
