//! Scrape jobs.

use std::collections::BTreeMap;
use std::time::Duration;

use exposition::{EscapingScheme, ScrapeProtocol};
use http_client::HttpClientConfig;
use model::{Labels, NameScheme};
use relabel::Rule;

/// Which external labels replace another value of a series. That value is kept as `exported_NAME`. Federated series keep their labels.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Enforcement {
    /// No label does.
    Nothing,
    /// The label by which the cluster names sites replaces a value that comes from the page. A value that the configuration sets stays.
    SiteLabel,
    /// All labels replace any value.
    All,
}

/// A validated `scrape_config`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Job {
    /// The job's name in the configuration, and the label `job` of targets that have none. Unique.
    pub name: String,
    /// The time between two scrapes of a target. Not zero.
    pub interval: Duration,
    /// The scrape timeout. Not zero, and at most the interval.
    pub timeout: Duration,
    /// `http` or `https`.
    pub scheme: String,
    /// The path of a target's page.
    pub metrics_path: String,
    /// Parameters of the URL.
    pub params: BTreeMap<String, Vec<String>>,
    /// Whether scraped labels take precedence over the target's.
    pub honor_labels: bool,
    /// Whether scraped timestamps are used.
    pub honor_timestamps: bool,
    /// Whether series with timestamps of their own get staleness markers when they disappear from the page.
    pub track_timestamps_staleness: bool,
    /// Prometheus' `out_of_order_time_window`, for exemplars and samples with timestamps of their own, in ms.
    pub out_of_order_ms: i64,
    /// The scrape protocols, most preferred first.
    pub protocols: Vec<ScrapeProtocol>,
    /// The format of pages without a usable `Content-Type`.
    pub fallback_protocol: Option<ScrapeProtocol>,
    /// Whether compressed pages are requested.
    pub enable_compression: bool,
    /// Whether they may also be compressed with zstd.
    pub enable_zstd: bool,
    /// Which names are valid.
    pub names: NameScheme,
    /// The escaping scheme requested from targets.
    pub escaping: EscapingScheme,
    /// Relabelling rules for targets.
    pub relabel_rules: Vec<Rule>,
    /// Relabelling rules for samples.
    pub metric_relabel_rules: Vec<Rule>,
    /// Labels that are added to all series that do not have them, after relabelling.
    pub external_labels: Labels,
    /// Which external labels replace other values.
    pub enforcement: Enforcement,
    /// Limits.
    pub limits: Limits,
    /// How histograms are read.
    pub histograms: Histograms,
    /// Whether start timestamps are read.
    pub start_timestamps: bool,
    /// What shards do with them.
    pub start_use: record::StartUse,
    /// Whether counters and histograms without a start timestamp count from their first scrape: `st-synthesis`.
    pub synthesizes_starts: bool,
    /// Whether series get the type and the unit of their family as labels, `__type__` and `__unit__`.
    pub type_and_unit_labels: bool,
    /// Whether pages in OpenMetrics 2.0.0 are read.
    pub openmetrics2: bool,
    /// Whether each scrape also reports its timeout, its sample limit and the size of its page.
    pub extra_scrape_metrics: bool,
    /// The number of dropped targets to keep; 0 for all.
    pub keep_dropped_targets: usize,
    /// The HTTP client settings.
    pub http: HttpClientConfig,
}

/// Limits of one job. 0 means no limit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Limits {
    /// Bytes of a page, uncompressed; a page as large as this is too large.
    pub body_size: u64,
    /// Samples of a page, counted after relabelling.
    pub samples: u64,
    /// Labels of a series.
    pub labels: u64,
    /// Bytes of a label's name.
    pub label_name_length: u64,
    /// Bytes of a label's value.
    pub label_value_length: u64,
    /// Targets of the job. If there are more, none is scraped.
    pub targets: u64,
    /// Buckets of a native histogram. Its resolution is reduced first.
    pub histogram_buckets: u64,
}

/// How histograms are read.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Histograms {
    /// Whether native histograms are read.
    pub native: bool,
    /// Whether classic histograms are kept beside native ones.
    pub always_classic: bool,
    /// Whether classic histograms are converted to native ones with custom buckets.
    pub convert_classic: bool,
    /// The minimum growth factor from one bucket of a native histogram to the next; up to 1 means no minimum.
    pub min_bucket_factor: f64,
}

// A factor comes from a configuration, which has no NaN.
impl Eq for Histograms {}

impl Job {
    /// A job with the defaults of Prometheus.
    pub fn new(name: &str) -> Self {
        Self {
            name: name.to_owned(),
            interval: Duration::from_secs(60),
            timeout: Duration::from_secs(10),
            scheme: "http".to_owned(),
            metrics_path: "/metrics".to_owned(),
            params: BTreeMap::new(),
            honor_labels: false,
            honor_timestamps: true,
            track_timestamps_staleness: false,
            out_of_order_ms: 0,
            protocols: ScrapeProtocol::DEFAULT.to_vec(),
            fallback_protocol: None,
            enable_compression: true,
            enable_zstd: false,
            names: NameScheme::Utf8,
            escaping: EscapingScheme::AllowUtf8,
            relabel_rules: Vec::new(),
            metric_relabel_rules: Vec::new(),
            external_labels: Labels::empty(),
            enforcement: Enforcement::Nothing,
            limits: Limits::default(),
            histograms: Histograms::default(),
            start_timestamps: false,
            start_use: record::StartUse::Keep,
            synthesizes_starts: false,
            type_and_unit_labels: false,
            openmetrics2: false,
            extra_scrape_metrics: false,
            keep_dropped_targets: 0,
            http: HttpClientConfig::default(),
        }
    }
}
