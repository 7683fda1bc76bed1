/** The metrics of a job or instance as small graphs. */

import { useMemo } from "preact/hooks";

import { ask } from "../api/client.ts";
import type { Labels, RangeSeries } from "../api/types.ts";
import { LineChart } from "../chart/line-chart.tsx";
import { lastRange, type Range, toPlot } from "../chart/plot.ts";
import { Choice, Code, Failure, Filter, PageLink, queryParameters, Remarks } from "../parts/basics.tsx";
import { useGrowing } from "../parts/growing.tsx";
import { askMetadata, isCounter } from "../query/metadata.ts";
import { useAnswer, useOutcome } from "../state/answer.ts";
import { setParameters, useParameter } from "../state/location.ts";
import { formatDuration, parseDuration } from "../text/duration.ts";
import { search } from "../text/filter.ts";
import { count } from "../text/number.ts";
import { selector } from "../text/series.ts";
import { perSecond, unitOfMetric } from "../text/unit.ts";

const POINTS = 100;
/** The most lines of one graph, and the most instances in the list. A note says when there are more. */
const MAX_LINES = 200;
const MAX_INSTANCES = 1000;
/** The server's warning that a result has reached the limit of its request. */
const TRUNCATED = "results truncated due to limit";
/** The shortest range of rates, which has several samples at the usual intervals. */
const MIN_RATE = 120;

export default function ExplorePage() {
  const [job] = useParameter("job");
  const [instance, setInstance] = useParameter("instance");
  const [filter, setFilter] = useParameter("search");
  const [length, setLength] = useParameter("range", "1h");
  const range = useMemo((): Range => {
    const seconds = parseDuration(length) ?? 3600;
    return lastRange(seconds, Math.max(1, Math.round(seconds / POINTS)), Math.floor(Date.now() / 1000));
  }, [length, job, instance]);
  const labels = { ...(job && { job }), ...(instance && { instance }) };
  const chosen = job || instance ? [selector(labels)] : [];
  const time = { start: range.start, end: range.end };
  const jobs = useAnswer<string[]>("label/job/values", time);
  const instances = useAnswer<string[]>("label/instance/values", { ...time, "match[]": job ? [selector({ job })] : [], limit: MAX_INSTANCES });
  const names = useAnswer<string[]>(chosen.length ? "label/__name__/values" : null, { ...time, "match[]": chosen });
  // Buckets alone say little: the sum and the count of a histogram are there, too.
  const found = search(filter, names.answer?.data ?? [], (name) => ({ texts: [name] })).filter((name) => !name.endsWith("_bucket"));
  const { shown, end } = useGrowing(found, `${job} ${instance} ${filter}`, 12);
  return (
    <>
      <div class="controls">
        <h1>Explore</h1>
        <label class="field">
          Job
          <select value={job} onChange={(event) => setParameters({ job: event.currentTarget.value, instance: "" })}>
            <option value="">choose one</option>
            <Options values={jobs.answer?.data} chosen={job} />
          </select>
        </label>
        <label class="field">
          Instance
          <select value={instance} onChange={(event) => setInstance(event.currentTarget.value)}>
            <option value="">all</option>
            <Options values={instances.answer?.data} chosen={instance} />
          </select>
        </label>
        <Filter value={filter} change={setFilter} placeholder="Name of a metric" />
        <Choice label="Range" value={length} options={[["15m", "15m"], ["1h", "1h"], ["6h", "6h"], ["1d", "1d"], ["1w", "1w"]]} change={setLength} />
        {names.answer && <span class="quiet">{count(found.length, "metric")}</span>}
      </div>
      <Failure error={jobs.error ?? instances.error ?? names.error} again={() => [jobs, instances, names].forEach((each) => each.again())} />
      <Remarks warnings={reworded(instances.answer?.warnings, `Only the first ${count(MAX_INSTANCES, "instance")} are listed.`)} />
      {chosen.length === 0 && <p class="quiet">Choose a job or an instance to see its metrics.</p>}
      <div class="wall">
        {shown.map((name) => (
          <SmallGraph key={name} name={name} labels={labels} range={range} />
        ))}
      </div>
      {end}
    </>
  );
}

/** The options of a list. The chosen value is among them also while they load, and if it has no series in the range. */
function Options({ values = [], chosen }: { values?: string[]; chosen: string }) {
  return <>{(!chosen || values.includes(chosen) ? values : [chosen, ...values]).map((each) => <option key={each} value={each}>{each}</option>)}</>;
}

/** Replaces the server's warning about a limit with a sentence that says what is missing. */
function reworded(warnings: string[] = [], truncated: string): string[] {
  return warnings.map((warning) => (warning === TRUNCATED ? truncated : warning));
}

function SmallGraph({ name, labels, range }: { name: string; labels: Labels; range: Range }) {
  const series = selector({ __name__: name, ...labels });
  const { answer, error, again } = useOutcome(JSON.stringify([series, range]), async (signal) => {
    const about = await askMetadata(name, signal);
    const isRate = isCounter(name, about);
    const query = isRate ? `rate(${series}[${formatDuration(Math.max(MIN_RATE, range.step * 4))}])` : series;
    const { data, warnings } = await ask<{ result: RangeSeries[] }>("query_range", { query, ...range, limit: MAX_LINES, columns: true, unlisted: true }, signal);
    const unit = unitOfMetric(name, { [name]: about?.unit });
    return { about, isRate, query, warnings, plot: toPlot(data.result, range), unit: isRate ? perSecond(unit) : about?.type === "histogram" ? null : unit };
  });
  const empty = useMemo(() => toPlot([], range), [range]);
  const { about, isRate, query = series, warnings, plot = empty, unit = null } = answer ?? {};
  return (
    <section>
      <PageLink page="query" parameters={queryParameters(query)}>
        <Code text={name} />
      </PageLink>
      <div class="quiet" title={about?.help}>
        {answer ? [isRate ? "per second" : about?.type, about?.help].filter(Boolean).join(" · ") : !error && "Loading…"}
      </div>
      <Failure error={error} again={again} />
      <Remarks warnings={reworded(warnings, `Only the first ${count(MAX_LINES, "series", "series")} are drawn. The name of the metric leads to all of them.`)} />
      <LineChart label={name} plot={plot} unit={unit} height={140} />
    </section>
  );
}
