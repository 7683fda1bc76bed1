//! The storage of one tenant: all shards and the bucket.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use bucket::Bucket;
use cluster_state::{Client, ClusterState};
use futures::FutureExt;
use futures::future::{BoxFuture, try_join_all};
use model::{METRIC_NAME, Metadata, ShardId, TenantId, TimeRange};
use proto::select as wire;
use proto::select::select_client::SelectClient;
use runs::Manifests;
use series::{
    Aggregated, Budget, Consistency, CountParts, CountRequest, DivideRequest, Division, ExemplarQuery, History,
    HistoryEnd, LabelQuery, LocalSelection, LocalShard, LocalShards, PartialAggregates, PushDownRequest, QueryError,
    Queryable, Select, SeriesExemplars, SeriesStream, Texts,
};
use stdx::{Clock, Rng};
use telemetry::Registry;
use transport::Nodes;

use crate::blocks::{Blocks, CacheLimits, DEADLINE};
use crate::deleted::Mask;
use crate::divide::Dropped;
use crate::exemplars::exemplars;
use crate::frames::prefetch;
use crate::history::history;
use crate::labels::LabelSource;
use crate::local::LocalReplicas;
use crate::metric_locations::MetricLocations;
use crate::metrics::Metrics;
use crate::reading::{Answered, Heads, Opened, Reading};
use crate::shard_stream::{Held, ShardSelection, ShardStream};
use crate::shards::{ReplicaError, Shards};

/// The dependencies of a querier.
pub struct QuerierEnv {
    /// Follows the cluster state, catalog included.
    pub client: Client,
    /// The RPC connections of this process.
    pub nodes: Nodes,
    /// The replicas in this process, if it is an ingester too.
    pub local: Option<Arc<dyn LocalShards>>,
    /// The bucket with the blocks.
    pub bucket: Bucket,
    /// The limits of the block caches.
    pub cache: CacheLimits,
    /// The clock.
    pub clock: Clock,
    /// The source of randomness.
    pub rng: Rng,
    /// The registry for metrics.
    pub registry: Registry,
}

/// Reads shards and blocks as one storage. Cheap to clone.
#[derive(Clone)]
pub struct Querier {
    pub(crate) shards: Shards,
    local: Option<Arc<dyn LocalShards>>,
    pub(crate) blocks: Blocks,
    pub(crate) manifests: Manifests,
}

impl Querier {
    /// Creates a querier for the cluster that the client follows.
    pub fn new(env: QuerierEnv) -> Self {
        let QuerierEnv { client, nodes, local, bucket, cache, clock, rng, registry } = env;
        let manifests = Manifests::new(bucket.with_deadline(DEADLINE));
        let blocks = Blocks::new(bucket, cache, clock.clone(), &registry);
        Self {
            shards: Shards { client, nodes, clock, rng, metrics: Metrics::new(&registry) },
            local,
            blocks,
            manifests,
        }
    }

    /// The storage of a tenant.
    pub fn storage(&self, tenant: &TenantId, consistency: Consistency) -> Arc<dyn Queryable> {
        Arc::new(self.plain_storage(tenant, consistency))
    }

    /// The same for a batch of queries that select these metrics, among others. The consistency holds as of the first query,
    /// so the storage must not be kept for later ones.
    ///
    /// If all shards have replicas in this process, these are read directly. Otherwise a shard that does not have a metric at the
    /// first query is not asked for it.
    pub fn storage_for(
        &self,
        tenant: &TenantId,
        consistency: Consistency,
        metrics: BTreeSet<String>,
    ) -> Arc<dyn Queryable> {
        let local = self.local.clone().map(|shards| LocalReplicas::new(shards, consistency));
        let locations = MetricLocations::new(metrics);
        Arc::new(Storage { is_batch: true, locations, local, ..self.plain_storage(tenant, consistency) })
    }

