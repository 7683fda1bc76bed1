//! The series of one ring, as a Prometheus of that ring would have them: without its external labels.
//!
//! Matchers alone would not do: in `sum(a) / recorded`, only the right side would have the labels, and match nothing.

use std::sync::Arc;

use futures::{StreamExt, TryStreamExt};
use model::{Labels, Matcher, TimeRange};

use crate::{
    Aggregated, Budget, DivideRequest, Division, ExemplarQuery, History, HistoryEnd, LabelQuery, QueryFuture,
    Queryable, Select, Series, SeriesExemplars, SeriesStream, ShardResult, ShardWork, Texts, unsupported,
};

/// The series of a storage that have certain labels, without these.
pub struct Scoped {
    /// The storage.
    pub all: Arc<dyn Queryable>,
    /// The labels.
    pub scope: Labels,
}

/// Adds matchers for labels.
pub fn narrow(matchers: &[Matcher], labels: &Labels) -> Arc<[Matcher]> {
    matchers.iter().cloned().chain(labels.iter().map(|(name, value)| Matcher::equal(name, value))).collect()
}

impl Queryable for Scoped {
    fn select(&self, select: Select, budget: &Budget) -> QueryFuture<'_, SeriesStream> {
        let budget = budget.clone();
        Box::pin(async move {
            let select = Select { matchers: narrow(&select.matchers, &self.scope), ..select };
            let mut batches = self.all.select(select, &budget).await?;
            let names: Vec<&str> = self.scope.iter().map(|(name, _)| name).collect();
            let mut found = Vec::new();
            let mut charge = budget.charge(0, String::new)?;
            while let Some(batch) = batches.try_next().await? {
                let bytes: usize = batch.iter().map(Series::size_bytes).sum();
                charge.grow(bytes as u64, || format!("series with {}", self.scope))?;
                found
                    .extend(batch.into_iter().map(|series| Series { labels: series.labels.without(&names), ..series }));
            }
            // Without the labels, series may have another order.
            found.sort_by(|a, b| a.labels.cmp(&b.labels));
            let once = futures::stream::unfold((found, charge), |(found, charge)| async move {
                (!found.is_empty()).then_some((Ok(found), (Vec::new(), charge)))
            });
            Ok(once.fuse().boxed())
        })
    }

    fn shard_work(&self, select: Select, mut work: ShardWork, budget: &Budget) -> QueryFuture<'_, Option<ShardResult>> {
        match &mut work {
            ShardWork::Aggregate(query) => query.scope_matchers += self.scope.iter().count() as u32,
            ShardWork::Count { by } => *by = by.iter().filter(|name| self.scope.get(name).is_none()).cloned().collect(),
            // The counts would have the labels of the scope.
            ShardWork::Pairs { .. } => return unsupported(),
        }
        self.all.shard_work(Select { matchers: narrow(&select.matchers, &self.scope), ..select }, work, budget)
    }

    fn aggregated(&self, range: TimeRange) -> Aggregated {
        self.all.aggregated(range)
    }

    fn labels(&self, name: Option<&str>, query: LabelQuery) -> QueryFuture<'_, Texts> {
        self.all.labels(name, LabelQuery { matchers: narrow(&query.matchers, &self.scope), ..query })
    }

    /// Only rules have a scope, and they read no exemplars.
    fn exemplars(&self, _: ExemplarQuery, _: &Budget) -> QueryFuture<'_, Vec<SeriesExemplars>> {
        unsupported()
    }

    /// The requests to other queriers have no scope.
    fn divide(&self, _: DivideRequest, _: &Budget) -> QueryFuture<'_, Option<Division>> {
        unsupported()
    }

    fn history(&self, _: Option<HistoryEnd>) -> QueryFuture<'_, Option<Arc<dyn History>>> {
        unsupported()
    }
}
