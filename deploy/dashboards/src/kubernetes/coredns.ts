import type { Definition } from "../dashboard.ts";
import { CRITICAL, ERROR_SHARE, graph, latency, stat } from "../panels.ts";
import { events, quantile, ratio, selector, share, sumRate, zeros } from "../promql.ts";
import { cluster, clusters } from "./clusters.ts";
import { clusterVariable, IN_CLUSTER } from "./navigation.ts";

const dns = selector('job="coredns"', IN_CLUSTER);
const durations = dns("coredns_dns_request_duration_seconds_bucket");
const upstream = (plugin: string) => quantile(0.99, dns(`coredns_${plugin}_request_duration_seconds_bucket`), "to");

export const coreDns: Definition = {
  name: "kubernetes-coredns",
  title: "Kubernetes / CoreDNS",
  description: "Errors, latency and cache of the cluster's DNS servers.",
  variables: [clusterVariable],
  parents: [clusters, cluster],
  problems: [
    stat("Servers down", "short", zeros(dns("up")), CRITICAL),
    stat(
      "Failed responses",
      "percentunit",
      share(dns, "coredns_dns_responses_total", 'rcode=~"SERVFAIL|REFUSED"'),
      ERROR_SHARE,
    ).description("NXDOMAIN does not count: search domains cause it all the time."),
    stat("Latency (p99)", "s", quantile(0.99, durations), { warning: 0.25, critical: 1 }),
    stat("Panics, last hour", "short", events(dns("coredns_panics_total")), CRITICAL),
  ],
  panels: [
    graph("Responses by code", "reqps", { "{{rcode}}": sumRate(dns("coredns_dns_responses_total"), "rcode") }),
    latency("Latency", durations),
    graph("Requests by server", "reqps", { "{{instance}}": sumRate(dns("coredns_dns_requests_total"), "instance") }),
    graph("Requests by type", "reqps", { "{{type}}": sumRate(dns("coredns_dns_requests_total"), "type") }),
    graph("Cache hits", "percentunit", {
      hits: ratio(sumRate(dns("coredns_cache_hits_total")), sumRate(dns("coredns_dns_requests_total"))),
    }),
    // CoreDNS 1.11 has renamed the metric.
    graph("Latency of upstream servers (p99)", "s", { "{{to}}": `${upstream("proxy")} or ${upstream("forward")}` }),
  ],
};