    pub(crate) fn plain_storage(&self, tenant: &TenantId, consistency: Consistency) -> Storage {
        let locations = MetricLocations::new(BTreeSet::new());
        let (querier, tenant, dropped) = (self.clone(), tenant.clone(), Dropped::default());
        let is_sliced = AtomicBool::new(false);
        Storage { querier, tenant, consistency, is_batch: false, is_sliced, locations, local: None, dropped }
    }

    /// The metadata of metric families from the scrapes of a tenant's targets; of one family, if `metric` names it.
    ///
    /// # Errors
    /// If a shard can't be read.
    pub async fn metadata(
        &self,
        tenant: &TenantId,
        metric: Option<&str>,
    ) -> Result<BTreeMap<Box<str>, BTreeSet<Metadata>>, QueryError> {
        let state = self.state()?;
        let shards = data_shards(&state);
        let replies = shards.into_iter().map(|shard| {
            let request = wire::MetadataRequest {
                shards: vec![shard.0],
                tenant: tenant.as_str().to_owned(),
                metric: metric.unwrap_or_default().to_owned(),
            };
            async move {
                let ask = |_, connection| {
                    let request = request.clone();
                    async move {
                        Ok(SelectClient::new(connection)
                            .metadata(request)
                            .await
                            .map_err(ReplicaError::from)?
                            .into_inner())
                    }
                };
                self.shards.ask(shard, Consistency::StaleOk, ask).await
            }
        });
        let mut said: BTreeMap<Box<str>, BTreeSet<Metadata>> = BTreeMap::new();
        for family in try_join_all(replies).await?.into_iter().flat_map(|reply| reply.families) {
            let Ok(metric_type) = family.metric_type.parse() else { continue };
            let metadata = Metadata { metric_type, help: family.help.into(), unit: family.unit.into() };
            said.entry(family.name.into()).or_default().insert(metadata);
        }
        Ok(said)
    }

    /// The manifests of runs, with the cache of this querier.
    pub fn manifests(&self) -> Manifests {
        self.manifests.clone()
    }

    /// Whether the cluster state is known.
    ///
    /// # Errors
    /// A description of what is missing.
    pub fn readiness(&self) -> Result<(), String> {
        self.state().map(drop).map_err(|error| error.to_string())
    }

    pub(crate) fn state(&self) -> Result<Arc<ClusterState>, QueryError> {
        let state = self.shards.client.state();
        match state.shard_map {
            Some(_) => Ok(state),
            None => Err(QueryError::Unavailable("the cluster is not known yet: no ingester has answered".to_owned())),
        }
    }
}

pub(crate) fn data_shards(state: &ClusterState) -> Vec<ShardId> {
    state.shard_map.as_ref().map_or_else(Vec::new, |map| map.data_shards().collect())
}

pub(crate) struct Storage {
    querier: Querier,
    tenant: TenantId,
    consistency: Consistency,
    /// Whether it serves a batch of queries, most of which read little.
    is_batch: bool,
    /// Whether it serves a query in slices, for which the shards have only a few hours of a long range.
    is_sliced: AtomicBool,
    locations: MetricLocations,
    local: Option<LocalReplicas>,
    dropped: Dropped,
}

impl Storage {
    fn label_source<'a>(&'a self, name: Option<&'a str>) -> LabelSource<'a> {
        LabelSource { shards: &self.querier.shards, tenant: &self.tenant, consistency: self.consistency, name }
    }

    /// The request to each shard that may have series, and the other shards.
    async fn selections(
        &self,
        select: &Select,
        budget: &Budget,
    ) -> Result<(Vec<ShardSelection>, Vec<(ShardId, Held)>), QueryError> {
        let mut shards = data_shards(&*self.querier.state()?);
        let skipped = self.locations.without(&select.matchers, &shards, self.label_source(Some(METRIC_NAME))).await?;
        shards.retain(|shard| skipped.binary_search_by_key(shard, |(shard, _)| *shard).is_err());
        Ok((shards.into_iter().map(|shard| self.selection(shard, select, budget)).collect(), skipped))
    }

