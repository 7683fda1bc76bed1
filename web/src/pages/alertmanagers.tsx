/** The Alertmanagers to which alerts are sent. The route does not tell whether they arrive. */

import { Failure, PageLink, State, Wrapped } from "../parts/basics.tsx";
import { useAnswer } from "../state/answer.ts";

interface Alertmanagers {
  activeAlertmanagers: { url: string }[];
  droppedAlertmanagers: { url: string }[];
}

export default function AlertmanagersPage() {
  const { answer, error, again } = useAnswer<Alertmanagers>("alertmanagers", {}, 15);
  const { activeAlertmanagers = [], droppedAlertmanagers = [] } = answer?.data ?? {};
  return (
    <>
      <h1>Alertmanagers</h1>
      <Failure error={error} again={again} />
      <ul class="list">
        {activeAlertmanagers.map(({ url }) => (
          <li key={url}>
            <State kind="quiet">destination</State>{" "}
            <a href={new URL("../..", url).href} target="_blank" rel="noreferrer">
              <Wrapped text={url} />
            </a>
          </li>
        ))}
        {droppedAlertmanagers.map(({ url }) => (
          <li key={url}>
            <State kind="quiet">dropped by relabelling</State> <Wrapped text={url} />
          </li>
        ))}
      </ul>
      {activeAlertmanagers.length > 0 && (
        <p class="quiet">
          This list does not show whether alerts arrive. The page <PageLink page="alerts">Alerts</PageLink> warns when a delivery fails.
        </p>
      )}
      {answer && activeAlertmanagers.length === 0 && <p class="quiet">There is no Alertmanager. The configuration names them in the section alerting.</p>}
    </>
  );
}
