import { TableSortByFieldStateBuilder, VisibilityMode } from "@grafana/grafana-foundation-sdk/common";

import type { Definition } from "../dashboard.ts";
import { CORES, CRITICAL, graph, NEARLY_FULL, stat, table, topGraph, WARNING, WHOLE_RANGE } from "../panels.ts";
import { max, orZero, ratio, selector, sum, union, zeros } from "../promql.ts";
import { clusterVariable, IN_CLUSTER, linkTo, RECENT_CLUSTERS, TO_NAMESPACE, TO_NODE } from "./navigation.ts";
import { alertCount, alertTable, failingTable, healthColumns, podProblems } from "./parts.ts";
import { CONTAINER, Pods, type Resource } from "./pods.ts";

// Recorded series only, so that the cost does not grow with the pods and nodes of all clusters.
const perCluster = (series: string) => sum(series, "cluster");
const silence = `time() - ${max(RECENT_CLUSTERS, "cluster")}`;
const alerts = (severity: string) =>
  orZero(perCluster(`cluster_severity:alerts_firing:count{severity="${severity}"}`), perCluster(RECENT_CLUSTERS));
const nodesNotReady = perCluster("cluster:kube_node_not_ready:count");
const podsNotReady = perCluster("cluster:kube_pod_not_ready:count");
const targetsDown = perCluster("cluster:targets_down:count");
const ofAllocatable = (series: string, resource: Resource) =>
  ratio(perCluster(series), perCluster(`cluster_resource:kube_node_status_allocatable:sum{resource="${resource}"}`));
const usageOf = (resource: Resource) => `namespace_${resource}:container_usage:sum`;
const usedShare = (resource: Resource) => ofAllocatable(usageOf(resource), resource);
const requestedShare = (resource: Resource) => ofAllocatable(`namespace_${resource}:kube_pod_container_resource_requests:sum`, resource);

/** The least height of an axis of counts. For lines that are all 0, Grafana would draw one up to 100. */
const FEW = 5;
const SILENT_SECONDS = 300;
/** Well above the delay of a healthy cluster, which is the period of leases and the scrape timeout. */
const LATE_SECONDS = 120;
const LATE = { warning: LATE_SECONDS };
const TO_CLUSTER = linkTo("cluster", [], { cluster: "cluster" });

// By default, the label is the ring's name. A ring with another name must not get a row of its own.
const ofRings = (expr: string) =>
  `${max(`label_replace(${expr}, "cluster", "$1", "ring", "(.+)")`, "cluster")} and ${perCluster(RECENT_CLUSTERS)}`;
const delays = max("ringwood_ring_lateness_seconds", "ring");

/** A silent cluster has no alerts of its own, but Ringwood has one about its ring. */
function alertsWithRing(severity: string): string {
  const aboutRing = ofRings(`cluster_ring:alerts_firing:count{cluster="", severity="${severity}"}`);
  return perCluster(union("about", { cluster: alerts(severity), ring: aboutRing }));
}

const clusterTable = table("Clusters", {
  labels: ["cluster"],
  columns: [
    ["Critical", "short", alertsWithRing("critical"), CRITICAL],
    ["Warnings", "short", alertsWithRing("warning"), WARNING],
    ["Last scrape", "s", silence, { critical: SILENT_SECONDS }],
    ["Delay", "s", ofRings(delays), LATE],
    ["Nodes down", "short", nodesNotReady, CRITICAL],
    ["Pods not ready", "short", podsNotReady, WARNING],
    ["Targets down", "short", targetsDown, WARNING],
    ["CPU", "percentunit", usedShare("cpu"), NEARLY_FULL],
    ["CPU requests", "percentunit", requestedShare("cpu"), NEARLY_FULL],
    ["Memory", "percentunit", usedShare("memory"), NEARLY_FULL],
    ["Memory requests", "percentunit", requestedShare("memory"), NEARLY_FULL],
  ],
  // A cluster without the label has no name to click on.
  links: { cluster: TO_CLUSTER, Critical: TO_CLUSTER },
})
  .sortBy(["Critical", "Delay"].map((title) => new TableSortByFieldStateBuilder().displayName(title).desc(true)))
  .height(12);

// In minutes, because an axis of seconds gets ticks such as "3.33 mins". Its least height keeps healthy delays flat.
const delayGraph = topGraph("Most delayed clusters", "m", "{{ring}}", `${delays} / 60`, WHOLE_RANGE)
  .span(24)
  .height(7)
  .showPoints(VisibilityMode.Never)
  .axisSoftMax(LATE_SECONDS / 60)
  .noValue("No named ring reports to this tenant")
  .description("The ten with the highest peaks. The delay is the age of the time up to which a cluster has delivered all scrapes.");

