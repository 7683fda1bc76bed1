import { group, lastHour, max, orZero, rate, ratio, type Selector, selector, sum, sumRate } from "../promql.ts";

export type Resource = "cpu" | "memory";

export const OWNERS = "namespace_workload_pod:kube_pod_owner:relabel";
export const POD = "namespace, pod";
export const CONTAINER = `${POD}, container`;
export const WORKLOAD = "namespace, workload_type, workload";

export const kubeState = (scope: string) => selector('job="kube-state-metrics"', scope);

/**
 * Expressions about some pods of one cluster, summed up by the labels `by`.
 *
 * Each first takes one series for a pod or container: kube-state-metrics may run twice, and cAdvisor reports a restarted
 * container beside its predecessor for a while.
 */
export class Pods {
  readonly state: Selector;
  private readonly select: Selector;
  private readonly cadvisor: Selector;
  private readonly scope: string;
  private readonly join: string;

  constructor(scope: string, join = "") {
    this.scope = scope;
    this.join = join;
    this.state = kubeState(scope);
    this.select = selector(scope);
    this.cadvisor = selector('job="kubelet", metrics_path="/metrics/cadvisor"', scope);
  }

  /** The pods of the workloads that match, with the labels of their workload. */
  ofWorkloads(matchers?: string): Pods {
    // A reused name of a pod can have two owners for a moment.
    const owners = `topk by (${POD}) (1, ${group(this.select(OWNERS, matchers), `${WORKLOAD}, pod`)})`;
    return new Pods(this.scope, ` * on (${POD}) group_left (workload_type, workload) ${owners}`);
  }

  total(expr: string, by?: string): string {
    return sum(`(${expr})${this.join}`, by);
  }

  /** Pods that have not ended. */
  active(by?: string): string {
    return this.total(this.isActive(), by);
  }

  notReady(by?: string): string {
    const ready = `${this.state("kube_pod_status_ready", 'condition="true"')} == 1`;
    return this.total(orZero(`${this.isActive()} unless on (${POD}) ${ready}`, this.isActive()), by);
  }

  /** Containers, including init containers, that wait because of an error. */
  failing(by?: string): string {
    const waiting = (kind: string) => this.state(`kube_pod_${kind}_status_waiting_reason`, 'reason!~"ContainerCreating|PodInitializing"');
    return this.total(max(`${waiting("container")} or ${waiting("init_container")}`, `${CONTAINER}, reason`), by);
  }

  restarts(by?: string): string {
    return this.total(`round(${max(lastHour(this.state("kube_pod_container_status_restarts_total")), CONTAINER)})`, by);
  }

  used(resource: Resource, by?: string): string {
    return this.total(this.usage(resource), by);
  }

  configured(resource: Resource, kind: "requests" | "limits", by?: string): string {
    return this.total(this.setting(resource, kind), by);
  }

  /** The highest share of its memory limit that a container uses. */
  nearestMemoryLimit(by?: string): string {
    return max(`${this.usage("memory")} / ${this.setting("memory", "limits")}${this.join}`, by);
  }

  /** What containers request and do not use. Those that use more do not make up for it. */
  unused(resource: Resource, by?: string): string {
    return this.total(`clamp_min(${this.setting(resource, "requests")} - ${this.usage(resource)}, 0)`, by);
  }

  /** Running containers that request nothing. */
  withoutRequest(resource: Resource, by?: string): string {
    const running = group(this.usage(resource), CONTAINER);
    return this.total(orZero(`${running} unless ${this.setting(resource, "requests")}`, running), by);
  }

  /** The share of scheduling periods in which containers reached their CPU limit. */
  throttled(by?: string): string {
    return ratio(
      this.containerRate("container_cpu_cfs_throttled_periods_total", by),
      `${this.containerRate("container_cpu_cfs_periods_total", by)} > 0`,
    );
  }

  containerRate(metric: string, by?: string): string {
    return this.total(sumRate(this.cadvisor(metric, 'container!=""'), CONTAINER), by);
  }

  /** Leaves out pods in the host's network, each of which reports the traffic of its whole node. */
  traffic(direction: "receive" | "transmit", what: "bytes" | "errors" | "packets_dropped", by?: string): string {
    const rates = max(rate(this.cadvisor(`container_network_${direction}_${what}_total`, 'pod!=""')), `${POD}, interface`);
    return this.total(`${rates} unless on (${POD}) ${this.state("kube_pod_info", 'host_network="true"')}`, by);
  }

  private isActive(): string {
    return max(this.state("kube_pod_status_phase", 'phase=~"Pending|Running|Unknown"'), POD);
  }

  private usage(resource: Resource): string {
    const name = resource === "cpu" ? "container_cpu_usage_seconds_total:sum_rate5m" : "container_memory_working_set_bytes";
    return max(this.select(`node_namespace_pod_container:${name}`, 'container!~"|POD"'), CONTAINER);
  }

  private setting(resource: Resource, kind: string): string {
    return max(this.select(`cluster:namespace:pod_${resource}:active:kube_pod_container_resource_${kind}`), CONTAINER);
  }
}
