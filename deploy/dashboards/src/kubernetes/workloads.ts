/** From a namespace down to a pod. */

import type { Definition } from "../dashboard.ts";
import { CORES, graph, type Lines, NEARLY_FULL, stat, table, topGraph, WARNING } from "../panels.ts";
import { group, max, ratio } from "../promql.ts";
import { cluster, clusters } from "./clusters.ts";
import { clusterVariable, firstOf, IN_NAMESPACE, namespaceVariable, oneOf, TO_NODE, TO_POD, TO_WORKLOAD } from "./navigation.ts";
import { alertCount, alertTable, failingTable, healthColumns, limitProblems, podProblems, trafficGraph, usageColumns } from "./parts.ts";
import { OWNERS, POD, Pods, type Resource, WORKLOAD } from "./pods.ts";

const IN_POD = `${IN_NAMESPACE}, pod="$pod"`;

const ofNamespace = new Pods(IN_NAMESPACE);
const byWorkload = ofNamespace.ofWorkloads();
const ofWorkload = ofNamespace.ofWorkloads('workload_type="$workload_type", workload="$workload"');
const ofPod = new Pods(IN_POD);

function podTable(pods: Pods) {
  return table("Pods", {
    labels: ["namespace", "pod"],
    columns: [
      ["Not ready", "short", pods.notReady(POD), WARNING],
      ...usageColumns(pods, POD),
      ["Of memory limit", "percentunit", pods.nearestMemoryLimit(POD), NEARLY_FULL],
    ],
    links: { pod: TO_POD },
  });
}

const quota = (type: string) => max(ofNamespace.state("kube_resourcequota", `type="${type}"`), "resourcequota, resource");
const quotaShare = ratio(quota("used"), `${quota("hard")} > 0`);

const workloadTable = table("Workloads", {
  labels: WORKLOAD.split(", "),
  columns: healthColumns(byWorkload, WORKLOAD),
  links: { workload: TO_WORKLOAD },
});

export const namespace: Definition = {
  name: "kubernetes-namespace",
  title: "Kubernetes / Namespace",
  description: "The alerts, workloads, pods and quotas of one namespace.",
  variables: [clusterVariable, namespaceVariable],
  parents: [clusters, cluster],
  problems: [alertCount(IN_NAMESPACE), ...podProblems(ofNamespace), ...limitProblems(ofNamespace)],
  first: workloadTable,
  panels: [
    alertTable(IN_NAMESPACE),
    failingTable(ofNamespace),
    workloadTable,
    topGraph("CPU of the largest workloads", CORES, "{{workload_type}}/{{workload}}", byWorkload.used("cpu", WORKLOAD)),
    topGraph("Memory of the largest workloads", "bytes", "{{workload_type}}/{{workload}}", byWorkload.used("memory", WORKLOAD)),
    graph("Used share of quotas", "percentunit", { "{{resourcequota}} {{resource}}": quotaShare }).noValue("No quotas"),
    trafficGraph(ofNamespace),
    podTable(ofNamespace),
  ],
};

/** Reads the metric for the selected kind of workload. */
function replicas(metrics: Record<string, string>): string {
  const withKind = (expr: string, kind: string) => `label_replace(${expr}, "kind", "${kind}", "", "")`;
  const series = Object.entries(metrics).map(([kind, metric]) =>
    withKind(ofNamespace.state(`kube_${kind}_${metric}`, `${kind}="$workload"`), kind),
  );
  return max(`(${series.join(" or ")}) and on (kind) ${withKind("vector(1)", "$workload_type")}`);
}

const desired = replicas({ deployment: "spec_replicas", statefulset: "replicas", daemonset: "status_desired_number_scheduled" });
const available = replicas({
  deployment: "status_replicas_available",
  statefulset: "status_replicas_available",
  daemonset: "status_number_available",
});
const updated = replicas({
  deployment: "status_replicas_updated",
  statefulset: "status_replicas_updated",
  daemonset: "status_updated_number_scheduled",
});

function podLines(resource: Resource): Lines {
  return {
    "{{pod}}": ofWorkload.used(resource, "pod"),
    "request of a pod": max(ofWorkload.configured(resource, "requests", "pod")),
    "limit of a pod": max(ofWorkload.configured(resource, "limits", "pod")),
  };
}

