//! How full the heads of this node and of its *neighbours* are. A neighbour is another node that shares a shard with this one.

use std::collections::{BTreeMap, BTreeSet, HashSet, VecDeque};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use bytes::Bytes;
use capacity::{Fill, Growth, Line, SERIES_BYTES, Variety};
use head::Estimate;
use model::{NodeId, ShardId, Timestamp};
use parking_lot::Mutex;
use prost::Message;
use proto::pressure::HeadPressure;
use stdx::{Clock, Instant, event};
use tokio::sync::Notify;

use super::neighbour::{Neighbour, OwnHeads};
use super::scopes::{growth_from_proto, growth_to_proto};

/// For how long entries tell the shards that there is room again. Slower targets ask again after four of their intervals.
const RELIEF_MEMORY: Duration = Duration::from_secs(600);
/// Within this time, other leaders usually learn of the series that this node has admitted.
const REPORT_DELAY: Duration = Duration::from_secs(1);
/// The charges of a record can exceed their [rough estimate](Estimate) by this factor, if all values of its labels are new.
const ESTIMATE_FACTOR: u64 = 8;

/// Counts the memory of the heads against their limit. Cheap to clone.
///
/// The heads need the larger of two sizes: the charges of their series, and their last measurement. The measurement is some seconds
/// old, and new series have yet to grow. The charges are current, but leave out exemplars, late samples and the state of targets.
#[derive(Clone)]
pub(crate) struct MemoryBudget {
    state: Arc<Mutex<State>>,
    /// Is notified when series are admitted into the reserve.
    grown: Arc<Notify>,
    clock: Clock,
}

#[derive(Default)]
struct State {
    limit_bytes: u64,
    /// The units that each replica is charged. A counter ends when its replica is closed.
    replicas: Vec<(ShardId, Weak<AtomicU64>)>,
    /// The last measurement of the heads, and their units at that time.
    measured_bytes: u64,
    measured_units: u64,
    /// While the replicas load their series after a start: what the heads needed before, and what has been admitted since.
    loading_bytes: Option<u64>,
    /// The memory of the admitted series whose records are not answered yet, and the hashes of those that were decoded.
    pending_bytes: u64,
    pending_series: HashSet<u64>,
    /// By how much the unanswered records that were not decoded can raise the charges of stored series. Usually they raise none.
    possible_rise_bytes: u64,
    /// What the heads were going to need after the last admission.
    promised_bytes: u64,
    /// The admissions of the last [`REPORT_DELAY`], the oldest first, and their sum.
    recent: VecDeque<Admission>,
    recent_bytes: u64,
    /// How many other leaders may admit series into these heads at the same time.
    other_leaders: u64,
    /// What this node has admitted into the reserve.
    growth: Growth,
    /// The last report of each neighbour; `None` if it has sent none yet.
    neighbours: BTreeMap<NodeId, Option<Neighbour>>,
    /// For the replicas of each shard that has refused series: how full they were then.
    awaited: BTreeMap<Vec<NodeId>, Fill>,
    /// When there was last room again after a refusal.
    relieved_at: Option<Timestamp>,
    /// Why new series are refused although the heads are below their limit.
    refusals: BTreeMap<Resource, String>,
}

struct Admission {
    at: Instant,
    bytes: u64,
}

/// Something that a node needs for new series.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Resource {
    /// Room on its disk.
    Disk,
    /// Free memory of its process.
    Memory,
}

/// What the leaders have admitted into the reserve.
pub(crate) struct Growths {
    pub(crate) own: Growth,
    pub(crate) of_others: Growth,
}

/// Memory that is reserved for admitted series until their record is answered. Released when dropped.
pub(crate) struct Reservation {
    state: Arc<Mutex<State>>,
    bytes: u64,
    possible_rise_bytes: u64,
    series: Vec<u64>,
}

impl Drop for Reservation {
    fn drop(&mut self) {
        let mut state = self.state.lock();
        state.pending_bytes -= self.bytes;
        state.possible_rise_bytes -= self.possible_rise_bytes;
        self.series.iter().for_each(|hash| _ = state.pending_series.remove(hash));
        if state.pending_series.is_empty() {
            state.pending_series.shrink_to_fit();
        }
    }
}

impl MemoryBudget {
    /// `former` is the state before the node was restarted, and is empty if that is not known.
    pub(crate) fn new(limit_bytes: u64, former: &HeadPressure, clock: Clock) -> Self {
        let (loading_bytes, growth) = (Some(former.needed_bytes), growth_from_proto(&former.growth));
        let with_id = |it: &HeadPressure| (NodeId(it.node_id), Some(Neighbour::new(it, &it.charged_bytes)));
        let neighbours = former.neighbours.iter().map(with_id).collect();
        let state = State { limit_bytes, loading_bytes, growth, neighbours, ..State::default() };
        Self { state: Arc::new(Mutex::new(state)), grown: Arc::default(), clock }
    }

