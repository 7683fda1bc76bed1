/** One expression with its results. */

import { useState } from "preact/hooks";

import { ask } from "../api/client.ts";
import type { QueryResult } from "../api/types.ts";
import { Choice, Failure, Loading, Remarks } from "../parts/basics.tsx";
import { DurationInput } from "../parts/duration-input.tsx";
import { TimeInput } from "../parts/time-input.tsx";
import { useAnswer } from "../state/answer.ts";
import { AsAlert } from "./as-alert.tsx";
import { Cost } from "./cost.tsx";
import { Editor } from "./editor.tsx";
import { EmptyResult } from "./empty-result.tsx";
import { Explanation } from "./explanation.tsx";
import { Explorer } from "./explorer.tsx";
import { Graph } from "./graph.tsx";
import { Export, GraphOptions, OptionGroup } from "./options.tsx";
import { PastQueriesDialog } from "./past-queries-dialog.tsx";
import { addRecent } from "./past-queries.ts";
import type { PanelState } from "./panel-state.ts";
import { RawSamples } from "./raw-samples.tsx";
import { ResultTable } from "./result-table.tsx";

const TABS = [["table", "Table"], ["graph", "Graph"], ["explain", "Explain"]] as const;
/** These are among the options, and beside the others while they are shown. */
const RARE_TABS = [["raw", "Raw samples"], ["alert", "As an alert"]] as const;
const RANGES = ["5m", "15m", "1h", "6h", "1d", "1w", "4w"];

interface View {
  state: PanelState;
  /** The time that counts as now. */
  now: number;
  change: (change: Partial<PanelState>) => void;
}

export function Panel(props: View & { run: () => void; duplicate: () => void; remove?: () => void; hasFocus: boolean }) {
  const { state, now, change } = props;
  const [text, setText] = useState(state.expression);
  const [given, give] = useState({ text: state.expression });
  const write = (expression: string) => {
    setText(expression);
    give({ text: expression });
  };
  const [shown, setShown] = useState(state.expression);
  const [dialog, open] = useState<"metrics" | "history" | null>(null);
  const [hasOptions, showOptions] = useState(false);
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
  const use = (expression: string) => {
    open(null);
    write(expression);
    run(expression);
  };
  const isEmpty = !state.expression.trim();
  const finders = (
    <>
      <button type="button" onClick={() => open("metrics")}>
        Metrics
      </button>
      <button type="button" onClick={() => open("history")}>
        History
      </button>
    </>
  );
  return (
    <section class="panel" aria-label={state.expression || "New query"}>
      <div class="expression">
        <Editor given={given} change={setText} run={run} label="Expression" hasFocus={props.hasFocus} />
        <button type="button" class="main" onClick={() => run(text)}>
          Run
        </button>
      </div>
      <div class="panel-bar">
        <Choice label="Show as" value={state.tab} options={[...TABS, ...RARE_TABS.filter(([tab]) => tab === state.tab)]} change={(tab) => change({ tab })} />
        <TimeControls state={state} now={now} change={change} />
        <button type="button" class="plain opener" aria-expanded={hasOptions} onClick={() => showOptions(!hasOptions)}>
          More
        </button>
      </div>
      {hasOptions && (
        <div class="options">
          <OptionGroup title="Expression">
            {!isEmpty && finders}
            <button type="button" onClick={format} disabled={!text.trim()}>
              Format
            </button>
            {RARE_TABS.filter(([tab]) => tab !== state.tab).map(([tab, title]) => (
              <button key={tab} type="button" onClick={() => change({ tab })}>
                {title}
              </button>
            ))}
          </OptionGroup>
          {state.tab === "graph" && <GraphOptions state={state} change={change} />}
          {!isEmpty && (state.tab === "table" || state.tab === "graph") && <Export state={state} now={now} />}
          <OptionGroup title="Panel">
            <button type="button" onClick={props.duplicate}>
              Duplicate
            </button>
            {props.remove && (
              <button type="button" onClick={props.remove}>
                Remove
              </button>
            )}
          </OptionGroup>
        </div>
      )}
      <Failure error={error} />
      {isEmpty ? (
        <div class="controls">
          <span class="quiet">Enter an expression, or look for one:</span>
          {finders}
        </div>
      ) : (
        <Result state={state} now={now} change={change} />
      )}
      {dialog === "metrics" && <Explorer close={() => open(null)} use={use} />}
      {dialog === "history" && <PastQueriesDialog current={text} close={() => open(null)} use={use} />}
    </section>
  );
}

function TimeControls({ state, now, change }: View) {
  if (state.tab === "table" || state.tab === "explain") {
    return (
      <div class="time">
        <TimeInput label="At" value={state.end} change={(end) => change({ end })} />
      </div>
    );
  }
  const move = (part: number) => {
    const end = Math.round((state.end ?? now) + state.range * part);
    change({ end: end < Date.now() / 1000 ? end : null });
  };
  return (
    <div class="time">
      <DurationInput label="Range" value={state.range} suggestions={RANGES} change={(range) => range > 0 && change({ range })} />
      <TimeInput label="until" value={state.end} change={(end) => change({ end })} />
      <span class="choice">
        <button type="button" title="Earlier" aria-label="Earlier" onClick={() => move(-0.5)}>
          ←
        </button>
        <button type="button" title="Later" aria-label="Later" disabled={state.end === null} onClick={() => move(0.5)}>
          →
        </button>
      </span>
    </div>
  );
}

function Result(view: View) {
  const { state, now, change } = view;
  switch (state.tab) {
    case "table":
      return <Table {...view} />;
    case "graph":
      return <Graph {...view} />;
    case "explain":
      return <Explanation expression={state.expression} time={state.end ?? now} />;
    case "raw":
      return <RawSamples expression={state.expression} time={state.end ?? now} range={state.range} />;
    case "alert":
      return (
        <>
          <div class="controls">
            <DurationInput label="for" value={state.hold} change={(hold) => change({ hold })} />
            <DurationInput label="keep_firing_for" value={state.keep} change={(keep) => change({ keep })} />
          </div>
          <AsAlert state={state} now={now} />
        </>
      );
  }
}

function Table({ state, now, change }: View) {
  const time = state.end ?? now;
  const { answer, error, took, again, cancel, isLoading } = useAnswer<QueryResult>("query", { query: state.expression, time, stats: "all", reads: true });
  if (error) return <Failure error={error} again={again} isQuery />;
  if (!answer) return <Loading cancel={cancel} />;
  const cost = <Cost took={took} data={answer.data} />;
  return (
    <>
      {isLoading && <Loading cancel={cancel} />}
      <Remarks warnings={answer.warnings} infos={answer.infos} />
      {answer.data.result.length === 0 ? (
        <>
          <EmptyResult expression={state.expression} time={time} change={change} />
          {cost}
        </>
      ) : (
        <ResultTable data={answer.data} cost={cost} />
      )}
    </>
  );
}
