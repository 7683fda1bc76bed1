//! What storage reports about a query beside its series.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use model::{NodeId, ShardId};

use crate::QueryError;

/// What storage reports about a query beside its series. Clones share it.
#[derive(Clone, Debug, Default)]
pub struct Trace {
    is_timed: bool,
    /// 0: no limit.
    max_bucket_bytes: u64,
    shows_warnings: bool,
    reports: Arc<Mutex<Reports>>,
}

#[derive(Debug, Default)]
struct Reports {
    warnings: BTreeSet<String>,
    reads: BTreeMap<Source, Reads>,
    work: Work,
    lost_nodes: BTreeSet<NodeId>,
}

/// The work that a query has caused.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Work {
    /// The slices of which the result consists; 0 if the query was evaluated as a whole.
    pub slices: u64,
    /// Those of them that came from a results cache.
    pub cached_slices: u64,
    /// Those of them that came from other queriers.
    pub shared_slices: u64,
    /// The key ranges into which aggregations were divided.
    pub key_ranges: u64,
    /// Those of them that other queriers evaluated.
    pub shared_key_ranges: u64,
    /// The successful requests to the bucket.
    pub bucket_requests: u64,
    /// The bytes that these returned.
    pub bucket_bytes: u64,
}

/// Where series are read.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Source {
    /// A shard that returns series.
    Shard(ShardId),
    /// A shard that aggregates its series.
    PushDown(ShardId),
    /// The indexes of blocks, which are read when these are opened.
    BlockIndexes,
    /// The blocks whose first sample is in the hour that begins at this time, in ms.
    Blocks(i64),
    /// A `remote_read` endpoint.
    Remote(String),
}

/// The reads of a query from one source.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Reads {
    /// The sum of the times that the query has waited. Reads may overlap.
    pub waited: Duration,
    /// The number of series that were returned.
    pub series: u64,
}

impl Trace {
    /// A trace for which storage also measures its reads.
    pub fn timed() -> Self {
        Self { is_timed: true, ..Self::default() }
    }

    /// The same with the tenant's `max_bucket_bytes_per_query`; 0: no limit.
    #[must_use]
    pub fn with_max_bucket_bytes(self, max_bucket_bytes: u64) -> Self {
        Self { max_bucket_bytes, ..self }
    }

    /// Checks the bytes from the bucket, with `pending` ones that are not added yet.
    ///
    /// # Errors
    /// If they exceed the limit.
    pub fn check_bucket_bytes(&self, pending: u64) -> Result<(), QueryError> {
        let limit = self.max_bucket_bytes;
        if limit > 0 && self.work().bucket_bytes.saturating_add(pending) > limit {
            return Err(QueryError::OverBucketLimit { limit_bytes: limit });
        }
        Ok(())
    }

    /// Whether reads are measured.
    pub fn is_timed(&self) -> bool {
        self.is_timed
    }

    /// The same trace, for a response that will have its warnings.
    #[must_use]
    pub fn showing_warnings(self) -> Self {
        Self { shows_warnings: true, ..self }
    }

    /// Whether the client will see the warnings.
    pub fn shows_warnings(&self) -> bool {
        self.shows_warnings
    }

    /// Adds a warning for the client.
    pub fn warn(&self, warning: String) {
        self.reports().warnings.insert(warning);
    }

    /// Notes that the connection to a node has broken while it worked for the query.
    pub fn note_lost(&self, node: NodeId) {
        self.reports().lost_nodes.insert(node);
    }

    /// Those nodes, ascending.
    pub fn lost_nodes(&self) -> Vec<NodeId> {
        self.reports().lost_nodes.iter().copied().collect()
    }

    /// The warnings, sorted, each once.
    pub fn warnings(&self) -> Vec<String> {
        self.reports().warnings.iter().cloned().collect()
    }

    /// Adds a read, if reads are measured.
    pub fn add_read(&self, source: &Source, waited: Duration, series: usize) {
        if self.is_timed {
            let mut reports = self.reports();
            let reads = reports.reads.entry(source.clone()).or_default();
            reads.waited += waited;
            reads.series += series as u64;
        }
    }

    /// The reads by source.
    pub fn reads(&self) -> BTreeMap<Source, Reads> {
        self.reports().reads.clone()
    }

    /// Adds work, which another querier may have reported.
    pub fn add_work(&self, more: Work) {
        let work = &mut self.reports().work;
        work.slices = work.slices.saturating_add(more.slices);
        work.cached_slices = work.cached_slices.saturating_add(more.cached_slices);
        work.shared_slices = work.shared_slices.saturating_add(more.shared_slices);
        work.key_ranges = work.key_ranges.saturating_add(more.key_ranges);
        work.shared_key_ranges = work.shared_key_ranges.saturating_add(more.shared_key_ranges);
        work.bucket_requests = work.bucket_requests.saturating_add(more.bucket_requests);
        work.bucket_bytes = work.bucket_bytes.saturating_add(more.bucket_bytes);
    }

    /// The work so far.
    pub fn work(&self) -> Work {
        self.reports().work
    }

    fn reports(&self) -> MutexGuard<'_, Reports> {
        self.reports.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
