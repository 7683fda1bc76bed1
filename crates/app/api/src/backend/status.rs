//! Status information about a process.

use std::collections::BTreeMap;
use std::time::Duration;

use futures::future::BoxFuture;
use model::{TenantId, Timestamp};
use series::QueryError;

use super::drops::Drops;
use super::error::BackendError;

/// What the routes for the status and the lifecycle need of a process.
pub trait StatusBackend {
    /// Whether requests can be served.
    ///
    /// # Errors
    /// The reason if they can't.
    fn readiness(&self) -> Result<(), NotReady>;

    /// What users of the web pages should know about the process and its cluster.
    fn notices(&self) -> BoxFuture<'_, Vec<Notice>> {
        Box::pin(async { Vec::new() })
    }

    /// What users of a tenant should know about its limits.
    fn limit_notices<'a>(&'a self, _tenant: &'a TenantId) -> BoxFuture<'a, Vec<Notice>> {
        Box::pin(async { Vec::new() })
    }

    /// The combined size of the heads, for some tenants and for all; `None` if it is not known.
    fn head_stats<'a>(&'a self, _tenants: &'a [TenantId]) -> BoxFuture<'a, Result<Option<Heads>, QueryError>> {
        Box::pin(async { Ok(None) })
    }

    /// The entries of `drop_series` and the label explosions of a tenant. With a site, only the explosions at that site.
    fn drops<'a>(&'a self, _tenant: &'a TenantId, _site: Option<&'a str>) -> BoxFuture<'a, Result<Drops, QueryError>> {
        Box::pin(async { Ok(Drops::default()) })
    }

    /// The blocks of a tenant and the files of its runs, in any order.
    fn blocks<'a>(&'a self, _tenant: &'a TenantId) -> BoxFuture<'a, Result<Vec<BlockSize>, QueryError>> {
        Box::pin(async { Ok(Vec::new()) })
    }

    /// What the metrics of a tenant take in the bucket.
    fn stored<'a>(&'a self, _tenant: &'a TenantId) -> BoxFuture<'a, Result<Stored, QueryError>> {
        Box::pin(async { Ok(Stored::default()) })
    }

    /// The bytes of each tenant in the bucket.
    fn bytes_by_tenant(&self) -> BTreeMap<TenantId, u64> {
        BTreeMap::new()
    }

    /// The loaded configuration as YAML, with defaults and without secrets.
    fn config_yaml(&self) -> String;

    /// The intervals of its section `global`.
    fn intervals(&self) -> Intervals;

    /// The command-line flags by name, without dashes.
    fn flags(&self) -> BTreeMap<String, String>;

    /// The features of other parts of the process, such as service discovery mechanisms.
    fn features(&self) -> Features {
        Features::new()
    }

    /// Runtime information about the process.
    fn runtime_info(&self) -> RuntimeInfo;

    /// Reloads the configuration.
    ///
    /// # Errors
    /// What is wrong with it; the previous configuration is then kept.
    fn reload(&self) -> BoxFuture<'_, Result<(), BackendError>>;

    /// The metrics of the process in OpenMetrics text format.
    fn metrics_text(&self) -> String;

    /// The state of the cluster for its operators, as JSON.
    ///
    /// # Errors
    /// The nodes that did not respond.
    fn cluster_status(&self) -> BoxFuture<'_, Result<String, QueryError>>;

    /// The events of the cluster as a JSON list, the oldest first.
    fn events(&self) -> BoxFuture<'_, Result<String, QueryError>> {
        Box::pin(async { Ok("[]".to_owned()) })
    }

    /// The end of the log, without secrets.
    fn recent_log(&self) -> String {
        String::new()
    }

    /// A profile in the format of pprof.
    fn profile(&self, _kind: Profile) -> BoxFuture<'_, Result<Vec<u8>, BackendError>> {
        Box::pin(async { Err(BackendError::setup("this process has no profiler")) })
    }
}

/// The default intervals of a configuration.
#[derive(Clone, Copy, Debug, Default)]
pub struct Intervals {
    /// That of scrapes.
    pub scrape: Duration,
    /// That of rule groups.
    pub evaluation: Duration,
}

