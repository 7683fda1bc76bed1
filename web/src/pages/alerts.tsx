/** Alerting rules with their alerts, those that fire first, and what Alertmanager does with them. */

import { useMemo, useState } from "preact/hooks";

import type { Alert, AlertingRule, Labels, RuleGroup } from "../api/types.ts";
import { Delivery } from "../alerts/delivery.tsx";
import { AlertFrequency } from "../alerts/frequency.tsx";
import { AlertHistory } from "../alerts/history.tsx";
import { type ManagedAlert, type Muting, mutingOf } from "../alerts/muting.ts";
import { Ago, Failure, Filter, LabelList, LinkedText, matcher, PageLink, queryParameters, Remarks, State } from "../parts/basics.tsx";
import { Disclosure } from "../parts/disclosure.tsx";
import { GrowingTable, useGrowing } from "../parts/growing.tsx";
import { useAnswer } from "../state/answer.ts";
import { useParameter } from "../state/location.ts";
import { formatDuration } from "../text/duration.ts";
import { count, short } from "../text/number.ts";
import { selector } from "../text/series.ts";

const STATES = ["firing", "pending", "inactive", "unknown"] as const;
const KINDS = { firing: "bad", pending: "warning", inactive: "good", unknown: "quiet" } as const;

interface Row {
  rule: AlertingRule;
  group: RuleGroup;
}

export default function AlertsPage() {
  const { answer, error, again } = useAnswer<{ groups: RuleGroup[] }>("rules", { type: "alert", lint: true }, 15);
  const managed = useAnswer<ManagedAlert[]>("alertmanagers/alerts", {}, 30);
  const [filter, setFilter] = useParameter("search");
  const [state, setState] = useParameter("state");
  const [week, setWeek] = useParameter("week");
  const rows = useMemo(() => {
    const all = (answer?.data.groups ?? []).flatMap((group) => group.rules.map((rule): Row => ({ rule: rule as AlertingRule, group })));
    return all.sort((a, b) => STATES.indexOf(a.rule.state) - STATES.indexOf(b.rule.state));
  }, [answer]);
  const matches = matcher(filter);
  const wanted = state ? state.split(",") : [];
  const found = rows.filter(
    ({ rule, group }) =>
      (wanted.length === 0 || wanted.includes(rule.state)) &&
      matches([rule.name, rule.query, group.name, group.file, ...(rule.alerts ?? [rule]).map((each) => Object.values(each.labels).join(" "))].join(" ")),
  );
  const { shown, end } = useGrowing(found, filter + state);
  const toggle = (name: string) => setState((wanted.includes(name) ? wanted.filter((each) => each !== name) : [...wanted, name]).join(","));
  return (
    <>
      <div class="controls">
        <h1>Alerts</h1>
        <Filter value={filter} change={setFilter} placeholder="Name, label, group, expression" />
        <span class="choice" role="group" aria-label="State">
          {STATES.filter((name) => name !== "unknown" || rows.some((row) => row.rule.state === name)).map((name) => (
            <button key={name} type="button" aria-pressed={wanted.includes(name)} onClick={() => toggle(name)}>
              {rows.filter((row) => row.rule.state === name).length} {name}
            </button>
          ))}
        </span>
        <span class="choice">
          <button type="button" aria-pressed={week !== ""} onClick={() => setWeek(week ? "" : "1")}>
            Last week
          </button>
        </span>
        <PageLink page="silences">Silences</PageLink>
      </div>
      <Failure error={error} again={again} />
      <Remarks warnings={answer?.warnings} infos={answer?.infos} />
      {week && <AlertFrequency />}
      {shown.map((row) => (
        <RuleView key={`${row.group.file};${row.group.name};${row.rule.name};${selector(row.rule.labels)};${row.rule.query}`} {...row} managed={managed.answer?.data ?? []} />
      ))}
      {end}
      {answer && rows.length === 0 && <p class="quiet">There are no alerting rules. The configuration names them in rule_files.</p>}
      {rows.length > 0 && found.length === 0 && <p class="quiet">No alert matches.</p>}
    </>
  );
}

