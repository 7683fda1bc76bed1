/** What all views of a panel get, and how they load their results. */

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
 */
export function useResult<T>({ state, now }: View, question: object | null, get: (time: number, signal: AbortSignal) => Promise<T>): Outcome<T> {
  return useOutcome(question && JSON.stringify([question, state.end]), (signal) => get(state.end ?? now, signal), 0, now);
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
