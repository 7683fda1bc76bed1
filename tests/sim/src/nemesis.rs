//! Injects the faults of a plan, and ends them.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use model::ShardId;
use ring::ShardCount;

use crate::cluster::{Cluster, End};
use crate::plan::{Fault, Plan, Planned, SHORTEST_SYNC};
use crate::simulation::Shared;
use crate::{Event, FakeTarget};

pub(crate) struct Nemesis {
    shared: Shared,
    cluster: Arc<Cluster>,
}

/// The timeout of a request to the metadata group.
const ORDER_LIMIT: Duration = Duration::from_secs(5);

impl Nemesis {
    pub(crate) fn new(shared: Shared, cluster: Arc<Cluster>) -> Self {
        Self { shared, cluster }
    }

    /// Returns when all faults are over.
    pub(crate) async fn run(&self, plan: &Plan) {
        join_all(plan.faults.iter().map(|planned| self.run_fault(plan, planned))).await;
    }

    async fn run_fault(&self, plan: &Plan, planned: &Planned) {
        self.shared.clock.sleep(planned.at).await;
        self.shared.trace.note(format!("begins: {planned}"));
        self.inject(plan, &planned.fault, planned.lasts).await;
        self.shared.trace.note(format!("is over: {:?}", planned.fault));
    }

    async fn inject(&self, plan: &Plan, fault: &Fault, lasts: Duration) {
        let world = &self.shared.world;
        let cluster = &self.cluster;
        match fault {
            Fault::Crash { machine, silent } => {
                let (end, event) = if *silent { (End::PowerLoss, Event::PowerLoss) } else { (End::Kill, Event::Crash) };
                cluster.note(event);
                cluster.crash(*machine, end, lasts).await;
            }
            Fault::Blackout => {
                cluster.note(Event::Blackout);
                cluster.blackout(lasts).await;
            }
            Fault::Partition { machines, one_way } => self.partition(machines, *one_way, lasts).await,
            Fault::Split { machines: [a, b] } => {
                cluster.note(Event::Split);
                let a = cluster.name(*a);
                let b = cluster.name(*b);
                self.cut(&[(a, b), (b, a)], lasts).await;
            }
            Fault::Slow { machine, one_way, delay } => {
                cluster.note(if *one_way { Event::OneWaySlowLink } else { Event::SlowLink });
                self.slow(*machine, *one_way, *delay, lasts).await;
            }
            Fault::SlowIngesters { sync } => {
                cluster.note(Event::SlowIngesters);
                let set_syncs = |longest: Duration| {
                    let logs = (0..plan.machines).map(|machine| world.machine(cluster.name(machine)).log);
                    logs.for_each(|log| log.set_latency(SHORTEST_SYNC, longest));
                };
                set_syncs(*sync);
                self.shared.clock.sleep(lasts).await;
                set_syncs(plan.sync_latency);
            }
            Fault::Reset { machine } => {
                cluster.note(Event::Reset);
                world.wires.reset(cluster.name(*machine));
            }
            Fault::ClockJump { machine, by_ms } => {
                cluster.note(Event::ClockJump);
                let clock = world.machine(cluster.name(*machine)).clock;
                clock.set_ahead(*by_ms);
                self.shared.clock.sleep(lasts).await;
                clock.set_ahead(0);
            }
            Fault::DiskFull { machine } => {
                cluster.note(Event::DiskFull);
                self.break_disk(*machine, io::ErrorKind::StorageFull, lasts).await;
            }
            Fault::SyncError { machine } => {
                cluster.note(Event::SyncFailed);
                self.break_disk(*machine, io::ErrorKind::Other, lasts).await;
            }
            Fault::BucketDown => {
                cluster.note(Event::BucketDown);
                world.outage.set(true);
                self.shared.clock.sleep(lasts).await;
                world.outage.set(false);
            }
            Fault::BucketFaults { percent } => {
                cluster.note(Event::BucketFaults);
                world.outage.set_percent(*percent);
                self.shared.clock.sleep(lasts).await;
                world.outage.set_percent(0);
            }
            Fault::Drain { machine } => self.drain(*machine, lasts).await,
            Fault::Wipe { machine } => {
                cluster.note(Event::Wipe);
                cluster.wipe(*machine, lasts).await;
            }
            Fault::MoveSlot { target, shard } => self.move_slot(*target, *shard).await,
            Fault::Reshard { count } => {
                if let Err(error) =
                    self.shared.outsider.client.set_shard_count(ShardCount::Fixed(*count), ORDER_LIMIT).await
                {
                    self.shared.trace.note(format!("the number of shards can't be set to {count}: {error}"));
                }
            }
            Fault::Scenario(scenario) => scenario.run(&self.shared, cluster).await,
            Fault::Rot { machine } => {
                cluster.note(Event::Rot);
                cluster.rot(*machine, lasts).await;
            }
        }
    }

