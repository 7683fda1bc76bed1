/** What Alertmanager does with alerts. The pages match no labels themselves: only the server knows with which labels an alert is sent. */

import type { Labels } from "../api/types.ts";

export interface Status {
  state: string;
  silencedBy?: string[];
  inhibitedBy?: string[];
  mutedBy?: string[];
}

/** An alert as Alertmanager's API has it. */
export interface ManagedAlert {
  labels: Labels;
  status: Status;
}

/** An alert of a rule, with the labels that Alertmanager gets. It has a status and receivers once it has arrived there. */
export interface SentAlert {
  ruleLabels: Labels;
  labels: Labels;
  status?: Status;
  receivers?: { name: string }[];
}

/** Why an alert is muted; empty if it is not. */
export function reasonOf(status: Status | undefined): string {
  const { silencedBy, inhibitedBy, mutedBy } = status ?? {};
  return silencedBy?.length ? "silenced" : inhibitedBy?.length ? "inhibited by another alert" : mutedBy?.length ? "muted at this time" : "";
}

/** Returns a function that finds what is sent for the alert of a rule with exactly these labels. */
export function indexByRuleLabels(alerts: SentAlert[]): (labels: Labels) => SentAlert | undefined {
  const key = (labels: Labels): string => JSON.stringify(Object.entries(labels).sort(([a], [b]) => (a < b ? -1 : 1)));
  const byKey = new Map(alerts.map((alert) => [key(alert.ruleLabels), alert]));
  return (labels) => byKey.get(key(labels));
}

/** The number of alerts that each silence mutes, by its id. */
export function countBySilence(alerts: ManagedAlert[]): Map<string, number> {
  const counts = new Map<string, number>();
  for (const id of alerts.flatMap((alert) => alert.status.silencedBy ?? [])) counts.set(id, (counts.get(id) ?? 0) + 1);
  return counts;
}
