//! The series that a user with matchers may read.

use std::sync::Arc;

use model::{METRIC_NAME, MatchOp, Matcher, TenantId, TimeRange};

use crate::{
    Aggregated, Budget, Changes, DataVersion, DivideRequest, Division, ExemplarQuery, History, HistoryEnd, LabelQuery,
    QueryFuture, Queryable, Select, SeriesExemplars, SeriesStream, ShardResult, ShardWork, SiteQuery, Texts,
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
    fn select(&self, select: Select, budget: &Budget) -> QueryFuture<'_, SeriesStream> {
        self.inner.select(self.selection(select), budget)
    }

    fn shard_work(&self, select: Select, mut work: ShardWork, budget: &Budget) -> QueryFuture<'_, Option<ShardResult>> {
        if let ShardWork::Aggregate(query) | ShardWork::BySite(SiteQuery { query, .. }) = &mut work {
            query.restricting_matchers += self.matchers.len() as u32;
        }
        self.inner.shard_work(self.selection(select), work, budget)
    }

    fn divide(&self, request: DivideRequest, budget: &Budget) -> QueryFuture<'_, Option<Division>> {
        let dividing = self.inner.divide(DivideRequest { select: self.selection(request.select), ..request }, budget);
        Box::pin(async move {
            Ok(dividing.await?.map(|division| Division { restriction: self.before(&division.restriction), ..division }))
        })
    }

    fn history(&self, known: Option<HistoryEnd>) -> QueryFuture<'_, Option<Arc<dyn History>>> {
        Box::pin(async move {
            let Some(inner) = self.inner.history(known).await? else { return Ok(None) };
            let restriction = self.before(inner.restriction());
            Ok(Some(Arc::new(RestrictedHistory { inner, added: self.matchers.clone(), restriction }) as _))
        })
    }

    fn aggregated(&self, range: TimeRange) -> Aggregated {
        self.inner.aggregated(range)
    }

    fn labels(&self, name: Option<&str>, query: LabelQuery) -> QueryFuture<'_, Texts> {
        self.inner.labels(name, self.label_query(query))
    }

    fn exemplars(&self, query: ExemplarQuery, budget: &Budget) -> QueryFuture<'_, Vec<SeriesExemplars>> {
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

    fn fingerprint(&self, range: TimeRange) -> QueryFuture<'_, u128> {
        self.inner.fingerprint(range)
    }

    fn changes<'a>(&'a self, since: &'a DataVersion) -> QueryFuture<'a, Option<Changes>> {
        self.inner.changes(since)
    }
}
