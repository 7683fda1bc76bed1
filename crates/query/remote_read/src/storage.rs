//! Local storage and endpoints as one storage.

use std::collections::BTreeMap;
use std::sync::Arc;

use config::remote_read::RemoteRead;
use config::tenants;
use futures::future::{BoxFuture, try_join_all};
use model::{Labels, TenantId, TimeRange, Timestamp};
use series::{
    Aggregated, Budget, DivideRequest, Division, ExemplarQuery, LabelQuery, PartialAggregates, PushDownRequest,
    QueryError, Queryable, Select, SeriesExemplars, SeriesStream, Texts, merge,
};
use stdx::{Clock, CpuPool};
use telemetry::{Counter, Family, Registry};

use crate::endpoint::Endpoint;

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
    ) -> Result<BTreeMap<TenantId, Endpoints>, String> {
        let mut all: BTreeMap<TenantId, Vec<Endpoint>> = BTreeMap::new();
        for (index, written) in settings.iter().enumerate() {
            for tenant in tenants::named_or(&written.tenants, own) {
                let mut remote = RemoteRead { tenants: Vec::new(), ..written.clone() };
                if !written.tenants.is_empty() {
                    tenants::add_header(&mut remote.headers, &remote.http, &tenant);
                }
                let endpoint = Endpoint::new(&remote, external_labels, self.clone());
                all.entry(tenant).or_default().push(endpoint.map_err(|why| format!("remote_read[{index}]: {why}"))?);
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
    fn select(&self, select: Select, budget: &Budget) -> BoxFuture<'_, Result<SeriesStream, QueryError>> {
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

    fn push_down(
        &self,
        request: PushDownRequest,
        budget: &Budget,
    ) -> BoxFuture<'_, Result<Option<PartialAggregates>, QueryError>> {
        if self.parts(&request.select).is_empty() {
            self.local.push_down(request, budget)
        } else {
            Box::pin(async { Ok(None) })
        }
    }

    fn divide(&self, request: DivideRequest, budget: &Budget) -> BoxFuture<'_, Result<Option<Division>, QueryError>> {
        if self.parts(&request.select).is_empty() {
            self.local.divide(request, budget)
        } else {
            Box::pin(async { Ok(None) })
        }
    }

    fn aggregated(&self, range: TimeRange) -> Aggregated {
        self.local.aggregated(range)
    }

    fn label_names(&self, query: LabelQuery) -> BoxFuture<'_, Result<Texts, QueryError>> {
        self.local.label_names(query)
    }

    fn label_values(&self, name: &str, query: LabelQuery) -> BoxFuture<'_, Result<Texts, QueryError>> {
        self.local.label_values(name, query)
    }

    fn exemplars(
        &self,
        query: ExemplarQuery,
        budget: &Budget,
    ) -> BoxFuture<'_, Result<Vec<SeriesExemplars>, QueryError>> {
        self.local.exemplars(query, budget)
    }
}
