//! What storage reports about a query beside its series.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use model::ShardId;

/// What storage reports about a query beside its series. Clones share it.
#[derive(Clone, Debug, Default)]
pub struct Trace {
    is_timed: bool,
    reports: Arc<Mutex<Reports>>,
}

#[derive(Debug, Default)]
struct Reports {
    warnings: BTreeSet<String>,
    reads: BTreeMap<Source, Reads>,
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

    /// Whether reads are measured.
    pub fn is_timed(&self) -> bool {
        self.is_timed
    }

    /// Adds a warning for the client.
    pub fn warn(&self, warning: String) {
        self.reports().warnings.insert(warning);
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

    fn reports(&self) -> MutexGuard<'_, Reports> {
        self.reports.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
