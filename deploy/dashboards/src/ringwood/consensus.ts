import type { Definition } from "../dashboard.ts";
import { CRITICAL, graph, latency, stat, WARNING } from "../panels.ts";
import { max, quantile, ratio, sum, sumRate } from "../promql.ts";
import { job, own } from "./job.ts";

export const consensus: Definition = {
  name: "consensus",
  title: "Ringwood / Consensus",
  description: "Leaders, followers and their logs.",
  variables: [job],
  problems: [
    stat("Leaderless shards", "short", max(own("ingester_leaderless_shards")), CRITICAL),
    stat("Replicas to rebuild", "short", sum(own("ingester_damaged_shards")), WARNING),
    stat("Slowest log sync (p99)", "s", max(quantile(0.99, own("raftlog_sync_duration_seconds_bucket"), "instance")), { warning: 0.5 }),
  ],
  panels: [
    graph("Shards led", "short", { "{{instance}}": own("ingester_leaderships") }),
    graph("Shards held", "short", { "{{instance}}": own("ingester_shards") }),
    graph("Shards without a leader", "short", { "{{instance}}": own("ingester_leaderless_shards") }),
    graph("Lag of the slowest follower in entries", "short", { "{{instance}}": own("ingester_follower_lag_entries") }),
    latency("Log sync latency", own("raftlog_sync_duration_seconds_bucket"), "instance"),
    graph("Writes per log sync", "short", {
      "{{instance}}": ratio(
        sumRate(own("raftlog_writes_total"), "instance"),
        sumRate(own("raftlog_sync_duration_seconds_count"), "instance"),
      ),
    }).description("The number of writes that share one sync."),
    graph("Bytes written to the log", "binBps", { "{{instance}}": sumRate(own("raftlog_written_bytes_total"), "instance") }),
    graph("Entries proposed", "cps", { "{{instance}}": sumRate(own("ingester_entries_total"), "instance") }),
    graph("Entry size", "bytes", {
      "{{instance}}": ratio(sumRate(own("ingester_entry_bytes_total"), "instance"), sumRate(own("ingester_entries_total"), "instance")),
    }),
    graph("Clock offset of ingesters", "s", { "{{instance}}": own("ingester_clock_offset_seconds") }).description(
      "Ahead of the cluster's time.",
    ),
    graph("Damaged replicas", "short", { "{{instance}}": own("ingester_damaged_shards") }).description(
      "They are rebuilt from the other replicas.",
    ),
  ],
};
