/** One expression with its results. */

import { useMemo, useState } from "preact/hooks";

import { ask } from "../api/client.ts";
import type { QueryResult } from "../api/types.ts";
import { Choice, Failure, Remarks } from "../parts/basics.tsx";
import { DurationInput } from "../parts/duration-input.tsx";
import { TimeInput } from "../parts/time-input.tsx";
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
import { QueryStatus, useInstantQuery, type View } from "./view.tsx";

const TABS = [["table", "Table"], ["graph", "Graph"], ["explain", "Explain"]] as const;
/** These are among the options, and beside the others while they are shown. */
const RARE_TABS = [["raw", "Raw samples"], ["alert", "As an alert"]] as const;
const RANGES = ["5m", "15m", "1h", "6h", "1d", "1w", "4w"];

interface Props {
  state: PanelState;
  change: (change: Partial<PanelState>) => void;
  /** Counts the runs and refreshes of the page. */
  round: number;
  run: () => void;
  duplicate: () => void;
  remove?: () => void;
  hasFocus: boolean;
}

export function Panel(props: Props) {
  const { state } = props;
  // In seconds, to the millisecond, which is what the server knows. A view that is opened later must not end at the time of the last run.
  const now = useMemo(() => Date.now() / 1000, [props.round, state.expression, state.tab, state.range, state.end]);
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

  /** The controls around the editor apply to the text in it, also if that text has not run yet. */
  const change = (change: Partial<PanelState>) => {
    const { expression = text } = change;
    if (expression !== state.expression) addRecent(expression);
    setError(undefined);
    props.change({ ...change, expression });
  };
  const run = (expression: string) => {
    addRecent(expression);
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
        <Result state={state} now={now} change={props.change} />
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
  const { state, change } = view;
  switch (state.tab) {
    case "table":
      return <Table {...view} />;
    case "graph":
      return <Graph {...view} />;
    case "explain":
      return <Explanation {...view} />;
    case "raw":
      return <RawSamples {...view} />;
    case "alert":
      return (
        <>
          <div class="controls">
            <DurationInput label="for" value={state.hold} change={(hold) => change({ hold })} />
            <DurationInput label="keep_firing_for" value={state.keep} change={(keep) => change({ keep })} />
          </div>
          <AsAlert {...view} />
        </>
      );
  }
}

function Table(view: View) {
  const { state, change } = view;
  const loaded = useInstantQuery<QueryResult>(view, { query: state.expression, stats: "all", reads: true });
  const answer = loaded.error ? undefined : loaded.answer;
  const cost = answer && <Cost took={loaded.took} data={answer.data} />;
  return (
    <>
      <QueryStatus of={loaded} />
      <Remarks warnings={answer?.warnings} infos={answer?.infos} />
      {answer?.data.result.length === 0 ? (
        <>
          <EmptyResult view={view} />
          {cost}
        </>
      ) : (
        answer && <ResultTable data={answer.data} cost={cost} hasColumns={state.hasColumns} setColumns={(hasColumns) => change({ hasColumns })} />
      )}
    </>
  );
}
