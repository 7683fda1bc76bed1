//! Storage that has nothing but series.

use std::collections::BTreeSet;
use std::sync::Arc;

use futures::TryStreamExt;
use model::TimeRange;

use crate::{
    Aggregated, Budget, DivideRequest, Division, ExemplarQuery, Hints, History, HistoryEnd, LabelQuery, QueryFuture,
    Queryable, Select, SeriesExemplars, SeriesStream, ShardResult, ShardWork, Texts, unsupported,
};

/// Storage without an index of labels, exemplars, shards or a bucket. It is a [`Queryable`] that gets all its answers from
/// [`Self::series`], so that no request can go around that method.
pub trait SeriesSource: Send + Sync {
    /// See [`Queryable::select`]. A selection without matchers has all series.
    fn series(&self, select: Select, budget: &Budget) -> QueryFuture<'_, SeriesStream>;
}

impl<T: SeriesSource> Queryable for T {
    fn select(&self, select: Select, budget: &Budget) -> QueryFuture<'_, SeriesStream> {
        self.series(select, budget)
    }

    fn labels(&self, name: Option<&str>, query: LabelQuery) -> QueryFuture<'_, Texts> {
        labels_of(self, name.map(str::to_owned), query)
    }

    fn exemplars(&self, _: ExemplarQuery, _: &Budget) -> QueryFuture<'_, Vec<SeriesExemplars>> {
        unsupported()
    }

    fn shard_work(&self, _: Select, _: ShardWork, _: &Budget) -> QueryFuture<'_, Option<ShardResult>> {
        unsupported()
    }

    fn divide(&self, _: DivideRequest, _: &Budget) -> QueryFuture<'_, Option<Division>> {
        unsupported()
    }

    fn history(&self, _: Option<HistoryEnd>) -> QueryFuture<'_, Option<Arc<dyn History>>> {
        unsupported()
    }

    fn aggregated(&self, _: TimeRange) -> Aggregated {
        Aggregated::No
    }
}

/// Like an index, it has the labels of matching series whenever these have their samples.
fn labels_of(source: &dyn SeriesSource, name: Option<String>, query: LabelQuery) -> QueryFuture<'_, Texts> {
    Box::pin(async move {
        let hints = Hints { labels_only: true, ..Hints::default() };
        let select = Select { matchers: query.matchers.clone(), range: TimeRange::ALL, hints };
        let mut batches = source.series(select, &query.new_budget()).await?;
        let mut found = BTreeSet::new();
        while let Some(batch) = batches.try_next().await? {
            for series in batch {
                match &name {
                    Some(name) => found.extend(series.labels.get(name).map(str::to_owned)),
                    None => found.extend(series.labels.iter().map(|(name, _)| name.to_owned())),
                }
            }
        }
        Ok(found.iter().collect::<Texts>().cut(query.limit))
    })
}
