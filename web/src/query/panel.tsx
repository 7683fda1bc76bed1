/** One expression with its results. */

import { useEffect, useState } from "preact/hooks";

import { address, ask, type Parameters } from "../api/client.ts";
import type { QueryResult } from "../api/types.ts";
import { Choice, CopyButton, Failure, Loading, Remarks } from "../parts/basics.tsx";
import { DurationInput } from "../parts/duration-input.tsx";
import { TimeInput } from "../parts/time-input.tsx";
import { useAnswer } from "../state/answer.ts";
import { formatDuration, parseDuration, roughDuration } from "../text/duration.ts";
import { count } from "../text/number.ts";
import { AsAlert } from "./as-alert.tsx";
import { save, toCsv, toCurl } from "./download.ts";
import { Editor } from "./editor.tsx";
import { EmptyResult } from "./empty-result.tsx";
import { Explanation } from "./explanation.tsx";
import { Explorer } from "./explorer.tsx";
import { Graph, rangeOf, rangeParameters } from "./graph.tsx";
import { PastQueriesMenu } from "./past-queries-menu.tsx";
import { addRecent } from "./past-queries.ts";
import { type PanelState, stepOf, writePanels } from "./panel-state.ts";
import { RawSamples } from "./raw-samples.tsx";
import { Reads } from "./reads.tsx";
import { ResultTable } from "./result-table.tsx";

interface Cost {
  took: number;
  data: QueryResult;
}

export function Panel(props: {
  state: PanelState;
  /** The time that counts as now. */
  now: number;
  change: (change: Partial<PanelState>) => void;
  run: () => void;
  duplicate: () => void;
  remove?: () => void;
  hasFocus: boolean;
}) {
  const { state, now, change } = props;
  const [text, setText] = useState(state.expression);
  const [given, give] = useState({ text: state.expression });
  const write = (expression: string) => {
    setText(expression);
    give({ text: expression });
  };
  const [shown, setShown] = useState(state.expression);
  const [isExploring, explore] = useState(false);
  const [cost, setCost] = useState<Cost | null>(null);
  const [error, setError] = useState<Error>();
  // The URL has changed, by a link or by the browser's buttons.
  if (shown !== state.expression) {
    setShown(state.expression);
    write(state.expression);
  }

  const run = (expression: string) => {
    addRecent(expression);
    setError(undefined);
    change({ expression });
    props.run();
  };
  const format = () =>
    ask<string>("format_query", { query: text }).then(
      ({ data }) => {
        setError(undefined);
        write(data);
      },
      (fault) => setError(fault),
    );
  const isEmpty = !state.expression.trim();
  const hasResult = !isEmpty && (state.tab === "table" || state.tab === "graph");
  return (
    <section class="panel" aria-label={state.expression || "New query"}>
      <div class="expression">
        <Editor given={given} change={setText} run={run} label="Expression" hasFocus={props.hasFocus} />
        <button type="button" class="main" onClick={() => run(text)}>
          Run
        </button>
      </div>
      <div class="controls">
        <Choice
          label="Show as"
          value={state.tab}
          options={[["table", "Table"], ["graph", "Graph"], ["explain", "Explain"], ["raw", "Raw samples"], ["alert", "As an alert"]]}
          change={(tab) => change({ tab })}
        />
        <button type="button" onClick={() => explore(true)}>
          Metrics
        </button>
        <PastQueriesMenu current={text} use={(expression) => (write(expression), run(expression))} />
        <button type="button" onClick={format} disabled={!text.trim()}>
          Format
        </button>
        <button type="button" onClick={props.duplicate}>
          Duplicate
        </button>
        {props.remove && (
          <button type="button" onClick={props.remove}>
            Remove
          </button>
        )}
        {hasResult && <Export state={state} now={now} />}
        {cost && hasResult && <CostText {...cost} />}
      </div>
      <Failure error={error} />
      {state.tab === "graph" && <GraphControls state={state} now={now} change={change} />}
      {state.tab !== "graph" && (
        <div class="controls">
          <TimeInput label="At" value={state.end} change={(end) => change({ end })} />
          {(state.tab === "raw" || state.tab === "alert") && <DurationInput label="Range" value={state.range} change={(range) => change({ range })} />}
          {state.tab === "alert" && <DurationInput label="for" value={state.hold} change={(hold) => change({ hold })} />}
          {state.tab === "alert" && <DurationInput label="keep_firing_for" value={state.keep} change={(keep) => change({ keep })} />}
        </div>
      )}
      {isEmpty ? (
        <p class="quiet">Enter an expression, or look for one among the metrics.</p>
      ) : state.tab === "graph" ? (
        <Graph state={state} now={now} change={change} report={(took, data) => setCost({ took, data })} />
      ) : state.tab === "raw" ? (
        <RawSamples expression={state.expression} time={state.end ?? now} range={state.range} />
      ) : state.tab === "alert" ? (
        <AsAlert state={state} now={now} />
      ) : state.tab === "explain" ? (
        <Explanation expression={state.expression} time={state.end ?? now} />
      ) : (
        <Table state={state} now={now} change={change} report={setCost} />
      )}
      {isExploring && <Explorer close={() => explore(false)} use={(expression) => (explore(false), write(expression), run(expression))} />}
    </section>
  );
}

