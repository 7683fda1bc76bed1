/** What all views of a panel get, and how they load their results. */

import { useMemo, useRef } from "preact/hooks";

import { ask, type Parameters } from "../api/client.ts";
import { Failure, Loading } from "../parts/basics.tsx";
import { type Loaded, type Outcome, useOutcome } from "../state/answer.ts";
import type { PanelState } from "./panel-state.ts";

export interface View {
  state: PanelState;
  /** The time that counts as now. It changes with each run and each refresh. */
  now: number;
  change: (change: Partial<PanelState>) => void;
}

/**
 * Loads a result for the panel's time, and again with each run. A refresh keeps the last result until the next one arrives, while
 * another question or another chosen time starts without one. `null` loads nothing.
 *
 * A run is skipped while the same question is still loading, because a query that is slower than the refresh would never finish.
 */
export function useResult<T>({ state, now }: View, question: object | null, get: (time: number, signal: AbortSignal) => Promise<T>): Outcome<T> {
  const last = useRef({ run: now, isLoading: false });
  const run = useMemo(() => (last.current.isLoading ? last.current.run : now), [now]);
  const outcome = useOutcome(question && JSON.stringify([question, state.end]), (signal) => get(state.end ?? now, signal), 0, run);
  last.current = { run, isLoading: outcome.isLoading };
  return outcome;
}

export function useInstantQuery<T>(view: View, parameters: Parameters | null): Loaded<T> {
  return useResult(view, parameters, (time, signal) => ask<T>("query", { ...parameters, time }, signal));
}

/** Says that a query is running, and why its last run failed. */
export function QueryStatus({ of: { isLoading, cancel, error, again } }: { of: Outcome<unknown> }) {
  return (
    <>
      {isLoading && <Loading cancel={cancel} />}
      <Failure error={error} again={again} isQuery />
    </>
  );
}
