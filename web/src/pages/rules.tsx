/** Rule groups with the health of their rules. */

import { useMemo } from "preact/hooks";

import type { Rule, RuleGroup } from "../api/types.ts";
import { Backfill } from "../parts/backfill.tsx";
import { Ago, Choice, Failure, Filter, LabelList, matcher, PageLink, queryParameters, Remarks, State } from "../parts/basics.tsx";
import { Disclosure } from "../parts/disclosure.tsx";
import { useGrowing } from "../parts/growing.tsx";
import { useAnswer } from "../state/answer.ts";
import { useParameter } from "../state/location.ts";
import { formatDuration, roughDuration } from "../text/duration.ts";
import { count } from "../text/number.ts";

const KINDS = { ok: "good", err: "bad", unknown: "quiet" } as const;
const WORDS = { ok: "ok", err: "error", unknown: "not evaluated yet" } as const;

export default function RulesPage() {
  const { answer, error, again } = useAnswer<{ groups: RuleGroup[] }>("rules", { exclude_alerts: true, lint: true }, 15);
  const [filter, setFilter] = useParameter("search");
  const [health, setHealth] = useParameter("health", "all");
  const canBackfill = useAnswer<Record<string, string>>("status/flags").answer?.data["rules.enable-backfill"] === "true";
  const groups = answer?.data.groups ?? [];
  const found = useMemo(() => {
    const matches = matcher(filter);
    const isWanted = (group: RuleGroup, rule: Rule) =>
      (health === "all" || (health === "warning" ? rule.warnings : rule.health === "err")) &&
      matches([group.file, group.name, rule.name, rule.query, rule.lastError ?? ""].join(" "));
    return groups.map((group) => ({ ...group, rules: group.rules.filter((rule) => isWanted(group, rule)) })).filter((group) => group.rules.length > 0);
  }, [answer, filter, health]);
  const { shown, end } = useGrowing(found.flatMap((group) => group.rules), filter + health, 200);
  const visible = new Set(shown);
  const warned = groups.flatMap((group) => group.rules).filter((rule) => rule.warnings).length;
  const failed = groups.flatMap((group) => group.rules).filter((rule) => rule.health === "err").length;
  return (
    <>
      <div class="controls">
        <h1>Rules</h1>
        <Filter value={filter} change={setFilter} placeholder="Name, expression, group, error" />
        <Choice label="Health" value={health} options={[["all", "All"], ["err", `${failed} failed`], ["warning", `${warned} with warnings`]]} change={setHealth} />
      </div>
      <Failure error={error} again={again} />
      <Remarks warnings={answer?.warnings} infos={answer?.infos} />
      {found.filter((group) => group.rules.some((rule) => visible.has(rule))).map((group) => (
        <GroupView key={`${group.file};${group.name}`} group={group} canBackfill={canBackfill} shown={group.rules.filter((rule) => visible.has(rule))} />
      ))}
      {end}
      {answer && found.length === 0 && <p class="quiet">{groups.length ? "No rule matches." : "There are no rules. The configuration names them in rule_files."}</p>}
    </>
  );
}

function GroupView({ group, shown, canBackfill }: { group: RuleGroup; shown: Rule[]; canBackfill: boolean }) {
  const isSlow = group.evaluationTime > group.interval;
  return (
    <details class="rule" open>
      <summary>
        <b>{group.name}</b> <span class="quiet">{group.file}</span>
        <span class="quiet right">
          {count(group.rules.length, "rule")} every {formatDuration(group.interval)}, took {roughDuration(group.evaluationTime)}, <Ago time={group.lastEvaluation} />
        </span>
      </summary>
      {isSlow && <p class="remark warning">The evaluation takes longer than the interval, so that some are missed.</p>}
      <div class="scrolling">
        <table>
          <thead>
            <tr>
              <th scope="col">Rule</th>
              <th scope="col">Expression</th>
              <th scope="col">State</th>
              <th scope="col" class="number">
                Took
              </th>
            </tr>
          </thead>
          <tbody>
            {shown.map((rule, index) => (
              <tr key={index}>
                <td>
                  {rule.type === "alerting" ? <PageLink page="alerts" parameters={{ search: rule.name }}>{rule.name}</PageLink> : <code>{rule.name}</code>}{" "}
                  <LabelList labels={rule.labels} />
                  {canBackfill && rule.type === "recording" && (
                    <Disclosure key={rule.name} title="Backfill">
                      <Backfill record={rule.name} />
                    </Disclosure>
                  )}
                </td>
                <td>
                  <PageLink page="query" parameters={queryParameters(rule.query, "table")}>
                    <code>{rule.query}</code>
                  </PageLink>
                </td>
                <td>
                  <State kind={KINDS[rule.health]}>{WORDS[rule.health]}</State>
                  {rule.lastError && <div class="bad">{rule.lastError}</div>}
                  <Remarks warnings={rule.warnings} />
                </td>
                <td class="number">{roughDuration(rule.evaluationTime)}</td>
              </tr>
            ))}
          </tbody>
        </table>
      </div>
    </details>
  );
}
