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
        let budget = query.new_budget();
        let mut charge = budget.empty_charge();
        let mut batches = source.series(select, &budget).await?;
        let mut found = BTreeSet::new();
        while let Some(batch) = batches.try_next().await? {
            let pairs = batch.iter().flat_map(|series| series.labels.iter());
            let texts = pairs.filter_map(|(label, value)| match &name {
                Some(name) => (label == name).then_some(value),
                None => Some(label),
            });
            for text in texts {
                if !found.contains(text) {
                    charge.grow(text.len() as u64, || query.to_string())?;
                    found.insert(text.to_owned());
                }
                // One more than the limit shows that the list is cut.
                if query.limit > 0 && found.len() - 1 > query.limit {
                    charge.shrink(found.pop_last().map_or(0, |last| last.len() as u64));
                }
            }
        }
        Ok(found.iter().collect::<Texts>().cut(query.limit))
    })
}
