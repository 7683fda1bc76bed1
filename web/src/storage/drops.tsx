/** The label explosions with what stops them, and the entries that drop or sum series. Without any, it shows nothing. */

import { ApiError } from "../api/client.ts";
import { Code, CopyButton, Failure, Wrapped } from "../parts/basics.tsx";
import { type Column, GrowingTable } from "../parts/growing.tsx";
import { useAnswer } from "../state/answer.ts";
import { count, whole } from "../text/number.ts";
import { formatTime, readTime } from "../text/time.ts";

/** An entry of the setting `drop_series`. */
interface Entry {
  id: string;
  selector: string;
  /** The labels that it sums away. Without any, it drops the series. */
  without: string[];
  reason: string;
  until: string | null;
  /** `null` for an entry of all tenants. */
  series: number | null;
}

interface Explosion {
  text: string;
  command: string | null;
  /** The id of the entry that stops it. */
  entry: string | null;
}

/** A longer list is folded, so that it does not push the page out of sight. */
const MAX_UNFOLDED = 5;

const COLUMNS: Column<Entry>[] = [
  { title: "Selector", share: 35, cell: (entry) => <Code text={entry.selector} /> },
  { title: "Action", cell: ({ without }) => (without.length > 0 ? `sums without ${without.join(", ")}` : "drops") },
  { title: "Series now, at all sites", isNumber: true, order: (entry) => entry.series ?? 0, cell: ({ series }) => (series === null ? "not counted" : whole(series)) },
  { title: "Until", cell: ({ until }) => (until === null ? "it is removed" : <time>{formatTime(readTime(until) ?? 0)}</time>) },
  { title: "Reason", cell: (entry) => entry.reason },
  { title: "Id", cell: (entry) => <code>{entry.id}</code> },
];

/** Without a site, it shows those of all sites. */
export function Drops({ site }: { site?: string }) {
  const { answer, error, again } = useAnswer<{ entries: Entry[]; explosions: Explosion[] }>("status/drops", { site: site || undefined }, 5);
  const { entries = [], explosions = [] } = answer?.data ?? {};
  // A user who may read only some series of the tenant is refused, and the page has everything else for that user.
  if (error instanceof ApiError && error.status === 403) return null;
  return (
    <>
      <Failure error={error && new Error(`The label explosions and the dropped series may be missing or old: ${error.message}`)} again={again} />
      {explosions.map((explosion, index) => (
        <ExplosionRemark key={index} {...explosion} />
      ))}
      {entries.length > 0 && (
        <details open={entries.length <= MAX_UNFOLDED}>
          <summary>Dropped or summed series: {count(entries.length, "entry", "entries")}</summary>
          <GrowingTable label="Dropped or summed series" rows={entries} name={(entry) => entry.id} columns={COLUMNS} sorted={[2, true]} />
        </details>
      )}
    </>
  );
}

function ExplosionRemark({ text, command, entry }: Explosion) {
  if (entry) {
    return (
      <p class="remark">
        The entry <code>{entry}</code> covers this explosion. Ingesters go on reporting it for a minute or four scrape intervals after their last refusal, whichever is
        longer: <q>{text}</q>
      </p>
    );
  }
  return (
    <section>
      <p class="remark warning">{text}</p>
      {command && (
        <>
          <div class="controls">
            <span>This command drops these series at their source for a day. It first shows who reads them.</span>
            <CopyButton text={() => command}>Copy</CopyButton>
          </div>
          <pre class="wrapping">
            <Wrapped text={command} />
          </pre>
        </>
      )}
    </section>
  );
}