    pub(crate) fn set_limit(&self, limit_bytes: u64) {
        self.state.lock().limit_bytes = limit_bytes;
    }

    /// Counts the charged units of a replica for as long as their counter exists.
    pub(crate) fn count(&self, shard: ShardId, units: &Arc<AtomicU64>) {
        let replicas = &mut self.state.lock().replicas;
        replicas.retain(|(_, counter)| counter.strong_count() > 0);
        replicas.push((shard, Arc::downgrade(units)));
    }

    /// Notes that all replicas have loaded their series since the start.
    pub(crate) fn end_loading(&self) {
        self.state.lock().loading_bytes = None;
    }

    /// Sets the neighbours of this node, and the number of its shards.
    pub(crate) fn set_neighbours(&self, nodes: BTreeSet<NodeId>, shards: usize) {
        let mut state = self.state.lock();
        state.other_leaders = nodes.len().min(shards.saturating_sub(1)) as u64;
        let neighbours = nodes.into_iter().map(|node| (node, state.neighbours.remove(&node).flatten())).collect();
        // The series that a former neighbour has admitted stay in their shards, so this node takes over its growth.
        for former in std::mem::replace(&mut state.neighbours, neighbours).into_values().flatten() {
            state.growth.extend(former.growth.iter());
            state.growth.bound();
        }
    }

    /// Sets the measured memory of the heads, and the units that their series were charged at that time.
    pub(crate) fn set_measured(&self, bytes: u64, charged_units: u64) {
        let mut state = self.state.lock();
        state.measured_bytes = bytes;
        state.measured_units = charged_units;
    }

    /// How full the heads of this node are.
    pub(crate) fn own_fill(&self) -> Fill {
        self.state.lock().own_fill()
    }

    /// The fullest of this node and some neighbours, if each of them took `bytes` more. Admitted series count at once.
    pub(crate) fn fullest(&self, nodes: &[NodeId], bytes: u64) -> Fill {
        self.state.lock().fullest(nodes, bytes)
    }

    /// Whether this node or a neighbour has to free memory.
    pub(crate) fn is_pressed(&self) -> bool {
        let state = self.state.lock();
        state.refusals.contains_key(&Resource::Memory) || state.fills().any(|it| it.free_bytes(Line::Pressure) == 0)
    }

    pub(crate) fn growths(&self) -> Growths {
        let state = self.state.lock();
        let of_others = state.neighbours.values().flatten().flat_map(|neighbour| neighbour.growth.iter()).collect();
        Growths { own: state.growth.clone(), of_others }
    }

    /// Forgets the growth whose memory is free again. Returns whether any growth is left.
    pub(crate) fn forget_freed(&self, variety: Variety) -> bool {
        let state = &mut *self.state.lock();
        // The estimates fall when this node rebuilds a replica, although its neighbours have freed nothing.
        let reported = state.neighbours.values().flatten().map(|neighbour| neighbour.reported_fill);
        let fill =
            state.fills().chain(reported).max_by_key(|fill| fill.in_reserve_bytes()).expect("this node has a fill");
        let of_neighbours = state.neighbours.values_mut().flatten().map(|neighbour| &mut neighbour.growth);
        for growth in of_neighbours.chain([&mut state.growth]) {
            *growth = capacity::without_freed(growth, fill, variety);
        }
        state.growth.total_bytes() > 0
    }

    /// What this node keeps for a restart.
    pub(crate) fn to_save(&self) -> HeadPressure {
        let state = self.state.lock();
        let heads = state.own_heads();
        let to_proto = |(node, neighbour): (&NodeId, &Option<Neighbour>)| {
            Some(HeadPressure { node_id: node.0, ..neighbour.as_ref()?.to_save(&heads) })
        };
        HeadPressure { neighbours: state.neighbours.iter().filter_map(to_proto).collect(), ..state.pressure() }
    }

    /// Waits until series are admitted into the reserve, or returns at once if some were since the last call. Only one task may wait.
    pub(crate) async fn grown(&self) {
        self.grown.notified().await;
    }

