import type { Definition } from "../dashboard.ts";
import { type Column, CORES, graph, type Lines, NEARLY_FULL, stat, table, type Unit, WARNING } from "../panels.ts";
import { ratio, sum } from "../promql.ts";
import { cluster, clusters } from "./clusters.ts";
import { clusterVariable, IN_CLUSTER, IN_NAMESPACES, namespacesVariable, TO_NAMESPACE, TO_WORKLOAD } from "./navigation.ts";
import { limitProblems, THROTTLED } from "./parts.ts";
import { Pods, type Resource, WORKLOAD } from "./pods.ts";

const pods = new Pods(IN_NAMESPACES);
const byWorkload = pods.ofWorkloads();

function workloadTable(title: string, resource: Resource, unit: Unit, atLimit: Column) {
  const used = byWorkload.used(resource, WORKLOAD);
  const requested = byWorkload.configured(resource, "requests", WORKLOAD);
  return table(title, {
    labels: WORKLOAD.split(", "),
    columns: [
      ["Unused", unit, byWorkload.unused(resource, WORKLOAD)],
      ["Requested", unit, requested],
      ["Used", unit, used],
      ["Of requests", "percentunit", ratio(used, `${requested} > 0`), { warning: 1 }],
      ["Without request", "short", byWorkload.withoutRequest(resource, WORKLOAD), WARNING],
      atLimit,
    ],
    links: { namespace: TO_NAMESPACE, workload: TO_WORKLOAD },
  });
}

function totals(resource: Resource): Lines {
  const recorded = (name: string) => sum(`namespace_${resource}:${name}:sum{${IN_NAMESPACES}}`);
  return {
    used: recorded("container_usage"),
    requests: recorded("kube_pod_container_resource_requests"),
    limits: recorded("kube_pod_container_resource_limits"),
    "allocatable in the cluster": sum(`cluster_resource:kube_node_status_allocatable:sum{${IN_CLUSTER}, resource="${resource}"}`),
  };
}

export const requests: Definition = {
  name: "kubernetes-requests",
  title: "Kubernetes / Requests and usage",
  description:
    "Workloads that request too much or too little. Tables show the end of the time range; a workload's dashboard has its peaks.",
  variables: [clusterVariable, namespacesVariable],
  parents: [clusters, cluster],
  problems: [
    stat("Unused CPU requests", CORES, pods.unused("cpu")),
    stat("Unused memory requests", "bytes", pods.unused("memory")),
    stat("No CPU request", "short", pods.withoutRequest("cpu"), WARNING).description("Running containers."),
    stat("No memory request", "short", pods.withoutRequest("memory"), WARNING).description("Running containers."),
    ...limitProblems(pods),
  ],
  panels: [
    workloadTable("CPU of workloads", "cpu", CORES, ["Throttled", "percentunit", byWorkload.throttled(WORKLOAD), THROTTLED]),
    workloadTable("Memory of workloads", "memory", "bytes", [
      "Nearest limit",
      "percentunit",
      byWorkload.nearestMemoryLimit(WORKLOAD),
      NEARLY_FULL,
    ]),
    graph("CPU", CORES, totals("cpu")),
    graph("Memory", "bytes", totals("memory")),
  ],
};
