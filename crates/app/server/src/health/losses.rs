//! Finds lost samples and failed requests by the counters of this process.

use bucket::{ErrorKind, Operation};
use http::StatusCode;
use model::Labels;
use proto::health::Check;
use scraper::PoolTargets;

use super::found::Found;
use super::readings::{Readings, shown};
use super::targets;

/// Counters, each with the number of examinations at which it must have risen lately.
const COUNTERS: &[(Check, &str, u32, &str)] = &[
    (
        Check::ScrapeLimitHit,
        "target_scrapes_exceeded_sample_limit_total",
        1,
        "has lately dropped whole scrapes at a job's sample_limit",
    ),
    (
        Check::ScrapeLimitHit,
        "target_scrapes_exceeded_body_size_limit_total",
        1,
        "has lately dropped whole scrapes at a job's body_size_limit",
    ),
    (
        Check::ScrapeLimitHit,
        "target_scrapes_exceeded_native_histogram_bucket_limit_total",
        1,
        "has lately dropped whole scrapes at a job's native_histogram_bucket_limit",
    ),
    (
        Check::ScrapeLimitHit,
        "target_scrape_pool_exceeded_label_limits_total",
        1,
        "has lately dropped whole scrapes at a job's limits for labels",
    ),
    (
        Check::ScrapeLimitHit,
        "target_scrape_pool_exceeded_target_limit_total",
        1,
        "has lately stopped scraping a job at its target_limit",
    ),
    (Check::QueriesLimited, "api_queries_too_large_total", 3, "keeps refusing queries at the limit"),
    (Check::QueriesLimited, "api_queries_over_cost_limit_total", 3, "keeps refusing queries at the limit"),
    // A restart of the API server ends all watches.
    (
        Check::DiscoveryFailing,
        "sd_kubernetes_failures_total",
        3,
        "keeps failing to watch Kubernetes, so its service discovery misses new targets",
    ),
    (
        Check::DiscoveryFailing,
        "sd_consul_rpc_failures_total",
        3,
        "keeps failing to ask Consul, so its service discovery misses new targets",
    ),
    (
        Check::DiscoveryFailing,
        "sd_refresh_failures_total",
        2,
        "misses new targets, because it keeps failing to refresh the service discovery",
    ),
    (
        Check::DiscoveryFailing,
        "sd_dns_lookup_failures_total",
        2,
        "keeps failing to look up names, so its service discovery misses new targets",
    ),
    (
        Check::DiscoveryFailing,
        "target_sync_failed_total",
        1,
        "has lately left out discovered targets that are invalid after relabeling",
    ),
    (Check::ScrapeBufferFilling, "scraper_disk_buffer_dropped_samples_total", 1, "has lately dropped buffered samples"),
    (
        Check::ScrapeBufferFilling,
        "scraper_disk_buffer_damaged_files_total",
        1,
        "has lately lost damaged files of its disk buffer",
    ),
    (
        Check::TenantLimitReached,
        "scraper_delayed_dropped_samples_total",
        1,
        "has lately dropped scrapes that a rate limit had delayed",
    ),
    // Single samples that are out of order are common.
    (Check::PushesRefused, "api_rejected_samples_total", 3, "keeps rejecting pushed samples"),
    (
        Check::SitesCollide,
        "receiver_unmatched_samples_total",
        2,
        "drops the samples of a sender as those of an HA replica, although it has other series than its peer: two sites push with the same label",
    ),
    (
        Check::SitesCollide,
        "receiver_interleaved_samples_total",
        2,
        "keeps receiving the same series out of order: two senders write them, or the requests of one sender keep overtaking each other",
    ),
    // A sender may lose a whole backlog between two examinations.
    (Check::PushesRefused, "receiver_expired_samples_total", 1, "has lately rejected pushed samples as too old"),
    (Check::PushesRefused, "pushgateway_failures_total", 3, "keeps failing to store the values of batch jobs"),
    (
        Check::RemoteWriteFailing,
        "remote_storage_samples_failed_total",
        1,
        "has lately had samples rejected by a remote_write endpoint",
    ),
    (
        Check::RemoteWriteFailing,
        "remote_storage_histograms_failed_total",
        1,
        "has lately had histograms rejected by a remote_write endpoint",
    ),
    (
        Check::RemoteWriteFailing,
        "remote_storage_exemplars_failed_total",
        1,
        "has lately had exemplars rejected by a remote_write endpoint",
    ),
    (
        Check::RemoteWriteFailing,
        "remote_storage_metadata_failed_total",
        1,
        "has lately had metadata rejected by a remote_write endpoint",
    ),
    (
        Check::RemoteWriteFailing,
        "remote_storage_samples_retried_total",
        2,
        "keeps repeating requests to a remote_write endpoint",
    ),
    // A pause of the process makes each target miss one.
    (Check::ScrapesMissed, "scraper_missed_scrapes_total", 3, "keeps missing scrapes"),
    (Check::MemoryShort, "memory_refusals_total", 2, "keeps failing queries for lack of memory"),
    (Check::DiskFilling, "bucket_disk_cache_failures_total", 3, "keeps failing to use the files of its cache on disk"),
    // The first attempt of a new leader may come too early.
    (Check::DeletionFailing, "retention_failures_total", 2, "keeps failing to save the catalog or to delete blocks"),
];

