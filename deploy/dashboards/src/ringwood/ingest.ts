import type { Definition } from "../dashboard.ts";
import { CRITICAL, graph, latency, NEARLY_FULL, row, stat, WARNING } from "../panels.ts";
import { events, max, ratio, sum, sumRate, zeros } from "../promql.ts";
import { job, own } from "./job.ts";

export const ingest: Definition = {
  name: "ingest",
  title: "Ringwood / Ingest",
  description: "The path of samples from targets to the log of a shard.",
  variables: [job],
  problems: [
    stat("Scrapers without a lease", "short", zeros(own("scraper_lease_held")), CRITICAL),
    stat(
      "Fullest scrape buffer",
      "percentunit",
      max(ratio(own("distributor_buffer_bytes"), own("distributor_buffer_capacity_bytes"))),
      NEARLY_FULL,
    ),
    stat("Missed scrapes, last hour", "short", events(own("scraper_missed_scrapes_total")), WARNING),
    stat("Rejected samples, last hour", "short", events(own("ingester_refused_samples_total")), WARNING),
  ],
  panels: [
    graph("Samples scraped", "cps", { "{{instance}}": sumRate(own("scraper_samples_total"), "instance") }),
    graph("Targets of each scraper", "short", { "{{instance}}": sum(own("target_scrape_pool_owned_targets"), "instance") }),
    latency("Duration of scrapes", own("target_scrape_duration_seconds_bucket")),
    graph("Missed scrapes", "cps", { "{{instance}}": sumRate(own("scraper_missed_scrapes_total"), "instance") }).description(
      "A scrape was due while the previous one was still running.",
    ),
    graph("Scrape buffer, share of capacity", "percentunit", {
      "{{instance}}": ratio(own("distributor_buffer_bytes"), own("distributor_buffer_capacity_bytes")),
    }).description("Records that are not acknowledged yet; above 100 % the oldest are dropped."),
    latency("Latency from scraper to acknowledgement", own("distributor_append_duration_seconds_bucket")),
    latency("Latency from proposal to commit", own("ingester_append_duration_seconds_bucket")),
    graph("Rejected series and samples", "cps", {
      series: sumRate(own("target_scrapes_refused_series_total")),
      samples: sumRate(own("ingester_refused_samples_total")),
    }).description("Series rejected because of the memory limit, and samples that were out of order, too old or duplicate."),
    graph("Scrapers with a lease", "short", { "{{instance}}": own("scraper_lease_held") }).description(
      "0: the scraper holds no lease: it has lost meta, or its clock is wrong.",
    ),
    graph("Clock offset of scrapers", "s", { "{{instance}}": own("scraper_clock_offset_seconds") }).description(
      "Offset from the cluster's time; above 30 s a scraper releases its targets.",
    ),
    row("Remote write and other pushes"),
    graph("Pushed samples stored", "cps", { "{{protocol}}": sumRate(own("api_received_samples_total"), "protocol") }),
    graph("Pushed samples rejected", "cps", { "{{protocol}}": sumRate(own("api_rejected_samples_total"), "protocol") }),
  ],
};
