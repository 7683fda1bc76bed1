/** Numbers in the menu of what needs attention. */

import { countAlerts } from "../alerts/counting.ts";
import type { Alert, InstantSeries } from "../api/types.ts";
import { useAnswer } from "../state/answer.ts";
import { type Counts, useCountsOfPage } from "../state/counts.ts";
import { whole } from "../text/number.ts";

/** Firing alerts and targets that are down. The list of targets is too long to be loaded for a number. */
export function useBadges(): Counts {
  const page = useCountsOfPage();
  const alerts = useAnswer<{ alerts: Alert[] }>("alerts", {}, 30, page.firing).answer?.data.alerts ?? [];
  const down = useAnswer<{ result: InstantSeries[] }>("query", { query: "count(up == 0)", unlisted: true }, 30, page.down).answer?.data.result;
  return { firing: page.firing ?? countAlerts(alerts, "firing"), down: page.down ?? Number(down?.[0]?.value?.[1] ?? 0) };
}

export function Badges({ page, badges }: { page: string; badges: Counts }) {
  const [number, what] = page === "alerts" ? [badges.firing, "firing"] : page === "targets" ? [badges.down, "down"] : [0, ""];
  return number > 0 ? <span class="badge">{`${whole(number)} ${what}`}</span> : null;
}
