//! The state machine of the metadata group: applies commands to the cluster's state.

mod catalog;
mod claim;
pub(crate) mod edge_rings;
mod lifecycle;
mod reshard;
mod site_hints;

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Arc;

use bytes::Bytes;
use cluster_state::{
    Change, ClusterState, FEATURE_LEVEL, Lifecycle, Node, NodeState, PUSHING_SITES, RESHARDING, Recent, SHARED_STATE,
    SITES, ScraperId, ScraperMember, Scrapers, wire,
};
use consensus::{SnapshotReader, SnapshotWriter, StateMachine, TooNew};
use model::{NodeId, ShardId};
use prost::Message;
use proto::meta;
use proto::meta::command::Command;
use proto::meta::place_request::Order;
use proto::ownership::Claim;
use ring::{Host, Shard, ShardMap, Sites, place};
use shared_state::{Space, Table};
use transport::without_tenant;

use self::site_hints::SiteHints;
use crate::placement::{self, META_VOTERS};
use crate::refusal::Refusal;

/// The state machine of meta.
#[derive(Clone, Debug, Default)]
pub struct MetaMachine {
    state: ClusterState,
    next_node_id: u64,
    /// The last cut of each shard in the catalog, and the version that added it.
    shipped: BTreeMap<ShardId, (u64, u64)>,
    /// The state that other processes share, from its feature level on. Watchers do not receive it.
    shared_state: Option<Table>,
    recent: Recent,
    /// The incarnations that are recorded in the bucket. Watchers do not receive them.
    claim: Option<Claim>,
    /// What rings have reported last, for the next leader. Watchers do not receive it.
    ring_reports: Option<Arc<meta::RingReports>>,
    /// The sites that each shard may hold. Queriers lease them instead of watching them.
    site_hints: SiteHints,
}

/// The state, and the changes that led to it.
#[derive(Clone, Debug)]
pub struct MetaView(MetaMachine);

impl MetaView {
    /// The state.
    pub fn state(&self) -> &ClusterState {
        &self.0.state
    }

    /// Consumes the view.
    pub fn into_state(self) -> ClusterState {
        self.0.state
    }

    /// See [`Table::settings_version`]; `None` below the feature level of shared state.
    pub(crate) fn settings_version(&self) -> Option<u64> {
        self.0.shared_state.as_ref().map(Table::settings_version)
    }

    /// The state that other processes share; `None` below its feature level.
    pub fn into_shared_state(self) -> Option<Table> {
        self.0.shared_state
    }

    pub(crate) fn shared_state(&self) -> Option<&Table> {
        self.0.shared_state.as_ref()
    }

    pub(crate) fn into_site_hints(self) -> SiteHints {
        self.0.site_hints
    }

    /// The saved reports of rings.
    pub(crate) fn ring_reports(&self) -> Arc<meta::RingReports> {
        self.0.ring_reports.clone().unwrap_or_default()
    }

    /// The changes after `version`, without those that a later one replaces; `None` if some of them are not kept any more.
    pub(crate) fn changes_since(&self, version: u64) -> Option<Vec<Arc<[Change]>>> {
        self.0.recent.since(version).filter(|_| version <= self.0.state.version)
    }
}

/// The first voters of the metadata group: three of the cluster's first nodes, in different zones if possible.
pub(crate) fn founders_of(hosts: &[Host]) -> Vec<NodeId> {
    place(1, META_VOTERS, hosts).remove(&ShardId(1)).unwrap_or_default()
}

/// The outcome of a command: the changes, and the node that it concerns, if any.
type Decision = Result<(Vec<Change>, Option<NodeId>), Refusal>;

impl StateMachine for MetaMachine {
    type View = MetaView;

