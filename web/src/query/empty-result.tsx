/** Why a query has no result: the selectors that match nothing, or a condition that nothing meets. */

import { useEffect, useState } from "preact/hooks";

import { ask } from "../api/client.ts";
import type { QueryResult } from "../api/types.ts";
import { Code, Wrapped } from "../parts/basics.tsx";
import { TenantRemark } from "../parts/filters.tsx";
import { children, type Node, selectors, toText, vectorMatching } from "../text/expression.ts";
import { quote } from "../text/series.ts";
import type { PanelState } from "./panel-state.ts";

interface Reason {
  selector: string;
  /** Similar names of metrics. */
  similar: string[];
}

interface Findings {
  reasons: Reason[];
  /** Whether an operator matches the series of two sides. */
  hasMatching: boolean;
}

export function EmptyResult({ expression, time, change }: { expression: string; time: number; change: (change: Partial<PanelState>) => void }) {
  const [found, show] = useState<Findings | null>(null);
  useEffect(() => {
    const ending = new AbortController();
    show(null);
    explain(expression, time, ending.signal).then(show, () => {});
    return () => ending.abort();
  }, [expression, time]);
  if (!found) return <p class="quiet">No result.</p>;
  const { reasons, hasMatching } = found;
  if (reasons.length === 0 && hasMatching) {
    return (
      <p>
        No result. Each selector has series, but the two sides of an operator do not match, or no series meets the conditions.{" "}
        <button type="button" class="plain" onClick={() => change({ tab: "explain" })}>
          Show why
        </button>
      </p>
    );
  }
  if (reasons.length === 0) return <p>No result. There are matching series, but none meets the conditions of the expression.</p>;
  return (
    <div>
      {reasons.map(({ selector, similar }) => (
        <p key={selector}>
          No series matched <Code text={selector} />.
          {similar.length > 0 && (
            <span class="similar">
              Similar metrics:
              {similar.map((name) => (
                <button key={name} type="button" class="plain code" onClick={() => change({ expression: name })}>
                  <Wrapped text={name} />
                </button>
              ))}
            </span>
          )}
        </p>
      ))}
      <TenantRemark>is chosen: other tenants may have these series.</TenantRemark>
    </div>
  );
}

async function explain(expression: string, time: number, signal: AbortSignal): Promise<Findings> {
  const { data: tree } = await ask<Node>("parse_query", { query: expression }, signal);
  const unmatched = await Promise.all(
    selectors(tree).map(async (node): Promise<Reason[]> => {
      const selector = toText(node);
      const counted = node.type === "matrixSelector" ? `count(last_over_time(${selector}))` : `count(${selector})`;
      const { data } = await ask<QueryResult>("query", { query: counted, time, unlisted: true }, signal);
      return data.result.length > 0 ? [] : [{ selector, similar: node.name ? await similarNames(node.name, time, signal) : [] }];
    }),
  );
  return { reasons: unmatched.flat(), hasMatching: hasMatching(tree) };
}

function hasMatching(node: Node): boolean {
  return vectorMatching(node) !== null || children(node).some(hasMatching);
}

/** Names that have most words with the metric in common. */
async function similarNames(name: string, time: number, signal: AbortSignal): Promise<string[]> {
  const words = name.split(/[_:.]/).filter((word) => word.length > 2 && !["total", "bucket", "count", "sum"].includes(word));
  if (words.length === 0) return [];
  const pattern = `.*(${words.map((word) => word.replace(/\W/g, ".")).join("|")}).*`;
  const { data } = await ask<string[]>(
    "label/__name__/values",
    { "match[]": `{__name__=~${quote(pattern)}}`, start: time - 3600, end: time, limit: 1000 },
    signal,
  );
  const common = (other: string) => words.filter((word) => other.includes(word)).length;
  const score = (other: string) => common(other) - Math.abs(other.length - name.length) / 100;
  return data
    .filter((other) => other !== name && common(other) * 2 >= words.length)
    .sort((a, b) => score(b) - score(a))
    .slice(0, 5);
}
