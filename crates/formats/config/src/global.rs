//! Global settings and defaults.

use std::collections::BTreeMap;
use std::time::Duration;

use go_compat::quote;
use model::{Labels, NameScheme};
use yaml::{At, record};

use crate::environment::Expanded;
use crate::protocol::check_protocols;
use crate::values::{Bytes, FilePath, LabelName, NameSetting};

record! {
    /// Global settings and defaults.
    pub struct Global: plain "config.GlobalConfig", check = complete {
        /// How often targets are scraped.
        pub scrape_interval: Duration,
        /// The scrape timeout.
        pub scrape_timeout: Duration,
        /// The scrape protocols, most preferred first; empty if each scrape configuration decides.
        pub scrape_protocols: Vec<String>,
        /// How often rules are evaluated.
        pub evaluation_interval: Duration,
        /// How far rule evaluation is shifted into the past.
        pub rule_query_offset: Duration,
        /// The query log file.
        pub query_log_file: FilePath,
        /// How many series a query may read, with the feature `query-cost`; 0 for no limit.
        pub query_max_series: u64,
        /// How many samples a query may read, with the feature `query-cost`; 0 for no limit.
        pub query_max_samples_read: u64,
        /// How long a query may take, with the feature `query-cost`; 0 for the limit that a flag sets.
        pub query_max_duration: Duration,
        /// The log file for failed scrapes.
        pub scrape_failure_log_file: FilePath,
        /// Labels for communication with external systems, before expansion: [`Global::external_labels`].
        pub(crate) external_labels: BTreeMap<LabelName, Expanded>,
        /// The maximum size of an uncompressed scrape response; 0 for no limit.
        pub body_size_limit: Bytes,
        /// The maximum number of samples per scrape; 0 for no limit.
        pub sample_limit: u64,
        /// How many targets a scrape configuration may have; 0 for no limit.
        pub target_limit: u64,
        /// How many labels a sample may have; 0 for no limit.
        pub label_limit: u64,
        /// How long a label's name may be, in bytes; 0 for no limit.
        pub label_name_length_limit: u64,
        /// How long a label's value may be, in bytes; 0 for no limit.
        pub label_value_length_limit: u64,
        /// The number of dropped targets to keep for each scrape configuration; 0 for all.
        pub keep_dropped_targets: u64,
        pub(crate) metric_name_validation_scheme: NameSetting,
        /// The escaping scheme requested from targets; empty if each scrape configuration decides.
        pub metric_name_escaping_scheme: String,
        /// Whether to scrape native histograms.
        pub scrape_native_histograms: Option<bool>,
        /// Whether classic histograms are converted to native ones with custom buckets.
        pub convert_classic_histograms_to_nhcb: bool,
        /// Whether classic histograms are kept beside native ones.
        pub always_scrape_classic_histograms: bool,
        /// Whether each scrape also reports its limits.
        pub extra_scrape_metrics: Option<bool>,
    }
}

/// Prometheus' intervals: a minute, the shortest useful step of dashboards.
const DEFAULT_INTERVAL: Duration = Duration::from_secs(60);
/// Prometheus' timeout: slower targets are considered faulty.
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(10);

impl Global {
    /// Which names are valid.
    pub fn names(&self) -> NameScheme {
        self.metric_name_validation_scheme.0.unwrap_or_default()
    }

    /// Labels for communication with external systems, with environment variables expanded.
    pub fn external_labels(&self) -> Labels {
        Labels::from_pairs(self.external_labels.iter().map(|(name, value)| (name.0.as_str(), value.0.as_str())))
    }

    /// The defaults for an empty document.
    pub(crate) fn unwritten() -> Self {
        Self {
            scrape_interval: DEFAULT_INTERVAL,
            scrape_timeout: DEFAULT_TIMEOUT,
            evaluation_interval: DEFAULT_INTERVAL,
            metric_name_validation_scheme: NameSetting(Some(NameScheme::Utf8)),
            metric_name_escaping_scheme: "allow-utf-8".to_owned(),
            scrape_native_histograms: Some(false),
            extra_scrape_metrics: Some(false),
            ..Self::default()
        }
    }

    fn complete(&mut self, at: &mut At<'_>) {
        self.metric_name_validation_scheme.0.get_or_insert_default();
        let names = self.names();
        for LabelName(name) in self.external_labels.keys() {
            if !names.allows_label(name) {
                let message = format!("{} is not a valid label name", quote(name));
                at.in_key("external_labels", |at| at.invalid_key(name, message));
            }
        }
        or_default(&mut self.scrape_interval, DEFAULT_INTERVAL);
        if self.scrape_timeout > self.scrape_interval {
            at.invalid_key("scrape_timeout", "global scrape timeout greater than scrape interval");
        }
        or_default(&mut self.scrape_timeout, DEFAULT_TIMEOUT.min(self.scrape_interval));
        or_default(&mut self.evaluation_interval, DEFAULT_INTERVAL);
        self.scrape_native_histograms.get_or_insert(false);
        self.extra_scrape_metrics.get_or_insert(false);
        if at.node().get("scrape_protocols").is_some_and(|node| !node.is_null())
            && let Err(problem) = check_protocols(&self.scrape_protocols)
        {
            at.invalid_key("scrape_protocols", format!("{problem} for global config"));
        }
    }
}

fn or_default(value: &mut Duration, default: Duration) {
    if value.is_zero() {
        *value = default;
    }
}
