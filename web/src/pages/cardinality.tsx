/** Which metrics and labels have the most series, now or on a past day, how they grow, what they take in the bucket, and when each metric was last queried. */

import type { ComponentChildren } from "preact";
import { useMemo, useState } from "preact/hooks";

import type { Parameters } from "../api/client.ts";
import type { Count, TsdbStatus } from "../api/types.ts";
import { Code, Failure, Filter, PageLink, queryParameters, Remarks, Wrapped } from "../parts/basics.tsx";
import { TenantRemark } from "../parts/filters.tsx";
import { GrowingTable } from "../parts/growing.tsx";
import { useFleet } from "../sites/fleet.ts";
import { SiteChoice } from "../sites/parts.tsx";
import { useAnswer } from "../state/answer.ts";
import { useParameter } from "../state/location.ts";
import { AtRest } from "../storage/at-rest.tsx";
import { Drops } from "../storage/drops.tsx";
import { LastUse } from "../storage/last-use.tsx";
import { SumsOverPods } from "../storage/sums.tsx";
import { readUses, type Usage } from "../storage/usage.ts";
import { bytes, count, whole } from "../text/number.ts";
import { labelName, quote, withMatcher } from "../text/series.ts";
import { formatTime, startOfUtcDay, utcDay } from "../text/time.ts";

const DAY = 86400;
/** Without a selector, an operator's total would include the other tenants, which the tables do not have. */
const ALL_SERIES = '{__name__!=""}';

