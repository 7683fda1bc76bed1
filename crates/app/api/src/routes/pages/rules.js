"use strict";

// Alerts and rules. page.js has the common functions.

let groups = [];

async function loadRules() {
  if (document.hidden) return;
  try {
    groups = (await ask("rules")).data.groups;
    showAlerts();
    showRules();
  } catch (error) {
    byId("alert-list").replaceChildren(element("p", { className: "down" }, error.message));
  }
}

function tableOf(heads, rows, empty) {
  if (!rows.length) return element("p", { className: "empty" }, empty);
  const head = element("tr", {}, ...heads.map((text) => element("th", { scope: "col" }, text)));
  const cells = (row) => element("tr", {}, ...row.map((cell) => element("td", {}, cell)));
  return element("table", {}, element("thead", {}, head), element("tbody", {}, ...rows.slice(0, MAX_ROWS).map(cells)));
}

function agoText(time) {
  const age = Date.now() - Date.parse(time);
  return `${duration(Math.max(0, Math.round(age / 1000)))} ago`;
}

function queryLink(query, text) {
  return element("a", { href: `?${new URLSearchParams({ "g0.expr": query, "g0.tab": 1 })}` }, text);
}

function showAlerts() {
  const rules = groups.flatMap((group) => group.rules);
  const alerts = rules.flatMap((rule) => (rule.alerts ?? []).map((alert) => ({ ...alert, rule })));
  const firing = alerts.filter((alert) => alert.state === "firing");
  const pending = alerts.filter((alert) => alert.state !== "firing");
  byId("alert-counts").textContent = `${firing.length} firing, ${pending.length} pending`;
  const newestFirst = (a, b) => Date.parse(b.activeAt) - Date.parse(a.activeAt);
  const rows = [...firing.sort(newestFirst), ...pending.sort(newestFirst)].map(alertRow);
  byId("alert-list").replaceChildren(tableOf(["State", "Alert", "Labels", "Active", "Value", "Annotations"], rows, "No alerts."));
}

function alertRow({ rule, state, labels, activeAt, value, annotations }) {
  const { alertname: _, ...others } = labels;
  const notes = Object.entries(annotations).map(([name, text]) => element("div", { title: name }, text));
  return [element("span", { className: state }, state), queryLink(rule.query, rule.name),
    element("span", {}, ...seriesName(others)), agoText(activeAt), Number.isFinite(+value) ? valueText(+value) : value, element("div", {}, ...notes)];
}

function showRules() {
  const words = byId("rule-filter").value.toLowerCase().split(/\s+/).filter(Boolean);
  const all = groups.flatMap((group) => group.rules.map((rule) => ({ group, rule })));
  const wanted = all.filter(({ group, rule }) => {
    const text = [group.file, group.name, rule.name, rule.query, rule.lastError ?? ""].join(" ").toLowerCase();
    return words.every((word) => text.includes(word)) && (!byId("only-failed").checked || rule.health === "err");
  });
  const failed = all.filter(({ rule }) => rule.health === "err").length;
  byId("rule-counts").textContent = `${all.length} in ${groups.length} groups, ${failed} failed`;
  byId("rule-list").replaceChildren(
    tableOf(["Group", "Rule", "Expression", "State", "Last evaluation", "Error"], wanted.map(ruleRow), "No rules."));
}

function ruleRow({ group, rule }) {
  const evaluated = rule.health === "unknown" ? "never"
    : `${agoText(rule.lastEvaluation)}, took ${Math.round(rule.evaluationTime * 1000)} ms`;
  return [element("span", { title: group.file }, group.name), rule.name, queryLink(rule.query, rule.query),
    element("span", { className: rule.health }, rule.health), evaluated, element("span", { className: "down" }, rule.lastError ?? "")];
}

byId("rule-filter").oninput = showRules;
byId("only-failed").onchange = showRules;
document.addEventListener("visibilitychange", loadRules);
setInterval(loadRules, REFRESH_MS);
loadRules();
