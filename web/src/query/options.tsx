/** The controls of a panel that are needed less often. */

import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";

import { address, ask, type Parameters } from "../api/client.ts";
import type { QueryResult } from "../api/types.ts";
import { lastRange, type Range } from "../chart/plot.ts";
import { Choice, CopyButton, Failure } from "../parts/basics.tsx";
import { DurationInput } from "../parts/duration-input.tsx";
import { save, toCsv, toCurl } from "./download.ts";
import { rangeParameters } from "./drawing.ts";
import { type PanelState, stepOf, writePanels } from "./panel-state.ts";

export function OptionGroup({ title, children }: { title: string; children: ComponentChildren }) {
  return (
    <div class="option-group" role="group" aria-label={title}>
      <span class="quiet">{title}</span>
      <div class="controls">{children}</div>
    </div>
  );
}

export function GraphOptions({ state, change }: { state: PanelState; change: (change: Partial<PanelState>) => void }) {
  const box = (name: "fromZero" | "isLogarithmic" | "hasExemplars" | "hasUnits", text: string) => (
    <label>
      <input type="checkbox" checked={state[name]} onChange={(event) => change({ [name]: event.currentTarget.checked })} /> {text}
    </label>
  );
  return (
    <>
      <OptionGroup title="Chart">
        <Choice label="Kind" value={state.mode} options={[["lines", "Lines"], ["stacked", "Stacked"], ["heatmap", "Heat map"]]} change={(mode) => change({ mode })} />
        {box("fromZero", "From zero")}
        {box("isLogarithmic", "Logarithmic")}
        {box("hasUnits", "Units")}
        {box("hasExemplars", "Exemplars")}
      </OptionGroup>
      <OptionGroup title="Time">
        <span class="choice">
          <button type="button" title="Half the range" onClick={() => change({ range: Math.max(1, Math.round(state.range / 2)) })}>
            Zoom in
          </button>
          <button type="button" title="Twice the range" onClick={() => change({ range: state.range * 2 })}>
            Zoom out
          </button>
        </span>
        <DurationInput label="Step" title="Empty: chosen by the range" value={stepOf(state)} change={(step) => change({ step: step || null })} />
        <label>
          Compare with{" "}
          <select value={String(state.compare)} onChange={(event) => change({ compare: Number(event.currentTarget.value) })}>
            <option value="0">nothing</option>
            <option value="3600">an hour earlier</option>
            <option value="86400">a day earlier</option>
            <option value="604800">a week earlier</option>
          </select>
        </label>
      </OptionGroup>
    </>
  );
}

export function Export({ state, now }: { state: PanelState; now: number }) {
  const [error, setError] = useState<Error>();
  const [path, parameters]: [string, Parameters] =
    state.tab === "graph"
      ? ["query_range", { query: state.expression, ...rangeOf(state, now) }]
      : ["query", { query: state.expression, time: state.end ?? now }];
  const download = async (kind: "csv" | "json") => {
    setError(undefined);
    const { data } = await ask<QueryResult>(path, parameters);
    if (kind === "csv") save("result.csv", "text/csv", toCsv(data));
    else save("result.json", "application/json", JSON.stringify(data));
  };
  return (
    <OptionGroup title="Export">
      <button type="button" onClick={() => download("csv").catch(setError)}>
        CSV
      </button>
      <button type="button" onClick={() => download("json").catch(setError)}>
        JSON
      </button>
      <CopyButton text={() => toCurl(path, parameters)}>Copy as curl</CopyButton>
      <CopyButton text={() => fixedLink(state, now)}>Copy link with this time</CopyButton>
      <a href={address(path, path === "query_range" ? rangeParameters(state.expression, rangeOf(state, now)) : parameters)} target="_blank" rel="noreferrer">
        Response of the API
      </a>
      <Failure error={error} />
    </OptionGroup>
  );
}

function rangeOf(state: PanelState, now: number): Range {
  return lastRange(state.range, stepOf(state), state.end ?? now);
}

/** A link that shows the same in a week. */
function fixedLink(state: PanelState, now: number): string {
  const url = new URL(location.href);
  url.search = writePanels([{ ...state, end: state.end ?? now }]).toString();
  return url.href;
}