    fn selection(&self, shard: ShardId, select: &Select, budget: &Budget) -> ShardSelection {
        ShardSelection {
            shard,
            tenant: self.tenant.clone(),
            matchers: select.matchers.clone(),
            range: select.range,
            keys: select.hints.keys.clone(),
            labels_only: select.hints.labels_only,
            newest_only: select.hints.newest_only,
            consistency: self.consistency,
            is_grouped: self.is_batch,
            budget: budget.clone(),
        }
    }

    /// The replicas of all shards, if they are read in this process.
    async fn local_replicas(&self) -> Result<Option<&[(ShardId, Arc<dyn LocalShard>)]>, QueryError> {
        let Some(local) = &self.local else { return Ok(None) };
        let shards = data_shards(&*self.querier.state()?);
        Ok(local.of(&shards, &self.querier.shards.clock).await)
    }

    /// What each shard holds, and the responses of those that may have series.
    pub(crate) async fn open_shards(&self, select: &Select, budget: &Budget) -> Result<Opened, QueryError> {
        let Some(replicas) = self.local_replicas().await? else { return self.ask_shards(select, budget).boxed().await };
        let (mut all_held, mut streams) = (Vec::with_capacity(replicas.len()), Vec::new());
        for (shard, replica) in replicas {
            let LocalSelection { held_from_ms, catalog_version, series } = replica.select(&self.tenant, select).await;
            let deletions_version = replica.deletions_version();
            let held = Held { from_ms: held_from_ms, catalog_version, oldest_ms: None, deletions_version };
            all_held.push((*shard, held));
            streams.extend(series.map(|series| {
                ShardStream::local(self.querier.shards.clone(), self.selection(*shard, select, budget), held, series)
            }));
        }
        Ok((all_held, streams))
    }

    async fn ask_shards(&self, select: &Select, budget: &Budget) -> Result<Opened, QueryError> {
        let (mut selections, mut held) = self.selections(select, budget).await?;
        if self.is_sliced.load(Ordering::Relaxed) {
            selections.iter_mut().for_each(|selection| selection.is_grouped = true);
        }
        let mut prefetched = prefetch(&self.querier.shards, &selections, None).await;
        let opening = selections.into_iter().map(|selection| {
            let shard = selection.shard;
            let (shards, prefetched) = (self.querier.shards.clone(), prefetched.remove(&shard));
            async move {
                ShardStream::open(shards, selection, prefetched).await.map(|(held, stream)| ((shard, held), stream))
            }
        });
        let (asked, streams): (Vec<_>, Vec<_>) = try_join_all(opening).await?.into_iter().unzip();
        held.extend(asked);
        Ok((held, streams))
    }

    fn reading(&self) -> Reading<'_> {
        Reading { querier: &self.querier, tenant: &self.tenant, heads: self }
    }

    /// The version of a cluster state by which the shards alone have exactly the samples of a selection; `None` if they don't.
    fn only_in_shards(&self, Select { matchers, range, .. }: &Select) -> Result<Option<u64>, QueryError> {
        let state = self.querier.state()?;
        let is_whole = Mask::new(&state, &self.tenant, matchers, *range).is_empty()
            && !self.querier.has_backfilled_samples(&self.tenant, *range)?;
        Ok(is_whole.then_some(state.version))
    }
}

impl Heads for Storage {
    fn open<'a>(&'a self, select: &'a Select, budget: &'a Budget) -> BoxFuture<'a, Result<Opened, QueryError>> {
        self.open_shards(select, budget).boxed()
    }

    fn texts<'a>(
        &'a self,
        name: Option<&'a str>,
        query: &'a LabelQuery,
        budget: &'a Budget,
    ) -> BoxFuture<'a, Result<Answered, QueryError>> {
        Box::pin(async move {
            let shards = data_shards(&*self.querier.state()?);
            self.label_source(name).charged(&shards, query, budget).await
        })
    }
}

