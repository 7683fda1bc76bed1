/** Panels and columns that several dashboards have. */

import { TableCellDisplayMode } from "@grafana/grafana-foundation-sdk/common";
import { FieldColorModeId, MappingType } from "@grafana/grafana-foundation-sdk/dashboard";

import { type Column, CORES, CRITICAL, graph, type Levels, NEARLY_FULL, stat, table, WARNING } from "../panels.ts";
import { count, group, max, orZero, withDefault } from "../promql.ts";
import { IN_CLUSTER, TO_NAMESPACE, TO_POD, TO_RULE } from "./navigation.ts";
import { CONTAINER, POD, Pods } from "./pods.ts";

export const THROTTLED: Levels = { warning: 0.25 };

const firing = (scopes: string[]) => scopes.map((scope) => `ALERTS{${scope}, alertstate="firing", severity!~"none|info"}`).join(" or ");

export function alertCount(...scopes: string[]) {
  return stat("Alerts", "short", orZero(count(firing(scopes)), group(`up{${IN_CLUSTER}}`)), WARNING);
}

export function alertTable(...scopes: string[]) {
  // By the alphabet, "critical" comes before "unknown" and "warning". An empty severity would come first.
  const alerts = withDefault(firing(scopes), "severity", "unknown");
  return table("Firing alerts", {
    labels: ["alertname", "severity", "namespace"],
    columns: [["Alerts", "short", count(alerts, "alertname, severity, namespace")]],
    links: { alertname: TO_RULE, namespace: TO_NAMESPACE },
    sortBy: ["severity", "alertname"],
    whenEmpty: "No firing alerts",
  })
    .overrideByName("severity", [
      { id: "color", value: { mode: FieldColorModeId.Fixed, fixedColor: "orange" } },
      { id: "mappings", value: [{ type: MappingType.ValueToText, options: { critical: { color: "red" }, warning: { color: "orange" } } }] },
      { id: "custom.cellOptions", value: { type: TableCellDisplayMode.ColorText } },
    ])
    .span(12)
    .height(6);
}

export function failingTable(pods: Pods) {
  return table("Why containers fail", {
    labels: ["namespace", "pod", "reason"],
    columns: [["Containers", "short", pods.failing(`${POD}, reason`), CRITICAL]],
    links: { pod: TO_POD },
    sortBy: ["namespace", "pod"],
    whenEmpty: "No failing containers",
  })
    .span(12)
    .height(6);
}

export function podProblems(pods: Pods) {
  return [
    stat("Pods not ready", "short", pods.notReady(), WARNING).description("Pods that have ended do not count."),
    stat("Failing containers", "short", orZero(pods.failing(), pods.active()), CRITICAL).description(
      "They crash in a loop, or can't be pulled or created.",
    ),
    stat("Restarts, last hour", "short", pods.restarts(), WARNING),
  ];
}

export function limitProblems(pods: Pods) {
  return [
    stat("Nearest memory limit", "percentunit", pods.nearestMemoryLimit(), NEARLY_FULL).description(
      "The highest share of its limit that a container uses.",
    ),
    stat("Worst CPU throttling", "percentunit", max(pods.throttled(CONTAINER)), THROTTLED).description(
      "The highest share of periods in which a container reached its limit.",
    ),
  ];
}

export function usageColumns(pods: Pods, by: string): [Column, ...Column[]] {
  return [
    ["Restarts, 1h", "short", pods.restarts(by), WARNING],
    ["CPU", CORES, pods.used("cpu", by)],
    ["CPU requests", CORES, pods.configured("cpu", "requests", by)],
    ["Memory", "bytes", pods.used("memory", by)],
    ["Memory requests", "bytes", pods.configured("memory", "requests", by)],
  ];
}

export function healthColumns(pods: Pods, by: string): [Column, ...Column[]] {
  return [["Not ready", "short", pods.notReady(by), WARNING], ["Active pods", "short", pods.active(by)], ...usageColumns(pods, by)];
}

export function trafficGraph(pods: Pods) {
  return graph("Network", "binBps", { received: pods.traffic("receive", "bytes"), sent: pods.traffic("transmit", "bytes") }).description(
    "Without pods in the host's network.",
  );
}