function RuleView({ rule, group, managed }: Row & { managed: ManagedAlert[] }) {
  const [isOpen, open] = useState(rule.state === "firing");
  const [hasHistory, showHistory] = useState(false);
  const alerts = rule.alerts ?? [];
  const mutings = useMemo(() => new Map(alerts.map((alert) => [alert, mutingOf(alert.labels, managed)])), [alerts, managed]);
  const muted = [...mutings.values()].filter((muting) => muting?.isMuted).length;
  return (
    <details class="rule" open={isOpen} onToggle={(event) => open(event.currentTarget.open)}>
      <summary>
        <State kind={KINDS[rule.state]}>{rule.state}</State> <b>{rule.name}</b> <LabelList labels={rule.labels} />{" "}
        {alerts.length > 0 && <span class="quiet">{count(alerts.length, "alert")}</span>} {muted > 0 && <State kind="quiet">{muted} muted</State>}
        <span class="quiet right">{group.name}</span>
      </summary>
      {isOpen && (
        <div class="body">
          <p>
            <PageLink page="query" parameters={{ ...queryParameters(rule.query), "g0.threshold": "1" }}>
              <code>{rule.query}</code>
            </PageLink>
            {rule.duration > 0 && <span class="quiet"> for {formatDuration(rule.duration)}</span>}
            {rule.keepFiringFor > 0 && <span class="quiet"> keeps firing for {formatDuration(rule.keepFiringFor)}</span>}
            <span class="quiet">
              {" "}
              · {group.file} · evaluated <Ago time={rule.lastEvaluation} />
            </span>{" "}
            <button type="button" aria-pressed={hasHistory} onClick={() => showHistory(!hasHistory)}>
              History
            </button>
          </p>
          <Failure error={rule.lastError ? new Error(rule.lastError) : undefined} />
          <Remarks warnings={rule.warnings} />
          {hasHistory && <AlertHistory rule={rule} />}
          {alerts.length > 0 ? <AlertTable rule={rule} alerts={alerts} mutings={mutings} /> : <Annotations annotations={rule.annotations} />}
        </div>
      )}
    </details>
  );
}

function AlertTable({ rule, alerts, mutings }: { rule: AlertingRule; alerts: Alert[]; mutings: Map<Alert, Muting | null> }) {
  const own = ["alertname", ...Object.keys(rule.labels)];
  return (
    <GrowingTable
      label={`Alerts of ${rule.name}`}
      rows={alerts}
      name={(alert) => selector(alert.labels)}
      columns={[
        {
          title: "Alert",
          order: (alert) => selector(alert.labels),
          cell: (alert) => (
            <>
              <LabelList labels={alert.labels} without={own} />
              <Annotations annotations={alert.annotations} />
              <Disclosure title="Notifications">
                <Delivery alert={alert} />
              </Disclosure>
            </>
          ),
        },
        { title: "State", order: (alert) => alert.state, cell: (alert) => <AlertState alert={alert} muting={mutings.get(alert) ?? null} /> },
        { title: "Since", order: (alert) => alert.activeAt, cell: (alert) => <Ago time={alert.activeAt} /> },
        { title: "Value", isNumber: true, order: (alert) => Number(alert.value), cell: (alert) => <span title={String(Number(alert.value))}>{short(Number(alert.value))}</span> },
        {
          title: "",
          cell: (alert) => (
            <PageLink page="silences" parameters={{ new: JSON.stringify(alert.labels) }}>
              Silence
            </PageLink>
          ),
        },
      ]}
    />
  );
}

function AlertState({ alert, muting }: { alert: Alert; muting: Muting | null }) {
  return (
    <>
      <State kind={KINDS[alert.state]}>{alert.state}</State>
      {alert.keepFiringSince && <div class="quiet">condition no longer met</div>}
      {muting?.isMuted && (
        <div>
          <State kind="quiet">{muting.reason}</State>
        </div>
      )}
      {muting && muting.receivers.length > 0 && <div class="quiet">to {muting.receivers.join(", ")}</div>}
    </>
  );
}

function Annotations({ annotations }: { annotations: Labels }) {
  const entries = Object.entries(annotations);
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
