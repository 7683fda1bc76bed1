/** Queries about the past of alerts, which is in the series `ALERTS`. */

import type { Labels } from "../api/types.ts";
import { selector } from "../text/series.ts";

/** The selector for the firing alerts that have these labels. */
export function firingSelector(labels: Labels): string {
  return selector({ __name__: "ALERTS", ...labels, alertstate: "firing" });
}

/**
 * A query for how often alerts have fired during a range such as `1w`, by alert name. It counts the minutes in which an alert began,
 * however briefly it fired, and the alerts that were firing at the start of the range. Evaluate it at `endOfMinute`.
 */
export function timesFired(firing: string, range: string): string {
  const beginnings = `last_over_time(${firing}[1m]) unless ${firing} offset 1m`;
  return `sum by (alertname) (count_over_time((${beginnings})[${range}:1m]) or count by (alertname) (${firing} offset ${range}))`;
}

/** The steps of a subquery are whole minutes, so only a query at the next whole minute sees alerts that have just begun. */
export function endOfMinute(seconds: number): number {
  return Math.ceil(seconds / 60) * 60;
}
