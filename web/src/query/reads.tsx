/** How long a query has waited for each shard, for blocks and for remote storage. */

import type { Read } from "../api/types.ts";
import { GrowingTable } from "../parts/growing.tsx";
import { roughDuration } from "../text/duration.ts";
import { whole } from "../text/number.ts";
import { formatTime, readTime } from "../text/time.ts";

const NAMES: Record<Read["kind"], (name: string) => string> = {
  shard: (name) => `shard ${name}`,
  pushDown: (name) => `aggregation in shard ${name}`,
  blockIndexes: () => "opening blocks",
  blocks: (name) => `blocks from ${formatTime(readTime(name) ?? 0)}`,
  remote: (name) => `remote_read ${name}`,
};

export function Reads({ reads }: { reads: Read[] }) {
  return (
    <GrowingTable
      label="Reads"
      rows={reads}
      name={(read) => read.kind + read.name}
      sorted={[1, true]}
      empty="Nothing was read."
      columns={[
        { title: "Read in parallel", cell: (read) => NAMES[read.kind](read.name) },
        { title: "Waited", isNumber: true, order: (read) => read.seconds, cell: (read) => roughDuration(read.seconds) },
        { title: "Series", isNumber: true, order: (read) => read.series, cell: (read) => (read.series ? whole(read.series) : "") },
      ]}
    />
  );
}
