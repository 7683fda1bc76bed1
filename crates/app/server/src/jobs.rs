//! Converts the scrape configurations of the configuration file into the scraper's jobs.

use config::relabel::compile;
use config::scrape::ScrapeConfig;
use model::{Labels, RingName};
use record::StartUse;
use scraper::{Histograms, Job, Limits};

/// The feature flags that apply to all jobs of a process.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct ScrapeFeatures {
    /// What the start timestamps of counters are used for; `None`: they are not parsed.
    pub(crate) start_use: Option<StartUse>,
    /// Whether counters without one count from their first scrape.
    pub(crate) synthesizes_starts: bool,
    /// Whether series get their type and unit as labels.
    pub(crate) type_and_unit_labels: bool,
    /// Whether OpenMetrics 2.0.0 is accepted.
    pub(crate) openmetrics2: bool,
    /// Whether responses may be compressed with zstd.
    pub(crate) zstd: bool,
}

/// The external labels that are stored with the series of a ring. Those of the ring without a name are not stored, as in a
/// Prometheus without remote write. A ring with a name needs labels that distinguish its series from those of other rings.
pub(crate) fn stored_external_labels(ring: &RingName, configured: &Labels) -> Labels {
    match (ring.is_named(), configured.is_empty()) {
        (false, _) => Labels::empty(),
        (true, true) => Labels::from_pairs([("cluster", ring.as_str())]),
        (true, false) => configured.clone(),
    }
}

/// The job of a scrape configuration.
///
/// # Errors
/// The first invalid relabelling rule. The configuration was checked, so there should be none.
pub(crate) fn job_of(config: &ScrapeConfig, features: ScrapeFeatures) -> Result<Job, relabel::Error> {
    let names = config.names();
    Ok(Job {
        interval: config.scrape_interval,
        timeout: config.scrape_timeout,
        scheme: config.scheme.clone(),
        metrics_path: config.metrics_path.clone(),
        params: config.params.clone(),
        honor_labels: config.honor_labels,
        honor_timestamps: config.honor_timestamps,
        track_timestamps_staleness: config.track_timestamps_staleness,
        protocols: if features.start_use.is_some() { config.protocols_with_starts() } else { config.protocols() },
        start_timestamps: features.start_use.is_some(),
        start_use: features.start_use.unwrap_or_default(),
        synthesizes_starts: features.synthesizes_starts,
        type_and_unit_labels: features.type_and_unit_labels,
        openmetrics2: features.openmetrics2,
        fallback_protocol: config.fallback_protocol(),
        enable_compression: config.enable_compression,
        enable_zstd: features.zstd,
        names,
        escaping: config.escaping_scheme(),
        relabel_rules: compile(&config.relabel_configs, names)?,
        metric_relabel_rules: compile(&config.metric_relabel_configs, names)?,
        limits: Limits {
            body_size: u64::try_from(config.body_size_limit.0).unwrap_or(0),
            samples: config.sample_limit,
            labels: config.label_limit,
            label_name_length: config.label_name_length_limit,
            label_value_length: config.label_value_length_limit,
            targets: config.target_limit,
            histogram_buckets: config.native_histogram_bucket_limit,
        },
        histograms: Histograms {
            native: config.scrape_native_histograms,
            always_classic: config.always_scrape_classic_histograms,
            convert_classic: config.convert_classic_histograms_to_nhcb,
            min_bucket_factor: config.native_histogram_min_bucket_factor,
        },
        extra_scrape_metrics: config.extra_scrape_metrics,
        keep_dropped_targets: usize::try_from(config.keep_dropped_targets).unwrap_or(usize::MAX),
        http: config.http.client(),
        ..Job::new(&config.job_name)
    })
}