/// What a profile measures.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Profile {
    /// The CPU time during this period.
    Cpu(std::time::Duration),
    /// The memory in use.
    Heap,
}

/// What the heads have at one moment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Heads {
    /// The part of the tenants that were asked for.
    pub own: HeadStats,
    /// The sum of all tenants.
    pub all: HeadStats,
}

/// The size of the heads.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct HeadStats {
    /// The number of series, not counting replicas.
    pub series: u64,
    /// The number of chunks.
    pub chunks: u64,
    /// The timestamp of the oldest sample; `None` if there is none.
    pub min_time: Option<Timestamp>,
    /// The timestamp of the newest sample; `None` if there is none.
    pub max_time: Option<Timestamp>,
}

/// A problem that users of the web pages should know about.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Notice {
    /// What is wrong.
    pub text: String,
    /// Since when, if that is known.
    pub since: Option<Timestamp>,
    /// Whether tenants see it too. Its text must then name no address, and nothing of a tenant.
    pub is_public: bool,
}

/// Runtime information about a process.
#[derive(Clone, Debug, Default)]
pub struct RuntimeInfo {
    /// The start time.
    pub start_time: Timestamp,
    /// The working directory.
    pub working_directory: String,
    /// The host name.
    pub hostname: String,
    /// Whether the last reload of the configuration was successful.
    pub config_is_loaded: bool,
    /// When the current configuration was loaded.
    pub config_time: Timestamp,
    /// The number of times that damaged data was found.
    pub corruption_count: u64,
    /// The number of async tasks, the counterpart of goroutines.
    pub task_count: u64,
    /// The number of worker threads.
    pub thread_count: u64,
    /// The retention of data, such as `15d or 512MiB`.
    pub storage_retention: String,
}

/// Build information.
#[derive(Clone, Debug)]
pub struct BuildInfo {
    /// The version of Prometheus with the same API, by which clients detect features.
    pub version: String,
    /// The commit.
    pub revision: String,
    /// The branch.
    pub branch: String,
    /// Who built it.
    pub build_user: String,
    /// The build date.
    pub build_date: String,
    /// The compiler.
    pub compiler: String,
}

/// The version of Prometheus with the same API.
const PROMETHEUS_VERSION: &str = "3.17.1";

impl Default for BuildInfo {
    fn default() -> Self {
        Self {
            version: PROMETHEUS_VERSION.to_owned(),
            revision: String::new(),
            branch: String::new(),
            build_user: String::new(),
            build_date: String::new(),
            compiler: String::new(),
        }
    }
}

/// The size of a block in the bucket.
#[derive(Clone, Copy, Debug)]
pub struct BlockSize {
    /// The time of its last sample, in ms.
    pub last_ms: i64,
    /// The time from its first sample to that one.
    pub length_ms: i64,
    /// Its size.
    pub bytes: u64,
    /// The number of its samples.
    pub samples: u64,
}

/// Why a process can't serve requests.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NotReady {
    /// The process is starting, and waits for this.
    #[error("{0}")]
    Starting(String),
    /// The process was ready, and a shard is being opened or elects a leader. Requests are served: they wait for the shards that they
    /// need.
    #[error("{0}")]
    Degraded(String),
    /// The process is shutting down.
    #[error("stopping")]
    Stopping,
}

/// Whether features are enabled, by category and name.
pub type Features = BTreeMap<String, BTreeMap<String, bool>>;

/// What a tenant has in the bucket.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Stored {
    /// Its size.
    pub bytes: u64,
    /// The number of UTC days with samples.
    pub days: u64,
    /// The number of days from which the sizes of metrics are estimated.
    pub sampled_days: u64,
    /// The estimates by metric.
    pub metrics: BTreeMap<String, StoredMetric>,
}

/// The estimated share of a metric.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct StoredMetric {
    /// Its size.
    pub bytes: u64,
    /// The number of its samples.
    pub samples: u64,
}
