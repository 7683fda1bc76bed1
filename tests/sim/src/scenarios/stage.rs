//! The steps of scenarios.

use std::time::Duration;

use consensus::{GroupStatus, RaftRole};
use model::ShardId;
use proto::ingest::ingest_client::IngestClient;
use proto::meta::MoveReplica;
use proto::meta::place_request::Order;

use crate::FakeTarget;
use crate::cluster::Cluster;
use crate::plan::TARGETS;
use crate::simulation::Shared;

/// The timeout of a request.
pub(super) const ORDER_LIMIT: Duration = Duration::from_secs(5);
/// How long a scenario waits for a state.
const WAIT_LIMIT: Duration = Duration::from_secs(30);
/// Some states last only for a round trip.
const POLL_PAUSE: Duration = Duration::from_millis(2);

/// A cluster during a scenario. Its links are repaired on drop. Steps return `None` if the cluster does not get there.
pub(super) struct Stage<'a> {
    pub(super) shared: &'a Shared,
    pub(super) cluster: &'a Cluster,
    /// The links that are cut, and those that are slow, by the machines at their ends.
    cut: Vec<(usize, usize)>,
    slow: Vec<(usize, usize)>,
}

/// The machines of a shard that is written to.
pub(super) struct Roles {
    pub(super) shard: ShardId,
    pub(super) leader: usize,
    pub(super) followers: [usize; 2],
    /// A machine without a replica.
    pub(super) spare: usize,
}

impl<'a> Stage<'a> {
    pub(super) fn new(shared: &'a Shared, cluster: &'a Cluster) -> Self {
        Self { shared, cluster, cut: Vec::new(), slow: Vec::new() }
    }

    pub(super) async fn sleep_ms(&self, milliseconds: u64) {
        self.shared.clock.sleep(Duration::from_millis(milliseconds)).await;
    }

    /// Waits for a result.
    pub(super) async fn until<T>(&self, look: impl Fn() -> Option<T>) -> Option<T> {
        let end = self.shared.clock.now() + WAIT_LIMIT;
        while self.shared.clock.now() < end {
            if let Some(found) = look() {
                return Some(found);
            }
            self.shared.clock.sleep(POLL_PAUSE).await;
        }
        None
    }

    /// The status of a machine's replica, if it is open.
    pub(super) fn status(&self, machine: usize, shard: ShardId) -> Option<GroupStatus> {
        let mut replicas = self.cluster.replicas().into_iter();
        replicas.find(|(at, _, of, _)| (*at, *of) == (machine, shard)).map(|(.., status)| status)
    }

    /// The machine that leads a shard in the highest term.
    pub(super) fn leader(&self, shard: ShardId) -> Option<usize> {
        let replicas = self.cluster.replicas().into_iter();
        let leaders = replicas.filter(|(_, _, of, status)| *of == shard && status.role == RaftRole::Leader);
        leaders.max_by_key(|(.., status)| status.term).map(|(machine, ..)| machine)
    }

    /// The machines that the map names for a shard, unless its replicas are changing.
    fn holders(&self, shard: ShardId) -> Option<Vec<usize>> {
        let state = self.shared.outsider.client.state();
        let placed = state.shard_map.as_ref()?.shards.get(&shard).filter(|placed| placed.is_stable())?;
        let replicas = self.cluster.replicas().into_iter();
        let holders = replicas.filter(|(_, node, of, _)| *of == shard && placed.replicas.contains(node));
        Some(holders.map(|(machine, ..)| machine).collect())
    }

    /// The shards that have targets.
    fn written_shards(&self) -> Vec<ShardId> {
        let state = self.shared.outsider.client.state();
        let shard_of = |target| Some(state.shard_map.as_ref()?.shard_of(FakeTarget::new(target, 0).slot()));
        (0..TARGETS).filter_map(shard_of).collect()
    }

    /// Waits until a shard that is written to is settled.
    pub(super) async fn roles(&self) -> Option<Roles> {
        self.until(|| {
            let shard = *self.written_shards().first()?;
            let leader = self.leader(shard)?;
            let mut holders = self.holders(shard)?;
            let spare = (0..self.cluster.machines()).find(|machine| !holders.contains(machine))?;
            holders.retain(|machine| *machine != leader);
            Some(Roles { shard, leader, followers: holders.try_into().ok()?, spare })
        })
        .await
    }

    /// A shard that is written to, a machine of it without a replica of meta, and another machine of it.
    pub(super) async fn shard_beside_meta(&self) -> Option<(ShardId, usize, usize)> {
        let of_shard = |shard| {
            let of_meta = self.holders(ShardId::META)?;
            let holders = self.holders(shard)?;
            let find = |has_meta| holders.iter().copied().find(|machine| of_meta.contains(machine) == has_meta);
            Some((shard, find(false)?, find(true)?))
        };
        self.until(|| self.written_shards().into_iter().find_map(of_shard)).await
    }

    /// Orders that a replica moves.
    pub(super) async fn order_move(&self, shard: ShardId, from: usize, to: usize) -> Option<()> {
        let from = self.cluster.id(from).await?.0;
        let to = self.cluster.id(to).await?.0;
        let order = Order::Move(MoveReplica { from, to, force: false });
        self.shared.outsider.client.place(shard, order, ORDER_LIMIT).await.ok().map(drop)
    }

    /// Moves a replica, and waits until the map has the result.
    pub(super) async fn move_replica(&self, shard: ShardId, from: usize, to: usize) -> Option<()> {
        self.order_move(shard, from, to).await?;
        self.until(|| self.holders(shard)?.contains(&to).then_some(())).await
    }

    /// A client of a machine. Clients reach machines that are isolated.
    pub(super) async fn ingest(&self, machine: usize) -> Option<IngestClient<transport::Client>> {
        self.shared.outsider.nodes().client(self.cluster.id(machine).await?).map(IngestClient::new)
    }

    /// Cuts these machines off from all other machines.
    pub(super) fn isolate(&mut self, machines: &[usize]) {
        self.shared.trace.note(format!("machines {machines:?} are isolated"));
        for outside in (0..self.cluster.machines()).filter(|other| !machines.contains(other)) {
            for (from, to) in machines.iter().flat_map(|inside| [(*inside, outside), (outside, *inside)]) {
                self.shared.world.wires.cut(self.cluster.name(from), self.cluster.name(to));
                self.cut.push((from, to));
            }
        }
    }

    pub(super) fn delay_messages_to(&mut self, machine: usize, delay: Duration) {
        for other in (0..self.cluster.machines()).filter(|other| *other != machine) {
            self.shared.world.wires.slow(self.cluster.name(other), self.cluster.name(machine), delay);
            self.slow.push((other, machine));
        }
    }

    /// Repairs all links.
    pub(super) fn repair(&mut self) {
        let wires = &self.shared.world.wires;
        let cluster = self.cluster;
        self.cut.drain(..).for_each(|(from, to)| wires.restore(cluster.name(from), cluster.name(to)));
        self.slow.drain(..).for_each(|(from, to)| wires.speed_up(cluster.name(from), cluster.name(to)));
    }
}

impl Drop for Stage<'_> {
    fn drop(&mut self) {
        self.repair();
    }
}
