/** The alerts that were firing when a silence began, and ended during it. No receiver has heard of their end. */

import { Failure, LabelList, Loading, Remarks } from "../parts/basics.tsx";
import { GrowingTable } from "../parts/growing.tsx";
import { useAnswer } from "../state/answer.ts";
import { selector } from "../text/series.ts";
import type { SentAlert } from "./muting.ts";
import type { Silence } from "./silence.ts";

export function EndedAlerts({ silence: { matchers, startsAt, endsAt } }: { silence: Silence }) {
  const { answer, error, cancel } = useAnswer<SentAlert[]>("alertmanagers/ended", { silence: JSON.stringify({ matchers }), start: startsAt, end: endsAt });
  if (error) return <Failure error={error} />;
  if (!answer) return <Loading cancel={cancel} />;
  return (
    <>
      <Remarks warnings={answer.warnings} />
      <GrowingTable
        label="Alerts that ended while silenced"
        rows={answer.data}
        name={({ ruleLabels }) => selector(ruleLabels)}
        empty="No alert that fired before this silence has ended during it."
        columns={[{ title: "Their incidents may still be open", share: 100, cell: ({ labels }) => <LabelList labels={labels} /> }]}
      />
    </>
  );
}