    /// Reserves memory for a record that is not decoded. Its new series must fit into this leader's part of the memory below the
    /// reserve, even if their estimate and all other reservations are too low by [`ESTIMATE_FACTOR`]. The possible rise of its stored
    /// series must fit into this leader's part of the memory below [`Line::Overrun`].
    pub(crate) fn reserve_estimate(&self, nodes: &[NodeId], estimate: Estimate) -> Option<Reservation> {
        let (mut state, Estimate { new_bytes, rise_bytes }) = (self.state.lock(), estimate);
        state.expire_admissions(self.clock.now());
        let fill = state.fullest(nodes, new_bytes.max(rise_bytes));
        let part_bytes = |line: Line| fill.free_bytes(line) / (state.other_leaders + 1);
        let most_bytes = new_bytes.saturating_add(state.pending_bytes).saturating_mul(ESTIMATE_FACTOR);
        let do_new_series_fit = new_bytes == 0
            || state.loading_bytes.is_none()
                && most_bytes <= part_bytes(Line::Reserve).saturating_sub(state.recent_bytes);
        let does_rise_fit = rise_bytes == 0 || rise_bytes + state.possible_rise_bytes <= part_bytes(Line::Overrun);
        (do_new_series_fit && does_rise_fit).then(|| self.reservation(&mut state, estimate, Vec::new()))
    }

    /// Until when this leader must admit nothing, because it has used up its part of the free memory, and the other leaders may not
    /// know that yet. Together, the leaders then take no more than is free.
    pub(crate) fn pause(&self, nodes: &[NodeId]) -> Option<Instant> {
        let mut state = self.state.lock();
        state.expire_admissions(self.clock.now());
        let fill = state.fullest(nodes, 0);
        let free_bytes = fill.free_bytes(Line::Reserve) + fill.reserve_bytes() / 3;
        let is_used_up = state.recent_bytes.saturating_mul(state.other_leaders) > free_bytes;
        if is_used_up { state.recent.front().map(|oldest| oldest.at + REPORT_DELAY) } else { None }
    }

    /// Removes the series that have their memory already. The scrapes of a backlog define the same new series again and again
    /// before the first of them is applied.
    pub(crate) fn remove_pending<T>(&self, series: &mut Vec<T>, hash_of: impl Fn(&T) -> u64) {
        let pending = &self.state.lock().pending_series;
        series.retain(|one| !pending.contains(&hash_of(one)));
    }

    /// Reserves memory for the series with some hashes. `growth` is their part in the reserve.
    pub(crate) fn reserve(&self, series: Vec<u64>, bytes: u64, growth: &Growth) -> Reservation {
        let mut state = self.state.lock();
        let reservation = self.reservation(&mut state, Estimate { new_bytes: bytes, rise_bytes: 0 }, series);
        state.loading_bytes = state.loading_bytes.map(|former_bytes| former_bytes.saturating_add(bytes));
        if growth.total_bytes() > 0 {
            state.growth.extend(growth.iter());
            state.growth.bound();
            self.grown.notify_one();
        }
        reservation
    }

    fn reservation(&self, state: &mut State, estimate: Estimate, series: Vec<u64>) -> Reservation {
        let Estimate { new_bytes: bytes, rise_bytes: possible_rise_bytes } = estimate;
        state.possible_rise_bytes += possible_rise_bytes;
        state.promised_bytes = state.promised_fill().with(bytes).needed_bytes;
        state.pending_bytes += bytes;
        state.pending_series.extend(&series);
        if state.other_leaders > 0 && bytes > 0 {
            state.recent.push_back(Admission { at: self.clock.now(), bytes });
            state.recent_bytes += bytes;
        }
        Reservation { state: self.state.clone(), bytes, possible_rise_bytes, series }
    }

    /// Notes that a shard with replicas on some nodes has refused series, so that it asks for them when there is more room.
    pub(crate) fn await_room(&self, nodes: &[NodeId]) {
        let mut state = self.state.lock();
        let fill = state.fullest(nodes, 0);
        state.awaited.insert(nodes.to_vec(), fill);
    }

    /// Looks whether the heads have got a hundredth of their limit back since they last refused series.
    pub(crate) fn check_relief(&self) {
        let mut state = self.state.lock();
        let mut awaited = std::mem::take(&mut state.awaited);
        let has_room = |nodes: &Vec<NodeId>, before: &mut Fill| {
            let now = state.fullest(nodes, 0);
            now.with(now.limit_bytes / 100).fuller(*before, 0) == *before
        };
        if awaited.extract_if(.., has_room).count() > 0 {
            state.relieved_at = Some(Timestamp(self.clock.wall_ms()));
        }
        state.awaited = awaited;
    }

    /// When there was last room again after a refusal, if that was recently.
    pub(crate) fn relieved_at(&self) -> Option<Timestamp> {
        self.state.lock().relieved_at.filter(|at| at.saturating_add(RELIEF_MEMORY).as_ms() > self.clock.wall_ms())
    }

