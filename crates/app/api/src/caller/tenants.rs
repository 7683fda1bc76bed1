//! Queries over the data of several tenants: `X-Scope-OrgID: a|b`.
//!
//! Their series have the label `__tenant_id__`, as in Mimir, which selectors may use.

use std::sync::Arc;

use futures::{FutureExt, StreamExt, TryStreamExt, stream};
use model::{Labels, LabelsBuilder, METRIC_NAME, MatchOp, Matcher, TenantId, TimeRange};
use series::{
    Aggregated, Budget, Charge, DivideRequest, Division, ExemplarQuery, History, HistoryEnd, LabelQuery, QueryError,
    QueryFuture, Queryable, Select, Series, SeriesExemplars, SeriesStream, ShardResult, ShardWork, Texts, merge,
    unsupported,
};

/// The label with the tenant of a series.
pub(crate) const TENANT: &str = "__tenant_id__";
/// The name that a label of this name gets, which a series may have had before.
const ORIGINAL: &str = "original___tenant_id__";
/// How many tenants are asked at a time. Each asks all shards, which takes memory that no budget counts.
const AT_ONCE: usize = 8;
/// With more tenants than that, this much of each response is read ahead. Most end within it, and free their requests.
const READ_AHEAD_BYTES: u64 = 64 << 10;
/// What is charged for the requests of a response that stays open.
const OPEN_RESPONSE_BYTES: u64 = 128 << 10;

/// The storage of several tenants as one.
pub(crate) struct ManyTenants {
    /// In ascending order.
    pub(crate) tenants: Vec<TenantId>,
    pub(crate) storage: StorageOf,
}

/// Makes the storage of a tenant.
type StorageOf = Box<dyn Fn(&TenantId) -> Arc<dyn Queryable> + Send + Sync>;

impl ManyTenants {
    /// The tenants that pass the matchers of the label, and the other matchers.
    fn split(&self, matchers: &[Matcher]) -> (Vec<TenantId>, Arc<[Matcher]>) {
        let (of_tenant, mut others): (Vec<Matcher>, Vec<Matcher>) =
            matchers.iter().cloned().partition(|matcher| matcher.name() == TENANT);
        if !of_tenant.is_empty() && others.iter().all(Matcher::matches_empty) {
            // Storage needs a matcher that does not match the empty string, and each series has a name.
            others.extend(Matcher::new(MatchOp::NotEqual, METRIC_NAME, ""));
        }
        let passes = |tenant: &TenantId| of_tenant.iter().all(|matcher| matcher.matches(tenant.as_str()));
        (self.tenants.iter().filter(|tenant| passes(tenant)).cloned().collect(), others.into())
    }

    /// The series of a tenant, with its label.
    async fn series_of(&self, tenant: TenantId, select: Select, budget: &Budget) -> Result<SeriesStream, QueryError> {
        let series = (self.storage)(&tenant).select(select, budget).await?;
        let named = move |series: Series| Series { labels: with_tenant(&series.labels, &tenant), ..series };
        Ok(series.map_ok(move |batch| batch.into_iter().map(&named).collect()).boxed())
    }

    /// The label names of a tenant, or its values of the label `name`.
    async fn texts_of(&self, tenant: TenantId, name: Option<&str>, query: LabelQuery) -> Result<Texts, QueryError> {
        let storage = (self.storage)(&tenant);
        match name {
            None => storage.label_names(query).await,
            Some(TENANT) => {
                let names = storage.label_names(LabelQuery { limit: 1, ..query }).await?;
                Ok((!names.is_empty()).then_some(tenant.as_str()).into_iter().collect())
            }
            Some(name) => storage.label_values(name, query).await,
        }
    }

    /// The union of [`Self::texts_of`] all tenants.
    async fn texts(&self, name: Option<&str>, query: LabelQuery) -> Result<Texts, QueryError> {
        let (tenants, matchers) = self.split(&query.matchers);
        let query = LabelQuery { matchers, ..query };
        let asked = stream::iter(tenants).map(|tenant| self.texts_of(tenant, name, query.clone()));
        let mut asked = asked.buffer_unordered(AT_ONCE).boxed();
        let mut found = vec![Texts::default()];
        let mut added_bytes = 0;
        while let Some(texts) = asked.try_next().await? {
            added_bytes += texts.size_bytes();
            found.push(texts);
            // Tenants have many strings in common. Uniting them at each doubling keeps the work linear.
            if added_bytes >= found[0].size_bytes() {
                found = vec![Texts::union(found, query.limit)];
                added_bytes = 0;
                query.charge(&query.new_budget(), &found[0])?;
            }
        }
        Ok(Texts::union(found, query.limit))
    }
}