function Table(props: { state: PanelState; now: number; change: (change: Partial<PanelState>) => void; report: (cost: Cost) => void }) {
  const time = props.state.end ?? props.now;
  const { answer, error, took, again, cancel, isLoading } = useAnswer<QueryResult>("query", { query: props.state.expression, time, stats: "all", reads: true });
  useEffect(() => {
    if (answer) props.report({ took, data: answer.data });
  }, [answer]);
  if (error) return <Failure error={error} again={again} />;
  if (!answer) return <Loading cancel={cancel} />;
  return (
    <>
      {isLoading && <Loading cancel={cancel} />}
      <Remarks warnings={answer.warnings} infos={answer.infos} />
      {answer.data.result.length === 0 ? (
        <EmptyResult expression={props.state.expression} time={time} replace={(expression) => props.change({ expression })} />
      ) : (
        <ResultTable data={answer.data} />
      )}
    </>
  );
}

/** What the query cost. The details say where the time went. */
function CostText({ took, data }: Cost) {
  const { timings, samples } = data.stats ?? {};
  return (
    <details class="cost">
      <summary>
        {roughDuration(took)}, {count(data.result.length, "series", "series")}
        {samples && `, ${count(samples.totalQueryableSamples, "sample")}`}
      </summary>
      {timings && samples && (
        <dl>
          <dt>waiting for other queries</dt>
          <dd>{roughDuration(timings.execQueueTime)}</dd>
          <dt>preparation</dt>
          <dd>{roughDuration(timings.queryPreparationTime)}</dd>
          <dt>reading and evaluation</dt>
          <dd>{roughDuration(timings.innerEvalTime)}</dd>
          <dt>sorting</dt>
          <dd>{roughDuration(timings.resultSortTime)}</dd>
          <dt>transfer, and work of the browser</dt>
          <dd>{roughDuration(Math.max(0, took - timings.execTotalTime))}</dd>
          {samples.seriesTouched !== undefined && (
            <>
              <dt>series read</dt>
              <dd>{count(samples.seriesTouched, "series", "series")}</dd>
            </>
          )}
          <dt>most samples in memory</dt>
          <dd>{count(samples.peakSamples, "sample")}</dd>
        </dl>
      )}
      {data.reads && <Reads reads={data.reads} />}
    </details>
  );
}

