//! Reads expected files beside the storage of a tenant.

use std::sync::Arc;

use cluster_state::{ClusterState, Deletion, day_of};
use futures::{StreamExt, TryStreamExt, stream};
use model::{Matcher, TenantId, TimeRange, Timestamp};
use runs::Filter;
use series::{Budget, Hints, Hour, QueryError, Queryable, Select, Series, SeriesStream};
use stdx::{Classified, CpuPool, ErrorClass};

use crate::compare::Comparer;
use crate::expected::{Opened, any_metric};
use crate::{Comparison, Expected, Missing, SortedSeries};

/// The series that are compared in one piece of work of the pool, and their most bytes.
const BATCH_SERIES: usize = 256;
const BATCH_BYTES: usize = 1 << 20;

/// Why samples can't be compared.
#[derive(Debug, thiserror::Error)]
pub enum ReadBackError {
    /// The expected files can't be read.
    #[error(transparent)]
    Expected(QueryError),
    /// A query for these samples fails too.
    #[error("a query fails: {0}")]
    Query(QueryError),
}

impl Classified for ReadBackError {
    fn class(&self) -> ErrorClass {
        let (Self::Expected(error) | Self::Query(error)) = self;
        error.class()
    }
}

/// Compares samples with the storage of a tenant.
pub struct ReadBack {
    storage: Arc<dyn Queryable>,
    deletions: Vec<Arc<Deletion>>,
    /// What the retention removes.
    retention: Filter,
    cpu: CpuPool,
}

/// A comparison that is under way.
pub struct Differences {
    expected: SortedSeries,
    returned: SortedSeries,
    /// `None` while the pool has it, and after an error.
    comparer: Option<Box<Comparer>>,
    cpu: CpuPool,
}

impl ReadBack {
    /// Compares with `storage`, whose querier must have `state` or a later one.
    pub fn new(
        storage: Arc<dyn Queryable>,
        state: &ClusterState,
        tenant: &TenantId,
        now_ms: i64,
        cpu: CpuPool,
    ) -> Self {
        let deletions = state.lifecycle.deletions_of(tenant).cloned().collect();
        let retention = Filter { deletions: Vec::new(), ..Filter::new(&state.lifecycle, tenant, now_ms) };
        Self { storage, deletions, retention, cpu }
    }

    /// Counts what a query returns of the samples of some files.
    ///
    /// # Errors
    /// If the files or the storage can't be read.
    pub async fn compare(&self, expected: &Expected<'_>) -> Result<Comparison, ReadBackError> {
        let mut differences = self.differences(expected).await?;
        while differences.next_missing().await?.is_some() {}
        Ok(differences.comparison())
    }

    /// Begins a comparison that also returns the missing samples.
    ///
    /// # Errors
    /// As [`Self::compare`].
    pub async fn differences(&self, expected: &Expected<'_>) -> Result<Differences, ReadBackError> {
        let Opened { series, matcher } = expected.open().await.map_err(ReadBackError::Expected)?;
        let range = expected.range().unwrap_or(TimeRange::new(Timestamp(0), Timestamp(0)));
        let returned = if range.is_empty() { stream::empty().boxed() } else { self.select(matcher, range).await? };
        let days = day_of(range.start())..=day_of(Timestamp(range.end().as_ms() - 1));
        let retention = days.map(|day| self.retention.of_day(day)).collect();
        let comparer = Comparer::new(Hour::around(range), self.deletions.clone(), retention);
        Ok(Differences {
            expected: series,
            returned: SortedSeries::new(returned),
            comparer: Some(Box::new(comparer)),
            cpu: self.cpu.clone(),
        })
    }

    /// Reads all series of a range as a query would, and so checks every page, but decodes no sample.
    ///
    /// # Errors
    /// [`ReadBackError::Query`] if that fails.
    pub async fn check_readable(&self, range: TimeRange) -> Result<(), ReadBackError> {
        let mut batches = self.select(any_metric(), range).await?;
        while batches.try_next().await.map_err(ReadBackError::Query)?.is_some() {}
        Ok(())
    }

    /// All series that a query returns of a range.
    ///
    /// # Errors
    /// [`ReadBackError::Query`] if they can't be selected.
    pub async fn series(&self, range: TimeRange) -> Result<SortedSeries, ReadBackError> {
        self.select(any_metric(), range).await.map(SortedSeries::new)
    }

    /// Selects raw samples, and the aggregates of days that have lost theirs.
    async fn select(&self, matcher: Matcher, range: TimeRange) -> Result<SeriesStream, ReadBackError> {
        let hints = Hints { allows_aggregates: true, ..Hints::default() };
        let select = Select { matchers: [matcher].into(), range, hints };
        self.storage.select(select, &Budget::unlimited()).await.map_err(ReadBackError::Query)
    }
}

impl Differences {
    /// Compares the next series, and returns what is missing of them, which may be nothing; `None` at the end.
    ///
    /// # Errors
    /// If the files or the storage can't be read. The comparison has then ended.
    pub async fn next_missing(&mut self) -> Result<Option<Vec<Missing>>, ReadBackError> {
        let mut pairs = Vec::<(Series, Option<Series>)>::new();
        let mut bytes = 0;
        while pairs.len() < BATCH_SERIES
            && bytes < BATCH_BYTES
            && let Some(expected) = self.expected.next_series().await.map_err(ReadBackError::Expected)?
        {
            let returned = self.returned.seek(&expected.labels).await.map_err(ReadBackError::Query)?;
            bytes += expected.size_bytes();
            pairs.push((expected, returned));
        }
        let Some(mut comparer) = self.comparer.take_if(|_| !pairs.is_empty()) else { return Ok(None) };
        let compare = move || {
            let mut missing = Vec::new();
            for (expected, returned) in pairs {
                missing.extend(comparer.compare(&expected, returned.as_ref())?);
            }
            Ok::<_, ReadBackError>((comparer, missing))
        };
        let (comparer, missing) = self.cpu.run(compare).await?;
        self.comparer = Some(comparer);
        Ok(Some(missing))
    }

    /// The counts of the series that are compared.
    pub fn comparison(self) -> Comparison {
        self.comparer.map(|comparer| comparer.comparison).unwrap_or_default()
    }
}
