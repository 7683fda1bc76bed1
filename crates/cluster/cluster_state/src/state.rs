//! The state of the cluster.

use std::collections::BTreeMap;
use std::sync::Arc;

use model::{BlockId, NodeId, ShardId, TenantId, TimeRange};
use proto::join::EdgeRings;
use ring::ShardMap;

use crate::catalog::Catalog;
use crate::lifecycle::Lifecycle;
use crate::retention::Limits;
use crate::runs::{ManifestRef, RunHistory, Runs};
use crate::scrapers::Scrapers;

/// The shard of blocks that were not cut from a shard, such as results of rules for the past. They may have samples of any time, so
/// that queries read them whatever the shards hold.
pub const NO_SHARD: ShardId = ShardId(u32::MAX);

/// The parameters that are fixed when a cluster is formed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClusterParams {
    /// The number of data shards.
    pub shards: u32,
    /// The number of replicas of each shard.
    pub replication: u32,
    /// The length of a block, in ms.
    pub block_window_ms: i64,
}

/// A node that is, or was, a member of the cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Node {
    /// Its address.
    pub address: String,
    /// Its failure domain; empty: it shares none.
    pub zone: String,
    /// The id of its current process.
    pub incarnation: u64,
    /// Its membership.
    pub state: NodeState,
    /// The id of its registration, so that a retry finds it.
    pub nonce: u64,
}

/// The membership of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NodeState {
    /// It is a member.
    Up,
    /// Its replicas are being moved away.
    Draining,
    /// It was removed for good: its identity has ended.
    Gone,
}

/// A block in the bucket.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Block {
    /// The tenant of its samples.
    pub tenant: TenantId,
    /// The shard that cut it.
    pub shard: ShardId,
    /// The number of the cut, within the shard.
    pub cut: u64,
    /// From its first sample to just after its last one.
    pub range: TimeRange,
    /// The key of its file in the bucket.
    pub key: String,
    /// Where the block begins in the file: 0, unless that is a pack.
    pub offset_bytes: u64,
    /// The size of the block.
    pub size_bytes: u64,
    /// xxh3 of the block.
    pub hash: u128,
    /// The number of series.
    pub series_count: u64,
    /// The number of samples.
    pub sample_count: u64,
    /// The version that added it to the catalog, which meta assigns. 0 for blocks of earlier releases, and for those that a repair
    /// has added.
    pub added_version: u64,
}

impl Block {
    /// Of two samples of a series at the same time, that of a run is used, or else that of the block with the lowest rank. A later
    /// block has a higher one, so merging the lowest blocks into a run changes no answer.
    pub fn rank(&self, id: BlockId) -> (u64, ShardId, u64, BlockId) {
        (self.added_version, self.shard, self.cut, id)
    }
}

/// The whole state of the metadata group, at one version.
///
/// Used by the state machine, which decides on changes, and by all clients, which only apply them. Cheap to clone.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ClusterState {
    /// Increases with each change.
    pub version: u64,
    /// The cluster's id; 0 before it is formed.
    pub cluster_id: u128,
    /// The parameters; `None` before the cluster is formed.
    pub params: Option<ClusterParams>,
    /// The first voters of the metadata group.
    pub founders: Vec<NodeId>,
    /// All nodes, including removed ones.
    pub nodes: Arc<BTreeMap<NodeId, Node>>,
    /// The shards with their slots and replicas.
    pub shard_map: Option<Arc<ShardMap>>,
    /// The scrapers with a lease.
    pub scrapers: Arc<Scrapers>,
    /// The rights of the rings that have joined with a token, and the revoked rings.
    pub edge_rings: Arc<EdgeRings>,
    /// The catalog of blocks that are not merged yet: a block exists if and only if it is listed here.
    pub blocks: Catalog,
    /// The rest of the catalog: the runs into which blocks were merged.
    pub runs: Runs,
    /// The deletions and the retention policies. They belong to the catalog.
    pub lifecycle: Arc<Lifecycle>,
    /// [`Lifecycle::limits`], which watchers without the catalog receive too.
    pub retention_limits: Option<Limits>,
    /// The catalog may have samples before this time, in ms, that no shard holds: those of an adopted cluster, and those that a
    /// recovered shard has forgotten. `None`: there are none.
    pub adopted_before_ms: Option<i64>,
    /// The feature level that all binaries of the cluster must support. 0 means 1.
    pub feature_level: u32,
    /// How often the client has received a state that may not follow from the one before, as after a restore. What was derived
    /// from an earlier generation is void, and its versions say nothing. It is not replicated.
    pub generation: u64,
}

/// One change of the state.
#[derive(Clone, Debug, PartialEq)]
pub enum Change {
    /// The cluster was formed.
    Formed {
        /// Its name.
        cluster_id: u128,
        /// What is fixed from then on.
        params: ClusterParams,
        /// The nodes of the first metadata group.
        founders: Vec<NodeId>,
    },
    /// A node was added or changed.
    Node(NodeId, Node),
    /// The shard map was replaced.
    ShardMap(Arc<ShardMap>),
    /// The scrapers' membership has changed.
    Scrapers(Arc<Scrapers>),
    /// A ring has joined with a token, or was revoked.
    EdgeRings(Arc<EdgeRings>),
    /// A block was added.
    Block(BlockId, Arc<Block>),
    /// A block was removed.
    RemovedBlock(BlockId),
    /// The manifest of a tenant and period was added or replaced.
    Manifest(Arc<ManifestRef>),
    /// The last run of a tenant and period was removed.
    RemovedManifest(TenantId, i64),
    /// Blocks or manifests were replaced.
    RunHistory(Arc<RunHistory>),
    /// A deletion or a retention policy has changed.
    Lifecycle(Arc<Lifecycle>),
    /// The limits of retention have changed.
    RetentionLimits(Limits),
    /// [`ClusterState::adopted_before_ms`] was raised.
    Adopted(i64),
    /// The feature level was raised.
    FeatureLevel(u32),
}

