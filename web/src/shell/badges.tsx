/** Numbers in the menu of what needs attention. */

import { countAlerts } from "../alerts/counting.ts";
import type { Alert, InstantSeries } from "../api/types.ts";
import { useFleet } from "../sites/fleet.ts";
import { useAnswer } from "../state/answer.ts";
import { type Counts, useCountsOfPage } from "../state/counts.ts";
import { count, whole } from "../text/number.ts";

/**
 * Firing alerts, targets that are down, silent sites, and the doctor's problems. The list of targets is too long to be loaded for a
 * number. A user who may not see the cluster gets no answer about it, and so no number.
 */
export function useBadges(): Counts {
  const page = useCountsOfPage();
  const alerts = useAnswer<{ alerts: Alert[] }>("alerts", {}, 30, page.firing).answer?.data.alerts ?? [];
  const down = useAnswer<{ result: InstantSeries[] }>("query", { query: "count(up == 0)", unlisted: true }, 30, page.down).answer?.data.result;
  // The menu stays open for days, and must not read ever more days.
  const { sites } = useFleet(30, true);
  const problems = useAnswer<{ problems: unknown[] | null }>("status/cluster", {}, 60, page.problems).answer?.data.problems;
  return {
    firing: page.firing ?? countAlerts(alerts, "firing"),
    down: page.down ?? Number(down?.[0]?.value?.[1] ?? 0),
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
