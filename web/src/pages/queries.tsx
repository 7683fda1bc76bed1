/** Queries that run now, and the slowest ones. */

import { useState } from "preact/hooks";

import { tell } from "../api/client.ts";
import { Code, Failure, PageLink, queryParameters, Remarks } from "../parts/basics.tsx";
import { ChangeButton } from "../parts/change-button.tsx";
import { GrowingTable } from "../parts/growing.tsx";
import { useAnswer } from "../state/answer.ts";
import { useRefusal } from "../state/refusals.ts";
import { roughDuration } from "../text/duration.ts";
import { whole } from "../text/number.ts";

interface Listed {
  query: string;
  tenant: string;
  user?: string;
  dashboard?: string;
}

interface Queries {
  running: (Listed & { id: number; seconds: number })[];
  slowest: (Listed & { count: number; totalSeconds: number; maxSeconds: number })[];
  unanswered?: string[];
}

const SENDER = [
  { title: "Tenant", order: (row: Listed) => row.tenant, cell: (row: Listed) => row.tenant },
  { title: "User", order: (row: Listed) => row.user ?? "", cell: (row: Listed) => row.user },
  { title: "Dashboard", order: (row: Listed) => row.dashboard ?? "", cell: (row: Listed) => row.dashboard },
];

export default function QueriesPage() {
  const { answer, error, again } = useAnswer<Queries>("status/queries", {}, 2);
  const refusal = useRefusal("endingQueries");
  const [failure, setFailure] = useState<Error>();
  const end = async (id: number) => {
    try {
      await tell(`status/queries/${id}`, "DELETE");
      setFailure(undefined);
    } catch (fault) {
      setFailure(fault as Error);
    }
    again();
  };
  const query = (row: { query: string }) => (
    <PageLink page="query" parameters={queryParameters(row.query)}>
      <Code text={row.query} />
    </PageLink>
  );
  return (
    <>
      <h1>Queries</h1>
      <p class="quiet">These are the queries of all queriers. What the pages ask for themselves is not among the slowest.</p>
      <Failure error={error ?? failure} />
      {answer?.data.unanswered && <p class="remark warning">The lists are incomplete: {answer.data.unanswered.join("; ")}</p>}
      <h2>Running</h2>
      {refusal && <Remarks infos={[refusal]} />}
      <GrowingTable
        label="Running queries"
        rows={answer?.data.running ?? []}
        name={(row) => String(row.id)}
        empty="No query is running."
        columns={[
          { title: "Query", share: 45, cell: query },
          ...SENDER,
          { title: "Runs for", isNumber: true, order: (row) => row.seconds, cell: (row) => roughDuration(row.seconds) },
          {
            title: "",
            cell: (row) => (
              <ChangeButton refusal={refusal} onClick={() => end(row.id)}>
                End
              </ChangeButton>
            ),
          },
        ]}
      />
      <h2>Slowest</h2>
      <GrowingTable
        label="Slowest queries"
        rows={answer?.data.slowest ?? []}
        name={(row) => JSON.stringify([row.tenant, row.user, row.dashboard, row.query])}
        empty="There was no query yet."
        columns={[
          { title: "Query", share: 45, cell: query },
          ...SENDER,
          { title: "Times", isNumber: true, order: (row) => row.count, cell: (row) => whole(row.count) },
          { title: "Longest", isNumber: true, order: (row) => row.maxSeconds, cell: (row) => roughDuration(row.maxSeconds) },
          { title: "Total", isNumber: true, order: (row) => row.totalSeconds, cell: (row) => roughDuration(row.totalSeconds) },
        ]}
      />
    </>
  );
}
