/** What would remain of the largest metrics if an entry summed their pods away, and whether their rules would stay right. */

import { ask } from "../api/client.ts";
import { Code, Failure, Remarks } from "../parts/basics.tsx";
import { Disclosure } from "../parts/disclosure.tsx";
import { type Column, GrowingTable } from "../parts/growing.tsx";
import { useOutcome } from "../state/answer.ts";
import { count, whole } from "../text/number.ts";
import { quote, withMatcher } from "../text/series.ts";

const LABELS = ["pod", "instance"];
/** Each metric costs two queries over all its series. */
const MAX_METRICS = 10;

/** An element of the answer of `status/sums`. */
interface Judged {
  metric: string;
  operation: string | null;
  /** Why an entry has to choose the operation. */
  doubt: string | null;
  unsafeRules: { name: string; reason: string }[];
}

interface Row extends Judged {
  series: number;
  remaining: number;
}

const COLUMNS: Column<Row>[] = [
  { title: "Metric", share: 35, cell: (row) => <Code text={row.metric} /> },
  { title: "Series now", isNumber: true, order: (row) => row.series, cell: (row) => whole(row.series) },
  { title: "Remaining, for each scraper", isNumber: true, order: (row) => row.remaining, cell: (row) => whole(row.remaining) },
  { title: "Added up as", cell: ({ operation, doubt }) => operation ?? `your choice, because it ${doubt}` },
  { title: "Rules that read it", share: 30, cell: (row) => <Rules {...row} /> },
];

/** `selector` narrows the series of each metric, and may be empty. */
export function SumsOverPods({ metrics, selector }: { metrics: string[]; selector: string }) {
  const largest = metrics.filter((name) => name !== "up" && !name.startsWith("scrape_")).slice(0, MAX_METRICS);
  const question = largest.length > 0 ? JSON.stringify([largest, selector]) : null;
  const { answer, error, again } = useOutcome(question, (signal) => load(largest, selector, signal));
  if (question === null) return null;
  return (
    <section>
      <h2>Without pod and instance</h2>
      <p class="quiet">
        An entry that you add with <code>--without=pod,instance</code> stores the totals of a scraped metric instead of a series for each pod.
      </p>
      <Failure error={error} again={again} />
      <Remarks warnings={answer?.warnings} />
      {answer && <GrowingTable label="Without pod and instance" rows={answer.rows} name={(row) => row.metric} columns={COLUMNS} sorted={[1, true]} />}
    </section>
  );
}

function Rules({ operation, unsafeRules }: Judged) {
  if (operation === null) return <>depend on the choice</>;
  if (unsafeRules.length === 0) return <>all are safe</>;
  return (
    <Disclosure title={`${count(unsafeRules.length, "rule")} would change`}>
      {unsafeRules.map(({ name, reason }, index) => (
        <p key={index}>
          <code>{name}</code> {reason}.
        </p>
      ))}
    </Disclosure>
  );
}

async function load(metrics: string[], selector: string, signal: AbortSignal): Promise<{ rows: Row[]; warnings?: string[] }> {
  const { data, warnings } = await ask<Judged[]>("status/sums", { metric: metrics, without: LABELS }, signal);
  const number = async (query: string) => {
    // These queries do not count as a use of the metric.
    const answer = await ask<{ result: { value: [number, string] }[] }>("query", { query, unlisted: true }, signal);
    return Number(answer.data.result[0]?.value[1] ?? 0);
  };
  const rows: Row[] = [];
  for (const judged of data) {
    // A selector that leaves only one metric may name it already.
    const series = data.length === 1 && selector ? selector : withMatcher(selector, `__name__=${quote(judged.metric)}`);
    rows.push({ ...judged, series: await number(`count(${series})`), remaining: await number(`count(group without (${LABELS.join(", ")}) (${series}))`) });
  }
  return { rows, warnings };
}
