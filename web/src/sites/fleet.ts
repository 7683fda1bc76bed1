/** Loads the sites that the user may see. The number of requests does not depend on theirs, and none reaches a site. */

import { useMemo } from "preact/hooks";

import { type Answer, ask } from "../api/client.ts";
import type { InstantSeries } from "../api/types.ts";
import { type Loaded, useAnswer, useOutcome } from "../state/answer.ts";
import { anyOf, labelName, quote } from "../text/series.ts";
import { type Refusal, type RemovedRing, reportedSites, retiredSites, sampledSite, type Sender, type Site, withRefusals } from "./site.ts";

export interface Fleet {
  /** The label that names sites; empty until it is known. */
  label: string;
  sites: ReadonlyMap<string, Site>;
  /** The sites whose ring was removed, and that have no other sender. `sites` does not have them. */
  retired: ReadonlySet<string>;
  /** Matchers in braces for the sites without a ring; `null` if there are none. */
  withoutRing: string | null;
  isLoaded: boolean;
  /** Why sites or their states may be missing. */
  warnings: string[];
}

export type Vector = Loaded<{ result: InstantSeries[] }>;

/** Prometheus sends the first for each target, and OpenTelemetry the second. */
const TARGET_METRICS = ["up", "target_info"];
/** A site without a report is listed if it had samples within this time. */
const LISTED_SECONDS = 3600;
const QUERY_EVERY_SECONDS = 15;

export function useFleet(everySeconds = 15): Fleet {
  const reports = useAnswer<{ label: string; senders: Sender[]; refused?: Refusal[]; removed?: RemovedRing[] }>("status/sites", {}, everySeconds);
  const { label = "", senders = [], refused = [], removed = [] } = reports.answer?.data ?? {};
  const reported = useMemo(() => reportedSites(label, senders), [reports.answer]);
  const stored = useOutcome(label || null, (signal) => askStoredSites(label, signal), 60);
  const others = (stored.answer?.data ?? []).filter((name) => !reported.get(name)?.rings.length);
  const withoutRing = others.length > 0 ? `{${labelName(label)}=~${quote(anyOf(others))}}` : null;
  const times = TARGET_METRICS.map((metric) => `timestamp(${metric}${withoutRing})`).join(" or ");
  const ages = useVector(withoutRing && `time() - max by (${labelName(label)}) (${times})`);
  const { sites, retired } = useMemo(() => {
    const known = ages.answer && !ages.error ? bySite(label, ages) : undefined;
    const newest = new Map(ages.answer?.data.result.map(({ metric, value }) => [metric[label] ?? "", Number(value?.[0]) - Number(value?.[1])]));
    const ended = retiredSites(label, removed, newest);
    const sampled = others.filter((name) => !ended.has(name));
    const listed = new Map([...sampled.map((name) => [name, sampledSite(label, name, known)] as const), ...reported]);
    const sites = withRefusals(label, listed, refused);
    return { sites, retired: new Set([...ended].filter((name) => !sites.has(name))) };
  }, [reported, stored.answer, ages.answer, ages.error]);
  return { label, sites, retired, withoutRing, isLoaded: stored.answer !== undefined, warnings: warningsOf([reports, stored, ages]) };
}

/** The names of the sites that have had samples lately. */
function askStoredSites(label: string, signal: AbortSignal): Promise<Answer<string[]>> {
  const start = Math.floor(Date.now() / 1000) - LISTED_SECONDS;
  return ask(`label/${encodeURIComponent(label)}/values`, { "match[]": TARGET_METRICS, start }, signal);
}

/** The result of an instant query; `null` asks nothing. */
export function useVector(query: string | null): Vector {
  return useAnswer(query ? "query" : null, { query: query ?? undefined, unlisted: true }, QUERY_EVERY_SECONDS);
}

export function bySite(label: string, { answer }: Vector): Map<string, number> {
  return new Map(answer?.data.result.map(({ metric, value }) => [metric[label] ?? "", Number(value?.[1])]));
}

export function warningsOf(requests: Loaded<unknown>[]): string[] {
  const reasons = requests.flatMap(({ answer, error }) => (error ? [error.message] : (answer?.warnings ?? [])));
  return [...new Set(reasons)].map((reason) => `The data about sites may be incomplete or old: ${reason}`);
}
