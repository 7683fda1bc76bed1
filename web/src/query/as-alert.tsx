/** How often an expression would have fired as an alert. */

import { useMemo } from "preact/hooks";

import { type Firing, replay } from "../alerts/replay.ts";
import { ask } from "../api/client.ts";
import type { RangeSeries } from "../api/types.ts";
import { lastRange, type Range } from "../chart/plot.ts";
import { Remarks, SeriesName } from "../parts/basics.tsx";
import { GrowingTable } from "../parts/growing.tsx";
import { formatDuration, roughDuration } from "../text/duration.ts";
import { count } from "../text/number.ts";
import { formatTime } from "../text/time.ts";
import { QueryStatus, useResult, type View } from "./view.tsx";

/** The most steps of a range query, and a usual time between evaluations in seconds. */
const MAX_STEPS = 11_000;
const INTERVAL = 30;

export function AsAlert(view: View) {
  const { expression, range: seconds, hold, keep } = view.state;
  const loaded = useResult(view, { expression, seconds }, async (time, signal) => {
    const range = lastRange(seconds, INTERVAL * Math.ceil(seconds / MAX_STEPS / INTERVAL), Math.floor(time));
    return { ...(await ask<{ result: RangeSeries[] }>("query_range", { query: expression, ...range }, signal)), range };
  });
  const answer = loaded.error ? undefined : loaded.answer;
  return (
    <>
      <QueryStatus of={loaded} />
      <Remarks warnings={answer?.warnings} infos={answer?.infos} />
      {answer && <Firings result={answer.data.result} range={answer.range} hold={hold} keep={keep} />}
    </>
  );
}

function Firings({ result, range, hold, keep }: { result: RangeSeries[]; range: Range; hold: number; keep: number }) {
  const firings = useMemo(() => replay(result, range, hold, keep), [result, range, hold, keep]);
  const length = ({ start, end }: Firing) => (end ?? range.end) - start;
  return (
    <>
      <p>
        Evaluated every {formatDuration(range.step)}, it would have fired {count(firings.length, "time")}.
      </p>
      <GrowingTable
        label="Alerts"
        rows={firings}
        name={(_, index) => String(index)}
        empty=""
        sorted={[1, true]}
        columns={[
          { title: "Series", share: 60, cell: (firing) => <SeriesName labels={firing.labels} /> },
          { title: "From", order: (firing) => firing.start, cell: (firing) => formatTime(firing.start) },
          { title: "Lasted", isNumber: true, order: length, cell: (firing) => `${firing.end === null ? "at least " : ""}${roughDuration(length(firing))}` },
        ]}
      />
    </>
  );
}
