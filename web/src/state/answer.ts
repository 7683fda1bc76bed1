/** Answers of the API that are loaded, and loaded again, while a component is shown. */

import { useCallback, useEffect, useRef, useState } from "preact/hooks";

import { type Answer, ask, address, type Parameters } from "../api/client.ts";
import { useSettings } from "./settings.ts";

/** What is known about the present question. Nothing in it comes from another question or another tenant. */
export interface Outcome<T> {
  /** The last answer, also while the same question is asked again. */
  answer?: T;
  error?: Error;
  isLoading: boolean;
  /** How long the last answer took, in seconds. */
  took: number;
  again: () => void;
  /** Ends the request, and the server's work for it. */
  cancel: () => void;
}

export type Loaded<T> = Outcome<Answer<T>>;

type Progress<T> = Omit<Outcome<T>, "again" | "cancel"> & { key: string | null };

/** An answer may cost at most this part of the time. */
const MAX_BUSY = 1 / 20;
const CANCELED = new Error("Canceled.");

/**
 * Asks an endpoint, and again after `everySeconds` while the page is visible, and when `version` changes. `null` asks nothing.
 */
export function useAnswer<T>(path: string | null, parameters: Parameters = {}, everySeconds = 0, version: unknown = 0): Loaded<T> {
  return useOutcome(path && address(path, parameters), (signal) => ask<T>(path!, parameters, signal), everySeconds, version);
}

/** Like `useAnswer`, for an answer that a function gets. `question` must name all that decides the answer, apart from `version`. */
export function useOutcome<T>(question: string | null, get: (signal: AbortSignal) => Promise<T>, everySeconds = 0, version: unknown = 0): Outcome<T> {
  const { tenant } = useSettings();
  const key = question === null ? null : `${tenant} ${question}`;
  const unanswered: Progress<T> = { key, isLoading: key !== null, took: 0 };
  const current = (progress: Progress<T>) => (progress.key === key ? progress : unanswered);
  const [progress, show] = useState(unanswered);
  const [round, setRound] = useState(0);
  const running = useRef<AbortController>(undefined);

  useEffect(() => {
    show(current);
    if (key === null) return;
    const ending = new AbortController();
    let timer: ReturnType<typeof setTimeout> | undefined;
    const load = async () => {
      clearTimeout(timer);
      if (document.hidden && everySeconds) {
        addEventListener("visibilitychange", load, { once: true, signal: ending.signal });
        return;
      }
      const own = new AbortController();
      running.current = own;
      const began = performance.now();
      show((before) => ({ ...before, error: before.error === CANCELED ? undefined : before.error, isLoading: true }));
      const result = await get(AbortSignal.any([ending.signal, own.signal])).then(
        (answer) => ({ answer, error: undefined }),
        (error: Error) => ({ error: own.signal.aborted ? CANCELED : error }),
      );
      if (ending.signal.aborted) return;
      const took = (performance.now() - began) / 1000;
      show((before) => ({ ...before, ...result, isLoading: false, took }));
      if (everySeconds) timer = setTimeout(load, Math.max(everySeconds, took / MAX_BUSY) * 1000);
    };
    void load();
    // The server was away, and is back.
    addEventListener("ready", load, { signal: ending.signal });
    return () => {
      ending.abort();
      clearTimeout(timer);
    };
  }, [key, everySeconds, round, version]);

  const again = useCallback(() => setRound((count) => count + 1), []);
  const cancel = useCallback(() => running.current?.abort(), []);
  return { ...current(progress), again, cancel };
}
