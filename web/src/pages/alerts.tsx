/** Alerting rules with their alerts, those that fire first, and what Alertmanager does with them. */

import { useMemo, useState } from "preact/hooks";

import type { Alert, AlertingRule, Labels, RuleGroup } from "../api/types.ts";
import { availability } from "../alerts/availability.ts";
import { countAlerts, isWatchdog } from "../alerts/counting.ts";
import { Delivery } from "../alerts/delivery.tsx";
import { AlertFrequency } from "../alerts/frequency.tsx";
import { AlertHistory } from "../alerts/history.tsx";
import { indexByRuleLabels, reasonOf, type SentAlert } from "../alerts/muting.ts";
import { Ago, Code, Failure, Filter, LabelList, LinkedText, PageLink, queryParameters, Remarks, State, Wrapped } from "../parts/basics.tsx";
import { ChangeButton } from "../parts/change-button.tsx";
import { Disclosure } from "../parts/disclosure.tsx";
import { NoMatch, Nothing, Toggles } from "../parts/filters.tsx";
import { GrowingTable, useGrowing } from "../parts/growing.tsx";
import { type Fleet, useFleet } from "../sites/fleet.ts";
import { groupsOfSite } from "../sites/groups.ts";
import { sampleAge, SiteChoice, SiteRemark, STATE_WORDS } from "../sites/parts.tsx";
import { isBehind, type Site } from "../sites/site.ts";
import { useAnswer } from "../state/answer.ts";
import { usePublishedCount } from "../state/counts.ts";
import { useListParameter, useParameter } from "../state/location.ts";
import { useRefusal } from "../state/refusals.ts";
import { formatDuration } from "../text/duration.ts";
import { search } from "../text/filter.ts";
import { count, plain, whole } from "../text/number.ts";
import { selector } from "../text/series.ts";

const STATES = ["firing", "pending", "inactive", "unknown"] as const;
const KINDS = { firing: "bad", pending: "warning", inactive: "good", unknown: "quiet" } as const;

interface Row {
  rule: AlertingRule;
  group: RuleGroup;
  /** The alerts of the rule that pass the filters. */
  alerts: Alert[];
}

/** What the page knows besides the rules. */
interface Context {
  fleet: Fleet;
  canSilence: boolean;
  /** Why the server would refuse a silence from this browser. */
  refusal: string | undefined;
  /** What Alertmanager gets of the alert with these labels, and does with it. */
  sentAs: (labels: Labels) => SentAlert | undefined;
}

export default function AlertsPage() {
  const { answer, error, again } = useAnswer<{ groups: RuleGroup[] }>("rules", { type: "alert", lint: true }, 15);
  const sent = useAnswer<SentAlert[]>("alertmanagers/statuses", {}, 15);
  const sentAs = useMemo(() => indexByRuleLabels(sent.answer?.data ?? []), [sent.answer]);
  const { canSilence, absence } = availability(sent);
  const refusal = useRefusal("silences");
  const fleet = useFleet();
  const [site] = useParameter("site");
  const [filter, setFilter] = useParameter("search");
  const [states, setStates] = useListParameter("state", STATES);
  const [week, setWeek] = useParameter("week");
  const groups = useMemo(() => groupsOfSite(answer?.data.groups ?? [], site, fleet), [answer, site, fleet.sites]);
  const rows = useMemo(() => {
    const all = groups.flatMap((group) => (group.rules as AlertingRule[]).map((rule): Row => ({ rule, group, alerts: rule.alerts ?? [] })));
    const rank = ({ rule }: Row) => (isWatchdog(rule.name) && rule.state === "firing" ? 1.5 : STATES.indexOf(rule.state));
    return all.sort((a, b) => rank(a) - rank(b));
  }, [groups]);
  const found = useMemo(() => narrow(rows, filter, states), [rows, filter, states.join()]);
  const { shown, end } = useGrowing(found, site + filter + states.join());
  // A rule is inactive, and an alert is pending or firing.
  const number = (state: (typeof STATES)[number]) =>
    state === "firing" || state === "pending" ? countAlerts(rows.flatMap((row) => row.alerts), state) : rows.filter((row) => row.rule.state === state).length;
  usePublishedCount("firing", answer && !site ? number("firing") : undefined);
  const offered = STATES.filter((state) => state !== "unknown" || states.includes(state) || number(state) > 0);
  return (
    <>
      <div class="controls">
        <h1>Alerts</h1>
        <SiteChoice fleet={fleet} />
        <Filter value={filter} change={setFilter} placeholder="Name, text, or severity=critical" />
        <Toggles label="State" values={states} options={offered.map((state) => [state, `${whole(number(state))} ${state}`])} change={setStates} />
        <span class="choice">
          <button type="button" aria-pressed={week !== ""} onClick={() => setWeek(week ? "" : "1")}>
            Last week
          </button>
        </span>
      </div>
      <Failure error={error} again={again} />
      <Remarks warnings={answer?.warnings} infos={answer?.infos} />
      {canSilence && sent.error && <Remarks warnings={[`${sent.answer ? "The marks of muted alerts may be out of date" : "It is not known which alerts are muted"}: ${sent.error.message}`]} />}
      <Remarks warnings={fleet.warnings} />
      <SiteRemark site={fleet.sites.get(site)} />
      {week && (!site || fleet.label) && <AlertFrequency labels={site ? { [fleet.label]: site } : {}} />}
      {shown.map((row) => (
        <RuleView
          key={`${site};${row.group.file};${row.group.name};${row.rule.name};${selector(row.rule.labels)};${row.rule.query}`}
          {...row}
          sentAs={sentAs}
          fleet={fleet}
          canSilence={canSilence}
          refusal={refusal}
        />
      ))}
      {end}
      {answer?.data.groups.length === 0 && <Nothing what="alerting rules">The configuration names them in rule_files.</Nothing>}
      {answer && answer.data.groups.length > 0 && found.length === 0 && <NoMatch what="alert" />}
      {found.some((row) => row.alerts.length > 0) && <Remarks infos={canSilence && refusal ? [refusal] : absence} />}
    </>
  );
}

