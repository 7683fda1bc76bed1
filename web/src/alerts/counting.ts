/** How the menu and the page count alerts. */

import type { Alert } from "../api/types.ts";

/** An alert of this name always fires, to show that alerts are delivered. It needs no attention. */
export function isWatchdog(name: string | undefined): boolean {
  return name === "Watchdog";
}

export function countAlerts(alerts: readonly Alert[], state: Alert["state"]): number {
  return alerts.filter((alert) => alert.state === state && !isWatchdog(alert.labels.alertname)).length;
}
