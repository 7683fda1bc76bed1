import type { Definition } from "../dashboard.ts";
import { CORES, graph, NEARLY_FULL, stat, topGraph, WARNING, WHOLE_RANGE } from "../panels.ts";
import { events, group, max, orZero, ratio, sum, sumRate } from "../promql.ts";
import { job, own } from "./job.ts";

const usedShare = ratio(
  sum(own("tenant_limited_series"), "tenant, limit, selector"),
  max(own("tenant_series_limit"), "tenant, limit, selector"),
);

export const tenants: Definition = {
  name: "tenants",
  title: "Ringwood / Tenants",
  description: "What each tenant uses, and how near it is to its limits.",
  variables: [job],
  problems: [
    stat("Nearest series limit", "percentunit", max(usedShare), NEARLY_FULL),
    stat(
      "Refused series, last hour",
      "short",
      orZero(events(own("tenant_refused_series_total")), group(own("tenant_active_series"))),
      WARNING,
    ),
  ],
  panels: [
    graph("Active series", "short", { "{{tenant}}": sum(own("tenant_active_series"), "tenant") }),
    graph("Stored samples per second", "short", { "{{tenant}}": sumRate(own("tenant_stored_samples_total"), "tenant") }),
    graph("Used share of series limits", "percentunit", { "{{tenant}} {{selector}}": usedShare }),
    graph("Refused series per second", "short", { "{{tenant}} {{limit}}": sumRate(own("tenant_refused_series_total"), "tenant, limit") }),
    topGraph(
      "Metrics that grew most",
      "short",
      "{{tenant}} {{metric}} by {{label}}",
      sum(own("tenant_growing_series"), "tenant, metric, label"),
      WHOLE_RANGE,
    ),
    graph("Bytes in the bucket", "bytes", { "{{tenant}}": max(own("tenant_bucket_bytes"), "tenant") }),
    graph("CPU cores for queries, pushes and rules", CORES, {
      "{{tenant}} {{activity}}": sumRate(own("tenant_cpu_seconds_total"), "tenant, activity"),
    }),
    graph("Scraped samples that wait for the rate limit", "short", {
      "{{tenant}}": orZero(sum(own("tenant_delayed_samples"), "tenant"), group(own("tenant_active_series"), "tenant")),
    }),
    graph("Active series by cost attribution label", "short", {
      "{{tenant}} {{label}}={{value}}": sum(own("tenant_attributed_series"), "tenant, label, value"),
    }),
    graph("Samples per second by cost attribution label", "short", {
      "{{tenant}} {{label}}={{value}}": "tenant_label_value:ringwood_tenant_stored_samples:rate5m",
    }).description("The usage of the tenant, divided by the share of its active series."),
    graph("Bytes in the bucket by cost attribution label", "bytes", {
      "{{tenant}} {{label}}={{value}}": "tenant_label_value:ringwood_tenant_bucket_bytes:max",
    }).description("The usage of the tenant, divided by the share of its active series."),
    graph("CPU cores by cost attribution label", CORES, {
      "{{tenant}} {{label}}={{value}}": "tenant_label_value:ringwood_tenant_cpu_seconds:rate5m",
    }).description("The usage of the tenant, divided by the share of its active series."),
  ],
};
