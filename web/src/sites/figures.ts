/** The figures of each site: from the reports of its rings, or else from its samples. */

import { useMemo } from "preact/hooks";

import { countAlerts } from "../alerts/counting.ts";
import type { Alert } from "../api/types.ts";
import { useAnswer } from "../state/answer.ts";
import { usePublishedCount } from "../state/counts.ts";
import { labelName } from "../text/series.ts";
import { bySite, type Fleet, useVector, warningsOf } from "./fleet.ts";
import { byDelay, type Site } from "./site.ts";

/** A figure that is not known is absent. */
export interface SiteFigures extends Site {
  targets?: number;
  down?: number;
  series?: number;
  firing?: number;
  versions: string[];
}

const NAMES = new Intl.Collator("en", { numeric: true });

/** All sites, the worst first. */
export function useFigures({ label, sites, withoutRing }: Fleet): { rows: SiteFigures[]; warnings: string[] } {
  const by = labelName(label);
  const alerts = useAnswer<{ alerts: Alert[] }>("alerts", {}, 15);
  const down = useVector(sites.size > 0 ? `count by (${by}) (up == 0)` : null);
  const targets = useVector(withoutRing && `count by (${by}) (up${withoutRing})`);
  const series = useVector(withoutRing && `sum by (${by}) (scrape_samples_post_metric_relabeling${withoutRing})`);
  const builds = useVector(withoutRing && `group by (${by}, version, ringwood_version) (prometheus_build_info${withoutRing})`);
  usePublishedCount("firing", alerts.answer && countAlerts(alerts.answer.data.alerts, "firing"));
  const requests = [alerts, down, targets, series, builds];
  const rows = useMemo(() => {
    const alertsOf = grouped(alerts.answer?.data.alerts ?? [], (alert) => alert.labels[label]);
    const buildsOf = grouped(builds.answer?.data.result ?? [], (build) => build.metric[label]);
    const downOf = bySite(label, down);
    const targetsOf = bySite(label, targets);
    const seriesOf = bySite(label, series);
    const ofSamples = ({ name }: Site) => ({
      targets: targetsOf.get(name),
      series: seriesOf.get(name),
      versions: (buildsOf.get(name) ?? []).map(({ metric }) => metric.ringwood_version ?? `Prometheus ${metric.version ?? ""}`),
    });
    const figures = (site: Site): SiteFigures => ({
      ...site,
      ...(site.rings.length > 0 ? ofRings(site) : ofSamples(site)),
      down: site.state === "silent" ? undefined : downOf.get(site.name),
      firing: alerts.answer && countAlerts(alertsOf.get(site.name) ?? [], "firing"),
    });
    return [...sites.values()].map(figures).sort(worstFirst);
  }, [sites, ...requests.map((request) => request.answer)]);
  return { rows, warnings: warningsOf(requests) };
}

function ofRings({ rings, latenessSeconds }: Site): Pick<SiteFigures, "targets" | "series" | "versions"> {
  const hadContact = latenessSeconds !== null;
  return {
    targets: hadContact ? rings.reduce((sum, ring) => sum + ring.targets, 0) : undefined,
    series: rings.every((ring) => ring.series !== null) ? rings.reduce((sum, ring) => sum + (ring.series ?? 0), 0) : undefined,
    versions: [...new Set(rings.flatMap((ring) => ring.versions))],
  };
}

function worstFirst(a: SiteFigures, b: SiteFigures): number {
  return byDelay(a, b) || (b.refusedSeries ?? 0) - (a.refusedSeries ?? 0) || (b.firing ?? 0) - (a.firing ?? 0) || (b.down ?? 0) - (a.down ?? 0) || NAMES.compare(a.name, b.name);
}

function grouped<T, K>(items: readonly T[], keyOf: (item: T) => K): Map<K, T[]> {
  const groups = new Map<K, T[]>();
  for (const item of items) {
    const group = groups.get(keyOf(item)) ?? [];
    groups.set(keyOf(item), group);
    group.push(item);
  }
  return groups;
}
