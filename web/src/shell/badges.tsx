/** Numbers in the menu of what needs attention. */

import { countAlerts } from "../alerts/counting.ts";
import type { Alert } from "../api/types.ts";
import { PageLink } from "../parts/basics.tsx";
import { bySite, useFleet, type Vector } from "../sites/fleet.ts";
import { useAnswer } from "../state/answer.ts";
import { type Counts, useCountsOfPage } from "../state/counts.ts";
import { count, whole } from "../text/number.ts";
import { labelName } from "../text/series.ts";

/**
 * Firing alerts, targets that are down, silent sites, and the doctor's problems. The list of targets is too long to be loaded for a
 * number. A user who may not see the cluster gets no answer about it, and so no number.
 */
export function useBadges(): Counts {
  const page = useCountsOfPage();
  const alerts = useAnswer<{ alerts: Alert[] }>("alerts", {}, 30, page.firing).answer?.data.alerts ?? [];
  const { label, sites, retired } = useFleet(30);
  const down: Vector = useAnswer(label ? "query" : null, { query: `count by (${labelName(label)}) (up == 0)`, unlisted: true }, 30, page.down);
  // Queries still see the last samples of a silent or retired site, which say nothing about its targets now.
  const downInContact = [...bySite(label, down)].filter(([site]) => sites.get(site)?.state !== "silent" && !retired.has(site));
  const problems = useAnswer<{ problems: unknown[] | null }>("status/cluster", {}, 60, page.problems).answer?.data.problems;
  return {
    firing: page.firing ?? countAlerts(alerts, "firing"),
    down: page.down ?? downInContact.reduce((sum, [, targets]) => sum + targets, 0),
    silent: page.silent ?? [...sites.values()].filter((site) => site.state === "silent").length,
    problems: page.problems ?? problems?.length ?? 0,
  };
}

/** The number of each page that has a badge. */
const COUNT_OF_PAGE: Record<string, keyof Counts> = { alerts: "firing", targets: "down", sites: "silent", cluster: "problems" };

export function Badges({ page, badges }: { page: string; badges: Counts }) {
  const what = COUNT_OF_PAGE[page];
  if (!what || badges[what] === 0) return null;
  return <span class="badge">{what === "problems" ? count(badges[what], "problem") : `${whole(badges[what])} ${what}`}</span>;
}

/** The badges as links, for a narrow screen while the menu is closed. They count all sites, so they lead to all sites. */
export function BadgeLinks({ badges }: { badges: Counts }) {
  const pages = Object.entries(COUNT_OF_PAGE).filter(([, what]) => badges[what] > 0);
  if (pages.length === 0) return null;
  return (
    <div class="badge-links">
      {pages.map(([page]) => (
        <PageLink key={page} page={page} parameters={{ site: "" }}>
          <Badges page={page} badges={badges} />
        </PageLink>
      ))}
    </div>
  );
}
