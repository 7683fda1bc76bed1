/** The problems and the events of the cluster. */

import { useAnswer } from "../state/answer.ts";
import { formatTime } from "../text/time.ts";
import { Failure, State } from "./basics.tsx";
import { GrowingTable } from "./growing.tsx";

export interface Problem {
  id: string;
  text: string;
  next: string;
  /** The address of the page that `next` names, relative to the root of the pages. */
  page?: string;
  /** A command that stops the problem, and is ready to run. */
  remedy?: string;
}

interface ClusterEvent {
  timeMs: number;
  kind: string;
  isWarning: boolean;
  process: string;
  text: string;
}

export function Problems({ problems }: { problems: Problem[] }) {
  if (problems.length === 0) return null;
  return (
    <>
      <h2>Problems</h2>
      <GrowingTable
        label="Problems"
        rows={problems}
        name={(problem) => problem.text}
        columns={[
          { title: "Problem, causes first", share: 50, cell: (problem) => problem.text },
          { title: "Next command", cell: (problem) => (problem.page ? <a href={problem.page}>{problem.next}</a> : <code>{problem.next}</code>) },
          { title: "Runbook", cell: (problem) => <a href={`docs/runbooks/${problem.id}.md`}>{problem.id}</a> },
        ]}
      />
    </>
  );
}

export function Events() {
  const { answer, error, again } = useAnswer<ClusterEvent[]>("status/events", {}, 10);
  if (!answer) return <Failure error={error} again={again} />;
  return (
    <GrowingTable
      label="Events"
      rows={answer.data}
      name={(event) => `${event.timeMs} ${event.process} ${event.text}`}
      sorted={[0, true]}
      empty="There was no event yet."
      columns={[
        { title: "Time", order: (event) => event.timeMs, cell: (event) => formatTime(event.timeMs / 1000) },
        { title: "Kind", order: (event) => event.kind, cell: (event) => (event.isWarning ? <State kind="bad">{event.kind}</State> : event.kind) },
        { title: "Process", order: (event) => event.process, cell: (event) => event.process },
        { title: "Event", share: 55, cell: (event) => event.text },
      ]}
    />
  );
}
