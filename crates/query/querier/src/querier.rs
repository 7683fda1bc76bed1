//! The querier, which makes the storage of each query.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bucket::Bucket;
use cluster_state::{Client, ClusterState};
use futures::future::try_join_all;
use model::{Metadata, ShardId, TenantId};
use proto::select as wire;
use proto::select::select_client::SelectClient;
use runs::Manifests;
use series::{Consistency, LocalShards, MemoryPool, QueryError, Queryable};
use stdx::{Clock, Rng};
use telemetry::Registry;
use transport::Nodes;

use crate::blocks::{Blocks, CacheLimits, DEADLINE};
use crate::failed_attempts::FailedAttempts;
use crate::fallback::Outages;
use crate::heads::Heads;
use crate::metrics::Metrics;
use crate::shards::{ReplicaError, Shards};
use crate::storage::Storage;
use crate::tenant_shards::{Asked, TenantShards};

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
    pub(crate) outages: Outages,
    pub(crate) failed_attempts: FailedAttempts,
}

impl Querier {
    /// Creates a querier for the cluster that the client follows.
    pub fn new(env: QuerierEnv) -> Self {
        let QuerierEnv { client, nodes, local, bucket, cache, clock, rng, registry } = env;
        let bucket = bucket.with_breaker();
        let manifests = Manifests::new(bucket.with_deadline(DEADLINE));
        let blocks = Blocks::new(bucket, cache, clock.clone(), &registry);
        Self {
            shards: Shards {
                client,
                nodes,
                clock,
                rng,
                metrics: Metrics::new(&registry),
                zone: "".into(),
                turn: None,
                sites: Default::default(),
                streams: Default::default(),
                slow_nodes: Default::default(),
            },
            local,
            tenant_shards: TenantShards::default(),
            blocks,
            manifests,
            outages: Outages::default(),
            failed_attempts: FailedAttempts::default(),
        }
    }

    /// Makes it prefer the replicas in an availability zone.
    #[must_use]
    pub fn in_zone(mut self, zone: &str) -> Self {
        self.shards.zone = zone.into();
        self
    }

    /// Lets the pool empty the caches of blocks when the process is short of memory.
    pub fn give_way_to(&self, pool: &MemoryPool) {
        let blocks = self.blocks.clone();
        pool.add_cache(move || Box::pin(blocks.clone().clear_caches()));
    }

    /// The storage for the requests of clients. While shards can't be read, it answers for old times from the bucket alone, with a
    /// warning in the trace, unless the consistency is strong.
    pub fn storage_for_clients(&self, tenant: &TenantId, consistency: Consistency) -> Arc<dyn Queryable> {
        let storage = Storage::new(Heads::new(self, tenant, consistency));
        Arc::new(if consistency == Consistency::Strong { storage } else { storage.with_fallback() })
    }

    /// The storage of a tenant. If all shards have replicas in this process, their series are read directly.
    pub fn storage(&self, tenant: &TenantId, consistency: Consistency) -> Arc<dyn Queryable> {
        Arc::new(Storage::new(Heads::new(self, tenant, consistency)))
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
        Arc::new(Storage::new(Heads::new(self, tenant, consistency).for_batch(metrics)))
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
        let replies = self.read_all_shards(None, Consistency::StaleOk, of_all, |_| 0).await?;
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
    /// If no ingester has answered yet.
    pub fn readiness(&self) -> Result<(), QueryError> {
        self.state().map(drop)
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