impl Change {
    /// Whether only watchers of the catalog receive it.
    pub fn is_of_catalog(&self) -> bool {
        matches!(
            self,
            Self::Block(..)
                | Self::RemovedBlock(_)
                | Self::Manifest(_)
                | Self::RemovedManifest(..)
                | Self::RunHistory(_)
                | Self::Lifecycle(_)
        )
    }
}

impl ClusterState {
    /// The addresses of the nodes that have a replica of meta.
    pub fn meta_addresses(&self) -> impl Iterator<Item = &String> {
        let replicas = self.shard_map.iter().flat_map(|map| map.replicas(ShardId::META));
        replicas.filter_map(|node| self.nodes.get(node)).map(|node| &node.address)
    }

    /// The size of the blocks and runs of each tenant in the catalog.
    pub fn bytes_by_tenant(&self) -> BTreeMap<TenantId, u64> {
        let mut sums = BTreeMap::new();
        let runs = self.runs.manifests().map(|manifest| (&manifest.tenant, manifest.size_bytes));
        for (tenant, bytes) in runs.chain(self.blocks.values().map(|block| (&block.tenant, block.size_bytes))) {
            *sums.entry(tenant.clone()).or_default() += bytes;
        }
        sums
    }

    /// Applies changes that lead to `version`.
    pub fn apply(&mut self, version: u64, changes: impl IntoIterator<Item = Change>) {
        self.version = version;
        for change in changes {
            match change {
                Change::Formed { cluster_id, params, founders } => {
                    self.cluster_id = cluster_id;
                    self.params = Some(params);
                    self.founders = founders;
                }
                Change::Node(id, node) => {
                    Arc::make_mut(&mut self.nodes).insert(id, node);
                }
                Change::ShardMap(map) => self.shard_map = Some(map),
                Change::Scrapers(scrapers) => self.scrapers = scrapers,
                Change::EdgeRings(rings) => self.edge_rings = rings,
                Change::Block(id, block) => self.blocks.insert(id, block),
                Change::RemovedBlock(id) => self.blocks.remove(&id),
                Change::Manifest(manifest) => {
                    self.runs.manifests.insert((manifest.tenant.clone(), manifest.period()), manifest);
                }
                Change::RemovedManifest(tenant, period) => drop(self.runs.manifests.remove(&(tenant, period))),
                Change::RunHistory(history) => self.runs.history = history,
                Change::Lifecycle(lifecycle) => {
                    self.retention_limits = lifecycle.limits();
                    self.lifecycle = lifecycle;
                }
                Change::RetentionLimits(limits) => self.retention_limits = Some(limits),
                Change::Adopted(before_ms) => self.adopted_before_ms = Some(before_ms),
                Change::FeatureLevel(level) => self.feature_level = level,
            }
        }
    }

    /// The changes that lead from an empty state to this one, with or without the catalog.
    pub fn whole(&self, catalog: bool) -> impl Iterator<Item = Change> + Send + use<> {
        let mut changes = Vec::new();
        if let Some(params) = self.params {
            changes.push(Change::Formed { cluster_id: self.cluster_id, params, founders: self.founders.clone() });
        }
        changes.extend(self.nodes.iter().map(|(id, node)| Change::Node(*id, node.clone())));
        changes.extend(self.shard_map.clone().map(Change::ShardMap));
        changes.push(Change::Scrapers(self.scrapers.clone()));
        changes.extend(self.adopted_before_ms.map(Change::Adopted));
        changes.push(Change::FeatureLevel(self.feature_level));
        changes.extend(self.retention_limits.map(Change::RetentionLimits));
        changes.extend((*self.edge_rings != EdgeRings::default()).then(|| Change::EdgeRings(self.edge_rings.clone())));
        if catalog && (self.runs.history.sequence > 0 || self.lifecycle.retention.is_some()) {
            changes.push(Change::RunHistory(self.runs.history.clone()));
            changes.push(Change::Lifecycle(self.lifecycle.clone()));
            changes.extend(self.runs.manifests().cloned().map(Change::Manifest));
        }
        let blocks = catalog.then(|| imbl::OrdMap::clone(&self.blocks)).into_iter().flatten();
        changes.into_iter().chain(blocks.map(|(id, block)| Change::Block(id, block)))
    }

    /// The time just after the newest sample that a shard has shipped, in ms. Visits all blocks.
    pub fn shipped_until_ms(&self, shard: ShardId) -> Option<i64> {
        let blocks = self.blocks.values().filter(|block| block.shard == shard);
        blocks
            .map(|block| block.range.end().as_ms())
            .chain(self.runs.history.merged_until_ms.get(&shard).copied())
            .max()
    }

    /// The nodes that are neither draining nor gone, ascending. They may be dead: the replicated state has no heartbeats.
    pub fn nodes_in_service(&self) -> impl Iterator<Item = (NodeId, &Node)> {
        self.nodes.iter().filter(|(_, node)| node.state == NodeState::Up).map(|(id, node)| (*id, node))
    }

    /// The label that names sites; the default until the cluster is known.
    pub fn site_label(&self) -> ring::SiteLabel {
        self.shard_map.as_ref().map(|map| map.sites.label.clone()).unwrap_or_default()
    }

    /// How many replicas a node has or is about to get, including that of the metadata group.
    pub fn replicas_on(&self, node: NodeId) -> usize {
        let shards = self.shard_map.iter().flat_map(|map| map.shards.values());
        shards.filter(|shard| shard.replicas.contains(&node) || shard.joining.contains(&node)).count()
    }
}
