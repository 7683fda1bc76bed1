//! The series of one ring, as a Prometheus of that ring would have them: without its external labels.
//!
//! Matchers alone would not do: in `sum(a) / recorded`, only the right side would have the labels, and match nothing.

use std::sync::Arc;

use futures::future::BoxFuture;
use futures::{StreamExt, TryStreamExt};
use model::{Labels, Matcher, TimeRange};

use crate::{
    Aggregated, Budget, CountParts, CountRequest, LabelQuery, PartialAggregates, PushDownRequest, QueryError,
    Queryable, Select, Series, SeriesStream, Texts,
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
    fn select(&self, select: Select, budget: &Budget) -> BoxFuture<'_, Result<SeriesStream, QueryError>> {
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

    fn push_down(
        &self,
        mut request: PushDownRequest,
        budget: &Budget,
    ) -> BoxFuture<'_, Result<Option<PartialAggregates>, QueryError>> {
        request.select.matchers = narrow(&request.select.matchers, &self.scope);
        request.query.scope_matchers += self.scope.iter().count() as u32;
        self.all.push_down(request, budget)
    }

    fn count(
        &self,
        mut request: CountRequest,
        budget: &Budget,
    ) -> BoxFuture<'_, Result<Option<CountParts>, QueryError>> {
        request.select.matchers = narrow(&request.select.matchers, &self.scope);
        request.by = request.by.iter().filter(|by| self.scope.iter().all(|(name, _)| name != **by)).cloned().collect();
        self.all.count(request, budget)
    }

    fn aggregated(&self, range: TimeRange) -> Aggregated {
        self.all.aggregated(range)
    }

    fn label_names(&self, query: LabelQuery) -> BoxFuture<'_, Result<Texts, QueryError>> {
        self.all.label_names(LabelQuery { matchers: narrow(&query.matchers, &self.scope), ..query })
    }

    fn label_values(&self, name: &str, query: LabelQuery) -> BoxFuture<'_, Result<Texts, QueryError>> {
        self.all.label_values(name, LabelQuery { matchers: narrow(&query.matchers, &self.scope), ..query })
    }
}
