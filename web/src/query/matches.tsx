/** How the series of an operator's two sides match. */

import { useMemo } from "preact/hooks";

import type { InstantSeries } from "../api/types.ts";
import { Code, Failure, LabelList, PageLink, queryParameters, Remarks, State, Wrapped } from "../parts/basics.tsx";
import { Disclosure } from "../parts/disclosure.tsx";
import { GrowingTable } from "../parts/growing.tsx";
import type { Binary, Matching } from "../text/expression.ts";
import { whole } from "../text/number.ts";
import { selector } from "../text/series.ts";
import { toParameter } from "../text/time.ts";
import { ambiguousSide, isMatched, type MatchGroup, matchGroups, reasons, suggestedOperator, suggestion } from "./matching.ts";
import { useInstantQuery, type View } from "./view.tsx";

const MAX_SERIES = 10_000;

/** The parameters of a link that runs an expression at the time that the panel has chosen. */
export function partParameters(expression: string, { state: { end } }: View): Record<string, string> {
  return { ...queryParameters(expression, "table"), ...(end !== null && { "g0.end_input": toParameter(end) }) };
}

export function Matches({ node, matching, view }: { node: Binary; matching: Matching; view: View }) {
  const parameters = { limit: MAX_SERIES, unlisted: true };
  const lhs = useInstantQuery<{ result: InstantSeries[] }>(view, { query: node.lhs.text, ...parameters });
  const rhs = useInstantQuery<{ result: InstantSeries[] }>(view, { query: node.rhs.text, ...parameters });
  const found = useMemo(() => {
    if (!lhs.answer || !rhs.answer) return null;
    const [left = [], right = []] = [lhs.answer, rhs.answer].map(({ data }) => data.result.map((series) => series.metric));
    const groups = matchGroups(left, right, matching);
    const isBroken = !groups.some(isMatched) || groups.some((group) => ambiguousSide(group, matching.card));
    // With `or` and `unless`, series without a match are the purpose.
    const isWrong = isBroken && node.op !== "or" && node.op !== "unless";
    return { left, right, groups, isWrong, why: reasons(groups, matching.card), better: isWrong ? suggestion(left, right, matching) : null };
  }, [lhs.answer, rhs.answer, matching]);
  if (lhs.error || rhs.error) return <Failure error={new Error(`The ${lhs.error ? "left" : "right"} side fails, so the sides can't be compared.`)} />;
  if (!found) return null;
  const { left, right, groups, isWrong, why, better } = found;
  if (left.length === 0 || right.length === 0) return <p class="remark warning">The {left.length === 0 ? "left" : "right"} side has no series, so nothing matches.</p>;
  const matched = (side: "left" | "right") => whole(groups.filter(isMatched).reduce((sum, group) => sum + group[side].length, 0));
  const isCut = Math.max(left.length, right.length) >= MAX_SERIES;
  return (
    <div class={isWrong ? "remark warning" : "remark"}>
      {matched("left")} of {whole(left.length)} series on the left and {matched("right")} of {whole(right.length)} on the right have a match.
      {why.map((text) => (
        <div key={text}>
          <Wrapped text={text} />
        </div>
      ))}
      {better && (
        <div>
          They match with{" "}
          <PageLink page="query" parameters={partParameters(`${node.lhs.text} ${suggestedOperator(node, better)} ${node.rhs.text}`, view)}>
            <Code text={suggestedOperator(node, better)} />
          </PageLink>
        </div>
      )}
      <Remarks warnings={isCut ? [`Only the first ${whole(MAX_SERIES)} series of each side are compared.`] : []} />
      <Disclosure title="Compared labels">
        <Groups groups={groups} card={matching.card} />
      </Disclosure>
    </div>
  );
}

function Groups({ groups, card }: { groups: MatchGroup[]; card: Matching["card"] }) {
  const outcome = (group: MatchGroup) => (ambiguousSide(group, card) ? 0 : isMatched(group) ? 2 : 1);
  const states = [<State kind="bad">ambiguous</State>, <State kind="warning">no match</State>, <State kind="good">match</State>];
  return (
    <GrowingTable
      label="Compared labels"
      rows={groups}
      name={(group) => selector(group.labels)}
      sorted={[3, false]}
      columns={[
        { title: "Labels", share: 60, order: (group) => selector(group.labels), cell: ({ labels }) => (Object.keys(labels).length ? <LabelList labels={labels} /> : "none") },
        { title: "Left", isNumber: true, order: (group) => group.left.length, cell: (group) => whole(group.left.length) },
        { title: "Right", isNumber: true, order: (group) => group.right.length, cell: (group) => whole(group.right.length) },
        { title: "Result", order: outcome, cell: (group) => states[outcome(group)] },
      ]}
    />
  );
}
