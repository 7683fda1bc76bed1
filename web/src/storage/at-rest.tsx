/** The bytes in the bucket, by tenant and by metric. */

import { Code, Failure, Remarks } from "../parts/basics.tsx";
import { type Column, GrowingTable } from "../parts/growing.tsx";
import { useAnswer } from "../state/answer.ts";
import { changeSettings } from "../state/settings.ts";
import { bytes, count, short } from "../text/number.ts";
import { LastUse } from "./last-use.tsx";
import { Unused } from "./unused.tsx";
import type { Uses } from "./usage.ts";

/** The answer of `status/storage`. */
export interface Storage {
  bytes: number;
  days: number;
  /** The number of days from which the figures of metrics are estimated. */
  sampledDays: number;
  /** The largest ones first. */
  metrics: { name: string; bytes: number; samples: number }[];
  /** Only for a request without a tenant. */
  tenants?: { name: string; bytes: number }[];
}

/** `usage` is missing while it is not known which metrics are used. */
export function AtRest({ limit, usage }: { limit: string; usage?: { since: number; uses: Uses } }) {
  const { answer, error, again, isLoading } = useAnswer<Storage>("status/storage", { limit });
  const storage = answer?.data;
  return (
    <section>
      <h2>Bytes at rest</h2>
      <Failure error={error} again={again} />
      {isLoading && !storage && <p class="quiet">Measuring…</p>}
      {storage && (
        <>
          <Remarks warnings={answer?.warnings} infos={answer?.infos} />
          <Sizes storage={storage} uses={usage?.uses} />
          {usage && storage.metrics.length > 0 && <Unused storage={storage} {...usage} />}
        </>
      )}
    </section>
  );
}

function Sizes({ storage, uses }: { storage: Storage; uses?: Uses }) {
  const { days, sampledDays, metrics, tenants = [] } = storage;
  return (
    <>
      {storage.bytes === 0 ? (
        <p class="quiet">Nothing is in the bucket yet. The ingesters have the samples of the last hours.</p>
      ) : (
        <p>
          <b>{bytes(storage.bytes)}</b> in the bucket, for {count(days, "day")}.{" "}
          {metrics.length > 0 && sampledDays < days && <span class="quiet">The figures of metrics are estimated from {count(sampledDays, "day")}.</span>}
        </p>
      )}
      {metrics.length > 0 && (
        <GrowingTable
          label="Bytes of each metric"
          rows={metrics}
          name={(row) => row.name}
          columns={[
            { title: "Metric", share: 45, order: (row) => row.name, cell: (row) => <Code text={row.name} /> },
            ...sizeColumns(storage.bytes),
            { title: "Samples", isNumber: true, order: (row) => row.samples, cell: (row) => short(row.samples) },
            { title: "Last query", order: (row) => uses?.of(row.name)?.lastQuery ?? 0, cell: (row) => <LastUse uses={uses} name={row.name} /> },
          ]}
        />
      )}
      {tenants.length > 0 && (
        <>
          <h2>Bytes of each tenant</h2>
          <GrowingTable
            label="Bytes of each tenant"
            rows={tenants}
            name={(row) => row.name}
            sorted={[1, true]}
            columns={[
              {
                title: "Tenant",
                share: 45,
                order: (row) => row.name,
                cell: ({ name }) => (
                  <button type="button" class="plain" title="Choose this tenant" onClick={() => changeSettings({ tenant: name })}>
                    <Code text={name} />
                  </button>
                ),
              },
              ...sizeColumns(tenants.reduce((sum, tenant) => sum + tenant.bytes, 0)),
            ]}
          />
        </>
      )}
    </>
  );
}

function sizeColumns(total: number): Column<{ bytes: number }>[] {
  return [
    { title: "Bytes", isNumber: true, order: (row) => row.bytes, cell: (row) => bytes(row.bytes) },
    { title: "Share", isNumber: true, cell: (row) => (total > 0 ? `${((100 * row.bytes) / total).toFixed(1)} %` : "") },
  ];
}
