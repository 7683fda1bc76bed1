import type { Definition } from "../dashboard.ts";
import { CRITICAL, graph, NEARLY_FULL, row, stat, WARNING } from "../panels.ts";
import { events, group, lastHour, max, orZero, quantile, ratio, sum, sumRate } from "../promql.ts";
import { job, own } from "./job.ts";

/** The gauges of refused series exist only while series are refused. */
const refused = (gauge: string) => orZero(sum(own(gauge)), group(own("ingester_series")));

export const storage: Definition = {
  name: "storage",
  title: "Ringwood / Storage",
  description: "Heads, the shipping of their blocks to the bucket, and compaction.",
  variables: [job],
  problems: [
    stat(
      "Fullest head",
      "percentunit",
      max(ratio(own("ingester_head_memory_bytes"), own("ingester_head_memory_limit_bytes"))),
      NEARLY_FULL,
    ),
    stat("Failed uploads, last hour", "short", events(own("ingester_ship_failures_total")), WARNING),
    stat("Failed compactions, last hour", "short", events(own("compaction_failed_jobs_total")), WARNING),
    stat("Damaged blocks and runs", "short", max(own("compaction_damaged_inputs")), CRITICAL),
  ],
  panels: [
    graph("Unshipped cuts", "short", { "{{instance}}": max(own("ingester_unshipped_cuts"), "instance") }).description(
      "Completed windows that are not in the bucket yet.",
    ),
    graph("Blocks shipped", "short", {
      "in an hour": sum(lastHour(own("ingester_shipped_blocks_total"))),
      "failed attempts": sum(lastHour(own("ingester_ship_failures_total"))),
    }),
    graph("Bytes shipped", "binBps", { shipped: sumRate(own("ingester_shipped_bytes_total")) }),
    graph("Bucket request latency (p99)", "s", {
      "{{operation}}": quantile(0.99, own("bucket_request_duration_seconds_bucket"), "operation"),
    }),
    graph("Bytes from and to the bucket", "binBps", {
      read: sumRate(own("bucket_read_bytes_total")),
      written: sumRate(own("bucket_written_bytes_total")),
    }),
    graph("Pages of blocks in memory", "bytes", { "{{instance}}": own("bucket_cache_bytes") }),
    graph("Memory of heads", "bytes", {
      "{{instance}}": own("ingester_head_memory_bytes"),
      limit: max(own("ingester_head_memory_limit_bytes")),
    }),
    graph("Series in memory", "short", { "{{instance}}": own("ingester_series") }),
    graph("Series refused for lack of memory", "short", {
      "of culprits": refused("ingester_culprit_refused_series"),
      "of others": refused("ingester_refused_series"),
    }).description("Distinct series that are being refused. A culprit is refused from 90 % of the limit of the heads, and others at 99 %."),
    graph("Early cuts", "short", { "in an hour": sum(lastHour(own("ingester_early_cuts_total"))) }).description(
      "Cuts before the end of a window, which free the memory of ended series.",
    ),
    graph("Reach of heads", "s", { "{{instance}}": own("ingester_head_reach_seconds") }).description(
      "How far back the heads have all samples. Queries read older samples from the bucket.",
    ),
    graph("Snapshots", "cps", { "{{instance}}": sumRate(own("ingester_snapshots_total"), "instance") }),
    graph("Free disk space", "percentunit", {
      "{{instance}}": ratio(own("ingester_filesystem_free_bytes"), own("ingester_filesystem_size_bytes")),
    }),
    row("Compaction"),
    graph("Blocks that are not merged", "short", {
      "not merged": max(own("compaction_unmerged_blocks")),
      "damaged or missing": max(own("compaction_damaged_inputs")),
    }).description("Blocks of shards that wait for compaction, and the inputs that it leaves out."),
    graph("Size of blocks and runs", "bytes", {
      blocks: max(own("compaction_unmerged_bytes")),
      runs: max(own("compaction_run_bytes")),
    }).description("Without replaced objects that wait for their deletion."),
    graph("Jobs of compaction", "short", {
      planned: max(own("compaction_planned_jobs")),
      "completed per hour": sum(lastHour(own("compaction_completed_jobs_total"))),
      "failed per hour": sum(lastHour(own("compaction_failed_jobs_total"))),
    }).description("Planned jobs are queued or running."),
    graph("Workers", "short", {
      "compactors with a lease": max(own("compaction_compactors")),
      "running tasks": sum(own("compactor_running_tasks")),
    }).description("While no compactor has a lease, ingesters run the tasks."),
    graph("Bytes written to runs", "binBps", { "{{instance}}": sumRate(own("compactor_written_bytes_total"), "instance") }).description(
      "By each compactor and ingester.",
    ),
    graph("Blocks merged and deleted", "short", {
      merged: sum(lastHour(own("compaction_merged_blocks_total"))),
      deleted: sum(lastHour(own("retention_deleted_blocks_total"))),
      "failed attempts to delete": sum(lastHour(own("retention_failures_total"))),
    }).description("Per hour. Blocks are deleted some time after they were merged, or have passed the retention."),
  ],
};
