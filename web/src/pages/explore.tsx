/** The metrics of a job or instance as small graphs. */

import { useMemo, useState } from "preact/hooks";

import type { Metadata, QueryResult, RangeSeries } from "../api/types.ts";
import { LineChart } from "../chart/line-chart.tsx";
import { lastRange, type Range, toPlot } from "../chart/plot.ts";
import { Choice, Code, Failure, Filter, PageLink, queryParameters } from "../parts/basics.tsx";
import { useGrowing } from "../parts/growing.tsx";
import { useAnswer } from "../state/answer.ts";
import { setParameters, useParameter } from "../state/location.ts";
import { formatDuration, parseDuration } from "../text/duration.ts";
import { search } from "../text/filter.ts";
import { count } from "../text/number.ts";
import { selector } from "../text/series.ts";
import { perSecond, unitOfMetric } from "../text/unit.ts";

const POINTS = 100;
/** A graph with more lines is not readable at this size. */
const MAX_LINES = 20;
/** The shortest range of rates, which has several samples at the usual intervals. */
const MIN_RATE = 120;

export default function ExplorePage() {
  const [job] = useParameter("job");
  const [instance, setInstance] = useParameter("instance");
  const [filter, setFilter] = useParameter("search");
  const [length, setLength] = useParameter("range", "1h");
  const [now] = useState(() => Math.floor(Date.now() / 1000));
  const range = useMemo((): Range => {
    const seconds = parseDuration(length) ?? 3600;
    return lastRange(seconds, Math.max(1, Math.round(seconds / POINTS)), now);
  }, [length, now]);
  const labels = { ...(job && { job }), ...(instance && { instance }) };
  const chosen = job || instance ? [selector(labels)] : [];
  const time = { start: range.start, end: range.end };
  const jobs = useAnswer<string[]>("label/job/values", time);
  const instances = useAnswer<string[]>("label/instance/values", { ...time, "match[]": job ? [selector({ job })] : [], limit: 1000 });
  const names = useAnswer<string[]>(chosen.length ? "label/__name__/values" : null, { ...time, "match[]": chosen });
  const metadata = useAnswer<Record<string, Metadata[]>>("metadata", { limit: 5000, limit_per_metric: 1 });
  // Buckets alone say little: the sum and the count of a histogram are there, too.
  const found = search(filter, names.answer?.data ?? [], (name) => ({ texts: [name] })).filter((name) => !name.endsWith("_bucket"));
  const { shown, end } = useGrowing(found, `${job} ${instance} ${filter}`, 12);
  const about = (name: string) => {
    const all = metadata.answer?.data ?? {};
    return (all[name] ?? all[name.replace(/_(count|sum|total)$/, "")])?.[0];
  };
  return (
    <>
      <div class="controls">
        <h1>Explore</h1>
        <label class="field">
          Job
          <select value={job} onChange={(event) => setParameters({ job: event.currentTarget.value, instance: "" })}>
            <option value="">choose one</option>
            {jobs.answer?.data.map((each) => <option key={each}>{each}</option>)}
          </select>
        </label>
        <label class="field">
          Instance
          <select value={instance} onChange={(event) => setInstance(event.currentTarget.value)}>
            <option value="">all</option>
            {instances.answer?.data.map((each) => <option key={each}>{each}</option>)}
          </select>
        </label>
        <Filter value={filter} change={setFilter} placeholder="Name of a metric" />
        <Choice label="Range" value={length} options={[["15m", "15m"], ["1h", "1h"], ["6h", "6h"], ["1d", "1d"], ["1w", "1w"]]} change={setLength} />
        {names.answer && <span class="quiet">{count(found.length, "metric")}</span>}
      </div>
      <Failure error={jobs.error ?? names.error} again={names.again} />
      {chosen.length === 0 && <p class="quiet">Choose a job or an instance to see its metrics.</p>}
      <div class="wall">
        {shown.map((name) => (
          <SmallGraph key={name} name={name} labels={labels} range={range} about={about(name)} />
        ))}
      </div>
      {end}
    </>
  );
}

function SmallGraph({ name, labels, range, about }: { name: string; labels: Record<string, string>; range: Range; about?: Metadata }) {
  const isCounter = about ? about.type === "counter" || /_(count|sum)$/.test(name) : /_(total|count|sum)$/.test(name);
  const series = selector({ __name__: name, ...labels });
  const query = isCounter ? `rate(${series}[${formatDuration(Math.max(MIN_RATE, range.step * 4))}])` : series;
  const { answer, error } = useAnswer<QueryResult>("query_range", { query, ...range, limit: MAX_LINES, unlisted: true });
  const unit = unitOfMetric(name, { [name]: about?.unit });
  const plot = useMemo(() => toPlot((answer?.data.result ?? []) as RangeSeries[], range), [answer]);
  return (
    <section>
      <PageLink page="query" parameters={queryParameters(query)}>
        <Code text={name} />
      </PageLink>
      <div class="quiet" title={about?.help}>
        {[isCounter ? "per second" : about?.type, about?.help].filter(Boolean).join(" · ")}
      </div>
      <Failure error={error} />
      <LineChart label={name} plot={plot} unit={about?.type === "histogram" && !isCounter ? null : isCounter ? perSecond(unit) : unit} height={140} />
    </section>
  );
}
