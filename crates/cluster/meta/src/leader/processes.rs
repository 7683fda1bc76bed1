//! Keeps what processes report about themselves, and logs each change of a node, a process or a leader once.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use cluster_state::{ClusterState, NodeState, ScraperId};
use model::{NodeId, ShardId};
use proto::health::{Check, Problem, Process};
use stdx::{Instant, event};

use super::{LEASE, Leader};

/// An idle leader hears from a majority about once a second.
pub(super) const MAJORITY_TIMEOUT: Duration = Duration::from_secs(3);
/// Three missed reports.
pub(super) const SILENT_AFTER: Duration = Duration::from_secs(16);
/// A pod that replaces a silent process has another address, so the old one is listed only for this long.
const FORGET_AFTER: Duration = Duration::from_secs(300);
/// This many crashes of a process within [`FORGET_AFTER`] are a problem, even while it runs.
const CRASHES: usize = 2;
/// For how long the return of a member of a ring is logged.
const FORGET_LEASE_AFTER: Duration = Duration::from_secs(24 * 3600);

/// What this leader has seen so far.
#[derive(Default)]
pub(super) struct Seen {
    /// The last reports, by address.
    processes: BTreeMap<String, (Instant, Process)>,
    has_continued_crashes: bool,
    /// The members of rings whose lease has expired lately.
    expired: BTreeMap<ScraperId, Instant>,
    states: BTreeMap<NodeId, NodeState>,
    silent: BTreeSet<NodeId>,
    leaders: Arc<BTreeMap<ShardId, NodeId>>,
}

impl Leader {
    /// Records the report of a process.
    pub fn note_process(&self, mut process: Process) {
        let mut observed = self.observed.lock();
        observed.activities.note(std::mem::take(&mut process.activities), self.clock.now());
        let processes = &mut observed.seen.processes;
        let before = processes.get(&process.address).map(|(_, before)| before);
        process.crashes_ms =
            before.map(|before| crashes_of(before, &process, self.clock.wall_ms())).unwrap_or_default();
        let count = process.crashes_ms.len();
        process.problems.extend((count >= CRASHES).then(|| Problem {
            check: Check::CrashLooping.into(),
            text: format!("has crashed or was killed {count} times within five minutes: check its memory limit"),
        }));
        let Process { address, roles, node_id, .. } = &process;
        if *node_id != 0 {
            processes.retain(|_, (_, known)| known.node_id != *node_id);
        } else if processes.get(address).is_some_and(|(_, known)| known.is_silent) {
            tracing::info!(name: event::NODE, address, roles, "a process reports again");
        }
        processes.insert(address.clone(), (self.clock.now(), process));
    }

    pub(crate) fn processes(&self) -> Vec<Process> {
        let observed = self.observed.lock();
        observed.seen.processes.values().map(|(_, it)| it).filter(|it| !it.is_stopping).cloned().collect()
    }

    pub(super) async fn log_changes(&self, state: &ClusterState) {
        let has_majority = self.group.is_in_touch(MAJORITY_TIMEOUT).await;
        let mut silences = self.silences(state);
        let leaders = self.shard_leaders();
        let mut observed = self.observed.lock();
        let own = self.group.own_id();
        if let Some(node) = state.nodes.get(&own).filter(|_| observed.seen.states.is_empty()) {
            tracing::info!(name: event::LEADER, node = %own, address = node.address, "an ingester leads meta");
        }
        silences.remove(&own);
        if !has_majority {
            // Heartbeats are irregular while their senders look for another leader, so one is no sign of a return.
            silences.extend(observed.seen.silent.iter().map(|node| (*node, Duration::MAX)));
            observed.seen.postpone_expiry(self.clock.now());
            observed.activities.restart();
        }
        observed.seen.compare_nodes(state, &silences);
        observed.seen.compare_leaders(state, leaders);
        observed.seen.expire_processes(self.clock.now());
    }
}

impl Seen {
    /// Whether a process has reported. An ingester may have done that from another address.
    pub(super) fn has(&self, process: &Process) -> bool {
        self.processes.contains_key(&process.address)
            || process.node_id != 0 && self.processes.values().any(|(_, it)| it.node_id == process.node_id)
    }

    /// Takes over the crashes that the former leader has saved for a node, which is that of this leader.
    pub(super) fn continue_crashes(&mut self, saved: &[Process], node: NodeId, now_ms: i64) {
        let before = saved.iter().find(|it| it.node_id == node.0 && it.run_id != 0);
        let own = self.processes.values_mut().map(|(_, it)| it).find(|it| it.node_id == node.0);
        if let (Some(before), Some(own)) = (before, own)
            && !std::mem::replace(&mut self.has_continued_crashes, true)
        {
            own.crashes_ms = crashes_of(before, own, now_ms);
        }
    }