/// The counters of rejected scraped samples, each with the number of examinations at which it must have risen lately, and with the
/// problem for the case that no target shows the samples.
const REJECTED_SAMPLES: [(&str, u32, Option<&str>); 3] = [
    (
        "target_scrapes_sample_out_of_bounds_total",
        2,
        Some("keeps rejecting scraped samples whose timestamps are too old or in the future"),
    ),
    (
        "target_scrapes_sample_duplicate_timestamp_total",
        3,
        Some(
            "keeps dropping scraped samples that repeat the series and the timestamp of others, as after a relabeling that makes series equal",
        ),
    ),
    // Common exporters have single samples out of order now and then.
    ("target_scrapes_sample_out_of_order_total", 3, None),
];

/// The routes of pushes, which `RingwoodPushesUnauthorized` also selects. The label `handler` may have a prefix before a route.
const PUSHES: &[&str] = &["/api/v1/push", "/metrics/{*group}", "/otlp/v1/metrics", "/write"];
const QUERIES: &[&str] = &[
    "/api/v1/label/{name}/values",
    "/api/v1/labels",
    "/api/v1/query",
    "/api/v1/query_range",
    "/api/v1/read",
    "/api/v1/series",
    "/federate",
];

pub(super) fn of_losses(readings: &Readings, found: &mut Found) {
    let mut add = |check, what: &str, labels: &Labels| {
        let text = format!("{what} {}", shown(labels));
        found.add(check, &text, text.trim_end().to_owned());
    };
    for &(check, counter, least, what) in COUNTERS {
        readings.rising(counter, least).for_each(|labels| add(check, what, labels));
    }
    for labels in readings.rising("distributor_dropped_samples_total", 1) {
        // Records are also dropped while a process starts or stops.
        if matches!(labels.value("reason"), "buffer_full" | "too_large") {
            add(Check::ScrapeBufferFilling, "has lately dropped unsent samples", labels);
        }
    }
    for labels in readings.rising("bucket_errors_total", 3) {
        if labels.value("operation") == Operation::Delete.as_str()
            && labels.value("kind") != ErrorKind::NotFound.as_str()
        {
            add(Check::DeletionFailing, "keeps failing to delete from the bucket", labels);
        }
    }
    for labels in readings.rising("remote_read_client_queries_total", 3) {
        if labels.value("outcome") == "error" {
            add(Check::ReadsFailing, "keeps failing to read from remote_read", labels);
        }
    }
    for labels in readings.rising("api_requests_total", 3) {
        if let Some((check, what)) = failed_requests(labels) {
            add(check, what, labels);
        }
    }
}

/// Finds what scrapes lose, and names their targets. A counter stands in if the last scrapes show nothing, because the loss comes
/// and goes, or the samples have passed through the disk buffer.
pub(super) fn of_scrape_losses(readings: &Readings, pools: &[PoolTargets], found: &mut Found) {
    let is_rising = |counter, least| readings.rising(counter, least).next().is_some();
    targets::of_refused_series(pools, found);
    targets::of_memory(pools, found);
    targets::of_unapplied_entries(pools, found);
    targets::of_merged_series(pools, found);
    if is_rising("target_scrapes_exceeded_memory_limit_total", 1) && !targets::lack_memory(pools) {
        let text = "has lately dropped whole scrapes for lack of memory (--memory.limit)";
        found.add(Check::ScrapeLimitHit, text, text.to_owned());
    }
    let rising = Vec::from_iter(REJECTED_SAMPLES.into_iter().filter(|(counter, least, _)| is_rising(counter, *least)));
    if !rising.is_empty() {
        targets::of_rejected_samples(pools, found);
    }
    if !found.has_check(Check::SamplesRejected) {
        for text in rising.into_iter().filter_map(|(.., text)| text) {
            found.add(Check::SamplesRejected, text, text.to_owned());
        }
    }
}

