//! Finds lost samples and failed requests by the counters of this process.

use proto::health::Check;

use super::found::Found;
use super::readings::Readings;

/// Counters, each with the number of examinations at which it must have risen lately.
const COUNTERS: &[(Check, &str, u32, &str)] = &[
    (Check::SeriesRefused, "target_scrapes_refused_series_total", 1, "has lately had new series refused"),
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
    (
        Check::SeriesRefused,
        "target_scrapes_sample_out_of_bounds_total",
        2,
        "keeps rejecting scraped samples whose timestamps are too old or in the future",
    ),
    (
        Check::SamplesRejected,
        "target_scrapes_sample_duplicate_timestamp_total",
        3,
        "keeps dropping scraped samples that repeat the series and the timestamp of others, as after a relabeling that makes series equal",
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

/// Parts of the label `handler`, with its quotes. `RingwoodPushesUnauthorized` selects the same pushes.
const PUSHES: [&str; 4] = ["/write\"", "/push\"", "/v1/metrics\"", "\"/metrics/"];
const QUERIES: [&str; 7] =
    ["/query\"", "/query_range\"", "/labels\"", "/values\"", "/series\"", "/read\"", "/federate\""];
const UNAUTHORIZED: [&str; 2] = ["code=\"401\"", "code=\"403\""];

pub(super) fn of_losses(readings: &Readings, found: &mut Found) {
    for &(check, counter, least, what) in COUNTERS {
        if let Some(labels) = readings.rising(counter, least).next() {
            found.insert((check, counter), format!("{what} {labels}").trim_end().to_owned());
        }
    }
    // Records are also dropped while a process starts or stops.
    let mut dropped = readings.rising("distributor_dropped_samples_total", 1);
    if let Some(labels) = dropped.find(|labels| has_any(labels, &["buffer_full", "too_large"])) {
        found.insert((Check::ScrapeBufferFilling, "dropped"), format!("has lately dropped unsent samples {labels}"));
    }
    let mut errors = readings.rising("bucket_errors_total", 3);
    if let Some(labels) = errors.find(|labels| labels.contains("\"delete\"") && !labels.contains("not found")) {
        found.insert((Check::DeletionFailing, "bucket"), format!("keeps failing to delete from the bucket {labels}"));
    }
    let mut reads = readings.rising("remote_read_client_queries_total", 3);
    if let Some(labels) = reads.find(|labels| labels.contains("outcome=\"error\"")) {
        found.insert((Check::ReadsFailing, "remote"), format!("keeps failing to read from remote_read {labels}"));
    }
    for labels in readings.rising("api_requests_total", 3) {
        if let Some((check, what)) = failed_requests(labels) {
            found.insert((check, what), format!("{what} {labels}"));
        }
    }
}

/// What is wrong if requests with these labels keep coming. An invalid query is the mistake of its author.
fn failed_requests(labels: &str) -> Option<(Check, &'static str)> {
    let has = |parts: &[&str]| has_any(labels, parts);
    match (has(&PUSHES), has(&QUERIES), has(&UNAUTHORIZED)) {
        (true, _, true) => Some((Check::PushesRefused, "keeps refusing the credentials of pushes")),
        (true, _, false) if has(&["code=\"4", "code=\"5"]) => Some((Check::PushesRefused, "keeps refusing pushes")),
        (_, true, true) => Some((Check::ReadsFailing, "keeps refusing the credentials of queries")),
        (_, true, false) if has(&["code=\"5"]) => Some((Check::ReadsFailing, "keeps failing queries")),
        (_, true, false) if has(&["code=\"429"]) => Some((Check::QueriesLimited, "keeps refusing queries as too many")),
        _ => None,
    }
}

fn has_any(labels: &str, parts: &[&str]) -> bool {
    parts.iter().any(|part| labels.contains(part))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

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
        (
            "common exporters cause it all the time; RingwoodSamplesRejected tells of it",
            &["target_scrapes_sample_out_of_order_total"],
        ),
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
                readings.update(&format!("ringwood_{counter} {value}\n"), stdx::Clock::system().now());
                let mut found = Found::new();
                of_losses(&readings, &mut found);
                assert_eq!(found.contains_key(&(check, counter)), value == least, "{counter}");
            }
        }
    }

    #[test]
    fn refused_pushes_and_failed_queries_are_problems_and_invalid_queries_are_not() {
        for (handler, code, expected) in [
            ("/api/v1/write", 204, None),
            ("/api/v1/write", 413, Some(Check::PushesRefused)),
            ("/otlp/v1/metrics", 503, Some(Check::PushesRefused)),
            ("/metrics/{*group}", 403, Some(Check::PushesRefused)),
            ("/metrics", 401, None),
            ("/api/v1/query", 422, None),
            ("/api/v1/query", 429, Some(Check::QueriesLimited)),
            ("/federate", 500, Some(Check::ReadsFailing)),
            ("/api/v1/query", 401, Some(Check::ReadsFailing)),
            ("/api/v1/query_range", 503, Some(Check::ReadsFailing)),
        ] {
            let labels = format!("{{handler=\"{handler}\",code=\"{code}\"}}");
            assert_eq!(failed_requests(&labels).map(|(check, _)| check), expected, "{labels}");
        }
    }
}