    /// Adds processes that have not reported since a time.
    pub(super) fn add_missing(&mut self, missing: Vec<Process>, since: Instant, now: Instant) {
        self.processes.extend(missing.into_iter().map(|it| (it.address.clone(), (since, it))));
        self.expire_processes(now);
    }

    pub(super) fn note_expiry(&mut self, id: ScraperId, address: &str, now: Instant) {
        tracing::warn!(name: event::NODE, member = %id, address, "the lease of a process has expired");
        self.expired.insert(id, now);
    }

    pub(super) fn note_lease(&mut self, id: &ScraperId, address: &str) {
        if self.expired.remove(id).is_some() {
            tracing::info!(name: event::NODE, member = %id, address, "a process has its lease again");
        }
    }

    fn compare_nodes(&mut self, state: &ClusterState, silences: &BTreeMap<NodeId, Duration>) {
        let is_first = self.states.is_empty();
        for (id, known) in state.nodes.iter() {
            let node = id.0;
            let address = &known.address;
            if self.states.insert(*id, known.state) != Some(known.state) && !is_first {
                tracing::info!(name: event::NODE, node, address, state = ?known.state, "the membership of an ingester has changed");
            }
            let has_stopped = || self.processes.values().any(|(_, it)| it.node_id == node && it.is_stopping);
            match silences.get(id).is_some_and(|silence| *silence > LEASE) {
                _ if known.state == NodeState::Gone => {}
                true if !self.silent.insert(*id) => {}
                true if has_stopped() => tracing::info!(name: event::NODE, node, address, "an ingester has stopped"),
                true => tracing::warn!(name: event::NODE, node, address, "an ingester does not answer"),
                false if self.silent.remove(id) => {
                    tracing::info!(name: event::NODE, node, address, "an ingester answers again")
                }
                false => {}
            }
        }
    }

    fn compare_leaders(&mut self, state: &ClusterState, leaders: Arc<BTreeMap<ShardId, NodeId>>) {
        if Arc::ptr_eq(&self.leaders, &leaders) {
            return;
        }
        let mut gained = BTreeMap::<NodeId, Vec<u32>>::new();
        for (shard, node) in
            leaders.iter().filter(|(shard, node)| **shard != ShardId::META && self.leaders.get(shard) != Some(node))
        {
            gained.entry(*node).or_default().push(shard.0);
        }
        for (node, shards) in gained {
            let address = state.nodes.get(&node).map(|it| &it.address);
            tracing::info!(name: event::LEADER, node = node.0, address, ?shards, "an ingester leads shards");
        }
        self.leaders = leaders;
    }

    /// A leader without a majority refuses reports, so that time does not count as silence.
    fn postpone_expiry(&mut self, now: Instant) {
        for (at, _) in self.processes.values_mut().filter(|(_, process)| !process.is_silent) {
            *at = now;
        }
    }

    fn expire_processes(&mut self, now: Instant) {
        self.expired.retain(|_, at| now.duration_since(*at) < FORGET_LEASE_AFTER);
        self.processes.retain(|address, (at, process)| {
            let age = now.duration_since(*at);
            let falls_silent = age > SILENT_AFTER && !std::mem::replace(&mut process.is_silent, true);
            // Ingesters are logged by their heartbeats.
            if falls_silent && process.node_id == 0 && !process.is_stopping {
                tracing::warn!(name: event::NODE, address, roles = process.roles, "a process has stopped reporting");
            }
            // The last report of an ingester may explain why it is down.
            age < FORGET_AFTER || self.states.get(&NodeId(process.node_id)).is_some_and(|it| *it != NodeState::Gone)
        });
    }
}

/// The recent crashes of a process, by its report and the one before.
fn crashes_of(before: &Process, process: &Process, now_ms: i64) -> Vec<i64> {
    let is_other_run = before.run_id != process.run_id || before.uptime_seconds > process.uptime_seconds;
    let all = before.crashes_ms.iter().copied().chain((is_other_run && !before.is_stopping).then_some(now_ms));
    all.filter(|at_ms| u128::from(now_ms.abs_diff(*at_ms)) < FORGET_AFTER.as_millis()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn repeated_starts_without_a_stop_are_a_problem_for_a_while() {
        let mut before = Process::default();
        for (second, uptime_seconds, is_stopping, is_problem) in [
            (0, 50, true, false),
            (10, 0, false, false),
            (20, 10, false, false),
            (30, 0, false, false),
            (40, 10, false, false),
            (50, 0, false, true),
            (300, 250, false, true),
            (330, 280, false, false),
        ] {
            let process = Process { uptime_seconds, is_stopping, ..Process::default() };
            before = Process { crashes_ms: crashes_of(&before, &process, second * 1000), ..process };
            assert_eq!(before.crashes_ms.len() >= CRASHES, is_problem, "{second}");
        }
    }
}