/// What is wrong if requests with these labels keep coming. An invalid query is the mistake of its author.
fn failed_requests(labels: &Labels) -> Option<(Check, &'static str)> {
    let handler = labels.value("handler");
    let [is_push, is_query] = [PUSHES, QUERIES].map(|routes| routes.iter().any(|route| handler.ends_with(route)));
    Some(match labels.value("code").parse::<StatusCode>().ok()? {
        StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN if is_push => {
            (Check::PushesRefused, "keeps refusing the credentials of pushes")
        }
        StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN if is_query => {
            (Check::ReadsFailing, "keeps refusing the credentials of queries")
        }
        StatusCode::TOO_MANY_REQUESTS if is_query => (Check::QueriesLimited, "keeps refusing queries as too many"),
        code if is_query && code.is_server_error() => (Check::ReadsFailing, "keeps failing queries"),
        code if is_push && (code.is_client_error() || code.is_server_error()) => {
            (Check::PushesRefused, "keeps refusing pushes")
        }
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::super::readings::series;
    use super::*;

    /// The counters of failures that no check reads, by the reason.
    const UNREAD: [(&str, &[&str]); 6] = [
        (
            "the status of the cluster, or a trial read, has the same",
            &["compaction_failed_jobs_total", "querier_shard_failures_total"],
        ),
        (
            "another counter has the same",
            &[
                "distributor_dropped_bytes_total",
                "distributor_dropped_records_total",
                "ingester_refused_samples_total",
                "sd_azure_failures_total",
            ],
        ),
        (
            "the settings ask for it",
            &[
                "remote_storage_exemplars_dropped_total",
                "remote_storage_histograms_dropped_total",
                "remote_storage_metadata_dropped_total",
                "remote_storage_samples_dropped_total",
            ],
        ),
        (
            "nothing is lost",
            &[
                "frontend_sharing_failures_total",
                "querier_failovers_total",
                "remote_storage_repeats_rejected_total",
                "scraper_withheld_failures_total",
            ],
        ),
        ("traces are no job of the monitoring", &["dropped_spans_total"]),
        ("the statuses of targets have the same, with the reason", &["target_scrapes_refused_series_total"]),
    ];

    #[test]
    fn each_counter_of_failures_is_read_by_a_check() {
        let words = "damag denied drop error exceed fail invalid limited lost missed refus reject unanswered";
        let reference = std::fs::read_to_string("../../../docs/reference/metrics.md").unwrap();
        let counters =
            reference.lines().filter_map(|line| line.strip_prefix("| `ringwood_")?.split_once("` | counter |"));
        let of_failures = counters.filter(|(name, rest)| {
            words.split(' ').any(|word| name.contains(word))
                || ["rejected due", "rejected because", "aborted"].iter().any(|words| rest.contains(words))
        });
        let sources =
            [include_str!("checks.rs"), include_str!("losses.rs").split("#[cfg(test)]").next().unwrap()].concat();
        let unread: BTreeSet<&str> =
            of_failures.map(|(name, _)| name).filter(|name| !sources.contains(&format!("\"{name}\""))).collect();
        assert_eq!(unread, UNREAD.iter().flat_map(|(_, names)| names.iter().copied()).collect());
    }

    #[test]
    fn each_counter_exists_and_is_reported_when_it_keeps_rising() {
        let reference = std::fs::read_to_string("../../../docs/reference/metrics.md").unwrap();
        for &(check, counter, least, _) in COUNTERS {
            assert!(reference.contains(&format!("`ringwood_{counter}` | counter")), "{counter}");
            let mut readings = Readings::default();
            for value in 0..=least {
                readings.update(vec![series(counter, &[], value.into())], stdx::Clock::system().now());
                let mut found = Found::default();
                of_losses(&readings, &mut found);
                assert_eq!(found.problems(1).iter().any(|it| it.check() == check), value == least, "{counter}");
            }
        }
    }

    #[test]
    fn old_timestamps_are_rejected_samples_and_no_refused_series() {
        let mut readings = Readings::default();
        for value in [0.0, 1.0, 2.0] {
            let counter = series("target_scrapes_sample_out_of_bounds_total", &[], value);
            readings.update(vec![counter], stdx::Clock::system().now());
        }
        let mut found = Found::default();
        of_losses(&readings, &mut found);
        of_scrape_losses(&readings, &[], &mut found);
        assert_eq!(Vec::from_iter(found.problems(9).iter().map(|it| it.check())), [Check::SamplesRejected]);
    }

    #[test]
    fn refused_pushes_and_failed_queries_are_problems_and_invalid_queries_are_not() {
        for (handler, code, expected) in [
            ("/api/v1/write", 204, None),
            ("/api/v1/write", 413, Some(Check::PushesRefused)),
            ("/otlp/v1/metrics", 503, Some(Check::PushesRefused)),
            ("/metrics/{*group}", 403, Some(Check::PushesRefused)),
            ("/metrics/api/v1/query", 422, None),
            ("/prometheus/api/v1/query", 500, Some(Check::ReadsFailing)),
            ("/metrics", 401, None),
            ("/api/v1/query", 422, None),
            ("/api/v1/query", 429, Some(Check::QueriesLimited)),
            ("/federate", 500, Some(Check::ReadsFailing)),
            ("/api/v1/query", 401, Some(Check::ReadsFailing)),
            ("/api/v1/query_range", 503, Some(Check::ReadsFailing)),
        ] {
            let labels = Labels::from_pairs([("handler", handler), ("code", &code.to_string())]);
            assert_eq!(failed_requests(&labels).map(|(check, _)| check), expected, "{labels}");
        }
    }
}
