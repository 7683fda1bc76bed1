/** The alerts that were firing when a silence began, and ended during it. No receiver has heard of their end. */

import { useState } from "preact/hooks";

import type { InstantSeries } from "../api/types.ts";
import { Failure, LabelList, Loading } from "../parts/basics.tsx";
import { GrowingTable } from "../parts/growing.tsx";
import { useAnswer } from "../state/answer.ts";
import { selector } from "../text/series.ts";
import { readTime } from "../text/time.ts";
import { matchersText, type Silence } from "./silence.ts";

export function EndedAlerts({ silence }: { silence: Silence }) {
  const [time] = useState(() => Math.min(Date.now() / 1000, readTime(silence.endsAt) ?? Infinity));
  const firing = `ALERTS{alertstate="firing", ${matchersText(silence.matchers)}}`;
  const query = `${firing} @ ${readTime(silence.startsAt)} unless ${firing}`;
  const { answer, error, cancel } = useAnswer<{ result: InstantSeries[] }>("query", { query, time, unlisted: true });
  if (error) return <Failure error={error} />;
  if (!answer) return <Loading cancel={cancel} />;
  return (
    <GrowingTable
      label="Alerts that ended while silenced"
      rows={answer.data.result}
      name={({ metric }) => selector(metric)}
      empty="No alert that fired before this silence has ended during it."
      columns={[{ title: "Their incidents may still be open", share: 100, cell: ({ metric }) => <LabelList labels={metric} without={["__name__", "alertstate"]} /> }]}
    />
  );
}
