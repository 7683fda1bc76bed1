//! Limits on what a query reads from storage.

use std::sync::atomic::{AtomicU64, Ordering};

use series::QueryError;

use crate::ledger::{NodeKind, Record};

/// The most that a query may read; 0 means no limit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CostLimits {
    /// The number of series, counted once per selector.
    pub series: u64,
    /// The number of samples, as Prometheus counts them. Each window counts only the samples that are new in it.
    pub samples: u64,
}

/// Counts what a query reads, and fails the query once it exceeds the limits.
#[derive(Debug, Default)]
pub(crate) struct Meter {
    limits: CostLimits,
    series: AtomicU64,
    samples: AtomicU64,
}

impl Meter {
    pub(crate) fn new(limits: CostLimits) -> Self {
        Self { limits, ..Self::default() }
    }

    /// Resets the counts, for a query that is evaluated again.
    pub(crate) fn reset(&self) {
        self.series.store(0, Ordering::Relaxed);
        self.samples.store(0, Ordering::Relaxed);
    }

    /// The numbers of series and samples read.
    pub(crate) fn total(&self) -> (u64, u64) {
        (self.series.load(Ordering::Relaxed), self.samples.load(Ordering::Relaxed))
    }

    /// Counts series and samples.
    ///
    /// # Errors
    /// If a limit is exceeded.
    pub(crate) fn read(&self, series: u64, samples: u64) -> Result<(), QueryError> {
        let exceeds = |all: &AtomicU64, more: u64, limit: u64| {
            let before = all.fetch_add(more, Ordering::Relaxed);
            limit > 0 && before + more > limit
        };
        if exceeds(&self.series, series, self.limits.series) {
            return Err(QueryError::TooManySeries);
        }
        if exceeds(&self.samples, samples, self.limits.samples) {
            return Err(QueryError::TooManySamplesRead);
        }
        Ok(())
    }

    /// Counts what an operation read from storage.
    ///
    /// # Errors
    /// As [`Self::read`].
    pub(crate) fn read_by(&self, kind: NodeKind, record: &Record) -> Result<(), QueryError> {
        let samples = match kind {
            // One sample per value.
            NodeKind::Selector | NodeKind::SampleTimes => record.tally.size(),
            NodeKind::Smoothed => record.smoothed,
            _ => record.reads.new.iter().sum(),
        };
        self.read(record.series, samples)
    }
}
