/** Why a message about an alert has come or not: what each Alertmanager does with it. */

import type { Alert } from "../api/types.ts";
import { Ago, Code, Failure, Loading, Remarks } from "../parts/basics.tsx";
import { useAnswer } from "../state/answer.ts";
import { selector } from "../text/series.ts";
import { reasonOf, type Status } from "./muting.ts";

interface Route {
  receiver: string;
  groupWait: string;
  groupInterval: string;
  repeatInterval: string;
  muteTimeIntervals: string[];
  activeTimeIntervals: string[];
}

interface Report {
  url: string;
  state: keyof typeof STATES;
  receivedAt?: string;
  status?: Status;
  routes?: Route[];
  error?: string;
}

const STATES = {
  received: "received it last",
  absent: "does not have it",
  dropped: "does not get it: alert_relabel_configs drops it",
  unreachable: "does not answer",
};

export function Delivery({ alert }: { alert: Alert }) {
  const { answer, error, again, cancel } = useAnswer<Report[]>("alertmanagers/delivery", { labels: selector(alert.labels) }, 15);
  if (error) return <Failure error={error} again={again} />;
  if (!answer) return <Loading cancel={cancel} />;
  return (
    <>
      {alert.state === "pending" && <p>A pending alert is not sent.</p>}
      {answer.data.length === 0 && <p>No Alertmanager is configured or discovered.</p>}
      {answer.data.map(({ url, state, receivedAt, status, routes, error }) => (
        <div key={url}>
          <Code text={url} /> {STATES[state]} {receivedAt && <Ago time={receivedAt} />}
          <Remarks warnings={error ? [error] : []} infos={reasonOf(status) ? [`No message is sent: the alert is ${reasonOf(status)}.`] : []} />
          <ul>
            {routes?.map((route, index) => (
              <li key={index}>
                <b>{route.receiver}</b> {timing(route)}
              </li>
            ))}
          </ul>
        </div>
      ))}
    </>
  );
}

function timing({ groupWait, groupInterval, repeatInterval, muteTimeIntervals: muted, activeTimeIntervals: active }: Route): string {
  return [
    `is notified ${groupWait} after the first alert of a group. Further alerts wait for the group's next check, every ${groupInterval}.`,
    `A reminder comes at the first check after ${repeatInterval}.`,
    muted.length ? `It is muted during ${muted.join(", ")}.` : "",
    active.length ? `It is active only during ${active.join(", ")}.` : "",
  ].join(" ");
}
