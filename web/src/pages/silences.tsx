/** The silences of Alertmanager. */

import { useState } from "preact/hooks";

import { tell } from "../api/client.ts";
import type { Labels } from "../api/types.ts";
import { availability } from "../alerts/availability.ts";
import { EndedAlerts } from "../alerts/ended.tsx";
import { countBySilence, type ManagedAlert } from "../alerts/muting.ts";
import { type Scheduled, Schedules } from "../alerts/schedules.tsx";
import { matchersText, type Silence } from "../alerts/silence.ts";
import { SilenceForm } from "../alerts/silence-form.tsx";
import { Choice, Code, Failure, Filter, Remarks, State } from "../parts/basics.tsx";
import { ChangeButton } from "../parts/change-button.tsx";
import { Disclosure } from "../parts/disclosure.tsx";
import { GrowingTable } from "../parts/growing.tsx";
import { useAnswer } from "../state/answer.ts";
import { setParameters, useParameter } from "../state/location.ts";
import { useRefusal } from "../state/refusals.ts";
import { useSettings } from "../state/settings.ts";
import { filterFault, search } from "../text/filter.ts";
import { formatTime, readTime } from "../text/time.ts";

const KINDS = { active: "good", pending: "warning", expired: "quiet" } as const;

export default function SilencesPage() {
  useSettings();
  const silences = useAnswer<Silence[]>("alertmanagers/silences", {}, 15);
  const { canSilence, absence } = availability(silences);
  const refusal = useRefusal("silences");
  const schedules = useAnswer<Scheduled[]>("alertmanagers/schedules", {}, 60);
  // Alerts that were listed before a silence existed do not name it, so they are listed again after the silences.
  const alerts = useAnswer<ManagedAlert[]>(silences.answer ? "alertmanagers/alerts" : null, {}, 0, silences.answer);
  const counts = alerts.answer && !alerts.error ? countBySilence(alerts.answer.data) : undefined;
  const mutedBy = ({ id }: Silence) => counts?.get(id) ?? (alerts.isLoading ? "…" : counts ? <span title="It may be forgotten.">none</span> : "unknown");
  const [wanted] = useParameter("new");
  const [state, setState] = useParameter("state", "current");
  const [filter, setFilter] = useParameter("search");
  const [error, setError] = useState<Error>();
  const text = (silence: Silence) => matchersText(silence.matchers);
  const inState = (silences.answer?.data ?? []).filter((silence) => (state === "expired") === (silence.status.state === "expired"));
  const found = search(filter, inState, (silence) => ({
    texts: [text(silence), silence.comment, silence.createdBy, silence.id],
    labels: Object.fromEntries(silence.matchers.filter((matcher) => matcher.isEqual).map(({ name, value }) => [name, value])),
  }));
  const reload = () => [silences, schedules].forEach((each) => each.again());
  const remove = async (kind: "silences" | "schedules", id: string) => {
    try {
      await tell(`alertmanagers/${kind}/${encodeURIComponent(id)}`, "DELETE");
      setError(undefined);
    } catch (fault) {
      setError(fault as Error);
    }
    reload();
  };
  return (
    <>
      <div class="controls">
        <h1>Silences</h1>
        <Filter value={filter} change={setFilter} placeholder="Text, or job=node" />
        <Choice label="State" value={state} options={[["current", "Current"], ["expired", "Expired"]]} change={setState} />
        {canSilence && (
          <ChangeButton refusal={refusal} aria-expanded={wanted !== ""} onClick={() => setParameters({ new: wanted ? "" : "{}" })}>
            New silence
          </ChangeButton>
        )}
      </div>
      {canSilence && refusal && <Remarks infos={[refusal]} />}
      {wanted && canSilence && !refusal && (
        <SilenceForm
          key={wanted}
          labels={readLabels(wanted)}
          done={() => {
            setParameters({ new: "" });
            reload();
          }}
        />
      )}
      {canSilence ? <Failure error={silences.error ?? error} again={silences.again} /> : <Remarks infos={absence} />}
      {alerts.error && <Remarks warnings={[`It is not known which alerts are muted: ${alerts.error.message}`]} />}
      {silences.answer && (
        <GrowingTable
          label="Silences"
          rows={found}
          name={(silence) => silence.id}
          empty={filter ? filterFault(filter) || "No silence matches." : "There are no silences."}
          columns={[
            { title: "State", order: (silence) => silence.status.state, cell: ({ status }) => <State kind={KINDS[status.state]}>{status.state}</State> },
            {
              title: "Alerts",
              share: 32,
              order: text,
              cell: (silence) => (
                <>
                  <Code text={text(silence)} />
                  {silence.status.state !== "pending" && (
                    <Disclosure title="Ended while silenced">
                      <EndedAlerts silence={silence} />
                    </Disclosure>
                  )}
                </>
              ),
            },
            {
              title: "Mutes now",
              isNumber: true,
              cell: (silence) => (silence.status.state === "active" ? mutedBy(silence) : ""),
            },
            { title: "Comment", share: 22, cell: (silence) => silence.comment },
            { title: "By", order: (silence) => silence.createdBy, cell: (silence) => silence.createdBy },
            { title: "Until", order: (silence) => silence.endsAt, cell: (silence) => formatTime(Math.round(readTime(silence.endsAt) ?? 0)) },
            {
              title: "",
              cell: (silence) =>
                silence.status.state === "expired" ? null : (
                  <ChangeButton refusal={refusal} onClick={() => remove("silences", silence.id)}>
                    End
                  </ChangeButton>
                ),
            },
          ]}
        />
      )}
      {silences.answer && <Schedules loaded={schedules} refusal={refusal} remove={(id) => remove("schedules", id)} />}
    </>
  );
}

function readLabels(text: string): Labels {
  try {
    const labels: Record<string, unknown> = JSON.parse(text);
    return Object.fromEntries(Object.entries(labels).map(([name, value]) => [name, String(value)]));
  } catch {
    return {};
  }
}
