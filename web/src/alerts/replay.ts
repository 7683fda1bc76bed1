/** When an alerting rule would have fired, by the results of its expression at each evaluation. */

import type { Labels, RangeSeries } from "../api/types.ts";
import { type Range, timesOf } from "../chart/plot.ts";

export interface Firing {
  labels: Labels;
  start: number;
  /** `null`: it still fires at the end of the range. */
  end: number | null;
}

/** `hold` and `keep` are `for` and `keep_firing_for`, in seconds. */
export function replay(result: RangeSeries[], range: Range, hold: number, keep: number): Firing[] {
  const times = timesOf(range);
  const firings: Firing[] = [];
  for (const { metric, values = [], histograms = [] } of result) {
    const present = new Set([...values, ...histograms].map(([time]) => Math.round((time - range.start) / range.step)));
    let firing: Firing | null = null;
    // The step since which the expression has had a result, or has had none.
    let since = 0;
    for (const [step, time] of times.entries()) {
      if (present.has(step) !== present.has(step - 1)) since = step;
      const lasted = (step - since) * range.step;
      if (!firing && present.has(step) && lasted >= hold) {
        firing = { labels: metric, start: time, end: null };
        firings.push(firing);
      } else if (firing && !present.has(step) && lasted >= keep) {
        firing.end = time;
        firing = null;
      }
    }
  }
  return firings;
}
