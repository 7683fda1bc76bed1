/** The variables that select an object, and the links that set them. */

import { VariableSort } from "@grafana/grafana-foundation-sdk/dashboard";

import { path, variable } from "../dashboard.ts";
import { group } from "../promql.ts";

export const IN_CLUSTER = 'cluster="$cluster"';
export const IN_NAMESPACE = `${IN_CLUSTER}, namespace="$namespace"`;
export const IN_NAMESPACES = `${IN_CLUSTER}, namespace=~"$namespaces"`;

/** The time of a cluster's latest scrape. */
export const LAST_SCRAPE = "cluster:up:max_timestamp";
/** A cluster that sends nothing any more is listed for a day. */
export const RECENT_CLUSTERS = `last_over_time(${LAST_SCRAPE}[1d])`;

/** Unlike `label_values`, this offers an empty value if some series have no label `cluster`. */
export function clustersOf(expr: string) {
  return variable("cluster", "Cluster", `query_result(${group(expr, "cluster")})`).regex('/^\\{(?:cluster=")?([^"}]*)/');
}

export function oneOf(label: string, title: string, series: string) {
  return variable(label, title, `label_values(${series}, ${label})`);
}

/** Offers the values of several expressions in their order. Grafana selects the first option, so they are not sorted again. */
export function firstOf(label: string, title: string, expressions: string[]) {
  const values = expressions.map((expr) => group(expr, label)).join(" or ");
  return variable(label, title, `query_result(${values})`).regex(`/${label}="([^"]+)"/`).sort(VariableSort.Disabled);
}

/** The name is plural, so that a link does not pass "All" to a variable that takes one value. */
export function anyOf(label: string, title: string, series: string) {
  return oneOf(label, title, series).name(`${label}s`).multi(true).includeAll(true).allValue(".*");
}

// The jobs are for installations without the recording rules.
export const clusterVariable = clustersOf(
  `${RECENT_CLUSTERS} or last_over_time(${LAST_SCRAPE}[$__range]) or up{job=~"kube-state-metrics|node-exporter|node"}`,
);

const usage = `namespace_memory:container_usage:sum{${IN_CLUSTER}}`;
const objects = `{__name__=~"kube_pod_info|kube_persistentvolumeclaim_status_phase|kube_resourcequota|ALERTS", ${IN_CLUSTER}}`;

/**
 * Namespaces with running containers come first.
 * The others are those that a table can link to, and those that had containers earlier in the time range.
 */
export const namespaceVariable = firstOf("namespace", "Namespace", [usage, objects, `last_over_time(${usage}[$__range])`]);
export const namespacesVariable = anyOf("namespace", "Namespace", `kube_namespace_status_phase{${IN_CLUSTER}}`);

/** A URL that keeps the time, the data source and the variables `kept`, and sets other variables to labels of a table's row. */
export function linkTo(dashboard: string, kept: string[], fromRow: Record<string, string>): string {
  const parameters = [
    "${__url_time_range}",
    ...["datasource", ...kept].map((name) => `\${${name}:queryparam}`),
    ...Object.entries(fromRow).map(([name, label]) => `var-${name}=\${__data.fields.${label}:percentencode}`),
  ];
  return `${path(`kubernetes-${dashboard}`)}?${parameters.join("&")}`;
}

export const TO_NAMESPACE = linkTo("namespace", ["cluster"], { namespace: "namespace" });
export const TO_WORKLOAD = linkTo("workload", ["cluster"], {
  namespace: "namespace",
  workload_type: "workload_type",
  workload: "workload",
});
export const TO_POD = linkTo("pod", ["cluster"], { namespace: "namespace", pod: "pod" });
export const TO_NODE = linkTo("nodes", ["cluster"], { nodes: "node" });

/** Grafana's page of an alerting rule, which has its alerts, annotations and runbook. It takes the name of the data source. */
export const TO_RULE = "/alerting/${datasource:text}/${__data.fields.alertname:percentencode}/find";
