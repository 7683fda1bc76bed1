/** The state of each site: by the reports of its senders, or else by the age of its samples. */

import type { Labels } from "../api/types.ts";

/** The worst first. */
export const STATES = ["silent", "late", "refused", "unknown", "onTime"] as const;
export type SiteState = (typeof STATES)[number];

export interface SiteRing {
  name: string;
  targets: number;
  series: number | null;
  versions: string[];
}

/** A ring, or a pushing site that is late or has stopped. */
export interface Sender {
  labels: Labels;
  state: SiteState;
  latenessSeconds: number | null;
  ring: SiteRing | null;
}

/** A site of which shards refuse series. */
export interface Refusal {
  site: string;
  series: number;
}

/** A ring that an operator has removed lately. */
export interface RemovedRing {
  labels: Labels;
  removedMs: number;
}

export interface Site {
  name: string;
  labels: Labels;
  state: SiteState;
  latenessSeconds: number | null;
  /** None if it pushes, or if the user may not see them. */
  rings: SiteRing[];
  /** Absent if none of its series are refused. */
  refusedSeries?: number;
}

/** Samples of this age are overdue at Prometheus' default interval of a minute, with time for their delivery. */
const LATE_SAMPLE_SECONDS = 90;

/** The sites of these senders. A site with several is as late as the worst. */
export function reportedSites(label: string, senders: readonly Sender[]): Map<string, Site> {
  const sites = new Map<string, Site>();
  for (const { labels, state, latenessSeconds, ring } of [...senders].sort(byDelay)) {
    const name = labels[label];
    if (!name) continue;
    const site = sites.get(name) ?? { name, labels, state, latenessSeconds, rings: [] };
    sites.set(name, site);
    if (ring) site.rings.push(ring);
  }
  return sites;
}

/** A site without a report. `ages` has the seconds since the newest sample of each site that queries still see, if that is known. */
export function sampledSite(label: string, name: string, ages: ReadonlyMap<string, number> | undefined): Site {
  const site = { name, labels: { [label]: name }, rings: [] };
  const age = ages?.get(name);
  if (age === undefined) return { ...site, state: ages ? "silent" : "unknown", latenessSeconds: null };
  return { ...site, state: age > LATE_SAMPLE_SECONDS ? "late" : "onTime", latenessSeconds: Math.max(0, Math.round(age)) };
}

/** The sites that have got no sample since their ring was removed. `newest` has the time of each site's newest sample, in seconds. */
export function retiredSites(label: string, removed: readonly RemovedRing[], newest: ReadonlyMap<string, number>): Set<string> {
  const retired = new Set<string>();
  for (const { labels, removedMs } of removed) {
    const name = labels[label];
    if (name && (newest.get(name) ?? 0) * 1000 <= removedMs) retired.add(name);
  }
  return retired;
}

/** The names of the rings of a site. A user who may not see the rings gets the one with the name of the site. */
export function ringsOf(site: string, sites: ReadonlyMap<string, Site>): string[] {
  const known = sites.get(site)?.rings ?? [];
  return known.length > 0 ? known.map((ring) => ring.name) : [site];
}

/**
 * Adds the refused series to the sites. A site that is behind keeps that state, which is worse.
 * A site whose series were all refused has neither a report nor samples, and is listed for its refusals alone.
 */
export function withRefusals(label: string, sites: ReadonlyMap<string, Site>, refusals: readonly Refusal[]): Map<string, Site> {
  const all = new Map(sites);
  for (const { site: name, series } of refusals) {
    const site = sites.get(name) ?? sampledSite(label, name, undefined);
    all.set(name, { ...site, state: isBehind(site) ? site.state : "refused", refusedSeries: series });
  }
  return all;
}

type Delay = Pick<Site, "state" | "latenessSeconds">;

export function isBehind({ state }: Delay): boolean {
  return state === "silent" || state === "late";
}

/** Sorts the worst first. Sites that are on time are equal, so that they keep their places. */
export function byDelay(a: Delay, b: Delay): number {
  const seconds = (delay: Delay) => (isBehind(delay) ? (delay.latenessSeconds ?? Number.MAX_SAFE_INTEGER) : 0);
  return STATES.indexOf(a.state) - STATES.indexOf(b.state) || seconds(b) - seconds(a);
}
