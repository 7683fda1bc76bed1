import type { Definition } from "../dashboard.ts";
import { CRITICAL, ERROR_SHARE, graph, latency, row, stat, WARNING } from "../panels.ts";
import { events, hitRatio, quantile, share, sum, sumRate } from "../promql.ts";
import { job, own } from "./job.ts";

function lookups(title: string, cache: string) {
  return graph(title, "cps", { hits: sumRate(own(`${cache}_hits_total`)), misses: sumRate(own(`${cache}_misses_total`)) });
}

export const queries: Definition = {
  name: "queries",
  title: "Ringwood / Queries",
  description: "Queries of clients, and their cost.",
  variables: [job],
  problems: [
    stat("Server errors", "percentunit", share(own, "api_requests_total", 'code=~"5.."'), ERROR_SHARE),
    stat("Waiting queries", "short", sum(own("api_queries_waiting")), WARNING),
    stat("Failed reads of shards, last hour", "short", events(own("querier_shard_failures_total")), CRITICAL),
  ],
  panels: [
    graph("Requests", "reqps", { "{{code}}": sumRate(own("api_requests_total"), "code") }),
    graph("Request duration (p99)", "s", { "{{handler}}": quantile(0.99, own("api_request_duration_seconds_bucket"), "handler") }),
    graph("Running queries", "short", {
      "{{instance}} running": sum(own("api_queries_running"), "instance"),
      "{{instance}} waiting": sum(own("api_queries_waiting"), "instance"),
    }),
    latency("Latency of a shard's first response", own("querier_shard_first_answer_seconds_bucket")),
    latency("Reads of a shard, by its ingester", own("ingester_select_duration_seconds_bucket")).description(
      "Only reads for other processes.",
    ),
    graph("Failed reads from replicas", "cps", {
      failovers: sumRate(own("querier_failovers_total")),
      "no replica left": sumRate(own("querier_shard_failures_total")),
    }).description("The querier tried another replica; if none was left, the query failed."),
    graph("Aggregations", "cps", {
      "by shards": sumRate(own("querier_pushdowns_total")),
      "by the querier": sumRate(own("querier_pushdowns_declined_total")),
    }).description("Aggregations that are pushed down to shards, and those that only the querier can evaluate."),
    graph("Blocks read", "cps", { blocks: sumRate(own("querier_blocks_total")) }),
    graph("Pages of blocks found in memory", "percentunit", {
      found: hitRatio(own("bucket_cache_hits_total"), own("bucket_cache_misses_total")),
    }),
    row("Caches"),
    lookups("Results cache", "frontend_cache").description("Slices of long range queries."),
    lookups("Page cache in memory", "bucket_cache"),
    lookups("Page cache on disk", "bucket_disk_cache").description("Needs --query.disk-cache-bytes."),
    graph("Size of caches", "bytes", {
      results: sum(own("frontend_cache_bytes")),
      "pages in memory": sum(own("bucket_cache_bytes")),
      "pages on disk": sum(own("bucket_disk_cache_bytes")),
    }),
  ],
};
