//! The flags of the server, and their environment variables. Each subject has a file in `flags/`, and a heading in `--help`.

mod cluster;
mod compaction;
pub(crate) mod effective;
mod join;
mod kubernetes;
mod listen;
mod metrics_api;
mod prometheus;
mod query;
mod receiver;
pub(crate) mod refused;
mod remote;
mod role;
mod rules;
mod scrape;
mod shards;
mod short_help;
pub(crate) mod shown;
mod storage;
mod web;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use clap::Parser;
use shared_flags::{ClusterTlsFlags, duration};
use transport::Role;

use self::cluster::ClusterFlags;
use self::compaction::CompactionFlags;
use self::join::JoinFlags;
use self::kubernetes::KubernetesFlags;
use self::metrics_api::MetricsApiFlags;
use self::query::QueryFlags;
use self::receiver::ReceiverFlags;
use self::remote::RemoteFlags;
pub(crate) use self::role::RoleFlag;
use self::rules::RuleFlags;
use self::scrape::ScrapeFlags;
use self::shards::ShardFlags;
use self::storage::StorageFlags;
use self::web::WebFlags;

/// The default of `--shutdown.deadline` for a process without targets.
pub(crate) const SHUTDOWN_DEADLINE: Duration = Duration::from_secs(30);

/// Server flags. Each can also be set by an environment variable: `--storage.path` by `RINGWOOD_STORAGE_PATH`.
#[derive(Clone, Debug, Parser)]
#[command(next_help_heading = "General")]
pub struct ServerFlags {
    /// Comma separated roles of this process: scraper, ingester, querier, ruler, receiver, compactor, gateway, or all but gateway.
    #[arg(long = "role", env = "RINGWOOD_ROLE", default_value = "all", value_delimiter = ',')]
    pub(crate) role: Vec<RoleFlag>,
    /// Prometheus configuration file. By default, the process scrapes itself, and a node_exporter at localhost:9100 if one is
    /// running.
    #[arg(long = "config.file", env = "RINGWOOD_CONFIG_FILE")]
    pub(crate) config_file: Option<PathBuf>,
    /// Reload the configuration when its file, a rule file or a file of scrape configurations changes.
    #[arg(long = "config.auto-reload", env = "RINGWOOD_CONFIG_AUTO_RELOAD")]
    pub(crate) auto_reload: bool,
    /// How often --config.auto-reload compares the files: at least 1s.
    #[arg(
        long = "config.auto-reload-interval",
        env = "RINGWOOD_CONFIG_AUTO_RELOAD_INTERVAL",
        default_value = "30s",
        value_parser = duration
    )]
    pub(crate) auto_reload_interval: Duration,
    /// Comma separated feature names to enable, as in Prometheus: those for queries, exemplar-storage (ingesters), st-storage and
    /// created-timestamp-zero-ingestion (scrapers and receivers), st-synthesis, extra-scrape-metrics, openmetrics2 and zstd-scrape
    /// (scrapers), otlp-deltatocumulative or otlp-native-delta-ingestion (receivers).
    #[arg(long = "enable-feature", env = "RINGWOOD_ENABLE_FEATURE", value_delimiter = ',')]
    pub(crate) enable_feature: Vec<String>,
    /// Only log messages with this severity or above: debug, info, warn or error. `runtime.log_level` of the configuration
    /// overrides it.
    #[arg(long = "log.level", env = "RINGWOOD_LOG_LEVEL", default_value = "info")]
    pub(crate) log_level: String,
    /// Format of log messages: text, logfmt or json.
    #[arg(long = "log.format", env = "RINGWOOD_LOG_FORMAT", default_value = "text")]
    pub(crate) log_format: String,
    /// File with the limits and other settings of tenants, which is read again when it changes. Set on ingesters.
    #[arg(long = "tenants.file", env = "RINGWOOD_TENANTS_FILE", value_name = "FILE")]
    pub(crate) tenants_file: Option<PathBuf>,
    /// Memory that this process may use, from which the defaults for heads, queries, caches and buffers follow. Default: the limit of
    /// its container or control group, or else the memory of the machine.
    #[arg(id = "process_memory_limit", long = "memory.limit", env = "RINGWOOD_MEMORY_LIMIT", value_name = "SIZE")]
    pub(crate) memory_limit: Option<stdx::ByteSize>,
    /// Maximum time for an orderly shutdown after SIGTERM. Default: 30s, plus the longest scrape timeout of a scraper's targets, plus
    /// three scrape intervals if it sums series.
    #[arg(long = "shutdown.deadline", env = "RINGWOOD_SHUTDOWN_DEADLINE", value_parser = duration)]
    pub(crate) shutdown_deadline: Option<Duration>,
    #[command(flatten, next_help_heading = "HTTP server")]
    pub(crate) web: WebFlags,
    #[command(flatten, next_help_heading = "Scraping")]
    pub(crate) scrape: ScrapeFlags,
    #[command(flatten, next_help_heading = "Kubernetes")]
    pub(crate) kubernetes: KubernetesFlags,
    #[command(flatten, next_help_heading = "Metrics APIs of Kubernetes")]
    pub(crate) metrics_api: MetricsApiFlags,
    #[command(flatten, next_help_heading = "Receiving samples")]
    pub(crate) receiver: ReceiverFlags,
    #[command(flatten, next_help_heading = "Queries")]
    pub(crate) query: QueryFlags,
    #[command(flatten, next_help_heading = "Remote read and write")]
    pub(crate) remote: RemoteFlags,
    #[command(flatten, next_help_heading = "Rules and alerts")]
    pub(crate) rules: RuleFlags,
    #[command(flatten, next_help_heading = "Storage")]
    pub(crate) storage: StorageFlags,
    #[command(flatten, next_help_heading = "Compaction")]
    pub(crate) compaction: CompactionFlags,
    #[command(flatten, next_help_heading = "Cluster")]
    pub(crate) cluster: ClusterFlags,
    #[command(flatten, next_help_heading = "TLS between processes")]
    pub(crate) tls: ClusterTlsFlags,
    #[command(flatten, next_help_heading = "Join tokens")]
    pub(crate) join: JoinFlags,
    #[command(flatten, next_help_heading = "Shards and placement")]
    pub(crate) shards: ShardFlags,
    /// All flags by name, as they were given. [`Self::effective`] has what `/api/v1/status/flags` shows.
    #[arg(skip)]
    pub(crate) shown: BTreeMap<String, String>,
    /// What is logged about flags of Prometheus that have no effect.
    #[arg(skip)]
    pub(crate) warnings: Vec<String>,
    #[arg(skip)]
    pub(crate) build: crate::build::Build,
}