impl Queryable for Storage {
    fn select(&self, select: Select, budget: &Budget) -> BoxFuture<'_, Result<SeriesStream, QueryError>> {
        Box::pin(bucket::traced(budget.trace().clone(), self.reading().select(select, budget.clone())))
    }

    fn history(&self, known: Option<HistoryEnd>) -> BoxFuture<'_, Result<Option<Arc<dyn History>>, QueryError>> {
        self.is_sliced.store(true, Ordering::Relaxed);
        Box::pin(async move {
            let history = history(&self.querier, (&self.tenant, self.consistency), known).await?;
            Ok(history.inspect(|history| self.dropped.note(history.end().time_ms)))
        })
    }

    fn push_down(
        &self,
        request: PushDownRequest,
        budget: &Budget,
    ) -> BoxFuture<'_, Result<Option<PartialAggregates>, QueryError>> {
        let budget = budget.clone();
        Box::pin(async move {
            // Nothing is sent that partial aggregates could make smaller.
            if self.local_replicas().await?.is_some() {
                return Ok(None);
            }
            let (selections, skipped) = self.selections(&request.select, &budget).await?;
            let start_ms = request.select.range.start().as_ms();
            let fits = |version: &u64| {
                skipped.iter().all(|(_, it)| it.from_ms <= start_ms && it.deletions_version <= *version)
            };
            let Some(version) = self.only_in_shards(&request.select)?.filter(fits) else {
                self.dropped.note(request.select.range.end().as_ms());
                return Ok(None);
            };
            crate::push_down::push_down(&self.querier.shards, selections, &request, (&self.dropped, version))
                .boxed()
                .await
        })
    }

    fn divide(&self, request: DivideRequest, budget: &Budget) -> BoxFuture<'_, Result<Option<Division>, QueryError>> {
        let dividing = self.querier.divide((&self.tenant, self.consistency), request, &self.dropped, budget.clone());
        Box::pin(bucket::with_trace(budget.trace().clone(), dividing))
    }

    fn count(&self, request: CountRequest, budget: &Budget) -> BoxFuture<'_, Result<Option<CountParts>, QueryError>> {
        let budget = budget.clone();
        Box::pin(async move {
            let Some(replicas) = self.local_replicas().await? else { return Ok(None) };
            let knows_deletions = |version| replicas.iter().all(|(_, replica)| replica.deletions_version() <= version);
            if !self.only_in_shards(&request.select)?.is_some_and(knows_deletions) {
                return Ok(None);
            }
            let (mut parts, mut charge) = (Vec::new(), budget.charge(0, String::new)?);
            for (_, replica) in replicas {
                let Some(part) = replica.count(&self.tenant, &request).await else { return Ok(None) };
                // The parts are copied when they are merged. Series that are streamed may need less memory.
                if charge.grow(2 * part.size_bytes() as u64, String::new).is_err() {
                    return Ok(None);
                }
                parts.push(part);
            }
            Ok(Some(CountParts { parts, charge }))
        })
    }

    fn aggregated(&self, range: TimeRange) -> Aggregated {
        self.querier.aggregated(&self.tenant, range)
    }

    fn label_names(&self, query: LabelQuery) -> BoxFuture<'_, Result<Texts, QueryError>> {
        Box::pin(self.reading().texts(None, query))
    }

    fn label_values(&self, name: &str, query: LabelQuery) -> BoxFuture<'_, Result<Texts, QueryError>> {
        let name = name.to_owned();
        Box::pin(async move { self.reading().texts(Some(&name), query).await })
    }

    fn exemplars(
        &self,
        query: ExemplarQuery,
        budget: &Budget,
    ) -> BoxFuture<'_, Result<Vec<SeriesExemplars>, QueryError>> {
        let budget = budget.clone();
        Box::pin(async move {
            let state =
                self.querier.state_with_deletions(&self.querier.held(&self.tenant, self.consistency).await?).await?;
            let reader = (&self.tenant, self.consistency);
            let mut found = exemplars(&self.querier.shards, data_shards(&state), reader, &query, &budget).await?;
            Mask::new(&state, &self.tenant, &[], TimeRange::ALL).apply_to_exemplars(&mut found);
            Ok(found)
        })
    }
}