/** The rules with the alerts that pass the filters. A rule without alerts passes by its own labels and state. */
function narrow(rows: Row[], filter: string, states: string[]): Row[] {
  const items = rows.flatMap((row) => (row.alerts.length ? row.alerts : [undefined]).map((alert) => ({ row, alert })));
  const inState = items.filter(({ row, alert }) => states.length === 0 || states.includes((alert ?? row.rule).state));
  const passed = search(filter, inState, ({ row: { rule, group }, alert }) => ({
    texts: [rule.query, group.name, group.file, rule.lastError, ...Object.values((alert ?? rule).annotations)],
    labels: { alertname: rule.name, ...(alert ?? rule).labels },
  }));
  const found = new Map<Row, Row>();
  for (const { row, alert } of passed) {
    const narrowed = found.get(row) ?? { ...row, alerts: [] };
    found.set(row, narrowed);
    if (alert) narrowed.alerts.push(alert);
  }
  return [...found.values()];
}

function RuleView({ rule, group, alerts, ...context }: Row & Context) {
  const { fleet, sentAs } = context;
  const [site] = useParameter("site");
  const [isOpen, open] = useState(rule.state === "firing" && !isWatchdog(rule.name));
  const [hasHistory, showHistory] = useState(false);
  const all = rule.alerts?.length ?? 0;
  const muted = useMemo(() => alerts.filter((alert) => reasonOf(sentAs(alert.labels)?.status)).length, [alerts, sentAs]);
  return (
    <details class="rule" open={isOpen} onToggle={(event) => open(event.currentTarget.open)}>
      <summary>
        {isWatchdog(rule.name) && rule.state === "firing" ? <State kind="good">always fires</State> : <State kind={KINDS[rule.state]}>{rule.state}</State>}
        <b>
          <Wrapped text={rule.name} />
        </b>
        <LabelList labels={rule.labels} />
        {all > 0 && <span class="quiet">{`${alerts.length < all ? `${whole(alerts.length)} of ` : ""}${count(all, "alert")}`}</span>}
        {muted > 0 && <State kind="quiet">{muted} muted</State>}
        {rule.health === "err" && <State kind="bad">evaluation fails</State>}
        <span class="quiet aside optional">
          <Wrapped text={group.name} />
        </span>
      </summary>
      {isOpen && (
        <div class="body">
          <p>
            <PageLink page="query" parameters={{ ...queryParameters(rule.query), "g0.threshold": "1" }}>
              <Code text={rule.query} />
            </PageLink>
            {rule.duration > 0 && <span class="quiet"> for {formatDuration(rule.duration)}</span>}
            {rule.keepFiringFor > 0 && <span class="quiet"> keeps firing for {formatDuration(rule.keepFiringFor)}</span>}
            <span class="quiet">
              {" "}
              · <Wrapped text={group.file} /> · <Evaluated rule={rule} alerts={alerts} fleet={fleet} />
            </span>{" "}
            <button type="button" aria-pressed={hasHistory} onClick={() => showHistory(!hasHistory)}>
              History
            </button>
          </p>
          <Failure error={rule.lastError ? new Error(rule.lastError) : undefined} />
          <Remarks warnings={rule.warnings} />
          {hasHistory && <AlertHistory rule={rule} labels={site ? { [fleet.label]: site } : {}} />}
          {alerts.length > 0 ? <AlertTable rule={rule} alerts={alerts} {...context} /> : <Annotations annotations={rule.annotations} />}
        </div>
      )}
    </details>
  );
}

