//! The series of one ring, as a Prometheus of that ring would have them: without its external labels.
//!
//! Matchers alone would not do: in `sum(a) / recorded`, only the right side would have the labels, and match nothing.

use std::sync::Arc;

use futures::future::BoxFuture;
use futures::{StreamExt, TryStreamExt};
use model::{Labels, LabelsBuilder, Matcher, TimeRange};
use series::{Aggregated, Budget, LabelQuery, QueryError, Queryable, Select, Series, SeriesStream, Texts};

/// The series of a storage that have certain labels, without these. Aggregations are not pushed down, since shards see the labels.
pub(crate) struct Scoped {
    pub(crate) all: Arc<dyn Queryable>,
    pub(crate) scope: Labels,
}

/// Adds the labels of a scope to a result.
pub(crate) fn with_scope(labels: Labels, scope: &Labels) -> Labels {
    if scope.is_empty() {
        return labels;
    }
    let mut all = LabelsBuilder::from(labels);
    for (name, value) in scope.iter() {
        all.set(name, value);
    }
    all.build()
}

/// Adds matchers for labels.
pub(crate) fn narrow(matchers: &[Matcher], labels: &Labels) -> Arc<[Matcher]> {
    matchers.iter().cloned().chain(labels.iter().map(|(name, value)| Matcher::equal(name, value))).collect()
}

impl Queryable for Scoped {
    fn select(&self, select: Select, budget: &Budget) -> BoxFuture<'_, Result<SeriesStream, QueryError>> {
        let budget = budget.clone();
        Box::pin(async move {
            let select = Select { matchers: narrow(&select.matchers, &self.scope), ..select };
            let mut batches = self.all.select(select, &budget).await?;
            let names: Vec<&str> = self.scope.iter().map(|(name, _)| name).collect();
            let (mut found, mut charge) = (Vec::new(), budget.charge(0, String::new)?);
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
