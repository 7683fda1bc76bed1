/** Rule groups with the health of their rules. */

import { useMemo } from "preact/hooks";

import type { Rule, RuleGroup } from "../api/types.ts";
import { Backfill } from "../parts/backfill.tsx";
import { Ago, Code, Failure, Filter, LabelList, PageLink, queryParameters, Remarks, State, Wrapped } from "../parts/basics.tsx";
import { Disclosure } from "../parts/disclosure.tsx";
import { NoMatch, Nothing, Toggles } from "../parts/filters.tsx";
import { GrowingTable, useGrowing } from "../parts/growing.tsx";
import { useFleet } from "../sites/fleet.ts";
import { groupsOfSite, omissionsOf } from "../sites/groups.ts";
import { SiteChoice, SiteRemark } from "../sites/parts.tsx";
import { useAnswer } from "../state/answer.ts";
import { useListParameter, useParameter } from "../state/location.ts";
import { formatDuration, roughDuration } from "../text/duration.ts";
import { search } from "../text/filter.ts";
import { count, whole } from "../text/number.ts";

const KINDS = { ok: "good", err: "bad", unknown: "quiet" } as const;
const WORDS = { ok: "ok", err: "error", unknown: "not evaluated yet" } as const;
const CLASSES = { waits: "Waits for a late site", on_time: "On time for a late site" } as const;
const HEALTHS = ["ok", "err", "warning", "unknown"] as const;

function has(rule: Rule, health: (typeof HEALTHS)[number]): boolean {
  return health === "warning" ? rule.warnings !== undefined : rule.health === health;
}

export default function RulesPage() {
  const { answer, error, again } = useAnswer<{ groups: RuleGroup[] }>("rules", { exclude_alerts: true, lint: true }, 15);
  const fleet = useFleet();
  const [site] = useParameter("site");
  const [filter, setFilter] = useParameter("search");
  const [health, setHealth] = useListParameter("health", HEALTHS);
  const canBackfill = useAnswer<Record<string, string>>("status/flags").answer?.data["rules.enable-backfill"] === "true";
  const groups = useMemo(() => groupsOfSite(answer?.data.groups ?? [], site, fleet), [answer, site, fleet.sites]);
  // Without sites, no rule ever waits.
  const hasSites = answer?.data.groups.some((group) => group.siteSets !== undefined || group.undivided !== undefined) ?? false;
  const found = useMemo(() => {
    const wanted = groups.flatMap((group) => group.rules.filter((rule) => health.length === 0 || health.some((each) => has(rule, each))).map((rule) => ({ group, rule })));
    const passed = search(filter, wanted, ({ group, rule }) => ({
      texts: [group.file, group.name, rule.name, rule.query, rule.lastError, ...(rule.warnings ?? [])],
      labels: rule.type === "alerting" ? { alertname: rule.name, ...rule.labels } : rule.labels,
    }));
    const rules = new Set(passed.map(({ rule }) => rule));
    return groups.map((group) => ({ group, shown: group.rules.filter((rule) => rules.has(rule)) })).filter(({ shown }) => shown.length > 0);
  }, [groups, filter, health.join()]);
  const { shown, end } = useGrowing(found, site + filter + health.join(), 10);
  const words = { ok: "ok", err: "failed", warning: "with warnings", unknown: WORDS.unknown };
  const numbers = HEALTHS.map((each) => [each, groups.flatMap((group) => group.rules).filter((rule) => has(rule, each)).length] as const);
  const offered = numbers.filter(([each, number]) => each !== "unknown" || number > 0 || health.includes(each));
  return (
    <>
      <div class="controls">
        <h1>Rules</h1>
        <SiteChoice fleet={fleet} />
        <Filter value={filter} change={setFilter} placeholder="Name, text, or severity=critical" />
        <Toggles label="Health" values={health} options={offered.map(([each, number]) => [each, `${whole(number)} ${words[each]}`])} change={setHealth} />
      </div>
      <Failure error={error} again={again} />
      <Remarks warnings={answer?.warnings} infos={answer?.infos} />
      {site && <Remarks warnings={fleet.warnings} />}
      <SiteRemark site={fleet.sites.get(site)} />
      {shown.map((each) => (
        <GroupView key={`${each.group.file};${each.group.name}`} {...each} canBackfill={canBackfill} hasSites={hasSites} />
      ))}
      {end}
      {answer && found.length === 0 && (answer.data.groups.length ? <NoMatch what="rule" /> : <Nothing what="rules">The configuration names them in rule_files.</Nothing>)}
    </>
  );
}

