/** The deletions of series that are not complete, and how far they are. Without any, it shows nothing. */

import { Code, CopyButton, Failure, State } from "../parts/basics.tsx";
import { GrowingTable } from "../parts/growing.tsx";
import { useAnswer } from "../state/answer.ts";
import { bytes, whole } from "../text/number.ts";
import { shellWord } from "../text/shell.ts";
import { formatTime } from "../text/time.ts";

interface Deletion {
  id: string;
  tenant: string;
  selectors: string[];
  /** `null` if the range has no beginning. */
  startMs: number | null;
  endMs: number;
  requestedMs: number;
  /** Until then, it can be taken back. */
  dueMs: number;
  state: "pending" | "rewriting" | "waiting" | "purging";
  remainingFiles: number;
  remainingBytes: number;
}

const STEPS = {
  rewriting: "The files that have these samples are being rewritten.",
  waiting: "The deletion waits until the shards have dropped their copies.",
  purging: "The replaced objects are being deleted from the bucket.",
};

export function Deletions() {
  const { answer, error, again } = useAnswer<Deletion[]>("status/deletions", {}, 5);
  const deletions = answer?.data ?? [];
  if (deletions.length === 0 && !error) return null;
  return (
    <section>
      <h2>Deletions</h2>
      <Failure error={error} again={again} />
      {deletions.length > 0 && (
        <GrowingTable
          label="Deletions"
          rows={deletions}
          name={(row) => row.id}
          below={(row) => <Step deletion={row} />}
          columns={[
            {
              title: "Series",
              share: 30,
              cell: (row) =>
                row.selectors.map((selector, index) => (
                  <div key={index}>
                    {index > 0 && <span class="quiet">or </span>}
                    <Code text={selector} />
                  </div>
                )),
            },
            { title: "Tenant", order: (row) => row.tenant, cell: (row) => row.tenant },
            { title: "From", cell: (row) => (row.startMs === null ? "the beginning" : <Moment ms={row.startMs} />) },
            { title: "To", cell: (row) => <Moment ms={row.endMs} /> },
            { title: "State", order: (row) => row.state, cell: (row) => <State kind={row.state === "pending" ? "warning" : "good"}>{row.state}</State> },
            { title: "Files left", isNumber: true, order: (row) => row.remainingFiles, cell: (row) => whole(row.remainingFiles) },
            { title: "Bytes left", isNumber: true, order: (row) => row.remainingBytes, cell: (row) => bytes(row.remainingBytes) },
          ]}
        />
      )}
    </section>
  );
}

function Step({ deletion: { id, state, requestedMs, dueMs } }: { deletion: Deletion }) {
  const command = `ringwood ctl deletions cancel ${shellWord(id)}`;
  return (
    <>
      <span class="quiet">
        <code>{id}</code> was requested at <Moment ms={requestedMs} />.{" "}
        {state === "pending" ? (
          <>
            The samples are hidden. Until <Moment ms={dueMs} />, this takes the deletion back:
          </>
        ) : (
          STEPS[state]
        )}
      </span>
      {state === "pending" && (
        <div class="controls">
          <Code text={command} />
          <CopyButton text={() => command}>Copy</CopyButton>
        </div>
      )}
    </>
  );
}

/** The API accepts times that are beyond the range of a `Date`. */
function Moment({ ms }: { ms: number }) {
  return <time>{Number.isNaN(new Date(ms).getTime()) ? `${ms} ms` : formatTime(Math.floor(ms / 1000))}</time>;
}