/** The site with this name, if its samples are late. */
function siteBehind(fleet: Fleet, name = ""): Site | undefined {
  const site = fleet.sites.get(name);
  return site && isBehind(site) ? site : undefined;
}

/** The time of a rule is that of its newest evaluation for any site, so it says nothing about a site that is behind. */
function Evaluated({ rule, alerts, fleet }: { rule: AlertingRule; alerts: Alert[]; fleet: Fleet }) {
  const [chosen] = useParameter("site");
  const names = chosen ? [chosen] : [...new Set(alerts.map((alert) => alert.labels[fleet.label]))];
  const behind = names.filter((name) => siteBehind(fleet, name));
  if (behind.length > 0 && behind.length === names.length) return <>lacks the current samples of {behind.length === 1 ? behind[0] : count(behind.length, "site")}</>;
  return (
    <>
      evaluated <Ago time={rule.lastEvaluation} />
      {behind.length > 0 && " for the sites that are on time"}
    </>
  );
}

function AlertTable({ rule, alerts, fleet, canSilence, refusal, sentAs }: Context & { rule: AlertingRule; alerts: Alert[] }) {
  // A label of the rule with a template has another value in each alert.
  const own = (alert: Alert) => ["alertname", ...Object.keys(rule.labels).filter((name) => rule.labels[name] === alert.labels[name])];
  return (
    <GrowingTable
      label={`Alerts of ${rule.name}`}
      rows={alerts}
      name={(alert) => selector(alert.labels)}
      below={(alert) => (
        <>
          <Annotations annotations={alert.annotations} />
          <Disclosure title="Notifications">
            <Delivery alert={alert} />
          </Disclosure>
        </>
      )}
      columns={[
        { title: "Alert", share: 55, order: (alert) => selector(alert.labels), cell: (alert) => <LabelList labels={alert.labels} without={own(alert)} /> },
        { title: "State", order: (alert) => alert.state, cell: (alert) => <AlertState alert={alert} sent={sentAs(alert.labels)} behind={siteBehind(fleet, alert.labels[fleet.label])} /> },
        { title: "Since", order: (alert) => alert.activeAt, cell: (alert) => <Ago time={alert.activeAt} /> },
        { title: "Value", isNumber: true, order: (alert) => Number(alert.value), cell: (alert) => <span title={String(Number(alert.value))}>{plain(Number(alert.value))}</span> },
        {
          title: "",
          cell: (alert) =>
            canSilence &&
            (refusal ? (
              <ChangeButton refusal={refusal}>Silence</ChangeButton>
            ) : (
              <PageLink page="silences" class="button" parameters={{ new: JSON.stringify(sentAs(alert.labels)?.labels ?? alert.labels) }}>
                Silence
              </PageLink>
            )),
        },
      ]}
    />
  );
}

function AlertState({ alert, sent, behind }: { alert: Alert; sent: SentAlert | undefined; behind: Site | undefined }) {
  const reason = reasonOf(sent?.status);
  const receivers = sent?.receivers?.map(({ name }) => name) ?? [];
  return (
    <>
      <State kind={KINDS[alert.state]}>{alert.state}</State> {reason && <State kind="quiet">{reason}</State>}{" "}
      {behind && (
        <>
          <State kind="warning">site {STATE_WORDS[behind.state]}</State> <span class="quiet">{sampleAge(behind)}</span>{" "}
        </>
      )}
      {alert.keepFiringSince && <span class="quiet">although the condition is not met</span>}{" "}
      {receivers.length > 0 && <span class="quiet">to {receivers.join(", ")}</span>}
    </>
  );
}

function Annotations({ annotations }: { annotations: Labels }) {
  const rank = (name: string) => (name === "summary" ? 0 : name === "description" ? 1 : 2);
  const entries = Object.entries(annotations).sort(([a], [b]) => rank(a) - rank(b));
  if (entries.length === 0) return null;
  return (
    <dl class="annotations">
      {entries.map(([name, text]) => (
        <div key={name}>
          <dt>{name}</dt>
          <dd>
            <LinkedText text={text} />
          </dd>
        </div>
      ))}
    </dl>
  );
}
