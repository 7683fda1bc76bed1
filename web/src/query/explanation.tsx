/** The syntax tree of an expression, with the number of series at each step. */

import type { InstantSeries } from "../api/types.ts";
import { Code, Failure, PageLink, Wrapped } from "../parts/basics.tsx";
import { children, countQuery, isScalar, type Node, vectorMatching } from "../text/expression.ts";
import { count } from "../text/number.ts";
import { describe } from "../text/words.ts";
import { Matches, partParameters } from "./matches.tsx";
import { useTree } from "./tree.ts";
import { useInstantQuery, type View } from "./view.tsx";

export function Explanation(view: View) {
  const { answer, error, again } = useTree(view.state.expression);
  if (error) return <Failure error={error} again={again} />;
  if (!answer) return <p class="quiet">Loading…</p>;
  return (
    <ul class="tree">
      <TreeNode node={answer} view={view} />
    </ul>
  );
}

function TreeNode({ node, view }: { node: Node; view: View }) {
  const below = children(node).filter((child) => child.type !== "numberLiteral" && child.type !== "stringLiteral");
  const words = describe(node);
  const matching = vectorMatching(node);
  return (
    <li>
      <div class="step">
        <PageLink page="query" parameters={partParameters(node.text, view)} title="Run this part">
          <Code text={node.text} />
        </PageLink>
        {!isScalar(node) && node.type !== "parenExpr" && <SeriesCount node={node} view={view} />}
      </div>
      {words && (
        <div class="quiet">
          {node.type === "binaryExpr" && <code>{node.op} </code>}
          <Wrapped text={words} />
        </div>
      )}
      {node.type === "binaryExpr" && matching && <Matches node={node} matching={matching} view={view} />}
      {below.length > 0 && (
        <ul>
          {below.map((child, index) => (
            <TreeNode key={index} node={child} view={view} />
          ))}
        </ul>
      )}
    </li>
  );
}

function SeriesCount({ node, view }: { node: Node; view: View }) {
  const { answer, error } = useInstantQuery<{ result: InstantSeries[] }>(view, { query: countQuery(node), unlisted: true });
  if (error) return <Failure error={error} />;
  return <span class="label">{answer ? count(Number(answer.data.result[0]?.value?.[1] ?? 0), "series", "series") : "…"}</span>;
}