export const clusters: Definition = {
  name: "kubernetes-clusters",
  title: "Kubernetes / All clusters",
  description: "Which clusters need attention. Usage and requests are shares of what the nodes can allocate.",
  variables: [],
  problems: [
    stat("Silent clusters", "short", sum(`${silence} >= bool ${SILENT_SECONDS}`), CRITICAL).description(
      "They sent samples in the last day, but not in the last five minutes.",
    ),
    stat("Critical alerts", "short", sum(alerts("critical")), CRITICAL),
    stat("Warnings", "short", sum(alerts("warning")), WARNING),
    stat("Nodes not ready", "short", sum(nodesNotReady), CRITICAL),
    stat("Pods not ready", "short", sum(podsNotReady), WARNING),
    stat("Targets down", "short", sum(targetsDown), WARNING),
    stat("Late clusters", "short", sum(`${delays} >= bool ${LATE_SECONDS}`), WARNING).description(
      "Some of their samples are two minutes overdue or more, and their rules wait for these.",
    ),
    stat("Longest delay", "s", max(delays), LATE),
  ],
  first: [clusterTable, delayGraph],
  panels: [
    clusterTable,
    topGraph("Most pods not ready", "short", "{{cluster}}", podsNotReady, WHOLE_RANGE).axisSoftMax(FEW),
    topGraph("Most targets down", "short", "{{cluster}}", targetsDown, WHOLE_RANGE).axisSoftMax(FEW),
    topGraph("Highest CPU usage", "percentunit", "{{cluster}}", usedShare("cpu")),
    topGraph("Highest memory usage", "percentunit", "{{cluster}}", usedShare("memory")),
    delayGraph,
  ],
};

/** Ringwood's alerts about the scrapers of a site name its ring, and no cluster. */
const OF_ITS_RING = 'alertname=~"Ringwood.+", cluster="", ring!="", ring="$cluster"';
const pods = new Pods(IN_CLUSTER);
const select = selector(IN_CLUSTER);
const condition = (pattern: string) => max(pods.state("kube_node_status_condition", `condition=~"${pattern}", status="true"`), "node");

function requestedOfNode(resource: Resource): string {
  const requested = max(select(`cluster:namespace:pod_${resource}:active:kube_pod_container_resource_requests`), `${CONTAINER}, node`);
  return ratio(sum(requested, "node"), max(pods.state("kube_node_status_allocatable", `resource="${resource}"`), "node"));
}

const namespaceTable = table("Namespaces", {
  labels: ["namespace"],
  columns: healthColumns(pods, "namespace"),
  links: { namespace: TO_NAMESPACE },
});

export const cluster: Definition = {
  name: "kubernetes-cluster",
  title: "Kubernetes / Cluster",
  description: "The alerts, namespaces and nodes of one cluster.",
  variables: [clusterVariable],
  parents: [clusters],
  problems: [
    alertCount(IN_CLUSTER, OF_ITS_RING),
    stat("Nodes not ready", "short", zeros(condition("Ready")), CRITICAL),
    ...podProblems(pods),
    stat("Targets down", "short", zeros(select("up")), WARNING),
  ],
  first: namespaceTable,
  panels: [
    alertTable(IN_CLUSTER, OF_ITS_RING),
    failingTable(pods),
    namespaceTable,
    table("Nodes", {
      labels: ["node"],
      columns: [
        ["Not ready", "short", `1 - ${condition("Ready")}`, CRITICAL],
        ["Under pressure", "short", condition(".+Pressure"), WARNING],
        ["Cordoned", "short", max(pods.state("kube_node_spec_unschedulable"), "node"), WARNING],
        ["CPU requests", "percentunit", requestedOfNode("cpu"), NEARLY_FULL],
        ["Memory requests", "percentunit", requestedOfNode("memory"), NEARLY_FULL],
      ],
      links: { node: TO_NODE },
    }),
    topGraph("CPU of the largest namespaces", CORES, "{{namespace}}", sum(select(usageOf("cpu")), "namespace")),
    topGraph("Memory of the largest namespaces", "bytes", "{{namespace}}", sum(select(usageOf("memory")), "namespace")),
    graph("Not ready", "short", {
      pods: sum(select("cluster:kube_pod_not_ready:count")),
      nodes: sum(select("cluster:kube_node_not_ready:count")),
    }),
    graph("Targets down by job", "short", { "{{job}}": zeros(select("up"), "job") }),
  ],
};
