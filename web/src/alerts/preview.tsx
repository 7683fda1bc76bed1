/** The alerts that a new silence would mute, according to Alertmanager. */

import { LabelList, Remarks } from "../parts/basics.tsx";
import { useGrowing } from "../parts/growing.tsx";
import type { Loaded } from "../state/answer.ts";
import { count } from "../text/number.ts";
import { selector } from "../text/series.ts";
import type { ManagedAlert } from "./muting.ts";

export function Preview({ loaded: { answer, error } }: { loaded: Loaded<ManagedAlert[]> }) {
  const alerts = answer?.data ?? [];
  const { shown, end } = useGrowing(alerts, null, 50);
  if (error) return <Remarks warnings={[`It is not known which alerts this silence would mute: ${error.message}`]} />;
  if (!answer) return <p class="quiet">Asking Alertmanager…</p>;
  if (alerts.length === 0) return <p>No alert that fires now has these labels.</p>;
  return (
    <details open>
      <summary>Mutes {count(alerts.length, "alert")} of now</summary>
      {shown.map(({ labels }) => (
        <div key={selector(labels)} class="muted-alert">
          <LabelList labels={labels} />
        </div>
      ))}
      {end}
    </details>
  );
}