export default function CardinalityPage() {
  const [match, setMatch] = useParameter("match");
  const [limit, setLimit] = useParameter("limit", "20");
  const [date, setDate] = useParameter("date");
  const [now] = useState(() => Math.floor(Date.now() / 1000));
  const [site] = useParameter("site");
  const fleet = useFleet();
  const selected = site ? withMatcher(match, equality(fleet.label, site)) : match;
  // The series of a site can't be selected before the label of sites is known.
  const path = site && !fleet.label ? null : "status/tsdb";
  const parameters = { limit, "match[]": selected || ALL_SERIES };
  const today = useAnswer<TsdbStatus>(path, date ? { ...parameters, date } : parameters);
  // The server explains what is wrong with an invalid date.
  const start = date ? startOfUtcDay(date) : now;
  const earlier: Parameters | null = start === null ? null : date ? { date: utcDay(start - DAY) } : { time: now - DAY };
  // What was beyond the limit yesterday may be within it today.
  const yesterday = useAnswer<TsdbStatus>(earlier && path, { ...parameters, limit: Math.min(10_000, Number(limit) * 20), ...earlier });
  const usage = useAnswer<Usage>("status/metric_usage");
  const data = today.answer?.data;
  const before = yesterday.answer?.data;
  const dayBefore = date ? "the day before" : "yesterday";
  const counted = usage.answer?.data;
  const used = useMemo(() => counted && { since: counted.since, uses: readUses(counted) }, [counted]);
  const narrow = (matcher: string) => setMatch(withMatcher(match, matcher));
  const delta = (rows: Count[] | undefined, row: Count) => {
    if (!rows) return NaN;
    return row.value - (rows.find((each) => each.name === row.name)?.value ?? 0);
  };
  const table = (title: string, rows: Count[], old: Count[] | undefined, what: string, narrowing?: (name: string) => string, more?: { title: string; cell: (row: Count) => ComponentChildren }) => (
    <section>
      <h2>{title}</h2>
      <GrowingTable
        label={title}
        rows={rows}
        name={(row) => row.name}
        reset={selected + limit + date}
        columns={[
          {
            title: what,
            share: 55,
            order: (row) => row.name,
            cell: (row) =>
              // A label that all series have narrows nothing. The selector may have it already, and must not name a metric twice.
              narrowing && row.value !== data?.headStats.numSeries ? (
                <button type="button" class="plain code" title="Only these series" onClick={() => narrow(narrowing(row.name))}>
                  <Wrapped text={row.name} />
                </button>
              ) : (
                <Code text={row.name} />
              ),
          },
          { title: title.startsWith("Memory") ? "Bytes" : "Number", isNumber: true, order: (row) => row.value, cell: (row) => (title.startsWith("Memory") ? bytes(row.value) : whole(row.value)) },
          { title: `Since ${dayBefore}`, isNumber: true, order: (row) => delta(old, row) || 0, cell: (row) => <Growth value={delta(old, row)} /> },
          ...(more ? [more] : []),
        ]}
      />
    </section>
  );
  return (
    <>
      <div class="controls">
        <h1>Cardinality</h1>
        <SiteChoice fleet={fleet} />
        <Filter value={match} change={setMatch} placeholder='Only series like {job="api"}' label="Selector" />
        <label>
          Day (UTC) <input type="date" value={date} max={utcDay(now)} onInput={(event) => setDate(event.currentTarget.value)} />
        </label>
        {date && (
          <button type="button" onClick={() => setDate("")}>
            Now
          </button>
        )}
        <label>
          Rows{" "}
          <select value={limit} onChange={(event) => setLimit(event.currentTarget.value)}>
            {["10", "20", "100", "1000"].map((each) => (
              <option key={each}>{each}</option>
            ))}
          </select>
        </label>
        {selected && path && !date && <PageLink page="query" parameters={queryParameters(`count by (__name__) (${selected})`, "table")}>Query these series</PageLink>}
      </div>
      <Drops site={site} />
      <Failure error={today.error} again={today.again} />
      {path === null && <Remarks warnings={fleet.warnings} />}
      <Remarks warnings={today.answer?.warnings} infos={today.answer?.infos} />
      {!data && !today.error && <p class="quiet">Counting…</p>}
      {data && (
        <>
          <p>
            <b>{count(data.headStats.numSeries, "series", "series")}</b> {date ? `on ${date}` : "in the last three hours"}, {count(data.headStats.numLabelPairs, "label pair")}.{" "}
            {before && (
              <>
                <Growth value={data.headStats.numSeries - before.headStats.numSeries} /> since {dayBefore}.
              </>
            )}
          </p>
          {data.headStats.numSeries === 0 && !selected && !date && <TenantRemark>has no series.</TenantRemark>}
          <div class="columns">
            {table("Series of each metric", data.seriesCountByMetricName, before?.seriesCountByMetricName, "Metric", (name) => equality("__name__", name), {
              title: "Last query",
              cell: ({ name }) => <LastUse uses={used?.uses} name={name} />,
            })}
            {table("Series of each label value", data.seriesCountByLabelValuePair, before?.seriesCountByLabelValuePair, "Label", (pair) => {
              const at = pair.indexOf("=");
              return equality(pair.slice(0, at), pair.slice(at + 1));
            })}
            {table("Values of each label", data.labelValueCountByLabelName, before?.labelValueCountByLabelName, "Label")}
            {table("Memory of each label", data.memoryInBytesByLabelName, before?.memoryInBytesByLabelName, "Label")}
          </div>
          {!date && <SumsOverPods metrics={data.seriesCountByMetricName.map(({ name }) => name)} selector={selected} />}
        </>
      )}
      {/* These figures are those of all series and days. */}
      {!selected && !date && <AtRest limit={limit} usage={used} />}
      <Failure error={usage.error} again={usage.again} />
      <Remarks warnings={usage.answer?.warnings} infos={usage.answer?.infos} />
      {used && <p class="quiet">The queries of all queriers and of rules are counted since {formatTime(Math.round(used.since))}.</p>}
    </>
  );
}

function equality(label: string, value: string): string {
  return `${labelName(label)}=${quote(value)}`;
}

function Growth({ value }: { value: number }) {
  if (Number.isNaN(value)) return <span class="quiet">…</span>;
  return <span class={value > 0 ? "" : "quiet"}>{`${value > 0 ? "+" : ""}${whole(value)}`}</span>;
}
