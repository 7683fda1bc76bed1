/** Loads the sites that the user may see. The number of requests does not depend on theirs, and none reaches a site. */

import { useMemo, useState } from "preact/hooks";

import type { InstantSeries } from "../api/types.ts";
import { type Loaded, useAnswer } from "../state/answer.ts";
import { anyOf, labelName, quote } from "../text/series.ts";
import { type Refusal, reportedSites, sampledSite, type Sender, type Site, withRefusals } from "./site.ts";

export interface Fleet {
  /** The label that names sites; empty until it is known. */
  label: string;
  sites: ReadonlyMap<string, Site>;
  /** Matchers in braces for the sites without a ring; `null` if there are none. */
  withoutRing: string | null;
  isLoaded: boolean;
  /** Why sites or their states may be missing. */
  warnings: string[];
}

export type Vector = Loaded<{ result: InstantSeries[] }>;

/** Prometheus sends the first for each target, and OpenTelemetry the second. */
const TARGET_METRICS = ["up", "target_info"];
/** A site without a report is listed if it had samples this long before the page was opened. */
const LISTED_SECONDS = 3600;
const FORGETS_EVERY_SECONDS = 600;
const QUERY_EVERY_SECONDS = 15;

/** With `isForgetful`, a site without a report leaves the list an hour after its last sample, even if the page stays open. */
export function useFleet(everySeconds = 15, isForgetful = false): Fleet {
  const reports = useAnswer<{ label: string; senders: Sender[]; refused?: Refusal[] }>("status/sites", {}, everySeconds);
  const { label = "", senders = [], refused = [] } = reports.answer?.data ?? {};
  const reported = useMemo(() => reportedSites(label, senders), [reports.answer]);
  const now = Math.floor(Date.now() / 1000);
  const [opened] = useState(now);
  const start = (isForgetful ? now - (now % FORGETS_EVERY_SECONDS) : opened) - LISTED_SECONDS;
  const stored = useAnswer<string[]>(label ? `label/${encodeURIComponent(label)}/values` : null, { "match[]": TARGET_METRICS, start }, 60);
  const others = (stored.answer?.data ?? []).filter((name) => !reported.get(name)?.rings.length);
  const withoutRing = others.length > 0 ? `{${labelName(label)}=~${quote(anyOf(others))}}` : null;
  const times = TARGET_METRICS.map((metric) => `timestamp(${metric}${withoutRing})`).join(" or ");
  const ages = useVector(withoutRing && `time() - max by (${labelName(label)}) (${times})`);
  const sites = useMemo(() => {
    const known = ages.answer && !ages.error ? bySite(label, ages) : undefined;
    const listed = new Map([...others.map((name) => [name, sampledSite(label, name, known)] as const), ...reported]);
    return withRefusals(label, listed, refused);
  }, [reported, stored.answer, ages.answer, ages.error]);
  return { label, sites, withoutRing, isLoaded: stored.answer !== undefined, warnings: warningsOf([reports, stored, ages]) };
}

/** The result of an instant query; `null` asks nothing. */
export function useVector(query: string | null): Vector {
  const loaded: Vector = useAnswer(query ? "query" : null, { query: query ?? undefined, unlisted: true }, QUERY_EVERY_SECONDS);
  return query ? loaded : { ...loaded, answer: undefined, error: undefined };
}

export function bySite(label: string, { answer }: Vector): Map<string, number> {
  return new Map(answer?.data.result.map(({ metric, value }) => [metric[label] ?? "", Number(value?.[1])]));
}

export function warningsOf(requests: Loaded<unknown>[]): string[] {
  const reasons = requests.flatMap(({ answer, error }) => (error ? [error.message] : (answer?.warnings ?? [])));
  return [...new Set(reasons)].map((reason) => `The data about sites may be incomplete or old: ${reason}`);
}
