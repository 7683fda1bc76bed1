//! The ingesters of a simulation run, and which of them are up.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use consensus::GroupStatus;
use futures::future::{BoxFuture, join_all};
use model::{NodeId, ShardId};
use parking_lot::Mutex;
use stdx::Tasks;

use crate::simulation::{Shared, id_of};
use crate::{Event, Node};

/// The timeout and the pause between attempts while a machine is being started or stopped.
const RETRY_PAUSE: Duration = Duration::from_millis(10);

/// The machines, by number, and the nodes that run on them.
pub(crate) struct Cluster {
    shared: Shared,
    names: Vec<String>,
    /// The node of each machine. Locked while its process is started or stopped.
    places: Vec<tokio::sync::Mutex<Option<Node>>>,
    /// Observers of the running nodes.
    running: Arc<Mutex<BTreeMap<usize, (NodeId, Observer)>>>,
    /// Watches each process for an unexpected end.
    tasks: Tasks,
}

/// Returns the status of a node's replicas.
type Observer = Arc<dyn Fn() -> Vec<(ShardId, GroupStatus)> + Send + Sync>;

/// How a process ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum End {
    /// Its connections break. All its writes are on the disk.
    Kill,
    /// Its unsynced writes are lost, and its connections are not closed.
    PowerLoss,
}

impl Cluster {
    /// Starts all machines.
    pub(crate) async fn start(shared: Shared, names: &[&str]) -> Self {
        let places = names.iter().map(|_| tokio::sync::Mutex::new(None)).collect();
        let names = names.iter().map(|name| (*name).to_owned()).collect();
        let cluster = Self { shared, names, places, running: Arc::default(), tasks: Tasks::new() };
        join_all((0..cluster.names.len()).map(|machine| cluster.heal(machine))).await;
        cluster
    }

    pub(crate) fn name(&self, machine: usize) -> &str {
        &self.names[machine]
    }

    pub(crate) fn machines(&self) -> usize {
        self.names.len()
    }

    /// The names of all other machines, including clients.
    pub(crate) fn others(&self, machines: &[usize]) -> Vec<String> {
        let mut others = self.other_machines(machines);
        others.push(crate::outsider::MACHINE.to_owned());
        others
    }

    /// The names of all other machines of the cluster.
    pub(crate) fn other_machines(&self, machines: &[usize]) -> Vec<String> {
        let inside: Vec<&str> = machines.iter().map(|machine| self.name(*machine)).collect();
        self.names.iter().filter(|name| !inside.contains(&name.as_str())).cloned().collect()
    }

    /// The replicas of all running machines: the machine, the node, the shard and its status.
    pub(crate) fn replicas(&self) -> Vec<(usize, NodeId, ShardId, GroupStatus)> {
        let running = self.running.lock().clone();
        let observed = running.into_iter().flat_map(|(machine, (node, observe))| {
            observe().into_iter().map(move |(shard, status)| (machine, node, shard, status))
        });
        observed.collect()
    }

    /// The local data of each shard on running machines: their start, in ms, and the catalog version that has everything before
    /// it.
    pub(crate) async fn held(&self) -> Vec<(usize, ShardId, (i64, u64), u64)> {
        let mut all = Vec::new();
        for (machine, place) in self.places.iter().enumerate() {
            // Skip machines that are being started or stopped.
            let Ok(place) = place.try_lock() else { continue };
            let Some(node) = &*place else { continue };
            let held = self.shared.clock.timeout(RETRY_PAUSE, node.ingester.held()).await.unwrap_or_default();
            all.extend(held.into_iter().map(|(shard, held_from, shipped)| (machine, shard, held_from, shipped)));
        }
        all
    }

    /// The id of the node on a machine; `None` if it is down.
    pub(crate) async fn id(&self, machine: usize) -> Option<NodeId> {
        self.places[machine].lock().await.as_ref().map(id_of)
    }

    /// Reads the replicas of a machine without the network; `None` if it is down.
    pub(crate) async fn local_shards(&self, machine: usize) -> Option<Arc<dyn series::LocalShards>> {
        Some(self.places[machine].lock().await.as_ref()?.ingester.local_shards())
    }

    /// Ends the process of a machine, and restarts it after `lasts`.
    pub(crate) async fn crash(&self, machine: usize, end: End, lasts: Duration) {
        let mut place = self.places[machine].lock().await;
        self.end(machine, &mut place, end).await;
        self.shared.clock.sleep(lasts).await;
        self.boot(machine, &mut place).await;
    }