/// Reads the beginning of a response, and charges it until it is consumed. `None`: the response is empty.
async fn read_ahead(
    mut series: SeriesStream,
    budget: &Budget,
    tenants: usize,
) -> Result<Option<SeriesStream>, QueryError> {
    let what = || format!("the responses for {tenants} tenants");
    let mut read = Vec::new();
    let mut charge = budget.charge(0, what)?;
    while charge.bytes() < READ_AHEAD_BYTES {
        let Some(batch) = series.try_next().await? else {
            return Ok((!read.is_empty()).then(|| charged(stream::iter([Ok(read)]).boxed(), charge)));
        };
        charge.grow(batch.iter().map(Series::size_bytes).sum::<usize>() as u64, what)?;
        read.extend(batch);
    }
    let rest = charged(series, budget.charge(OPEN_RESPONSE_BYTES, what)?);
    Ok(Some(charged(stream::iter([Ok(read)]).boxed(), charge).chain(rest).boxed()))
}

/// Keeps a charge until the end of a stream.
fn charged(series: SeriesStream, charge: Charge) -> SeriesStream {
    let next =
        |(mut series, charge): (SeriesStream, Charge)| async move { Some((series.next().await?, (series, charge))) };
    stream::unfold((series, charge), next).fuse().boxed()
}

/// The labels of a series with its tenant.
fn with_tenant(labels: &Labels, tenant: &TenantId) -> Labels {
    let mut all = LabelsBuilder::from(labels);
    if let Some(own) = labels.get(TENANT) {
        all.set(ORIGINAL, own);
    }
    all.set(TENANT, tenant.as_str()).build()
}

impl Queryable for ManyTenants {
    fn select(&self, select: Select, budget: &Budget) -> QueryFuture<'_, SeriesStream> {
        let budget = budget.clone();
        async move {
            let (tenants, matchers) = self.split(&select.matchers);
            let count = tenants.len();
            let budget = &budget;
            let selected = stream::iter(tenants).map(|tenant| {
                let select = Select { matchers: matchers.clone(), ..select.clone() };
                async move {
                    let series = self.series_of(tenant, select, budget).await?;
                    if count <= AT_ONCE { Ok(Some(series)) } else { read_ahead(series, budget, count).await }
                }
            });
            let selected: Vec<_> = selected.buffer_unordered(AT_ONCE).boxed().try_collect().await?;
            Ok(merge(selected.into_iter().flatten().collect()))
        }
        .boxed()
    }

    fn aggregated(&self, range: TimeRange) -> Aggregated {
        self.tenants.iter().map(|tenant| (self.storage)(tenant).aggregated(range)).max().unwrap_or_default()
    }

    /// Shards and other queriers work for one tenant, and do not know its label.
    fn shard_work(&self, _: Select, _: ShardWork, _: &Budget) -> QueryFuture<'_, Option<ShardResult>> {
        unsupported()
    }

    fn divide(&self, _: DivideRequest, _: &Budget) -> QueryFuture<'_, Option<Division>> {
        unsupported()
    }

    fn history(&self, _: Option<HistoryEnd>) -> QueryFuture<'_, Option<Arc<dyn History>>> {
        unsupported()
    }

    fn labels(&self, name: Option<&str>, query: LabelQuery) -> QueryFuture<'_, Texts> {
        let name = name.map(str::to_owned);
        async move {
            let limit = query.limit;
            let found = self.texts(name.as_deref(), query).await?;
            if name.is_some() || found.is_empty() {
                return Ok(found);
            }
            Ok(Texts::union(vec![found, [TENANT].into_iter().collect()], limit))
        }
        .boxed()
    }

    fn exemplars(&self, query: ExemplarQuery, budget: &Budget) -> QueryFuture<'_, Vec<SeriesExemplars>> {
        let budget = budget.clone();
        async move {
            let mut all = Vec::new();
            let mut charge = budget.charge(0, String::new)?;
            for tenant in &self.tenants {
                let selectors = query.selectors.iter().filter(|selector| {
                    let mut of_tenant = selector.iter().filter(|matcher| matcher.name() == TENANT);
                    of_tenant.all(|matcher| matcher.matches(tenant.as_str()))
                });
                let without = |selector: &Vec<Matcher>| {
                    selector.iter().filter(|matcher| matcher.name() != TENANT).cloned().collect()
                };
                let selectors: Vec<Vec<Matcher>> = selectors.map(without).collect();
                if selectors.is_empty() {
                    continue;
                }
                let query = ExemplarQuery { selectors: selectors.into(), ..query.clone() };
                let found = (self.storage)(tenant).exemplars(query, &budget).await?;
                let bytes: usize = found.iter().map(SeriesExemplars::size_bytes).sum();
                charge.grow(bytes as u64, || "exemplars".to_owned())?;
                all.extend(found.into_iter().map(|found| {
                    let labels = with_tenant(&found.labels, tenant);
                    SeriesExemplars { labels, ..found }
                }));
            }
            all.sort_by(|a, b| a.labels.cmp(&b.labels));
            Ok(all)
        }
        .boxed()
    }
}
