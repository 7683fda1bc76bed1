/** The large metrics that nothing has read for 30 days, with the command that drops them or keeps less of them. */

import { useState } from "preact/hooks";

import { Choice, Code, CopyButton, Wrapped } from "../parts/basics.tsx";
import { DEFAULT_TENANT, useSettings } from "../state/settings.ts";
import { roughDuration } from "../text/duration.ts";
import { bytes, count } from "../text/number.ts";
import type { Storage } from "./at-rest.tsx";
import { dropCommand, freedBytes, retentionCommand } from "./savings.ts";
import type { Uses } from "./usage.ts";

/** The pages read these with queries that are not counted. */
const READ_BY_PAGES = ["ALERTS", "ALERTS_FOR_STATE", "up"];
/** Many dashboards are opened less often than once in so many seconds. */
const SHORT_COUNT = 7 * 86400;
/** A metric is offered if nothing has read it for so many seconds. */
const UNUSED_AFTER = 30 * 86400;

export function Unused({ storage, since, uses }: { storage: Storage; since: number; uses: Uses }) {
  const { tenant } = useSettings();
  const [spared, setSpared] = useState<readonly string[]>([]);
  const now = Date.now() / 1000;
  const isRead = (name: string) => (uses.of(name)?.lastQuery ?? -Infinity) > now - UNUSED_AFTER || READ_BY_PAGES.includes(name);
  const unused = storage.metrics.filter(({ name }) => !isRead(name));
  const chosen = unused.filter(({ name }) => !spared.includes(name));
  const counted = Math.min(UNUSED_AFTER, Math.max(0, Math.round(now - since)));
  const heading = <h2>Metrics that nothing has read</h2>;
  if (tenant.includes("|") || unused.length === 0) {
    return (
      <>
        {heading}
        <p class="quiet">{tenant.includes("|") ? "Choose one tenant in Settings to see them." : "Queries, rules or these pages read all of the metrics above."}</p>
      </>
    );
  }
  return (
    <>
      {heading}
      {counted < SHORT_COUNT && <p class="remark warning">Queries have been counted for less than a week. A dashboard that nobody has opened in that time may need these metrics.</p>}
      {uses.unchecked.length > 0 && (
        <p class="remark warning">
          This page can't tell which metrics these selectors of queries match, so check that yourself: <Code text={uses.unchecked.join(", ")} />
        </p>
      )}
      <p>
        In the last {roughDuration(counted)}, no query or rule has read these of the {count(storage.metrics.length, "largest metric")}:
      </p>
      <p class="quiet">Reads by the autoscalers of Kubernetes, by remote write, and by selectors without a metric name or for all names are not counted.</p>
      <div class="unused" role="group" aria-label="Metrics to keep less of">
        {unused.map(({ name, bytes: size }) => (
          <label key={name}>
            <input type="checkbox" checked={!spared.includes(name)} onChange={(event) => setSpared(event.currentTarget.checked ? spared.filter((each) => each !== name) : [...spared, name])} />
            <span>
              <Code text={name} /> <span class="quiet">{bytes(size)}</span>
            </span>
          </label>
        ))}
      </div>
      <Offer tenant={tenant || DEFAULT_TENANT} metrics={chosen} storedDays={storage.days} />
    </>
  );
}

const WAYS = [
  ["drop", "Drop"],
  ["retention", "Retention rule"],
] as const;

function Offer({ tenant, metrics, storedDays }: { tenant: string; metrics: Storage["metrics"]; storedDays: number }) {
  const [way, setWay] = useState<(typeof WAYS)[number][0]>("drop");
  const [days, setDays] = useState(7);
  if (metrics.length === 0) return <p class="quiet">Choose at least one metric.</p>;
  const names = metrics.map(({ name }) => name);
  const size = metrics.reduce((sum, metric) => sum + metric.bytes, 0);
  const daily = bytes(Math.round(size / Math.max(1, storedDays)));
  const freed = freedBytes(size, storedDays, days);
  const text = way === "retention" ? retentionCommand(tenant, names, days) : dropCommand(tenant, names);
  return (
    <>
      <div class="controls">
        <Choice label="How to keep less" value={way} options={WAYS} change={setWay} />
        {way === "retention" && (
          <label>
            Keep for{" "}
            <select value={days} onChange={(event) => setDays(Number(event.currentTarget.value))}>
              {[1, 7, 30, 90, 365].map((each) => (
                <option key={each} value={each}>
                  {count(each, "day")}
                </option>
              ))}
            </select>
          </label>
        )}
        <CopyButton text={() => text}>Copy</CopyButton>
      </div>
      <pre class="wrapping">
        <Wrapped text={text} />
      </pre>
      {way !== "retention" ? (
        <p>
          This saves about <b>{daily} a day</b>. The command shows what it would drop, and needs a confirmation. The {bytes(size)} that are stored stay, and so do
          the results of rules.
        </p>
      ) : freed > 0 ? (
        <p>
          This frees about <b>{bytes(freed)}</b> of {bytes(size)}. The command shows what it would delete, and needs a confirmation.
        </p>
      ) : (
        <p>
          This frees nothing yet. Once samples are older than {count(days, "day")}, it saves about <b>{daily} a day</b>.
        </p>
      )}
    </>
  );
}
