/** The targets that service discovery has found for one site and one pool. */

import type { ActiveTarget, DroppedTarget, Labels, Targets } from "../api/types.ts";
import type { Fleet } from "./fleet.ts";
import { ringsOf } from "./site.ts";

export interface Found {
  pool: string;
  /** The ring of scrapers that has the pool. Different sites may have different pools with one name. */
  ring: string | undefined;
  discovered: Labels;
  /** `null`: dropped. */
  labels: Labels | null;
}

export interface Discovered {
  /** The dropped targets come first. */
  listed: Found[];
  /** How many more targets were dropped. Scrapers only count those beyond `keep_dropped_targets`. */
  unlisted: number;
  /** Whether some scraper has answered for the site and the pool. */
  isKnown: boolean;
}

/** The labels that the series of a target get. */
export function labelsOf({ ringLabels, labels }: ActiveTarget): Labels {
  return ringLabels ? { ...ringLabels, ...labels } : labels;
}

/** `targets` is the answer for `pool`. An empty site or pool means all. */
export function discoveredOf(targets: Targets, site: string, pool: string, { label, sites }: Pick<Fleet, "label" | "sites">): Discovered {
  const active = targets.activeTargets.filter((target) => !site || labelsOf(target)[label] === site);
  const rings = new Set([...ringsOf(site, sites), ...active.map((target) => target.ring)]);
  const isOfRing = ({ ring }: { ring?: string }): boolean => !site || rings.has(ring);
  // A dropped target has no final labels. It belongs to the sites of its ring, unless it was discovered with the label of a site.
  const isOfSite = (target: DroppedTarget): boolean => (site && label in target.discoveredLabels ? target.discoveredLabels[label] === site : isOfRing(target));
  const dropped = targets.droppedTargets.filter(isOfSite);
  // As in Prometheus, the answer has the counts of all pools.
  const counts = Object.entries(targets.droppedTargetCountsByRing ?? {})
    .filter(([ring]) => isOfRing({ ring }))
    .flatMap(([, byPool]) => Object.entries(byPool))
    .filter(([name]) => !pool || name === pool);
  const counted = counts.reduce((sum, [, count]) => sum + count, 0);
  return {
    listed: [...dropped.map((target) => found(target, null)), ...active.map((target) => found(target, target.labels))],
    unlisted: Math.max(0, counted - targets.droppedTargets.filter(isOfRing).length),
    isKnown: counts.length > 0,
  };
}

function found({ scrapePool, ring, discoveredLabels }: DroppedTarget, labels: Labels | null): Found {
  return { pool: scrapePool, ring, discovered: discoveredLabels, labels };
}