    fn apply(&mut self, log_index: u64, bytes: Bytes) -> Result<Bytes, TooNew> {
        let length = bytes.len();
        let too_new = |what: &str| TooNew { log_index, what: what.to_owned() };
        let mut answer = meta::CommandAnswer::default();
        let decision = match meta::Command::decode(bytes) {
            // Unknown fields are dropped by decoding, and the encoding is deterministic: a different length shows that there
            // were some.
            Ok(command) if command.encoded_len() != length => return Err(too_new("a field of a command of meta")),
            Ok(meta::Command { command: Some(Command::RaiseFeatureLevel(level)) }) if level > FEATURE_LEVEL => {
                return Err(too_new(&format!("feature level {level} instead of {FEATURE_LEVEL}")));
            }
            Ok(meta::Command { command: Some(command) }) => self.decide(command, &mut answer),
            Ok(meta::Command { command: None }) => return Err(too_new("a command of meta")),
            Err(error) => Err(Refusal::Undecodable(error)),
        };
        match decision {
            Ok((changes, node)) => {
                answer.node_id = node.map_or(0, |node| node.0);
                self.commit(changes);
            }
            Err(refusal) => answer.refused = refusal.to_string(),
        }
        answer.version = self.state.version;
        Ok(answer.encode_to_vec().into())
    }

    fn view(&self) -> MetaView {
        MetaView(self.clone())
    }

    fn save(view: &MetaView, files: &mut SnapshotWriter<'_>) -> io::Result<()> {
        files.put("meta", "state", &[&view.0.to_bytes()?]).map(drop)
    }

    fn install(&mut self, files: &SnapshotReader<'_>) -> io::Result<()> {
        let [file] = files.files() else { return Err(damaged("a snapshot of meta is one file")) };
        *self = Self::from_bytes(&files.read(file)?)?;
        Ok(())
    }
}

impl MetaMachine {
    /// The state of a cluster that is not formed yet.
    pub fn new() -> Self {
        Self::default()
    }

    fn commit(&mut self, changes: Vec<Change>) {
        if changes.is_empty() {
            return;
        }
        let version = self.state.version + 1;
        let changes: Arc<[Change]> = changes.into();
        self.state.apply(version, changes.iter().cloned());
        self.recent.push(version, changes);
    }

