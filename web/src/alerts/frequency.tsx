/** Which alerts have fired most often in the last week. */

import { useState } from "preact/hooks";

import type { InstantSeries, Labels } from "../api/types.ts";
import { Failure, Loading, PageLink, Wrapped } from "../parts/basics.tsx";
import { GrowingTable } from "../parts/growing.tsx";
import { useAnswer } from "../state/answer.ts";
import { roughDuration } from "../text/duration.ts";
import { whole } from "../text/number.ts";
import { selector } from "../text/series.ts";

/** The number of minutes of the last week in which an expression had a result, by alert name. */
function useMinutes(expression: string, time: number) {
  const loaded = useAnswer<{ result: InstantSeries[] }>("query", { query: `sum by (alertname) (count_over_time((${expression})[1w:1m]))`, time, unlisted: true });
  return { ...loaded, byName: new Map(loaded.answer?.data.result.map(({ metric, value }) => [metric.alertname ?? "", Number(value?.[1])])) };
}

/** Only the alerts with these labels count. */
export function AlertFrequency({ labels }: { labels: Labels }) {
  const firing = selector({ __name__: "ALERTS", alertstate: "firing", ...labels });
  // The end of this minute, so that alerts which have just begun are counted.
  const [time] = useState(() => Math.ceil(Date.now() / 60_000) * 60);
  const all = useMinutes(firing, time);
  const first = useMinutes(`${firing} unless ${firing} offset 1m`, time);
  if (all.error || first.error) return <Failure error={all.error ?? first.error} />;
  if (!all.answer || !first.answer) return <Loading cancel={() => [all, first].forEach((each) => each.cancel())} />;
  const rows = [...all.byName].map(([name, minutes]) => {
    const times = first.byName.get(name) ?? 1;
    return { name, times, length: (minutes * 60) / times };
  });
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
        { title: "Average length", isNumber: true, order: (row) => row.length, cell: (row) => roughDuration(row.length) },
      ]}
    />
  );
}
