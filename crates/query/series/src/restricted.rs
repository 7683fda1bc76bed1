//! The series that a user with matchers may read.

use std::sync::Arc;

use futures::future::BoxFuture;
use model::{METRIC_NAME, MatchOp, Matcher, TenantId, TimeRange};

use crate::{
    Aggregated, Budget, CountParts, CountRequest, DivideRequest, Division, ExemplarQuery, History, HistoryEnd,
    LabelQuery, PairCounts, PartialAggregates, PushDownRequest, QueryError, Queryable, Select, SeriesExemplars,
    SeriesStream, Texts,
};

/// The series of a storage that pass some matchers. Unlike those of [`Scoped`](crate::Scoped), they keep all their labels.
pub struct Restricted {
    inner: Arc<dyn Queryable>,
    matchers: Arc<[Matcher]>,
}

impl Restricted {
    /// Adds `matchers` to every request to `inner`.
    pub fn new(inner: Arc<dyn Queryable>, matchers: Arc<[Matcher]>) -> Self {
        Self { inner, matchers }
    }

    /// Puts the matchers first, since the last ones of a selection are those of a scope.
    fn before<T: FromIterator<Matcher>>(&self, own: &[Matcher]) -> T {
        self.matchers.iter().chain(own).cloned().collect()
    }

    fn selection(&self, select: Select) -> Select {
        Select { matchers: self.before(&select.matchers), ..select }
    }

    fn label_query(&self, query: LabelQuery) -> LabelQuery {
        let mut matchers: Vec<Matcher> = self.before(&query.matchers);
        if !matchers.is_empty() && matchers.iter().all(Matcher::matches_empty) {
            // Storage needs a matcher that does not match the empty string, and each series has a name.
            matchers.extend(Matcher::new(MatchOp::NotEqual, METRIC_NAME, ""));
        }
        LabelQuery { matchers: matchers.into(), ..query }
    }
}

impl Queryable for Restricted {
    fn select(&self, select: Select, budget: &Budget) -> BoxFuture<'_, Result<SeriesStream, QueryError>> {
        self.inner.select(self.selection(select), budget)
    }

    fn push_down(
        &self,
        PushDownRequest { select, mut query }: PushDownRequest,
        budget: &Budget,
    ) -> BoxFuture<'_, Result<Option<PartialAggregates>, QueryError>> {
        query.restricting_matchers += self.matchers.len() as u32;
        self.inner.push_down(PushDownRequest { select: self.selection(select), query }, budget)
    }

    fn divide(&self, request: DivideRequest, budget: &Budget) -> BoxFuture<'_, Result<Option<Division>, QueryError>> {
        let dividing = self.inner.divide(DivideRequest { select: self.selection(request.select), ..request }, budget);
        Box::pin(async move {
            Ok(dividing.await?.map(|division| Division { restriction: self.before(&division.restriction), ..division }))
        })
    }

    fn history(&self, known: Option<HistoryEnd>) -> BoxFuture<'_, Result<Option<Arc<dyn History>>, QueryError>> {
        Box::pin(async move {
            let Some(inner) = self.inner.history(known).await? else { return Ok(None) };
            let restriction = self.before(inner.restriction());
            Ok(Some(Arc::new(RestrictedHistory { inner, added: self.matchers.clone(), restriction }) as _))
        })
    }

    fn count(&self, request: CountRequest, budget: &Budget) -> BoxFuture<'_, Result<Option<CountParts>, QueryError>> {
        self.inner.count(CountRequest { select: self.selection(request.select), ..request }, budget)
    }

    fn count_pairs(&self, select: Select, budget: &Budget) -> BoxFuture<'_, Result<Option<PairCounts>, QueryError>> {
        self.inner.count_pairs(self.selection(select), budget)
    }

    fn aggregated(&self, range: TimeRange) -> Aggregated {
        self.inner.aggregated(range)
    }

    fn label_names(&self, query: LabelQuery) -> BoxFuture<'_, Result<Texts, QueryError>> {
        self.inner.label_names(self.label_query(query))
    }

    fn label_values(&self, name: &str, query: LabelQuery) -> BoxFuture<'_, Result<Texts, QueryError>> {
        self.inner.label_values(name, self.label_query(query))
    }

    fn exemplars(
        &self,
        query: ExemplarQuery,
        budget: &Budget,
    ) -> BoxFuture<'_, Result<Vec<SeriesExemplars>, QueryError>> {
        let selectors = query.selectors.iter().map(|own| self.before(own)).collect();
        self.inner.exemplars(ExemplarQuery { selectors, ..query }, budget)
    }
}

struct RestrictedHistory {
    inner: Arc<dyn History>,
    added: Arc<[Matcher]>,
    /// The added matchers, and those of `inner`.
    restriction: Vec<Matcher>,
}

impl History for RestrictedHistory {
    fn owner(&self) -> (u128, &TenantId) {
        self.inner.owner()
    }

    fn restriction(&self) -> &[Matcher] {
        &self.restriction
    }

    fn end(&self) -> HistoryEnd {
        self.inner.end()
    }

    fn storage(&self) -> Arc<dyn Queryable> {
        Arc::new(Restricted::new(self.inner.storage(), self.added.clone()))
    }

    fn fingerprint(&self, range: TimeRange) -> BoxFuture<'_, Result<u128, QueryError>> {
        self.inner.fingerprint(range)
    }
}
