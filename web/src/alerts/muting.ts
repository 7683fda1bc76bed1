/** What Alertmanager does with an alert. */

import type { Labels } from "../api/types.ts";

/** An alert as Alertmanager's API has it. */
export interface ManagedAlert {
  labels: Labels;
  receivers?: { name: string }[];
  status: { state: string; silencedBy?: string[]; inhibitedBy?: string[]; mutedBy?: string[] };
}

export interface Muting {
  isMuted: boolean;
  reason: string;
  receivers: string[];
}

/** `null`: Alertmanager does not know the alert. It may have more labels there, such as the external ones. */
export function mutingOf(labels: Labels, managed: ManagedAlert[]): Muting | null {
  const entries = Object.entries(labels);
  const found = managed.find((alert) => entries.every(([name, value]) => alert.labels[name] === value));
  if (!found) return null;
  const reason = reasonOf(found.status);
  return { isMuted: reason !== "", reason, receivers: (found.receivers ?? []).map((receiver) => receiver.name) };
}

/** Why an alert is muted; empty if it is not. */
export function reasonOf({ silencedBy, inhibitedBy, mutedBy }: ManagedAlert["status"]): string {
  return silencedBy?.length ? "silenced" : inhibitedBy?.length ? "inhibited by another alert" : mutedBy?.length ? "muted at this time" : "";
}