/// A duration as Prometheus writes it.
pub(crate) fn span(duration: Duration) -> String {
    model::format_duration(duration.as_millis() as i64)
}

impl ServerFlags {
    /// The same flags without those that name another cluster.
    #[must_use]
    pub fn without_peers(mut self) -> Self {
        self.cluster.peers = Vec::new();
        self.cluster.bootstrap_expect = None;
        self
    }

    /// Whether the process has a role. The flag of a protocol makes any process a receiver.
    pub(crate) fn has(&self, role: Role) -> bool {
        self.role.iter().any(|own| own.includes(role)) || role == Role::Receiver && self.receiver.has_protocol()
    }

    /// Whether a role of the process reads or writes the history.
    pub(crate) fn uses_bucket(&self) -> bool {
        [Role::Ingester, Role::Querier, Role::Ruler, Role::Compactor].into_iter().any(|role| self.has(role))
    }

    /// The value of `--role`.
    pub(crate) fn role_names(&self) -> String {
        self.shown.get("role").cloned().unwrap_or_default()
    }

    /// Whether a feature flag of Prometheus is set.
    pub(crate) fn enables(&self, feature: &str) -> bool {
        self.enable_feature.iter().any(|enabled| enabled == feature)
    }

    /// Whether the process reloads changed files. Earlier versions of Prometheus have a feature flag for that.
    pub(crate) fn reloads_automatically(&self) -> bool {
        self.auto_reload || self.enables("auto-reload-config")
    }

    /// What shards do with the start timestamps of scraped and pushed samples; `None`: they get none.
    pub(crate) fn start_use(&self) -> Option<record::StartUse> {
        match ["st-storage", "created-timestamp-zero-ingestion"].map(|name| self.enables(name)) {
            [false, false] => None,
            [true, false] => Some(record::StartUse::Keep),
            [false, true] => Some(record::StartUse::Zero),
            [true, true] => Some(record::StartUse::KeepAndZero),
        }
    }

    /// Whether the process is a whole cluster: its roles are then connected in memory.
    pub(crate) fn is_single_process(&self) -> bool {
        self.cluster.peers.is_empty()
            && self.cluster.gateway.is_none()
            && [Role::Scraper, Role::Ingester, Role::Querier].iter().all(|role| self.has(*role))
    }
}
