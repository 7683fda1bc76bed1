//! Local storage and endpoints as one storage.

use std::collections::BTreeMap;
use std::sync::Arc;

use config::remote_read::RemoteRead;
use config::tenants;
use futures::future::try_join_all;
use model::{Labels, TenantId, TimeRange, Timestamp};
use series::{
    Aggregated, Budget, DivideRequest, Division, ExemplarQuery, History, HistoryEnd, LabelQuery, QueryFuture,
    Queryable, Select, SeriesExemplars, SeriesStream, ShardResult, ShardWork, Texts, merge, unsupported,
};
use stdx::{Clock, CpuPool};
use telemetry::{Counter, Family, Registry};

use crate::endpoint::Endpoint;
use crate::error::InvalidEndpoint;

/// What the endpoints of all configurations of a process share.
#[derive(Clone)]
pub struct Reader {
    pub(crate) clock: Clock,
    pub(crate) cpu: CpuPool,
    queries: Family<[(&'static str, String); 2], Counter>,
}

/// The endpoints of a tenant. Cheap to clone.
#[derive(Clone, Default)]
pub struct Endpoints(pub(crate) Arc<Vec<Endpoint>>);

impl Reader {
    /// Responses are decoded in `cpu`, which must not be the pool of the queries that wait for them.
    pub fn new(clock: Clock, cpu: CpuPool, registry: &Registry) -> Self {
        let help = "Total number of requests to remote read endpoints";
        Self {
            clock,
            cpu,
            queries: registry.register_family(
                "remote_read_client_queries",
                help,
                ["remote_name", "outcome"],
                Family::default(),
            ),
        }
    }

    /// The endpoints of each tenant. `own` is the tenant of settings that name none.
    ///
    /// # Errors
    /// The endpoint whose settings can't be used, and why.
    pub fn endpoints(
        &self,
        settings: &[RemoteRead],
        external_labels: &Labels,
        own: &TenantId,
    ) -> Result<BTreeMap<TenantId, Endpoints>, InvalidEndpoint> {
        let mut all: BTreeMap<TenantId, Vec<Endpoint>> = BTreeMap::new();
        for (index, written) in settings.iter().enumerate() {
            for tenant in tenants::named_or(&written.tenants, own) {
                let mut remote = RemoteRead { tenants: Vec::new(), ..written.clone() };
                if !written.tenants.is_empty() {
                    tenants::add_header(&mut remote.headers, &remote.http, &tenant);
                }
                let endpoint = Endpoint::new(&remote, external_labels, self.clone());
                all.entry(tenant).or_default().push(endpoint.map_err(|source| InvalidEndpoint { index, source })?);
            }
        }
        Ok(all.into_iter().map(|(tenant, endpoints)| (tenant, Endpoints(Arc::new(endpoints)))).collect())
    }

    pub(crate) fn count(&self, name: &str, outcome: &str) {
        self.queries.get_or_create(&[("remote_name", name.to_owned()), ("outcome", outcome.to_owned())]).inc();
    }
}

impl Endpoints {
    /// Adds the series of the endpoints to a storage. `local_from` returns the time from which on that has all samples.
    ///
    /// The protocol has no requests for label names, label values and exemplars, so these are only those of `local`.
    pub fn beside(&self, local: Arc<dyn Queryable>, local_from: impl FnOnce() -> Timestamp) -> Arc<dyn Queryable> {
        if self.0.is_empty() {
            return local;
        }
        Arc::new(Combined { local, local_from: local_from(), endpoints: self.clone() })
    }
}

struct Combined {
    local: Arc<dyn Queryable>,
    local_from: Timestamp,
    endpoints: Endpoints,
}

impl Combined {
    fn parts(&self, select: &Select) -> Vec<(&Endpoint, Select)> {
        self.endpoints
            .0
            .iter()
            .filter_map(|endpoint| Some((endpoint, endpoint.part_of(select, self.local_from)?)))
            .collect()
    }
}

impl Queryable for Combined {
    fn select(&self, select: Select, budget: &Budget) -> QueryFuture<'_, SeriesStream> {
        let budget = budget.clone();
        Box::pin(async move {
            let remote =
                try_join_all(self.parts(&select).into_iter().map(|(endpoint, part)| endpoint.select(part, &budget)));
            // Responses of shards are not opened until they can be read.
            let remote = remote.await?;
            let local = self.local.select(select, &budget).await?;
            Ok(merge(std::iter::once(local).chain(remote.into_iter().flatten()).collect()))
        })
    }

    fn shard_work(&self, select: Select, work: ShardWork, budget: &Budget) -> QueryFuture<'_, Option<ShardResult>> {
        // An endpoint may apply to a selector of a whole query, and not to the selection that covers them.
        let is_local = !matches!(work, ShardWork::BySite(_)) && self.parts(&select).is_empty();
        if is_local { self.local.shard_work(select, work, budget) } else { unsupported() }
    }

    fn divide(&self, request: DivideRequest, budget: &Budget) -> QueryFuture<'_, Option<Division>> {
        if self.parts(&request.select).is_empty() { self.local.divide(request, budget) } else { unsupported() }
    }

    fn aggregated(&self, range: TimeRange) -> Aggregated {
        self.local.aggregated(range)
    }

    /// Changes of the samples of endpoints can't be detected.
    fn history(&self, _: Option<HistoryEnd>) -> QueryFuture<'_, Option<Arc<dyn History>>> {
        unsupported()
    }

    fn labels(&self, name: Option<&str>, query: LabelQuery) -> QueryFuture<'_, Texts> {
        self.local.labels(name, query)
    }

    fn exemplars(&self, query: ExemplarQuery, budget: &Budget) -> QueryFuture<'_, Vec<SeriesExemplars>> {
        self.local.exemplars(query, budget)
    }
}
