//! Evaluates one key range of an aggregation.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use engine::Query;
use futures::{StreamExt, TryStreamExt};
use model::METRIC_NAME;
use series::{
    Budget, KeyRange, PartialAggregate, QueryError, QueryFuture, Queryable, Select, Series, SeriesSource, SeriesStream,
};

use crate::Frontend;

/// The partial aggregate of a key range.
pub(crate) struct RangeAggregate {
    pub(crate) partial: PartialAggregate,
    /// Whether the metric name is the first label of all its series. Such series are sorted by their labels as they are in runs.
    pub(crate) has_names_first: bool,
}

impl Frontend {
    /// Aggregates the series of a key range, for a stage of a query. `None` if the query must select all its series instead: the
    /// result would not be exact, or the query fails, and its error depends on all series.
    ///
    /// # Errors
    /// If storage fails, or the memory or the time of this process does not suffice.
    pub(crate) async fn aggregate_range(
        &self,
        query: &Query,
        stage: u32,
        keys: KeyRange,
        storage: Arc<dyn Queryable>,
    ) -> Result<Option<RangeAggregate>, QueryError> {
        let has_names_first = Arc::new(AtomicBool::new(true));
        let storage = Arc::new(InRange { storage, keys, has_names_first: has_names_first.clone() });
        match self.engine.aggregate_part(query, stage, storage).await {
            Ok(Some(partial)) => {
                self.metrics.key_ranges.inc();
                Ok(Some(RangeAggregate { partial, has_names_first: has_names_first.load(Ordering::Relaxed) }))
            }
            Ok(None)
            | Err(
                QueryError::Execution(_)
                | QueryError::TooManySamples
                | QueryError::TooManySeries
                | QueryError::TooManySamplesRead,
            ) => Ok(None),
            Err(error) => Err(error),
        }
    }
}

/// Storage whose selections have only the series of a key range.
struct InRange {
    storage: Arc<dyn Queryable>,
    keys: KeyRange,
    has_names_first: Arc<AtomicBool>,
}

impl SeriesSource for InRange {
    fn series(&self, mut select: Select, budget: &Budget) -> QueryFuture<'_, SeriesStream> {
        select.hints.keys = self.keys.clone();
        let selecting = self.storage.select(select, budget);
        let keys = self.keys.clone();
        let has_names_first = self.has_names_first.clone();
        let restrict = move |mut batch: Vec<Series>| {
            // The range is only a hint, so storage may return other series too.
            batch.retain(|series| keys.contains(&series.labels));
            if batch.iter().any(|series| series.labels.iter().next().is_none_or(|(name, _)| name != METRIC_NAME)) {
                has_names_first.store(false, Ordering::Relaxed);
            }
            batch
        };
        Box::pin(async move { Ok(selecting.await?.map_ok(restrict).boxed()) })
    }
}