    /// Lets a machine lose all its data, and restarts it empty after `lasts`.
    pub(crate) async fn wipe(&self, machine: usize, lasts: Duration) {
        let mut place = self.places[machine].lock().await;
        self.end(machine, &mut place, End::PowerLoss).await;
        self.shared.world.wipe(self.name(machine));
        self.shared.clock.sleep(lasts).await;
        self.boot(machine, &mut place).await;
    }

    /// Lets a machine lose power, and flips bits of its shards' files before the restart.
    pub(crate) async fn rot(&self, machine: usize, lasts: Duration) {
        let mut place = self.places[machine].lock().await;
        self.end(machine, &mut place, End::PowerLoss).await;
        let disk = self.shared.world.machine(self.name(machine)).disk;
        let shards = Path::new(self.name(machine)).join("shards");
        for _ in 0..1 + self.shared.rng.below(3) {
            if let Some(path) = disk.flip_bit(&shards, &self.shared.rng) {
                self.note(Event::BitFlipped);
                self.shared.trace.note(format!("a bit is flipped in {}", path.display()));
            }
        }
        self.shared.clock.sleep(lasts).await;
        self.boot(machine, &mut place).await;
    }

    /// Ends all processes at once, and restarts them after `lasts`.
    pub(crate) async fn blackout(&self, lasts: Duration) {
        // Locks are taken all at once or not at all: a machine that is starting may need the others to come up.
        let mut places: Vec<_> = loop {
            if let Ok(places) = self.places.iter().map(tokio::sync::Mutex::try_lock).collect() {
                break places;
            }
            self.shared.clock.sleep(RETRY_PAUSE).await;
        };
        // All machines lose their unsynced data before any of them is waited for.
        join_all(places.iter_mut().enumerate().map(|(machine, place)| self.end(machine, place, End::PowerLoss))).await;
        self.shared.clock.sleep(lasts).await;
        join_all(places.iter_mut().enumerate().map(|(machine, place)| self.boot(machine, place))).await;
    }

    async fn end(&self, machine: usize, place: &mut Option<Node>, end: End) {
        let Some(node) = place.take() else { return };
        let name = self.name(machine);
        self.running.lock().remove(&machine);
        self.shared.trace.note(format!("{name}: {end:?}"));
        let others = self.others(&[machine]);
        match end {
            End::Kill => node.kill().await,
            End::PowerLoss => {
                others.iter().for_each(|other| self.shared.world.wires.cut(name, other));
                node.lose_power().await;
                others.iter().for_each(|other| self.shared.world.wires.restore(name, other));
                // After the restart, connections of the old process are unknown.
                self.shared.world.wires.reset(name);
            }
        }
    }

    async fn boot(&self, machine: usize, place: &mut Option<Node>) {
        let name = self.name(machine);
        self.shared.trace.note(format!("{name}: starts"));
        match self.shared.world.try_start(name).await {
            Ok(node) => {
                self.shared.trace.note(format!("{name}: runs as node {}", id_of(&node)));
                let observer: Observer = Arc::new(node.ingester.observer());
                self.running.lock().insert(machine, (id_of(&node), observer.clone()));
                self.watch(machine, observer, node.ingester.ended());
                *place = Some(node);
            }
            Err(error) => self.shared.violated(format!("{name} can't start: {error}")),
        }
    }

    /// Reports a process that ends by itself without a disk failure.
    fn watch(&self, machine: usize, observer: Observer, ended: BoxFuture<'static, ingester::FatalError>) {
        let shared = self.shared.clone();
        let running = self.running.clone();
        let name = self.name(machine).to_owned();
        self.tasks.spawn_until_stopped("process", async move {
            let why = ended.await;
            let is_running = running.lock().get(&machine).is_some_and(|(_, other)| Arc::ptr_eq(other, &observer));
            if is_running && !shared.world.machine(&name).log.is_failing() {
                shared.violated(format!("the process of {name} ends without a planned cause: {why}"));
            }
        });
    }

    /// Why a running machine is not ready; `None` if it is ready or down.
    pub(crate) async fn unready(&self, machine: usize) -> Option<String> {
        self.places[machine].lock().await.as_ref()?.ingester.readiness().err().map(|missing| missing.to_string())
    }

    /// Starts a machine if it is down.
    pub(crate) async fn heal(&self, machine: usize) {
        let mut place = self.places[machine].lock().await;
        if place.is_none() {
            self.boot(machine, &mut place).await;
        }
    }

    /// Stops all machines.
    pub(crate) async fn stop(&self) {
        self.tasks.stop();
        for place in &self.places {
            if let Some(node) = place.lock().await.take() {
                node.kill().await;
            }
        }
    }

    pub(crate) fn note(&self, event: Event) {
        self.shared.world.coverage.note(event);
    }
}