    /// Why this node refuses all new series, whatever its heads need.
    pub(crate) fn refusal(&self) -> Option<String> {
        self.state.lock().refusals.values().next().cloned()
    }

    /// Whether this node refuses all new series for lack of a resource.
    pub(crate) fn lacks(&self, resource: Resource) -> bool {
        self.state.lock().refusals.contains_key(&resource)
    }

    pub(crate) fn set_refusal(&self, resource: Resource, refusal: Option<String>) {
        let state = &mut *self.state.lock();
        match refusal {
            Some(why) if state.refusals.insert(resource, why.clone()).is_none() => {
                tracing::warn!(name: event::LIMIT, why, "new series are refused")
            }
            None if state.refusals.remove(&resource).is_some() && state.refusals.is_empty() => {
                tracing::info!(name: event::LIMIT, "new series are accepted again");
                state.relieved_at = Some(Timestamp(self.clock.wall_ms()));
            }
            _ => {}
        }
    }
}

impl consensus::Notes for MemoryBudget {
    fn own_note(&self) -> Bytes {
        // A node that has been down does not know yet what its shards have gained meanwhile. Its neighbours do.
        let state = self.state.lock();
        if state.loading_bytes.is_some() {
            return Bytes::new();
        }
        let OwnHeads { charged_bytes, unstored_bytes } = state.own_heads();
        HeadPressure { unstored_bytes, charged_bytes, ..state.pressure() }.encode_to_vec().into()
    }

    fn receive_note(&self, from: NodeId, note: Bytes) {
        let report = match HeadPressure::decode(note) {
            Ok(report) => report,
            Err(error) => return tracing::warn!(node = %from, %error, "a node's report on its heads does not decode"),
        };
        let mut state = self.state.lock();
        let neighbour = Neighbour::new(&report, &state.own_heads().charged_bytes);
        state.neighbours.entry(from).and_modify(|known| *known = Some(neighbour));
    }
}

impl State {
    fn units_by_shard(&self) -> impl Iterator<Item = (ShardId, u64)> {
        self.replicas.iter().filter_map(|(shard, counter)| Some((*shard, counter.upgrade()?.load(Ordering::Relaxed))))
    }

    fn own_heads(&self) -> OwnHeads {
        let loaded = self.units_by_shard().filter(|_| self.loading_bytes.is_none());
        OwnHeads {
            charged_bytes: loaded.map(|(shard, units)| (shard.0, units * SERIES_BYTES)).collect(),
            unstored_bytes: self.promised_fill().needed_bytes.saturating_sub(self.own_fill().needed_bytes),
        }
    }

    fn pressure(&self) -> HeadPressure {
        let Fill { needed_bytes, limit_bytes } = self.promised_fill();
        HeadPressure { needed_bytes, limit_bytes, growth: growth_to_proto(&self.growth), ..HeadPressure::default() }
    }

    fn own_fill(&self) -> Fill {
        let units: u64 = self.units_by_shard().map(|(_, units)| units).sum();
        // The last measurement is corrected for the series that have come or gone since.
        let measured_bytes = match units.checked_sub(self.measured_units) {
            Some(added) => self.measured_bytes + added * SERIES_BYTES,
            None => self.measured_bytes / self.measured_units * units,
        };
        let needed_bytes = measured_bytes.max(units * SERIES_BYTES).max(self.loading_bytes.unwrap_or(0));
        Fill { needed_bytes, limit_bytes: self.limit_bytes }
    }

    /// The fill with the pending series. Some of them may be in the heads already, so their sum would count those twice.
    fn promised_fill(&self) -> Fill {
        let fill = self.own_fill();
        let needed_bytes = self.promised_bytes.clamp(fill.needed_bytes, fill.with(self.pending_bytes).needed_bytes);
        Fill { needed_bytes, ..fill }
    }

    /// The fills of this node and of all its neighbours.
    fn fills(&self) -> impl Iterator<Item = Fill> {
        let heads = self.own_heads();
        self.neighbours.values().flatten().map(move |neighbour| neighbour.fill(&heads)).chain([self.promised_fill()])
    }

    fn fullest(&self, nodes: &[NodeId], bytes: u64) -> Fill {
        let (own, heads) = (self.promised_fill(), self.own_heads());
        let neighbours = nodes.iter().filter_map(|node| self.neighbours.get(node)?.as_ref());
        neighbours.fold(own, |fullest, neighbour| fullest.fuller(neighbour.fill(&heads), bytes))
    }

    fn expire_admissions(&mut self, now: Instant) {
        while let Some(expired) = self.recent.pop_front_if(|oldest| now >= oldest.at + REPORT_DELAY) {
            self.recent_bytes -= expired.bytes;
        }
    }
}

#[cfg(test)]
mod tests;
