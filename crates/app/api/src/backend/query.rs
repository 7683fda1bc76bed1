//! Storage, the limits and logs of queries, and short links.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use model::{Metadata, TenantId};
use proto::peer::{QueriesReply, QueriesRequest};
use series::{Consistency, QueryError, Queryable};
use series_filter::SeriesFilter;
use stdx::{Account, Classified, ErrorClass};
use tenant_settings::{Activity, Settings};
use usage::Usage;

use super::error::BackendError;

/// What the routes for queries need of a process.
pub trait QueryBackend {
    /// The replies of the other queriers, and which did not answer and why.
    fn queries_of_others<'a>(
        &'a self,
        _request: &'a QueriesRequest,
    ) -> BoxFuture<'a, (Vec<QueriesReply>, Vec<String>)> {
        Box::pin(async { Default::default() })
    }

    /// The storage of a tenant.
    fn queryable(&self, tenant: &TenantId, consistency: Consistency) -> Arc<dyn Queryable>;

    /// The same with the series of `remote_read` endpoints. Their failures are warnings in the trace of the query.
    fn queryable_with_remote(&self, tenant: &TenantId, consistency: Consistency) -> Arc<dyn Queryable> {
        self.queryable(tenant, consistency)
    }

    /// The warnings of storage for a request. Call it after the reads: the cluster may be replaced while they wait.
    fn storage_warnings(&self, trace: &series::Trace) -> Vec<String> {
        trace.warnings()
    }

    /// The metadata of a metric, or of all metrics.
    fn metadata<'a>(
        &'a self,
        tenant: &'a TenantId,
        metric: Option<&'a str>,
    ) -> BoxFuture<'a, Result<MetadataByMetric, QueryError>>;

    /// The limits and other settings of a tenant.
    fn tenant_settings(&self, _tenant: &TenantId) -> Arc<Settings> {
        Arc::default()
    }

    /// What drops, relabels and sums the series of a tenant.
    fn series_filter(&self, _tenant: &TenantId) -> Option<Arc<SeriesFilter>> {
        None
    }

    /// The account for the CPU time of a tenant's requests.
    fn account(&self, _tenant: &TenantId, _activity: Activity) -> Account {
        Account::default()
    }

    /// The cost limits of queries, if there are any.
    fn query_ceilings(&self) -> QueryCeilings {
        QueryCeilings::default()
    }

    /// Called when the evaluation of a query starts. The returned value is dropped when it ends.
    fn query_began(&self, _text: &str, _tenant: &TenantId) -> Box<dyn Send> {
        Box::new(())
    }

    /// The usage of metrics in the whole cluster. Without it, the API counts the queries of this process.
    fn usage(&self) -> Option<Usage> {
        None
    }

    /// The log for evaluated queries, if it is enabled.
    fn query_log(&self) -> Option<Arc<dyn QueryLog>> {
        None
    }

    /// Writes the samples of a tenant as blocks of Prometheus.
    fn snapshot<'a>(
        &'a self,
        _tenant: &'a TenantId,
        _skips_head: bool,
    ) -> BoxFuture<'a, Result<Snapshot, SnapshotError>> {
        Box::pin(async { Err(SnapshotError::Failed(BackendError::setup("this process makes no snapshots"))) })
    }

    /// Keeps what a short link leads to, for all processes.
    fn save_link<'a>(&'a self, _id: &'a str, _target: &'a str) -> BoxFuture<'a, Result<(), BackendError>> {
        Box::pin(async { Err(BackendError::setup("this process keeps no links")) })
    }

    /// What a short link leads to; `None` if there is no such link.
    fn link<'a>(&'a self, _id: &'a str) -> BoxFuture<'a, Result<Option<String>, BackendError>> {
        Box::pin(async { Ok(None) })
    }
}

/// A snapshot that is complete.
#[derive(Debug)]
pub struct Snapshot {
    /// The name of its folder.
    pub name: String,
    /// What it lacks, for a person.
    pub warning: Option<String>,
}

/// Why there is no snapshot.
#[derive(Debug, thiserror::Error)]
pub enum SnapshotError {
    /// A process writes one at a time.
    #[error("another snapshot is being written")]
    Busy,
    /// The samples can't be read or written.
    #[error(transparent)]
    Failed(#[from] BackendError),
}

impl Classified for SnapshotError {
    fn class(&self) -> ErrorClass {
        match self {
            Self::Busy => ErrorClass::Unavailable,
            Self::Failed(error) => error.class(),
        }
    }
}

/// The cost limits of queries: the feature `query-cost`. By default there are no limits.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct QueryCeilings {
    /// The maximum number of series read; 0 means no limit.
    pub series: u64,
    /// The maximum number of samples read; 0 means no limit.
    pub samples: u64,
    /// The maximum duration, if it differs from the engine's timeout.
    pub duration: Option<Duration>,
    /// The usual gap between samples of a series, for estimates.
    pub scrape_interval: Duration,
}

/// Types, help texts and units by metric; a metric may have several.
pub type MetadataByMetric = BTreeMap<Box<str>, BTreeSet<Metadata>>;

/// The log of evaluated queries: Prometheus' `query_log_file`.
pub trait QueryLog: Send + Sync {
    /// Writes a line of JSON, including the line break. Must not block.
    fn write(&self, line: &[u8]);
}
