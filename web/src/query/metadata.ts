/** What the targets declare about a metric. */

import { ask } from "../api/client.ts";
import type { Metadata } from "../api/types.ts";
import { familyOf } from "../text/unit.ts";

export type MetadataByName = Record<string, Metadata[] | undefined>;

/** The suffixes that the series of a family add to its name, by the family's type. */
const SUFFIXES: Record<string, string[]> = {
  counter: ["_total"],
  histogram: ["_bucket", "_count", "_sum"],
  gaugehistogram: ["_bucket", "_count", "_sum"],
  summary: ["_count", "_sum"],
};

/** The metadata with the name of a metric, or else those of a family whose type has series with that suffix. */
export function metadataOf(name: string, all: MetadataByName): Metadata | undefined {
  const family = familyOf(name);
  return all[name]?.[0] ?? all[family]?.find(({ type }) => SUFFIXES[type]?.includes(name.slice(family.length)));
}

/** Asks for one metric, because a list of all metadata may be cut before it. */
export async function askMetadata(name: string, signal?: AbortSignal): Promise<Metadata | undefined> {
  const asked = [...new Set([name, familyOf(name)])].map((metric) => ask<MetadataByName>("metadata", { metric }, signal));
  return metadataOf(name, Object.assign({}, ...(await Promise.all(asked)).map(({ data }) => data)));
}

/** Whether the series of a metric only increase. The name decides only if no type is declared. */
export function isCounter(name: string, declared: Metadata | undefined): boolean {
  const isSuffixed = familyOf(name) !== name;
  if (!declared || declared.type === "unknown") return isSuffixed;
  return declared.type === "counter" || (isSuffixed && ["histogram", "summary"].includes(declared.type));
}