    async fn move_slot(&self, target: u32, shard: u32) {
        let slot = FakeTarget::new(target, 0).slot();
        match self.shared.outsider.client.move_slot(slot, ShardId(shard), ORDER_LIMIT).await {
            Ok(_) => self.cluster.note(Event::SlotSent),
            Err(error) => self.shared.trace.note(format!("slot {slot} can't be moved to shard {shard}: {error}")),
        }
    }

    async fn partition(&self, machines: &[usize], one_way: bool, lasts: Duration) {
        let cluster = &self.cluster;
        cluster.note(if one_way { Event::OneWayPartition } else { Event::Partition });
        let others = cluster.others(machines);
        let out = machines.iter().flat_map(|inside| others.iter().map(|other| (cluster.name(*inside), &**other)));
        let mut links: Vec<(&str, &str)> = out.collect();
        if !one_way {
            links.extend(links.clone().into_iter().map(|(inside, other)| (other, inside)));
        }
        self.cut(&links, lasts).await;
    }

    async fn cut(&self, links: &[(&str, &str)], lasts: Duration) {
        let wires = &self.shared.world.wires;
        links.iter().for_each(|(from, to)| wires.cut(from, to));
        self.shared.clock.sleep(lasts).await;
        links.iter().for_each(|(from, to)| wires.restore(from, to));
    }

    async fn slow(&self, machine: usize, one_way: bool, delay: Duration, lasts: Duration) {
        let wires = &self.shared.world.wires;
        let cluster = &self.cluster;
        let name = cluster.name(machine);
        let others = if one_way { cluster.other_machines(&[machine]) } else { cluster.others(&[machine]) };
        let mut links: Vec<(&str, &str)> = others.iter().map(|other| (&**other, name)).collect();
        if !one_way {
            links.extend(links.clone().into_iter().map(|(other, name)| (name, other)));
        }
        links.iter().for_each(|(from, to)| wires.slow(from, to, delay));
        self.shared.clock.sleep(lasts).await;
        links.iter().for_each(|(from, to)| wires.speed_up(from, to));
    }

    /// Lets the disk of a machine fail for a while, then restarts its process.
    async fn break_disk(&self, machine: usize, kind: io::ErrorKind, lasts: Duration) {
        // A process that is still starting has nothing to lose, and would fail to start.
        if self.cluster.id(machine).await.is_none() {
            return;
        }
        let hardware = self.shared.world.machine(self.cluster.name(machine));
        if kind == io::ErrorKind::StorageFull {
            hardware.disk.set_full(true);
        }
        hardware.log.fail(kind);
        self.shared.clock.sleep(lasts).await;
        self.cluster.crash(machine, End::Kill, Duration::from_millis(100)).await;
    }

    async fn drain(&self, machine: usize, lasts: Duration) {
        let Some(node) = self.cluster.id(machine).await else { return };
        self.cluster.note(Event::Drain);
        let client = &self.shared.outsider.client;
        if let Err(error) = client.drain(node, false, ORDER_LIMIT).await {
            self.shared.trace.note(format!("node {node} can't be drained: {error}"));
        }
        self.shared.clock.sleep(lasts).await;
        // A drain whose outcome is unknown may have been accepted, so it is cancelled in any case.
        while let Err(error) = client.drain(node, true, ORDER_LIMIT).await {
            if self.cluster.id(machine).await != Some(node) {
                // The machine has lost its disk meanwhile, so the node does not exist any more.
                return;
            }
            self.shared.trace.note(format!("node {node} is still draining: {error}"));
            self.shared.clock.sleep(Duration::from_secs(1)).await;
        }
    }
}
