/** Why a query has no result: the selectors that match nothing, or a condition that nothing meets. */

import { ask } from "../api/client.ts";
import type { QueryResult } from "../api/types.ts";
import type { Range } from "../chart/plot.ts";
import { Code, Wrapped } from "../parts/basics.tsx";
import { TenantRemark } from "../parts/filters.tsx";
import { children, countQuery, type Node, renamed, selectors, vectorMatching } from "../text/expression.ts";
import { quote } from "../text/series.ts";
import { askTree } from "./tree.ts";
import { useResult, type View } from "./view.tsx";

interface Reason {
  selector: string;
  /** Similar names of metrics, each with the expression that uses it instead. */
  similar: { name: string; expression: string }[];
}

interface Findings {
  reasons: Reason[];
  /** Whether an operator matches the series of two sides. */
  hasMatching: boolean;
}

/** A graph gives its `range`, since a selector may match series at any of its steps. */
export function EmptyResult({ view, range }: { view: View; range?: Range }) {
  const { state, change } = view;
  const { answer: found, error } = useResult(view, { expression: state.expression }, (time, signal) => explain(state.expression, time, range, signal));
  if (error) return <p class="quiet">No result. The search for the reason has failed: {error.message}</p>;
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
              {similar.map(({ name, expression }) => (
                <button key={name} type="button" class="plain code" onClick={() => change({ expression })}>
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

async function explain(expression: string, time: number, range: Range | undefined, signal: AbortSignal): Promise<Findings> {
  const tree = await askTree(expression, signal);
  const distinct = new Map(selectors(tree).map((node) => [node.text, node]));
  const unmatched = await Promise.all(
    [...distinct.values()].map(async (node): Promise<Reason[]> => {
      const { data } = await ask<QueryResult>(range ? "query_range" : "query", { query: countQuery(node), ...(range ?? { time }), unlisted: true }, signal);
      if (data.result.length > 0) return [];
      const names = await similarNames(node.name, time, signal);
      return [{ selector: node.text, similar: names.map((name) => ({ name, expression: renamed(expression, tree, node.name, name) })) }];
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
