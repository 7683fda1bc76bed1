/** The syntax tree of an expression, with the number of series at each step. */

import { useEffect, useState } from "preact/hooks";

import { ask } from "../api/client.ts";
import type { QueryResult } from "../api/types.ts";
import { Code, Failure, PageLink, queryParameters, Wrapped } from "../parts/basics.tsx";
import { useAnswer } from "../state/answer.ts";
import { children, isScalar, type Node, operatorText, toText, vectorMatching } from "../text/expression.ts";
import { count } from "../text/number.ts";
import { describe } from "../text/words.ts";
import { Matches } from "./matches.tsx";

export function Explanation({ expression, time }: { expression: string; time: number }) {
  const { answer, error } = useAnswer<Node>("parse_query", { query: expression });
  if (error) return <Failure error={error} />;
  if (!answer) return <p class="quiet">Loading…</p>;
  return (
    <ul class="tree">
      <TreeNode node={answer.data} time={time} />
    </ul>
  );
}

function TreeNode({ node, time }: { node: Node; time: number }) {
  const text = toText(node);
  const below = children(node).filter((child) => child.type !== "numberLiteral" && child.type !== "stringLiteral");
  const words = describe(node);
  const matching = vectorMatching(node);
  return (
    <li>
      <div class="step">
        <PageLink page="query" parameters={queryParameters(text, "table")} title="Run this part">
          <Code text={text} />
        </PageLink>
        {!isScalar(node) && node.type !== "parenExpr" && <SeriesCount node={node} text={text} time={time} />}
      </div>
      {words && (
        <div class="quiet">
          {node.type === "binaryExpr" && <code>{operatorText(node)} </code>}
          <Wrapped text={words} />
        </div>
      )}
      {node.type === "binaryExpr" && matching && <Matches node={node} matching={matching} time={time} />}
      {below.length > 0 && (
        <ul>
          {below.map((child, index) => (
            <TreeNode key={index} node={child} time={time} />
          ))}
        </ul>
      )}
    </li>
  );
}

function SeriesCount({ node, text, time }: { node: Node; text: string; time: number }) {
  const [result, show] = useState<string | Error>("…");
  useEffect(() => {
    const ending = new AbortController();
    const isRange = node.type === "matrixSelector" || node.type === "subquery";
    const query = isRange ? `count(last_over_time(${text}))` : `count(${text})`;
    ask<QueryResult>("query", { query, time, unlisted: true }, ending.signal).then(
      ({ data }) => {
        const [series] = data.resultType === "vector" ? data.result : [];
        show(count(Number(series?.value?.[1] ?? 0), "series", "series"));
      },
      (error) => ending.signal.aborted || show(error),
    );
    return () => ending.abort();
  }, [text, time]);
  return typeof result === "string" ? <span class="label">{result}</span> : <Failure error={result} />;
}
