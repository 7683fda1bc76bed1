//! The storage of one tenant: all shards and the bucket.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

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
    HistoryEnd, LabelQuery, LocalSelection, LocalShards, PairCounts, PartialAggregates, PushDownRequest, QueryError,
    Queryable, Select, SeriesExemplars, SeriesStream, Source, Texts,
};
use stdx::{Clock, Rng};
use telemetry::Registry;
use transport::Nodes;

use crate::blocks::{Blocks, CacheLimits, DEADLINE};
use crate::deleted::Mask;
use crate::divide::Dropped;
use crate::exemplars::exemplars;
use crate::history::history;
use crate::labels::LabelSource;
use crate::local::{LocalReplicas, Replica, open_all};
use crate::metric_locations::MetricLocations;
use crate::metrics::Metrics;
use crate::node_stream::{NodeStream, ask_nodes};
use crate::reading::{Answered, Heads, Opened, Reading};
use crate::resharding::{last_move, removed_until_ms};
use crate::shard_stream::{Held, ShardSelection, ShardStream};
use crate::shards::{ReplicaError, Shards};
use crate::tenant_shards::{Asked, TenantShards};
use crate::timer::Timer;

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
    pub(crate) local: Option<Arc<dyn LocalShards>>,
    pub(crate) tenant_shards: TenantShards,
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
            shards: Shards { client, nodes, clock, rng, metrics: Metrics::new(&registry), zone: "".into() },
            local,
            tenant_shards: TenantShards::default(),
            blocks,
            manifests,
        }
    }

    /// Makes it prefer the replicas in an availability zone.
    #[must_use]
    pub fn in_zone(mut self, zone: &str) -> Self {
        self.shards.zone = zone.into();
        self
    }

    /// The storage of a tenant. If all shards have replicas in this process, their series are read directly.
    pub fn storage(&self, tenant: &TenantId, consistency: Consistency) -> Arc<dyn Queryable> {
        Arc::new(self.plain_storage(tenant, consistency))
    }

    /// The same for a batch of queries that select these metrics, among others. The consistency holds as of the first query,
    /// so the storage must not be kept for later ones.
    ///
    /// A shard in another process that does not have a metric at the first query is not asked for it.
    pub fn storage_for(
        &self,
        tenant: &TenantId,
        consistency: Consistency,
        metrics: BTreeSet<String>,
    ) -> Arc<dyn Queryable> {
        let local = self.local.clone().map(|shards| LocalReplicas::new(shards, consistency));
        let locations = MetricLocations::new(metrics);
        Arc::new(Storage { locations, local, ..self.plain_storage(tenant, consistency) })
    }

    pub(crate) fn plain_storage(&self, tenant: &TenantId, consistency: Consistency) -> Storage {
        let locations = MetricLocations::new(BTreeSet::new());
        let querier = self.clone();
        let tenant = tenant.clone();
        let dropped = Dropped::default();
        Storage { querier, tenant, consistency, locations, local: None, dropped }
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
        let of_shard = |shard: ShardId| {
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
        };
        let of_all = |asked: Asked| try_join_all(asked.shards.into_iter().map(of_shard).collect::<Vec<_>>());
        // Metadata stay in the shard that has received them, which may have no samples of the tenant.
        let replies = self.read_all_shards((None, Consistency::StaleOk), of_all, |_| 0).await?;
        let mut said: BTreeMap<Box<str>, BTreeSet<Metadata>> = BTreeMap::new();
        for family in replies.into_iter().flat_map(|reply| reply.families) {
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
    locations: MetricLocations,
    /// Only for a batch of queries.
    local: Option<LocalReplicas>,
    dropped: Dropped,
}

impl Storage {
    fn reader(&self) -> (Option<&TenantId>, Consistency) {
        (Some(&self.tenant), self.consistency)
    }

    fn label_source<'a>(&'a self, name: Option<&'a str>) -> LabelSource<'a> {
        LabelSource { shards: &self.querier.shards, tenant: &self.tenant, consistency: self.consistency, name }
    }

    /// The request to each shard that may have series, and the other shards.
    async fn selections(
        &self,
        Asked { mut shards, others }: Asked,
        select: &Select,
        budget: &Budget,
    ) -> Result<(Vec<ShardSelection>, Vec<(ShardId, Held)>), QueryError> {
        let mut skipped =
            self.locations.without(&select.matchers, &shards, self.label_source(Some(METRIC_NAME))).await?;
        shards.retain(|shard| skipped.binary_search_by_key(shard, |(shard, _)| *shard).is_err());
        skipped.extend(others);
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
            budget: budget.clone(),
        }
    }

    /// The replicas of these shards, if they are read in this process.
    async fn local_replicas(&self, shards: &[ShardId]) -> Option<Cow<'_, [Replica]>> {
        let clock = &self.querier.shards.clock;
        match &self.local {
            Some(opened_once) => opened_once.of(shards, clock).await.map(Cow::Borrowed),
            None => open_all(&**self.querier.local.as_ref()?, shards, self.consistency, clock).await.map(Cow::Owned),
        }
    }

    /// What each shard holds, and the series of the shards.
    pub(crate) async fn open_shards(&self, select: &Select, budget: &Budget) -> Result<Opened, QueryError> {
        let open = |asked| self.open_these(asked, select, budget).boxed();
        self.querier.read_all_shards(self.reader(), open, |(held, _)| last_move(held)).await
    }

    async fn open_these(&self, asked: Asked, select: &Select, budget: &Budget) -> Result<Opened, QueryError> {
        // Aggregates are read only up to the oldest sample of the shards, which local replicas do not report.
        let local =
            if select.hints.hourly && self.local.is_none() { None } else { self.local_replicas(&asked.shards).await };
        let Some(replicas) = local else {
            return self.ask_shards(asked, select, budget).boxed().await;
        };
        let mut all_held = Vec::with_capacity(replicas.len());
        let mut streams = Vec::new();
        for (shard, replica) in replicas.iter() {
            let timer = Timer::new(&self.querier.shards.clock, budget, Source::Shard(*shard));
            let LocalSelection { held_from_ms, catalog_version, series } =
                timer.wait(replica.select(&self.tenant, select)).await;
            let deletions_version = replica.deletions_version();
            let last_move = replica.last_move();
            let held = Held { from_ms: held_from_ms, catalog_version, oldest_ms: None, deletions_version, last_move };
            all_held.push((*shard, held));
            streams.extend(series.map(|series| {
                let selection = self.selection(*shard, select, budget);
                ShardStream::local(self.querier.shards.clone(), selection, held, series).into_series()
            }));
        }
        Ok((all_held, streams))
    }

    async fn ask_shards(&self, asked: Asked, select: &Select, budget: &Budget) -> Result<Opened, QueryError> {
        let (mut selections, mut held) = self.selections(asked, select, budget).await?;
        let shards = &self.querier.shards;
        let mut streams = Vec::new();
        for response in ask_nodes(shards, &selections, |any| any.to_wire(None)).await {
            let answered = selections.extract_if(.., |selection| response.headers.contains_key(&selection.shard));
            let Some(any) = answered.last() else { continue };
            let node = NodeStream::new(shards.clone(), any, response);
            held.extend(node.held());
            streams.push(node.into_series());
        }
        let opening = selections.into_iter().map(|selection| async move {
            let shard = selection.shard;
            ShardStream::open(shards.clone(), selection).await.map(|(held, stream)| ((shard, held), stream))
        });
        for (of_shard, stream) in try_join_all(opening).await? {
            held.push(of_shard);
            streams.push(stream.into_series());
        }
        Ok((held, streams))
    }

    /// See [`Queryable::push_down`]. Also returns the last move of a slot that the shards took part in.
    async fn push_down_to(
        &self,
        asked: Asked,
        request: &PushDownRequest,
        budget: &Budget,
    ) -> Result<Option<(PartialAggregates, u64)>, QueryError> {
        // Nothing is sent that partial aggregates could make smaller. A single query gains from them by using several threads.
        if self.local.is_some() && self.local_replicas(&asked.shards).await.is_some() {
            return Ok(None);
        }
        let (selections, skipped) = self.selections(asked, &request.select, budget).await?;
        let Some(version) = self.only_in_others(&request.select, &skipped)? else {
            self.dropped.note(request.select.range.end().as_ms());
            return Ok(None);
        };
        let answer = crate::push_down::push_down(&self.querier.shards, selections, request, (&self.dropped, version));
        Ok(answer.await?.map(|(partials, of_asked)| (partials, last_move(&skipped).max(of_asked))))
    }

    /// See [`Queryable::count`]. Also returns the last move of a slot that the shards took part in.
    async fn count_in(
        &self,
        asked: Asked,
        request: &CountRequest,
        budget: &Budget,
    ) -> Result<Option<(CountParts, u64)>, QueryError> {
        let Some(replicas) = self.local_replicas(&asked.shards).await else {
            let (selections, skipped) = self.selections(asked, &request.select, budget).await?;
            let Some(version) = self.only_in_others(&request.select, &skipped)? else { return Ok(None) };
            let counted = crate::count::count(&self.querier.shards, &selections, request, version).await;
            return Ok(counted.map(|(parts, of_asked)| (parts, last_move(&skipped).max(of_asked))));
        };
        let knows_deletions = |version| replicas.iter().all(|(_, replica)| replica.deletions_version() <= version);
        if !self.only_in_shards(&request.select)?.is_some_and(knows_deletions) {
            return Ok(None);
        }
        let mut parts = Vec::new();
        let mut charge = budget.charge(0, String::new)?;
        let mut last_move = 0;
        for (_, replica) in replicas.iter() {
            let Some(part) = replica.count(&self.tenant, request).await else { return Ok(None) };
            // The parts are copied when they are merged. Series that are streamed may need less memory.
            if charge.grow(2 * part.size_bytes() as u64, String::new).is_err() {
                return Ok(None);
            }
            parts.push(part);
            last_move = replica.last_move().max(last_move);
        }
        Ok(Some((CountParts { parts, charge }, last_move)))
    }

    /// See [`Queryable::count_pairs`]. Also returns the last move of a slot that the shards took part in.
    async fn count_pairs_in(
        &self,
        asked: Asked,
        select: &Select,
        budget: &Budget,
    ) -> Result<Option<(PairCounts, u64)>, QueryError> {
        let (selections, skipped) = self.selections(asked, select, budget).await?;
        let Some(version) = self.only_in_others(select, &skipped)? else { return Ok(None) };
        let counted = crate::pairs::count_pairs(&self.querier.shards, &selections, version).await;
        Ok(counted.map(|(counts, of_asked)| (counts, last_move(&skipped).max(of_asked))))
    }

    fn reading(&self) -> Reading<'_> {
        Reading { querier: &self.querier, tenant: &self.tenant, heads: self }
    }

    /// Like [`Self::only_in_shards`], if the `skipped` shards, which have no matching series now, never had any in the range.
    fn only_in_others(&self, select: &Select, skipped: &[(ShardId, Held)]) -> Result<Option<u64>, QueryError> {
        let start_ms = select.range.start().as_ms();
        let fits =
            |version: &u64| skipped.iter().all(|(_, it)| it.from_ms <= start_ms && it.deletions_version <= *version);
        Ok(self.only_in_shards(select)?.filter(fits))
    }

    /// The version of a cluster state by which the shards alone have exactly the samples of a selection; `None` if they don't.
    fn only_in_shards(&self, Select { matchers, range, .. }: &Select) -> Result<Option<u64>, QueryError> {
        let state = self.querier.state()?;
        let is_whole = Mask::new(&state, &self.tenant, matchers, *range).is_empty()
            && removed_until_ms(&state) <= range.start().as_ms()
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
            let ask = |Asked { shards, others }| async move {
                let mut answered = self.label_source(name).charged(&shards, query, budget).await?;
                answered.0.extend(others);
                Ok(answered)
            };
            self.querier.read_all_shards(self.reader(), ask, |(held, ..)| last_move(held)).await
        })
    }
}

