import type { Definition } from "../dashboard.ts";
import { CRITICAL, graph, stat, WARNING } from "../panels.ts";
import { events, max, quantile, selector, sumRate, zeros } from "../promql.ts";
import { cluster, clusters } from "./clusters.ts";
import { clustersOf, IN_CLUSTER } from "./navigation.ts";

// The job of kube-prometheus-stack begins with the name of its release.
const JOB = 'job=~"(.+-)?alertmanager"';
const select = selector(JOB, IN_CLUSTER);
const metric = (name: string) => select(`alertmanager_${name}`);

/** Alertmanager has series for all integrations, also for those that no receiver uses. */
const inUse = (expr: string) => `${expr} and on (integration) ${metric("notifications_total")} > 0`;

export const alertmanager: Definition = {
  name: "kubernetes-alertmanager",
  title: "Kubernetes / Alertmanager",
  description: "Whether alerts arrive and notifications are delivered.",
  variables: [clustersOf(`last_over_time(up{${JOB}}[$__range])`)],
  parents: [clusters, cluster],
  problems: [
    stat("Replicas down", "short", zeros(select("up")), CRITICAL),
    stat("Failed configuration reloads", "short", zeros(metric("config_last_reload_successful")), CRITICAL),
    stat("Failed notifications, last hour", "short", events(metric("notifications_failed_total")), CRITICAL),
    stat("Invalid alerts, last hour", "short", events(metric("alerts_invalid_total")), WARNING),
  ],
  panels: [
    graph("Notifications", "cps", {
      "{{integration}}": inUse(sumRate(metric("notifications_total"), "integration")),
      "{{integration}} failed": inUse(sumRate(metric("notifications_failed_total"), "integration")),
    }),
    graph("Notification latency (p99)", "s", {
      "{{integration}}": inUse(quantile(0.99, metric("notification_latency_seconds_bucket"), "integration")),
    }),
    graph("Alerts", "short", { "{{state}}": max(metric("alerts"), "state") }),
    graph("Alerts received", "cps", { "{{instance}}": sumRate(metric("alerts_received_total"), "instance") }),
    graph("Silences", "short", { "{{state}}": max(metric("silences"), "state") }),
    graph("Members that each replica sees", "short", { "{{instance}}": metric("cluster_members") }).description(
      "Replicas that do not see each other send duplicate notifications.",
    ),
  ],
};
