import type { Definition } from "../dashboard.ts";
import { CORES, CRITICAL, graph, latency, row, stat, topGraph, WARNING, WHOLE_RANGE } from "../panels.ts";
import { events, max, ratio, sum, sumRate, zeros } from "../promql.ts";
import { job, ofJob, own } from "./job.ts";

const sentUntil = own("remote_storage_queue_highest_sent_timestamp_seconds");
const remoteWriteLag = `timestamp(${sentUntil}) - (${sentUntil} > 0)`;

export const overview: Definition = {
  name: "overview",
  title: "Ringwood / Overview",
  description: "Health and resource usage of all processes; rules, notifications and remote write.",
  variables: [job],
  problems: [
    stat("Failed configuration reloads", "short", zeros(own("config_last_reload_successful")), WARNING),
    stat("Failed rules, last hour", "short", events(own("rule_evaluation_failures_total")), WARNING),
    stat("Dropped notifications, last hour", "short", events(own("notifications_dropped_total")), CRITICAL),
    stat("Remote write lag", "s", max(remoteWriteLag), { warning: 120, critical: 900 }),
  ],
  panels: [
    stat("Processes up", "short", sum(ofJob("up"))),
    stat("Processes down", "short", zeros(ofJob("up")), CRITICAL),
    stat("Shards without a leader", "short", max(own("ingester_leaderless_shards")), CRITICAL).description(
      "Their samples are buffered in the scrapers.",
    ),
    stat("Series in memory", "short", sum(own("ingester_series"))).description("All replicas together."),
    graph("Samples stored", "cps", {
      stored: sumRate(own("ingester_stored_samples_total")),
      "rejected samples": sumRate(own("ingester_refused_samples_total")),
    }).description("By the leaders of all shards, once each."),
    graph("Head memory, share of limit", "percentunit", {
      "{{instance}}": ratio(own("ingester_head_memory_bytes"), own("ingester_head_memory_limit_bytes")),
    }).description("The new series of a culprit are refused from 90 %, and all others at 99 %. Existing series continue."),
    graph("CPU usage", CORES, { "{{instance}}": sumRate(ofJob("process_cpu_seconds_total"), "instance") }).description(
      "Cores that each process uses.",
    ),
    graph("Resident memory", "bytes", { "{{instance}}": ofJob("process_resident_memory_bytes") }),
    graph("Open file descriptors, share of limit", "percentunit", {
      "{{instance}}": ratio(ofJob("process_open_fds"), ofJob("process_max_fds")),
    }),
    graph("Process uptime", "s", { "{{instance}}": `time() - ${ofJob("process_start_time_seconds")}` }).description(
      "A line that falls to zero is a restart.",
    ),
    row("Rules"),
    graph("Rule evaluations", "cps", {
      all: sumRate(own("rule_evaluations_total")),
      failed: sumRate(own("rule_evaluation_failures_total")),
    }),
    graph("Missed evaluations of groups", "cps", { missed: sumRate(own("rule_group_iterations_missed_total")) }),
    topGraph("Slowest rule groups", "s", "{{rule_group}}", max(own("rule_group_last_duration_seconds"), "rule_group"), WHOLE_RANGE),
    graph("Rule groups of each ruler", "short", { "{{instance}}": own("rule_groups") }),
    row("Notifications"),
    graph("Alerts sent to Alertmanagers", "cps", {
      "{{alertmanager}} sent": sumRate(own("notifications_sent_total"), "alertmanager"),
      "{{alertmanager}} failed": sumRate(own("notifications_errors_total"), "alertmanager"),
      "{{alertmanager}} dropped": sumRate(own("notifications_dropped_total"), "alertmanager"),
    }),
    latency("Notification latency", own("notifications_latency_histogram_seconds_bucket")),
    graph("Notification queue, share of capacity", "percentunit", {
      "{{instance}}": ratio(max(own("notifications_queue_length"), "instance"), max(own("notifications_queue_capacity"), "instance")),
    }),
    graph("Discovered Alertmanagers", "short", { "{{instance}}": own("notifications_alertmanagers_discovered") }),
    row("Remote write"),
    graph("Samples sent by remote write", "cps", {
      "{{remote_name}} sent": sumRate(own("remote_storage_samples_total"), "remote_name"),
      "{{remote_name}} retried": sumRate(own("remote_storage_samples_retried_total"), "remote_name"),
      "{{remote_name}} rejected": sumRate(own("remote_storage_samples_failed_total"), "remote_name"),
    }),
    graph("Lag of each endpoint", "s", { "{{remote_name}}": max(remoteWriteLag, "remote_name") }),
    latency("Remote write latency", own("remote_storage_sent_batch_duration_seconds_bucket"), "remote_name"),
    graph("Bytes sent by remote write", "binBps", { "{{remote_name}}": sumRate(own("remote_storage_bytes_total"), "remote_name") }),
  ],
};