    fn decide(&mut self, command: Command, answer: &mut meta::CommandAnswer) -> Decision {
        match command {
            Command::Bootstrap(bootstrap) => self.bootstrap(bootstrap),
            Command::Register(request) => self.register(request),
            Command::NodeGone(node) => self.node_gone(NodeId(node)),
            Command::Drain(request) => self.drain(&request),
            Command::SetReplicas(shard) => self.set_replicas(&shard),
            Command::ScraperJoin(request) => self.scraper_join(request),
            Command::ScraperLeave(request) => self.scraper_leave(request),
            Command::RemoveRing(ring) => self.remove_ring(&ring),
            Command::AddBlocks(request) => self.add_blocks(request),
            Command::Place(request) => self.place(&request),
            Command::MendCatalog(request) => self.mend_catalog(&request),
            Command::Replace(request) => self.replace(request),
            Command::Lifecycle(change) => self.change_lifecycle(&change),
            Command::RaiseFeatureLevel(level) => {
                Ok((self.raise_feature_level(level, Table::of_upgraded_cluster), None))
            }
            Command::SharedState(change) => {
                let table = self.shared_state.as_mut().ok_or(Refusal::NoSharedState)?;
                let before = table.version_of(Space::EdgeClusters);
                answer.swapped = Some(table.apply(change)?);
                let has_changed = table.version_of(Space::EdgeClusters) != before;
                Ok((if has_changed { self.follow_registry()? } else { Vec::new() }, None))
            }
            Command::RingReports(reports) => {
                self.ring_reports = Some(Arc::new(reports));
                Ok((Vec::new(), None))
            }
            Command::MoveSlot(request) => self.move_slot(&request),
            Command::SlotMoved(moved) => Ok(self.with_map(|map| map.end_move(moved.r#move, moved.at_ms))),
            Command::ResizeTenant(request) => {
                let (tenant, slots) = wire::tenant_slots_from_proto(&request)?;
                Ok(self.with_map(|map| map.begin_resize(tenant, slots.count().into())))
            }
            Command::PlaceSites(change) => {
                let change = wire::site_change_from_proto(&change)?;
                Ok(self.with_map(|map| map.begin_change(change)))
            }
            Command::RegisterSites(request) => {
                self.site_hints.register(request, self.state.shard_map.as_ref().ok_or(Refusal::NotFormed)?);
                Ok((Vec::new(), None))
            }
            Command::Claim(change) => self.change_claim(change),
            Command::Reshard(command) => self.reshard(command),
            Command::TenantResized(id) => Ok(self.with_map(|map| map.end_resize(id))),
            Command::ForgetTenant(tenant) => Ok(self.with_map(|map| map.forget_tenant(&tenant))),
        }
    }

    /// The first command: the members and the first placement. Every founder proposes it; only the first one has an effect.
    fn bootstrap(&mut self, bootstrap: meta::ClusterBootstrap) -> Decision {
        if self.state.params.is_some() {
            return Ok((Vec::new(), None));
        }
        let cluster = bootstrap.cluster.ok_or(Refusal::BootstrapWithoutCluster)?;
        let params = cluster.params.as_ref().ok_or(Refusal::BootstrapWithoutParams)?;
        let params = wire::params_from_proto(params)?;
        let cluster_id = wire::id_from_proto(&cluster.cluster_id)?;
        let hosts: Vec<_> = bootstrap
            .members
            .iter()
            .map(|member| Host { node: NodeId(member.node_id), zone: member.zone.clone() })
            .collect();
        let placed = place(params.shards, params.replication as usize, &hosts);
        let meta = (ShardId::META, founders_of(&hosts));
        let shards = placed.into_iter().chain([meta]).map(|(id, replicas)| (id, Shard::initial(replicas))).collect();
        self.next_node_id = bootstrap.members.iter().map(|member| member.node_id).max().unwrap_or(0) + 1;
        let founders = founders_of(&hosts);
        let mut changes = vec![Change::Formed { cluster_id, params, founders }];
        changes.extend(bootstrap.members.into_iter().map(|member| {
            let meta::Member { node_id, address, zone } = member;
            let node = Node { address, zone, incarnation: 0, state: NodeState::Up, nonce: 0 };
            Change::Node(NodeId(node_id), node)
        }));
        let mut map = ShardMap::initial(shards);
        map.scaling.is_new = bootstrap.feature_level >= RESHARDING;
        if bootstrap.feature_level >= SITES {
            let label = ring::SiteLabel::new(&bootstrap.site_label);
            map.sites = Sites { places_elections: bootstrap.feature_level >= PUSHING_SITES, label, ..Sites::initial() };
        }
        changes.push(Change::ShardMap(Arc::new(map)));
        changes.extend(self.raise_feature_level(bootstrap.feature_level, Table::of_new_cluster));
        Ok((changes, None))
    }

    fn register(&mut self, request: meta::RegisterRequest) -> Decision {
        if self.state.params.is_none() {
            return Err(Refusal::NotFormed);
        }
        if request.node_id == 0 { Ok(self.new_node(request)) } else { self.known_node(request) }
    }

    fn new_node(&mut self, request: meta::RegisterRequest) -> (Vec<Change>, Option<NodeId>) {
        let repeated = self.state.nodes.iter().find(|(_, node)| node.nonce == request.nonce && node.nonce != 0);
        if let Some((id, _)) = repeated {
            return (Vec::new(), Some(*id));
        }
        // A node that had this address has lost its data directory, else it would have sent its node id.
        let replaced = self.state.nodes_in_service().filter(|(_, node)| node.address == request.address);
        let mut changes: Vec<_> =
            replaced.map(|(id, node)| Change::Node(id, Node { state: NodeState::Gone, ..node.clone() })).collect();
        let id = NodeId(self.next_node_id);
        self.next_node_id += 1;
        let meta::RegisterRequest { address, zone, incarnation, nonce, .. } = request;
        changes.push(Change::Node(id, Node { address, zone, incarnation, state: NodeState::Up, nonce }));
        (changes, Some(id))
    }

    fn known_node(&self, request: meta::RegisterRequest) -> Decision {
        let id = NodeId(request.node_id);
        let node = self.state.nodes.get(&id).ok_or(Refusal::UnknownNode(id))?;
        if node.state == NodeState::Gone {
            return Err(Refusal::EndedNodeRegisters(id));
        }
        let meta::RegisterRequest { address, zone, incarnation, .. } = request;
        let now = Node { address, zone, incarnation, ..node.clone() };
        let changes = if now == *node { Vec::new() } else { vec![Change::Node(id, now)] };
        Ok((changes, Some(id)))
    }

    fn node_gone(&self, id: NodeId) -> Decision {
        let node = self.state.nodes.get(&id).ok_or(Refusal::UnknownNode(id))?;
        let gone = Node { state: NodeState::Gone, ..node.clone() };
        Ok((if gone == *node { Vec::new() } else { vec![Change::Node(id, gone)] }, Some(id)))
    }

    fn drain(&self, request: &meta::DrainRequest) -> Decision {
        let id = NodeId(request.node_id);
        let node = self.state.nodes.get(&id).ok_or(Refusal::UnknownNode(id))?;
        let state = match (node.state, request.cancel) {
            (NodeState::Gone, _) => return Err(Refusal::NodeEnded(id)),
            (_, true) => NodeState::Up,
            (_, false) => NodeState::Draining,
        };
        let others = self.state.nodes_in_service().filter(|(other, _)| *other != id).count();
        if state == NodeState::Draining && others == 0 {
            return Err(Refusal::LastNode(id));
        }
        let next = Node { state, ..node.clone() };
        Ok((if next == *node { Vec::new() } else { vec![Change::Node(id, next)] }, Some(id)))
    }

    fn place(&mut self, request: &meta::PlaceRequest) -> Decision {
        let order = request.order.as_ref().ok_or(Refusal::UnknownOrder)?;
        let id = ShardId(request.shard);
        let shard = placement::ordered(&self.state, id, order)?;
        let Order::Recover(recover) = order else { return self.replace_shard(id, shard) };
        // The next cuts may have numbers that are in the catalog already: lost replicas may have shipped cuts that the survivor
        // does not have, and an empty shard counts from the beginning.
        self.shipped.remove(&id);
        self.site_hints.forget(id);
        let (mut changes, node) = match recover.survivor {
            // The first voters initialize the group.
            0 => (self.with_shard(id, shard), None),
            _ => self.replace_shard(id, shard)?,
        };
        changes.extend(self.read_shipped_from_catalog(id));
        Ok((changes, node))
    }

    fn move_slot(&self, request: &meta::MoveSlotRequest) -> Decision {
        let slot = wire::slot_from_proto(request.slot)?;
        let map = placement::slot_ordered(&self.state, slot, ShardId(request.to))?;
        Ok((map.map(|map| Change::ShardMap(Arc::new(map))).into_iter().collect(), None))
    }

    /// Changes the shard map, if `change` returns true.
    fn with_map(&self, change: impl FnOnce(&mut ShardMap) -> bool) -> (Vec<Change>, Option<NodeId>) {
        let map = self.state.shard_map.as_ref().and_then(|map| {
            let mut map = ShardMap::clone(map);
            change(&mut map).then(|| Change::ShardMap(Arc::new(map)))
        });
        (map.into_iter().collect(), None)
    }

    /// The change of one shard's replicas in the map.
    fn with_shard(&self, id: ShardId, shard: Shard) -> Vec<Change> {
        let map = self.state.shard_map.as_ref().map(|map| {
            let mut map = ShardMap::clone(map);
            map.epoch += 1;
            if let Some(old) = map.shards.get_mut(&id) {
                *old = Shard { stage: old.stage, ..shard };
            }
            Change::ShardMap(Arc::new(map))
        });
        map.into_iter().collect()
    }

    fn set_replicas(&self, message: &meta::Shard) -> Decision {
        let (id, shard) = wire::shard_from_proto(message);
        self.replace_shard(id, shard)
    }

    fn replace_shard(&self, id: ShardId, mut shard: Shard) -> Decision {
        let map = self.state.shard_map.as_ref().ok_or(Refusal::NotFormed)?;
        let old = map.shards.get(&id).ok_or(Refusal::UnknownShard(id))?;
        let mut named = shard.replicas.iter().chain(&shard.joining).chain(&shard.leaving).chain(&shard.rebuilding);
        if let Some(node) = named.find(|node| !self.is_known(**node)) {
            return Err(Refusal::UnknownNode(*node));
        }
        if shard.replicas.is_empty() || shard.wanted().is_empty() {
            return Err(Refusal::NoReplicas(id));
        }
        // After a move of its replicas a shard must not be initialized again: a founder that left and is added again is empty,
        // and several of them would be a majority of the first voters.
        let holders = |nodes: &[NodeId]| nodes.iter().copied().collect::<BTreeSet<_>>();
        let has_ended = !old.is_stable() && shard.is_stable();
        let is_initial =
            stdx::bug_injected("found again") || !has_ended && holders(&shard.replicas) == holders(&old.replicas);
        shard.initial_voters = if is_initial { old.initial_voters.clone() } else { Vec::new() };
        if shard == *old {
            return Ok((Vec::new(), None));
        }
        Ok((self.with_shard(id, shard), None))
    }

    fn is_known(&self, node: NodeId) -> bool {
        self.state.nodes.contains_key(&node)
    }

    fn scraper_join(&self, request: meta::LeaseRequest) -> Decision {
        let member = ScraperMember::asked_for(&request);
        let id = scraper_id(&request.ring, request.name)?;
        if self.state.edge_rings.revoked.contains(&request.ring) {
            return Err(join::JoinError::Revoked(id.ring).into());
        }
        // Shards compare versions, and the scraper may have delivered a backlog with those of a former state.
        let former_epoch = request.acting_epoch.filter(|epoch| *epoch > self.state.scrapers.epoch_of(&id.ring));
        if self.state.scrapers.get(&id) == Some(&member) && former_epoch.is_none() {
            return Ok((Vec::new(), None));
        }
        let changes = self.with_scrapers(|scrapers| {
            scrapers.skip_past(former_epoch.unwrap_or(0));
            scrapers.set(id, Some(member));
        });
        Ok((changes, None))
    }

    /// Removes a scraper, unless it was restarted in the meantime and has another incarnation.
    fn scraper_leave(&self, request: meta::LeaveRequest) -> Decision {
        let id = scraper_id(&request.ring, request.name)?;
        let leaves = |member: &ScraperMember| member.incarnation == request.incarnation;
        if !self.state.scrapers.get(&id).is_some_and(leaves) {
            return Ok((Vec::new(), None));
        }
        // The ring of one tenant's rulers or senders goes with its last member.
        let is_last = self.state.scrapers.ring(&id.ring).is_some_and(|ring| ring.members.len() == 1);
        if is_last && without_tenant(id.ring.as_str()) != id.ring.as_str() && self.state.feature_level >= SHARED_STATE {
            return Ok((self.with_scrapers(|scrapers| scrapers.remove_ring(&id.ring)), None));
        }
        Ok((self.with_scrapers(|scrapers| scrapers.set(id, None)), None))
    }

    fn remove_ring(&self, name: &str) -> Decision {
        let name = wire::ring_from_proto(name)?;
        if !name.is_named() {
            return Err(Refusal::UnnamedRing);
        }
        let ring = self.state.scrapers.ring(&name).ok_or_else(|| Refusal::UnknownRing(name.clone()))?;
        if !ring.members.is_empty() {
            return Err(Refusal::RingInUse { scrapers: ring.members.len(), name });
        }
        Ok((self.with_scrapers(|scrapers| scrapers.remove_ring(&name)), None))
    }

    fn with_scrapers(&self, change: impl FnOnce(&mut Scrapers)) -> Vec<Change> {
        let mut scrapers = Scrapers::clone(&self.state.scrapers);
        change(&mut scrapers);
        vec![Change::Scrapers(Arc::new(scrapers))]
    }

    /// `first_table` makes the shared state that the cluster begins with, if the level has some.
    fn raise_feature_level(&mut self, level: u32, first_table: fn() -> Table) -> Vec<Change> {
        if level >= SHARED_STATE {
            self.shared_state.get_or_insert_with(|| first_table().at_level(level));
        }
        if level <= self.state.feature_level { Vec::new() } else { vec![Change::FeatureLevel(level)] }
    }

    /// The encoding of a snapshot file: docs/formats/meta.md.
    fn to_bytes(&self) -> io::Result<Vec<u8>> {
        zstd::encode_all(&self.to_proto().encode_to_vec()[..], 3)
    }

    fn from_bytes(bytes: &[u8]) -> io::Result<Self> {
        let bytes = zstd::decode_all(bytes)?;
        let state = meta::State::decode(&bytes[..]).map_err(damaged)?;
        if state.feature_level > FEATURE_LEVEL {
            let level = state.feature_level;
            let what =
                format!("the state of meta is of feature level {level}, this binary knows {FEATURE_LEVEL}: upgrade it");
            return Err(io::Error::new(io::ErrorKind::Unsupported, what));
        }
        Self::from_proto(state)
    }

    fn to_proto(&self) -> meta::State {
        let state = &self.state;
        let cluster = state.params.map(|params| meta::Cluster {
            cluster_id: wire::id_to_proto(state.cluster_id),
            params: Some(wire::params_to_proto(params)),
            founders: state.founders.iter().map(|node| node.0).collect(),
        });
        let shipped = self.shipped.iter().map(|(shard, (cut, version))| meta::ShippedCut {
            shard: shard.0,
            cut: *cut,
            version: *version,
        });
        meta::State {
            version: state.version,
            cluster,
            next_node_id: self.next_node_id,
            nodes: state.nodes.iter().map(|(id, node)| wire::node_to_proto(*id, node)).collect(),
            shard_map: state.shard_map.as_deref().map(wire::shard_map_to_proto),
            scrapers: Some(wire::scrapers_to_proto(&state.scrapers)),
            blocks: state.blocks.iter().map(|(id, block)| wire::block_to_proto(*id, block)).collect(),
            shipped: shipped.collect(),
            claim: self.claim,
            ring_reports: self.ring_reports.as_deref().cloned(),
            site_hints: (self.site_hints.version > 0).then(|| self.site_hints.to_proto()),
            edge_rings: Some(state.edge_rings.as_ref().clone()).filter(|rings| rings.encoded_len() > 0),
            adopted_before_ms: state.adopted_before_ms,
            feature_level: state.feature_level,
            shared_state: self.shared_state.as_ref().map(Table::to_proto),
            manifests: state.runs.manifests().map(|manifest| wire::manifest_to_proto(manifest)).collect(),
            run_history: (state.runs.history.sequence > 0).then(|| wire::history_to_proto(&state.runs.history)),
            lifecycle: (*state.lifecycle != Lifecycle::default()).then(|| wire::lifecycle_to_proto(&state.lifecycle)),
        }
    }

    fn from_proto(message: meta::State) -> io::Result<Self> {
        use meta::change::Change as Wire;
        let wires = message.cluster.map(Wire::Cluster).into_iter();
        let wires = wires.chain(message.nodes.into_iter().map(Wire::Node));
        let wires = wires.chain(message.shard_map.map(Wire::ShardMap));
        let wires = wires.chain(message.scrapers.map(Wire::Scrapers));
        let wires = wires.chain(message.edge_rings.map(Wire::EdgeRings));
        let wires = wires.chain(message.blocks.into_iter().map(Wire::Block));
        let wires = wires.chain(message.manifests.into_iter().map(Wire::Manifest));
        let wires = wires.chain(message.run_history.map(Wire::RunHistory));
        let wires = wires.chain(message.lifecycle.map(Wire::Lifecycle));
        let wires = wires.chain(message.adopted_before_ms.map(Wire::AdoptedBeforeMs));
        let wires = wires.chain(Some(Wire::FeatureLevel(message.feature_level)));
        let changes = wires.map(|change| wire::change_from_proto(meta::Change { change: Some(change) }));
        let mut state = ClusterState::default();
        state.apply(message.version, changes.collect::<Result<Vec<_>, _>>().map_err(damaged)?);
        let shipped = message.shipped.into_iter().map(|cut| (ShardId(cut.shard), (cut.cut, cut.version)));
        let shared_state = message.shared_state.map(Table::from_proto).transpose().map_err(damaged)?;
        let next_node_id = message.next_node_id;
        let recent = Recent::after(message.version);
        Ok(Self {
            state,
            next_node_id,
            shipped: shipped.collect(),
            shared_state,
            recent,
            claim: message.claim,
            ring_reports: message.ring_reports.map(Arc::new),
            site_hints: SiteHints::from_proto(message.site_hints.unwrap_or_default()),
        })
    }
}

fn scraper_id(ring: &str, name: String) -> Result<ScraperId, Refusal> {
    Ok(ScraperId { ring: wire::ring_from_proto(ring)?, name })
}

/// The error for a snapshot that can't be decoded.
fn damaged(source: impl Into<Box<dyn std::error::Error + Send + Sync>>) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, source)
}

#[cfg(test)]
mod golden;
#[cfg(test)]
mod tests;