const podsOfWorkload = podTable(ofWorkload);

export const workload: Definition = {
  name: "kubernetes-workload",
  title: "Kubernetes / Workload",
  description: "The pods of one Deployment, StatefulSet, DaemonSet or Job.",
  variables: [
    clusterVariable,
    namespaceVariable,
    oneOf("workload_type", "Kind", `${OWNERS}{${IN_NAMESPACE}}`),
    oneOf("workload", "Workload", `${OWNERS}{${IN_NAMESPACE}, workload_type="$workload_type"}`),
  ],
  parents: [clusters, cluster, namespace],
  problems: [
    stat("Missing replicas", "short", `clamp_min(${desired} - ${available}, 0)`, WARNING),
    ...podProblems(ofWorkload),
    ...limitProblems(ofWorkload),
  ],
  first: podsOfWorkload,
  panels: [
    graph("Replicas", "short", { desired, available, updated }).height(6),
    failingTable(ofWorkload),
    podsOfWorkload,
    graph("CPU", CORES, podLines("cpu")),
    graph("Memory", "bytes", podLines("memory")),
    graph("CPU throttling", "percentunit", { "{{pod}}": ofWorkload.throttled("pod") }),
    trafficGraph(ofWorkload),
  ],
};

function containerLines(resource: Resource): Lines {
  return {
    "{{container}}": ofPod.used(resource, "container"),
    "{{container}} request": ofPod.configured(resource, "requests", "container"),
    "{{container}} limit": ofPod.configured(resource, "limits", "container"),
  };
}

const terminated = (what: string, by: string) => max(ofPod.state(`kube_pod_container_status_last_terminated_${what}`), by);
const phase = group(`${ofPod.state("kube_pod_status_phase")} == 1`, "phase");
const placement = `topk(1, ${group(ofPod.state("kube_pod_info"), "node")})`;
const containerTable = table("Containers", { labels: ["container"], columns: usageColumns(ofPod, "container") }).height(6);

/** Running pods come first, so that the dashboard does not open on a finished Job. */
const podVariable = firstOf("pod", "Pod", [
  `${ofNamespace.state("kube_pod_status_phase", 'phase="Running"')} == 1`,
  `last_over_time(${ofNamespace.state("kube_pod_info")}[$__range])`,
]);

export const pod: Definition = {
  name: "kubernetes-pod",
  title: "Kubernetes / Pod",
  description: "The containers of one pod.",
  variables: [clusterVariable, namespaceVariable, podVariable],
  parents: [clusters, cluster, namespace],
  problems: [alertCount(IN_POD), ...podProblems(ofPod), ...limitProblems(ofPod)],
  first: containerTable,
  panels: [
    alertTable(IN_POD),
    failingTable(ofPod),
    table("Phase and node", {
      labels: ["phase", "node"],
      columns: [
        ["Age", "s", `${phase} * on () group_left (node) ${placement} * (time() - scalar(${max(ofPod.state("kube_pod_created"))}))`],
      ],
      links: { node: TO_NODE },
    })
      .span(12)
      .height(5),
    table("Last terminations", {
      labels: ["container", "reason"],
      columns: [
        [
          "Exit code",
          "short",
          `${terminated("reason", "container, reason")} * on (container) group_left () ${terminated("exitcode", "container")}`,
          WARNING,
        ],
      ],
      whenEmpty: "No terminations",
    })
      .span(12)
      .height(5),
    containerTable,
    graph("CPU", CORES, containerLines("cpu")),
    graph("Memory", "bytes", containerLines("memory")),
    graph("CPU throttling", "percentunit", { "{{container}}": ofPod.throttled("container") }),
    graph("Restarts", "short", { "{{container}}": max(ofPod.state("kube_pod_container_status_restarts_total"), "container") }),
    trafficGraph(ofPod),
    graph("Disk", "binBps", {
      read: ofPod.containerRate("container_fs_reads_bytes_total"),
      written: ofPod.containerRate("container_fs_writes_bytes_total"),
    }),
  ],
};
