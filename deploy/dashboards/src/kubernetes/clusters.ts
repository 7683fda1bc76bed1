import type { Definition } from "../dashboard.ts";
import { CORES, CRITICAL, graph, NEARLY_FULL, stat, table, topGraph, WARNING, WHOLE_RANGE } from "../panels.ts";
import { max, orZero, ratio, selector, sum, zeros } from "../promql.ts";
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

const SILENT_SECONDS = 300;
const TO_CLUSTER = linkTo("cluster", [], { cluster: "cluster" });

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
  ],
  panels: [
    table("Clusters", {
      labels: ["cluster"],
      columns: [
        ["Critical", "short", alerts("critical"), CRITICAL],
        ["Warnings", "short", alerts("warning"), WARNING],
        ["Last scrape", "s", silence, { critical: SILENT_SECONDS }],
        ["Nodes not ready", "short", nodesNotReady, CRITICAL],
        ["Pods not ready", "short", podsNotReady, WARNING],
        ["Targets down", "short", targetsDown, WARNING],
        ["CPU", "percentunit", usedShare("cpu"), NEARLY_FULL],
        ["CPU requests", "percentunit", requestedShare("cpu"), NEARLY_FULL],
        ["Memory", "percentunit", usedShare("memory"), NEARLY_FULL],
        ["Memory requests", "percentunit", requestedShare("memory"), NEARLY_FULL],
      ],
      // A cluster without the label has no name to click on.
      links: { cluster: TO_CLUSTER, Critical: TO_CLUSTER },
    }).height(12),
    topGraph("Most pods not ready", "short", "{{cluster}}", podsNotReady, WHOLE_RANGE),
    topGraph("Most targets down", "short", "{{cluster}}", targetsDown, WHOLE_RANGE),
    topGraph("Highest CPU usage", "percentunit", "{{cluster}}", usedShare("cpu")),
    topGraph("Highest memory usage", "percentunit", "{{cluster}}", usedShare("memory")),
    topGraph("Most delayed sites", "s", "{{ring}}", max("ringwood_ring_lateness_seconds", "ring"), WHOLE_RANGE)
      .noValue("No edge sites")
      .description("How far the samples of an edge site are behind. Its rules wait for as long."),
  ],
};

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
    alertCount(IN_CLUSTER),
    stat("Nodes not ready", "short", zeros(condition("Ready")), CRITICAL),
    ...podProblems(pods),
    stat("Targets down", "short", zeros(select("up")), WARNING),
  ],
  first: namespaceTable,
  panels: [
    alertTable(IN_CLUSTER),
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
    topGraph("CPU of the largest namespaces", CORES, "{{namespace}}", select(usageOf("cpu"))),
    topGraph("Memory of the largest namespaces", "bytes", "{{namespace}}", select(usageOf("memory"))),
    graph("Not ready", "short", { pods: select("cluster:kube_pod_not_ready:count"), nodes: select("cluster:kube_node_not_ready:count") }),
    graph("Targets down by job", "short", { "{{job}}": zeros(select("up"), "job") }),
  ],
};
