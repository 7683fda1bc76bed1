//! A client that writes to and reads from the cluster.

use std::sync::Arc;
use std::time::Duration;

use bucket::Bucket;
use cluster_state::Client;
use futures::TryStreamExt;
use model::{Labels, Matcher, NodeId, ShardId, TenantId, TimeRange};
use proto::entry::{self, Outcome};
use proto::ingest;
use proto::ingest::append_reply::Reply;
use proto::ingest::ingest_client::IngestClient;
use querier::{CacheLimits, Querier, QuerierEnv};
use series::{Budget, Consistency, Hints, LocalShards, QueryError, Queryable, Samples, Select};
use stdx::{Clock, Tasks};
use telemetry::Registry;
use transport::{Nodes, RequestIdentity};

use crate::{Node, World};

/// A client on a machine of its own.
pub struct Outsider {
    /// Follows the cluster's state.
    pub client: Client,
    nodes: Nodes,
    /// Reads the cluster.
    pub querier: Querier,
    /// The metrics of the querier.
    pub registry: Registry,
    clock: Clock,
    pub(crate) tasks: Tasks,
}

/// The machine of most clients.
pub(crate) const MACHINE: &str = "outsider";
/// The cache of pages wakes tasks at times of the system's clock, so that a seed could not be reproduced with it.
pub(crate) const CACHE: CacheLimits = CacheLimits { page_bytes: 0, index_bytes: 128 << 20 };
/// The timeout of one attempt of a write.
const TRY_LIMIT: Duration = Duration::from_secs(2);
const PAUSE: Duration = Duration::from_millis(50);

impl World {
    /// Starts a client on a machine of its own.
    pub fn outsider(&self) -> Outsider {
        self.outsider_at(MACHINE, self.bucket.clone(), CACHE)
    }

    /// The same for a client that can read the replicas of a node directly, like a ruler in the node's process.
    pub fn outsider_with(&self, node: &Node) -> Outsider {
        self.client(MACHINE, Some(node.ingester.local_shards()), self.bucket.clone(), CACHE)
    }

    /// Starts a client on another machine, with its own access to the bucket.
    pub(crate) fn outsider_at(&self, machine: &str, bucket: Bucket, cache: CacheLimits) -> Outsider {
        self.client(machine, None, bucket, cache)
    }

    fn client(
        &self,
        machine: &str,
        local: Option<Arc<dyn LocalShards>>,
        bucket: Bucket,
        cache: CacheLimits,
    ) -> Outsider {
        let tasks = Tasks::new();
        let nodes = Nodes::new(self.wires.at(machine), RequestIdentity::new());
        let config = cluster_state::ClientConfig {
            seeds: self.names.clone(),
            gateway: None,
            catalog: true,
            nodes: nodes.clone(),
            clock: self.clock.clone(),
            rng: self.rng.fork(),
        };
        let client = Client::start(config, &tasks);
        let registry = Registry::new();
        let querier = Querier::new(QuerierEnv {
            client: client.clone(),
            nodes: nodes.clone(),
            local,
            bucket,
            cache,
            clock: self.clock.clone(),
            rng: self.rng.fork(),
            registry: registry.clone(),
        });
        Outsider { client, nodes, querier, registry, clock: self.clock.clone(), tasks }
    }
}

/// The outcome of an append.
#[derive(Clone, Debug)]
pub enum Appended {
    /// The answer to the first attempt.
    Answer(entry::RecordAnswer),
    /// The answer to a retry. An earlier attempt may have been accepted, too.
    Later(entry::RecordAnswer),
    /// There was no answer.
    Unknown,
}

impl Outsider {
    /// The connections of the client.
    pub fn nodes(&self) -> &Nodes {
        &self.nodes
    }

    /// The storage of the default tenant.
    pub fn storage(&self, consistency: Consistency) -> Arc<dyn Queryable> {
        self.storage_of(&TenantId::default(), consistency)
    }

    /// The storage of a tenant.
    pub fn storage_of(&self, tenant: &TenantId, consistency: Consistency) -> Arc<dyn Queryable> {
        self.querier.storage(tenant, consistency)
    }

    /// The storage of the default tenant for one batch of queries that select these metrics.
    pub fn storage_for(&self, consistency: Consistency, metrics: &[&str]) -> Arc<dyn Queryable> {
        let metrics = metrics.iter().map(|metric| (*metric).to_owned()).collect();
        self.querier.storage_for(&TenantId::default(), consistency, metrics)
    }

