//! The metrics with the names of Prometheus, for its dashboards and alerts. Those without a counterpart among Ringwood's own are
//! registered by the crates that measure them.

use api::BuildInfo;
use telemetry::{Family, Gauge, Registry};

/// Ringwood's metrics that mean the same as one of Prometheus, with its name.
const ALIASES: &[(&str, &str)] = &[
    ("api_request_duration_seconds", "http_request_duration_seconds"),
    ("api_requests", "http_requests"),
    ("compaction_completed_jobs", "tsdb_compactions"),
    ("compaction_failed_jobs", "tsdb_compactions_failed"),
    ("ingester_stored_samples", "tsdb_head_samples_appended"),
    ("target_scrape_pool_owned_targets", "target_scrape_pool_targets"),
    same("config_last_reload_success_timestamp_seconds"),
    same("config_last_reload_successful"),
    same("notifications_alertmanagers_discovered"),
    same("notifications_dropped"),
    same("notifications_errors"),
    same("notifications_latency_histogram_seconds"),
    same("notifications_queue_capacity"),
    same("notifications_queue_length"),
    same("notifications_sent"),
    same("remote_storage_bytes"),
    same("remote_storage_exemplars"),
    same("remote_storage_exemplars_failed"),
    same("remote_storage_histograms"),
    same("remote_storage_histograms_failed"),
    same("remote_storage_samples"),
    same("remote_storage_samples_dropped"),
    same("remote_storage_samples_failed"),
    same("remote_storage_samples_retried"),
    same("remote_storage_sent_batch_duration_seconds"),
    same("rule_evaluation_failures"),
    same("rule_evaluations"),
    same("rule_group_iterations_missed"),
    same("rule_group_last_duration_seconds"),
    same("sd_discovered_targets"),
    same("sd_kubernetes_failures"),
    same("sd_refresh_failures"),
    same("target_scrape_pool_exceeded_label_limits"),
    same("target_scrape_pool_exceeded_target_limit"),
    same("target_scrape_pool_sync"),
    same("target_scrapes_exceeded_body_size_limit"),
    same("target_scrapes_exceeded_native_histogram_bucket_limit"),
    same("target_scrapes_exceeded_sample_limit"),
    same("target_scrapes_sample_duplicate_timestamp"),
    same("target_scrapes_sample_out_of_bounds"),
    same("target_scrapes_sample_out_of_order"),
    same("target_sync_failed"),
];

const fn same(name: &'static str) -> (&'static str, &'static str) {
    (name, name)
}

/// The registry of a process. It has `prometheus_build_info`, by which dashboards find their instances.
pub(crate) fn registry(revision: &str) -> Registry {
    let registry = Registry::with_aliases(ALIASES);
    let labels = [
        ("version", BuildInfo::default().version),
        ("ringwood_version", env!("CARGO_PKG_VERSION").to_owned()),
        ("revision", revision.to_owned()),
    ];
    let help = "Always 1. The label version names the Prometheus with the same API.";
    let names = labels.each_ref().map(|(name, _)| *name);
    let info: Family<_, Gauge> = registry.of_prometheus().register_family("build_info", help, names, Family::default());
    info.get_or_create(&labels).set(1);
    registry
}