impl Queryable for Storage {
    fn select(&self, select: Select, budget: &Budget) -> BoxFuture<'_, Result<SeriesStream, QueryError>> {
        Box::pin(bucket::traced(budget.trace().clone(), self.reading().select(select, budget.clone())))
    }

    fn history(&self, known: Option<HistoryEnd>) -> BoxFuture<'_, Result<Option<Arc<dyn History>>, QueryError>> {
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
            let ask = |asked| self.push_down_to(asked, &request, &budget).boxed();
            let answer = self.querier.read_all_shards(self.reader(), ask, |it| it.as_ref().map_or(0, |it| it.1));
            Ok(answer.await?.map(|(partials, _)| partials))
        })
    }

    fn divide(&self, request: DivideRequest, budget: &Budget) -> BoxFuture<'_, Result<Option<Division>, QueryError>> {
        let dividing = self.querier.divide((&self.tenant, self.consistency), request, &self.dropped, budget.clone());
        Box::pin(bucket::with_trace(budget.trace().clone(), dividing))
    }

    fn count(&self, request: CountRequest, budget: &Budget) -> BoxFuture<'_, Result<Option<CountParts>, QueryError>> {
        let budget = budget.clone();
        Box::pin(async move {
            let count = |asked| self.count_in(asked, &request, &budget).boxed();
            let answer = self.querier.read_all_shards(self.reader(), count, |it| it.as_ref().map_or(0, |it| it.1));
            Ok(answer.await?.map(|(parts, _)| parts))
        })
    }

    fn count_pairs(&self, select: Select, budget: &Budget) -> BoxFuture<'_, Result<Option<PairCounts>, QueryError>> {
        let budget = budget.clone();
        Box::pin(async move {
            let count = |asked| self.count_pairs_in(asked, &select, &budget).boxed();
            let answer = self.querier.read_all_shards(self.reader(), count, |it| it.as_ref().map_or(0, |it| it.1));
            Ok(answer.await?.map(|(counts, _)| counts))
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
            let ask = |asked: Asked| exemplars(&self.querier.shards, asked.shards, reader, &query, &budget);
            // Exemplars may outlive the samples of the tenant in a former shard.
            let mut found = self.querier.read_all_shards((None, self.consistency), ask, |_| 0).await?;
            Mask::new(&state, &self.tenant, &[], TimeRange::ALL).apply_to_exemplars(&mut found);
            Ok(found)
        })
    }
}
