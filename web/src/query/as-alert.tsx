/** How often an expression would have fired as an alert. */

import { useMemo } from "preact/hooks";

import { type Firing, replay } from "../alerts/replay.ts";
import type { QueryResult, RangeSeries } from "../api/types.ts";
import { lastRange } from "../chart/plot.ts";
import { Failure, Loading, Remarks, SeriesName } from "../parts/basics.tsx";
import { GrowingTable } from "../parts/growing.tsx";
import { useAnswer } from "../state/answer.ts";
import { formatDuration, roughDuration } from "../text/duration.ts";
import { count } from "../text/number.ts";
import { formatTime } from "../text/time.ts";
import type { PanelState } from "./panel-state.ts";

/** The most steps of a range query, and a usual time between evaluations in seconds. */
const MAX_STEPS = 11_000;
const INTERVAL = 30;

export function AsAlert({ state, now }: { state: PanelState; now: number }) {
  const range = lastRange(state.range, INTERVAL * Math.ceil(state.range / MAX_STEPS / INTERVAL), Math.floor(state.end ?? now));
  const { answer, error, again, cancel, isLoading } = useAnswer<QueryResult>("query_range", { query: state.expression, ...range });
  const firings = useMemo(() => replay((answer?.data.result ?? []) as RangeSeries[], range, state.hold, state.keep), [answer, state.hold, state.keep]);
  if (error) return <Failure error={error} again={again} />;
  if (!answer || isLoading) return <Loading cancel={cancel} />;
  const length = ({ start, end }: Firing) => (end ?? range.end) - start;
  return (
    <>
      <Remarks warnings={answer.warnings} infos={answer.infos} />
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
