//! The series of one ring, as a Prometheus of that ring would have them: without its external labels.
//!
//! Matchers alone would not do: in `sum(a) / recorded`, only the right side would have the labels, and match nothing.

use std::collections::BTreeSet;
use std::sync::Arc;

use futures::{StreamExt, TryStreamExt};
use model::{Labels, METRIC_NAME, MatchOp, Matcher, TimeRange};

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
    /// The metrics whose series may lack some of them.
    pub partly_labeled: Arc<PartlyLabeled>,
}

/// Metrics whose series may have kept only one label of a scope, as the results of `sum by (cluster)` do.
#[derive(Debug, Default)]
pub struct PartlyLabeled {
    /// That label.
    pub label: String,
    /// The metrics.
    pub metrics: BTreeSet<String>,
}

impl Scoped {
    /// The labels that the series of a selector must have, if these are not all of the scope.
    fn required_of(&self, matchers: &[Matcher]) -> Option<Labels> {
        let PartlyLabeled { label, metrics } = &*self.partly_labeled;
        let is_listed =
            |it: &Matcher| it.name() == METRIC_NAME && it.op() == MatchOp::Equal && metrics.contains(it.value());
        let required = self.scope.only(&[label.as_str()]);
        (matchers.iter().any(is_listed) && !required.is_empty() && required != self.scope).then_some(required)
    }

    fn narrow(&self, matchers: &[Matcher]) -> Arc<[Matcher]> {
        narrow(matchers, self.required_of(matchers).as_ref().unwrap_or(&self.scope))
    }

    fn admits(&self, labels: &Labels) -> bool {
        self.scope.iter().all(|(name, value)| labels.get(name).is_none_or(|own| own == value))
    }
}

/// Adds matchers for labels.
pub fn narrow(matchers: &[Matcher], labels: &Labels) -> Arc<[Matcher]> {
    matchers.iter().cloned().chain(labels.iter().map(|(name, value)| Matcher::equal(name, value))).collect()
}

impl Queryable for Scoped {
    fn select(&self, select: Select, budget: &Budget) -> QueryFuture<'_, SeriesStream> {
        let budget = budget.clone();
        Box::pin(async move {
            let select = Select { matchers: self.narrow(&select.matchers), ..select };
            let mut batches = self.all.select(select, &budget).await?;
            let names: Vec<&str> = self.scope.iter().map(|(name, _)| name).collect();
            let mut found = Vec::new();
            let mut charge = budget.charge(0, String::new)?;
            while let Some(mut batch) = batches.try_next().await? {
                batch.retain(|series| self.admits(&series.labels));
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
        if self.required_of(&select.matchers).is_some() {
            return unsupported();
        }
        match &mut work {
            ShardWork::Aggregate(query) => query.scope_matchers += self.scope.iter().count() as u32,
            ShardWork::Count { by } => *by = by.iter().filter(|name| self.scope.get(name).is_none()).cloned().collect(),
            // The counts would have the labels of the scope, and the results would lack that of the site.
            ShardWork::Pairs { .. } | ShardWork::BySite(_) => return unsupported(),
        }
        self.all.shard_work(Select { matchers: narrow(&select.matchers, &self.scope), ..select }, work, budget)
    }

    fn aggregated(&self, range: TimeRange) -> Aggregated {
        self.all.aggregated(range)
    }

    fn labels(&self, name: Option<&str>, query: LabelQuery) -> QueryFuture<'_, Texts> {
        self.all.labels(name, LabelQuery { matchers: self.narrow(&query.matchers), ..query })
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