    /// Appends a record at the leader of its shard. Retries until there is an answer.
    pub async fn append(&self, slot: model::Slot, record: &entry::Record) -> entry::RecordAnswer {
        loop {
            match self.append_within(slot, record, TRY_LIMIT).await {
                Appended::Answer(answer) | Appended::Later(answer) => return answer,
                Appended::Unknown => {}
            }
        }
    }

    /// Appends a record at the leader of its shard. Retries until there is an answer or the time is over.
    pub async fn append_within(&self, slot: model::Slot, record: &entry::Record, limit: Duration) -> Appended {
        let until = self.clock.now() + limit;
        let mut record = record.clone();
        let mut is_first = true;
        while self.clock.now() < until {
            let state = self.client.state();
            let Some(map) = &state.shard_map else {
                self.clock.sleep(PAUSE).await;
                continue;
            };
            let shard = record::route(&mut record, slot, map);
            let mut replicas = map.replicas(shard).to_vec();
            let leader = self.client.leader_hint(shard);
            replicas.sort_by_key(|node| Some(*node) != leader);
            for node in replicas {
                match self.try_append(node, shard, &record).await {
                    Some(answer) if is_first => return Appended::Answer(answer),
                    Some(answer) => return Appended::Later(answer),
                    None => is_first = false,
                }
            }
            self.clock.sleep(PAUSE).await;
        }
        Appended::Unknown
    }

    // The slot may have moved, so the newest map decides.
    async fn try_append(&self, node: NodeId, shard: ShardId, record: &entry::Record) -> Option<entry::RecordAnswer> {
        self.append_to(node, shard, record).await.filter(|answer| answer.outcome() != Outcome::Moved)
    }

    /// The answer of a node to a record for a shard; `None` if it is not the leader, or does not answer.
    pub(crate) async fn append_to(
        &self,
        node: NodeId,
        shard: ShardId,
        record: &entry::Record,
    ) -> Option<entry::RecordAnswer> {
        let mut client = IngestClient::new(self.nodes.client(node)?);
        let request = ingest::AppendRequest {
            sequence: 1,
            shard: shard.0,
            map_epoch: 1,
            records: vec![record.clone()],
            ..Default::default()
        };
        let answered = async {
            let mut replies = client.append(tokio_stream::iter([request])).await.ok()?.into_inner();
            match replies.message().await.ok()??.reply? {
                Reply::Answer(mut answer) => answer.records.pop(),
                _ => None,
            }
        };
        self.clock.timeout(TRY_LIMIT, answered).await?
    }

    /// All matching series, with the times and values of their samples.
    ///
    /// # Errors
    /// If the read fails.
    pub async fn read(
        &self,
        matcher: Matcher,
        range: TimeRange,
        consistency: Consistency,
    ) -> Result<Vec<(Labels, Vec<(i64, f64)>)>, QueryError> {
        self.read_tenant(&TenantId::default(), matcher, range, consistency).await
    }

    /// Like [`Self::read`], for another tenant than the default one.
    ///
    /// # Errors
    /// If the read fails.
    pub async fn read_tenant(
        &self,
        tenant: &TenantId,
        matcher: Matcher,
        range: TimeRange,
        consistency: Consistency,
    ) -> Result<Vec<(Labels, Vec<(i64, f64)>)>, QueryError> {
        self.select(tenant, Arc::new([matcher]), range, consistency).await
    }

    /// Like [`Self::read_tenant`], with several matchers.
    pub(crate) async fn select(
        &self,
        tenant: &TenantId,
        matchers: Arc<[Matcher]>,
        range: TimeRange,
        consistency: Consistency,
    ) -> Result<Vec<(Labels, Vec<(i64, f64)>)>, QueryError> {
        let select = Select { matchers, range, hints: Hints::default() };
        let stream = self.querier.storage(tenant, consistency).select(select, &Budget::unlimited()).await?;
        let batches: Vec<_> = stream.try_collect().await?;
        let read = |series: &series::Series| {
            let mut samples = Samples::default();
            series.read(range, &mut samples)?;
            Ok((series.labels.clone(), samples.float_times.into_iter().zip(samples.floats).collect()))
        };
        batches.iter().flatten().map(read).collect()
    }

    /// Stops the client.
    pub async fn stop(self) {
        self.tasks.stop();
        self.tasks.wait().await;
    }
}

/// Whether a scrape is stored completely.
pub fn is_stored(answer: &entry::RecordAnswer) -> bool {
    matches!(answer.outcome(), Outcome::Stored | Outcome::Duplicate)
}
