/** Which alerts have fired most often in the last week. */

import { useState } from "preact/hooks";

import type { InstantSeries, Labels } from "../api/types.ts";
import { Failure, Loading, PageLink, Wrapped } from "../parts/basics.tsx";
import { GrowingTable } from "../parts/growing.tsx";
import { useAnswer } from "../state/answer.ts";
import { roughDuration } from "../text/duration.ts";
import { whole } from "../text/number.ts";
import { endOfMinute, firingSelector, timesFired } from "./firing.ts";

/** The results of a query, by alert name. */
function useByName(query: string, time: number) {
  const loaded = useAnswer<{ result: InstantSeries[] }>("query", { query, time, unlisted: true });
  return { ...loaded, byName: new Map(loaded.answer?.data.result.map(({ metric, value }) => [metric.alertname ?? "", Number(value?.[1])])) };
}

/** Only the alerts with these labels count. */
export function AlertFrequency({ labels }: { labels: Labels }) {
  const firing = firingSelector(labels);
  const [time] = useState(() => endOfMinute(Date.now() / 1000));
  const fired = useByName(timesFired(firing, "1w"), time);
  const minutes = useByName(`sum by (alertname) (count_over_time(${firing}[1w:1m]))`, time);
  if (fired.error || minutes.error) return <Failure error={fired.error ?? minutes.error} />;
  if (!fired.answer || !minutes.answer) return <Loading cancel={() => [fired, minutes].forEach((each) => each.cancel())} />;
  const rows = [...fired.byName].map(([name, times]) => ({ name, times, length: ((minutes.byName.get(name) ?? 0) * 60) / times }));
  return (
    <GrowingTable
      label="Alerts of the last week"
      rows={rows}
      name={(row) => row.name}
      sorted={[1, true]}
      empty="No alert has fired in the last week."
      columns={[
        { title: "Alert", share: 50, order: (row) => row.name, cell: (row) => <PageLink page="alerts" parameters={{ search: row.name }}><Wrapped text={row.name} /></PageLink> },
        { title: "Times fired", isNumber: true, order: (row) => row.times, cell: (row) => whole(row.times) },
        { title: "Average length", isNumber: true, order: (row) => row.length, cell: (row) => (row.length < 60 ? "under 1m" : roughDuration(row.length)) },
      ]}
    />
  );
}