function GroupView({ group, shown, canBackfill, hasSites }: { group: RuleGroup; shown: Rule[]; canBackfill: boolean; hasSites: boolean }) {
  const isSlow = group.evaluationTime > group.interval;
  const places = new Map(group.rules.map((rule, index) => [rule, index]));
  const remarks = (rule: Rule) => {
    const hasBackfill = canBackfill && rule.type === "recording";
    const omissions = omissionsOf(rule);
    if (!rule.lastError && !rule.warnings && !omissions && !hasBackfill) return null;
    return (
      <>
        <Failure error={rule.lastError ? new Error(rule.lastError) : undefined} />
        <Remarks warnings={rule.warnings} infos={omissions ? [omissions] : []} />
        {hasBackfill && (
          <Disclosure title="Backfill">
            <Backfill record={rule.name} />
          </Disclosure>
        )}
      </>
    );
  };
  return (
    <details class="rule" open>
      <summary>
        <b>
          <Wrapped text={group.name} />
        </b>
        <span class="quiet">
          <Wrapped text={group.file} />
        </span>
        <span class="quiet aside">
          {count(group.rules.length, "rule")} every {formatDuration(group.interval)}, took {roughDuration(group.evaluationTime)}, <Ago time={group.lastEvaluation} />
        </span>
      </summary>
      {isSlow && <p class="remark warning">The evaluation takes longer than the interval, so that some are missed.</p>}
      <Sites group={group} />
      <GrowingTable
        label={`Rules of ${group.name}`}
        rows={shown}
        name={(rule) => `${places.get(rule)} ${rule.name}`}
        below={remarks}
        columns={[
          { title: "Rule", share: 32, cell: (rule) => <RuleName rule={rule} showsClass={hasSites && !group.undivided} /> },
          {
            title: "Expression",
            share: 52,
            cell: (rule) => (
              <PageLink page="query" parameters={queryParameters(rule.query, "table")}>
                <Code text={rule.query} />
              </PageLink>
            ),
          },
          { title: "State", cell: (rule) => <State kind={KINDS[rule.health]}>{WORDS[rule.health]}</State> },
          { title: "Took", isNumber: true, order: (rule) => rule.evaluationTime, cell: (rule) => roughDuration(rule.evaluationTime) },
        ]}
      />
    </details>
  );
}

function Sites({ group }: { group: RuleGroup }) {
  const sets = group.siteSets ?? [];
  const [late, failing] = [sets.flatMap((set) => set.late).sort(), sets.flatMap((set) => set.failing).sort()];
  return (
    <>
      {group.undivided && <p class="remark">All sites are evaluated together and on time, because {group.undivided}.</p>}
      {late.length > 0 && <p class="remark warning">Rules wait for the samples of {late.join(", ")}.</p>}
      {failing.length > 0 && <p class="remark warning">Rules fail for {failing.join(", ")}.</p>}
      {sets.length > 0 && (
        <Disclosure title={`${count(new Set(sets.flatMap((set) => set.sites)).size, "site")} on ${count(sets.length, "ruler")}`}>
          {sets.map((set) => (
            <p key={set.ruler}>
              <b>{set.ruler}</b>: {set.sites.join(", ") || "only series without a known site"}
            </p>
          ))}
        </Disclosure>
      )}
    </>
  );
}

function RuleName({ rule, showsClass }: { rule: Rule; showsClass: boolean }) {
  return (
    <>
      <b>
        {rule.type === "alerting" ? (
          <PageLink page="alerts" parameters={{ search: rule.name }}>
            <Wrapped text={rule.name} />
          </PageLink>
        ) : (
          <Code text={rule.name} />
        )}
      </b>{" "}
      <LabelList labels={rule.labels} />
      {showsClass && rule.class && (
        <div class="quiet">
          <Wrapped text={`${CLASSES[rule.class]}, because ${rule.classReason}.`} />
        </div>
      )}
    </>
  );
}
