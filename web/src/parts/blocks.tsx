/** The blocks of the tenant over time. A gap is a time without blocks. */

import { useAnswer } from "../state/answer.ts";
import { formatDuration } from "../text/duration.ts";
import { bytes, count, short, whole } from "../text/number.ts";
import { formatTime } from "../text/time.ts";
import { Failure } from "./basics.tsx";
import { GrowingTable } from "./growing.tsx";

interface Period {
  startMs: number;
  endMs: number;
  blocks: number;
  bytes: number;
  samples: number;
}

/** The chart has room for at least this many periods, so that the first ones are not too wide. */
const MIN_BARS = 36;

export function Blocks() {
  const { answer, error, again } = useAnswer<Period[]>("status/blocks", {}, 60);
  const retention = useAnswer<{ storageRetention: string }>("status/runtimeinfo").answer?.data.storageRetention;
  const periods = answer?.data ?? [];
  const [first, last] = [periods[0], periods.at(-1)];
  if (!answer) return <Failure error={error} again={again} />;
  if (!first || !last) return <p class="quiet">This tenant has no blocks yet.</p>;
  const length = first.endMs - first.startMs;
  const most = Math.max(1, ...periods.map((period) => period.bytes));
  return (
    <>
      <svg class="bars" role="img" aria-label="Size of blocks over time" viewBox={`0 0 ${Math.max(MIN_BARS, (last.endMs - first.startMs) / length)} 100`} preserveAspectRatio="none">
        {periods.map((period) => {
          const height = Math.max(1, (100 * period.bytes) / most);
          return (
            <rect key={period.startMs} x={(period.startMs - first.startMs) / length} y={100 - height} width={0.9} height={height}>
              <title>{`${formatTime(period.startMs / 1000)}: ${count(period.blocks, "block")}, ${bytes(period.bytes)}`}</title>
            </rect>
          );
        })}
      </svg>
      <details>
        <summary>
          {formatTime(first.startMs / 1000)} to {formatTime(last.endMs / 1000)}: up to {bytes(most)} in {formatDuration(length / 1000)}.
          {retention && ` Retention: ${retention}.`}
        </summary>
        <GrowingTable
          label="Blocks"
          rows={periods}
          name={(period) => String(period.startMs)}
          sorted={[0, true]}
          columns={[
            { title: "From", order: (period) => period.startMs, cell: (period) => formatTime(period.startMs / 1000) },
            { title: "Blocks", isNumber: true, order: (period) => period.blocks, cell: (period) => whole(period.blocks) },
            { title: "Size", isNumber: true, order: (period) => period.bytes, cell: (period) => bytes(period.bytes) },
            { title: "Samples", isNumber: true, order: (period) => period.samples, cell: (period) => short(period.samples) },
          ]}
        />
      </details>
    </>
  );
}