function Export({ state, now }: { state: PanelState; now: number }) {
  const [path, parameters]: [string, Parameters] =
    state.tab === "graph"
      ? ["query_range", { query: state.expression, ...rangeOf(state, now) }]
      : ["query", { query: state.expression, time: state.end ?? now }];
  const download = async (kind: "csv" | "json") => {
    const { data } = await ask<QueryResult>(path, parameters);
    if (kind === "csv") save("result.csv", "text/csv", toCsv(data));
    else save("result.json", "application/json", JSON.stringify(data));
  };
  return (
    <details class="menu">
      <summary>Export</summary>
      <div>
        <button type="button" onClick={() => download("csv")}>
          CSV
        </button>
        <button type="button" onClick={() => download("json")}>
          JSON
        </button>
        <CopyButton text={() => toCurl(path, parameters)}>Copy as curl</CopyButton>
        <CopyButton text={() => fixedLink(state, now)}>Copy link with this time</CopyButton>
        <a href={address(path, path === "query_range" ? rangeParameters(state.expression, rangeOf(state, now)) : parameters)} target="_blank" rel="noreferrer">
          Response of the API
        </a>
      </div>
    </details>
  );
}

/** A link that shows the same in a week. */
function fixedLink(state: PanelState, now: number): string {
  const url = new URL(location.href);
  url.search = writePanels([{ ...state, end: state.end ?? now }]).toString();
  return url.href;
}

const RANGES = ["5m", "15m", "1h", "6h", "1d", "1w", "4w"] as const;

function GraphControls({ state, now, change }: { state: PanelState; now: number; change: (change: Partial<PanelState>) => void }) {
  const end = state.end ?? now;
  const move = (part: number) => change({ end: Math.min(Math.round(end + state.range * part), Math.ceil(Date.now() / 1000)) });
  const setRange = (text: string) => {
    const range = parseDuration(text);
    if (range) change({ range });
  };
  const box = (name: "fromZero" | "isLogarithmic" | "hasExemplars", text: string) => (
    <label>
      <input type="checkbox" checked={state[name]} onChange={(event) => change({ [name]: event.currentTarget.checked })} /> {text}
    </label>
  );
  return (
    <div class="controls">
      <label>
        Range <input size={5} value={formatDuration(state.range)} list="ranges" onChange={(event) => setRange(event.currentTarget.value)} />
      </label>
      <datalist id="ranges">
        {RANGES.map((range) => (
          <option key={range}>{range}</option>
        ))}
      </datalist>
      <span class="choice">
        <button type="button" title="Earlier" aria-label="Earlier" onClick={() => move(-0.5)}>
          ←
        </button>
        <button type="button" title="Later" aria-label="Later" onClick={() => move(0.5)}>
          →
        </button>
        <button type="button" title="Half the range" aria-label="Zoom in" onClick={() => change({ range: Math.max(1, Math.round(state.range / 2)) })}>
          +
        </button>
        <button type="button" title="Twice the range" aria-label="Zoom out" onClick={() => change({ range: state.range * 2 })}>
          −
        </button>
      </span>
      <TimeInput label="Until" value={state.end} change={(end) => change({ end })} />
      <label>
        Step{" "}
        <input
          size={5}
          value={formatDuration(stepOf(state))}
          title="Empty: chosen by the range"
          onChange={(event) => change({ step: parseDuration(event.currentTarget.value) || null })}
        />
      </label>
      <Choice
        label="Chart"
        value={state.mode}
        options={[["lines", "Lines"], ["stacked", "Stacked"], ["heatmap", "Heat map"]]}
        change={(mode) => change({ mode })}
      />
      <label>
        Compare with{" "}
        <select value={String(state.compare)} onChange={(event) => change({ compare: Number(event.currentTarget.value) })}>
          <option value="0">nothing</option>
          <option value="3600">an hour earlier</option>
          <option value="86400">a day earlier</option>
          <option value="604800">a week earlier</option>
        </select>
      </label>
      {box("fromZero", "From zero")}
      {box("isLogarithmic", "Logarithmic")}
      {box("hasExemplars", "Exemplars")}
    </div>
  );
}
