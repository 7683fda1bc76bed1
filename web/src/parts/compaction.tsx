/** The backlog, progress, failures and workers of compaction. */

import { bytes, count, whole } from "../text/number.ts";
import { State, Wrapped } from "./basics.tsx";
import { GrowingTable } from "./growing.tsx";

interface Worker {
  name: string;
  /** An ingester works only while no compactor has a lease. */
  isIngester: boolean;
  /** Empty while it is idle. */
  task: string;
}

export interface CompactionStatus {
  /** Why no jobs are planned; empty if they are. */
  paused: string;
  /** The blocks that are not merged yet. */
  blocks: number;
  blockBytes: number;
  runs: number;
  runBytes: number;
  queuedJobs: number;
  runningJobs: number;
  /** Both are counted since the leader of meta was elected. */
  completedJobs: number;
  failedJobs: number;
  lastError: string;
  /** For each damaged input, what is wrong with it. */
  damaged: string[];
  workers: Worker[];
}

export function Compaction({ status }: { status: CompactionStatus | null }) {
  if (!status) return <p class="quiet">Not known: meta has no leader, or its leader is of an earlier version.</p>;
  const hasCompactors = status.workers.some((worker) => !worker.isIngester);
  return (
    <>
      {status.paused && (
        <p class="remark warning">
          Compaction is paused: <Wrapped text={status.paused} />
        </p>
      )}
      <p>
        Not merged yet: {count(status.blocks, "block")} with {bytes(status.blockBytes)}. Merged: {count(status.runs, "run")} with {bytes(status.runBytes)}.
      </p>
      <p>
        Jobs: {whole(status.queuedJobs)} queued, {whole(status.runningJobs)} running; {whole(status.completedJobs)} completed and {whole(status.failedJobs)} failed since the leader of
        meta was elected.
      </p>
      {status.lastError && (
        <p class="remark warning">
          Last failure: <Wrapped text={status.lastError} />
        </p>
      )}
      {status.damaged.length > 0 && (
        <>
          <p class="remark bad">Compaction leaves out {count(status.damaged.length, "damaged or missing input")}.</p>
          <GrowingTable label="Damaged inputs" rows={status.damaged} name={(_, index) => String(index)} columns={[{ title: "Damage", share: 100, cell: (damage) => damage }]} />
        </>
      )}
      <GrowingTable
        label="Workers of compaction"
        rows={status.workers}
        name={(_, index) => String(index)}
        empty="No worker has a lease."
        columns={[
          { title: "Worker", order: (worker) => worker.name, cell: (worker) => worker.name },
          { title: "Role", order: role, cell: role },
          { title: "State", cell: ({ task, isIngester }) => (task ? <State kind="good">merging</State> : <State kind="quiet">{isIngester && hasCompactors ? "standby" : "idle"}</State>) },
          { title: "Task", share: 50, cell: (worker) => worker.task },
        ]}
      />
    </>
  );
}

function role(worker: Worker): string {
  return worker.isIngester ? "ingester" : "compactor";
}
