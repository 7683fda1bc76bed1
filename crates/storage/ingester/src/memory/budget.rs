//! The memory budget of a node's heads: how full they are, and how many more series fit.
//!
//! The series in the heads are counted by their [charges](capacity::Charge), so a histogram counts as many ordinary series.

mod estimate;

use std::cmp::min_by_key;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};
use std::time::Duration;

use capacity::SERIES_BYTES;
use head::DefinedSeries;
use model::{NodeId, ShardId, Timestamp};
use parking_lot::Mutex;
use proto::pressure::{Culprit, HeadPressure};
use shard::SeriesCounts;
use stdx::{Clock, Instant, event};

use self::estimate::{SeriesByShard, estimated_growth};

/// A refusal is logged if there was none for this time, which outlasts the usual intervals of scrapes.
const REFUSAL_MEMORY: Duration = Duration::from_secs(120);
/// For how long entries tell the shards that there is room again. Slower targets ask again after four of their intervals.
const RELIEF_MEMORY: Duration = Duration::from_secs(600);
/// The report of another node expires after this time, because meta has stopped passing reports on. It then serves only for an estimate.
const NEIGHBOUR_MEMORY: Duration = Duration::from_secs(10);
/// Within this time, a node learns of the series that the leaders of its other shards have admitted, even over a slow link. A report
/// of a neighbour that is older than this is overdue.
const REPLICATION_DELAY: Duration = Duration::from_secs(2);
/// The charges of a record can exceed their [rough estimate](head::DefinedSeries) by this factor, if all values of its labels are new.
const ESTIMATE_FACTOR: u64 = 8;

/// A share of the limit of the heads.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Line {
    /// From 80 % on, growth is measured, and the memory of ended series is freed.
    Pressure,
    /// From 90 % on, the new series of a culprit are refused.
    Reserve,
    /// From 95 % on, so are the culprit's report series, such as `up`: targets can explode, too.
    HalfReserve,
    /// From 100 % on, all new series are refused.
    Limit,
}

impl Line {
    pub(crate) fn percent(self) -> u64 {
        match self {
            Self::Pressure => 80,
            Self::Reserve => 90,
            Self::HalfReserve => 95,
            Self::Limit => 100,
        }
    }
}

/// How full the heads of one node are.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Fill {
    pub(crate) needed_bytes: u64,
    pub(crate) limit_bytes: u64,
}

impl Fill {
    /// The memory that is free below a line.
    pub(crate) fn free_bytes(self, line: Line) -> u64 {
        let line_bytes = u128::from(self.limit_bytes) * u128::from(line.percent()) / 100;
        (line_bytes as u64).saturating_sub(self.needed_bytes)
    }

    /// Whether the heads are at a line, or so close to it that the rest is not worth another attempt.
    pub(crate) fn has_reached(self, line: Line) -> bool {
        self.free_bytes(line) < (self.limit_bytes / 100).max(SERIES_BYTES)
    }

    /// The memory above [`Line::Reserve`].
    fn in_reserve_bytes(self) -> u64 {
        self.needed_bytes.saturating_sub(self.limit_bytes / 10 * 9)
    }

    /// The fill without the second copies of series. Each split of an exploding target copies half of its series, a move copies all of
    /// them, and no limit refuses those copies. They must not take the reserve from other senders.
    fn without_copies(self, copied_bytes: u64) -> Self {
        Self { needed_bytes: self.needed_bytes - copied_bytes.min(self.in_reserve_bytes()), ..self }
    }
}

/// What a leader may admit in one shard.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Room {
    /// The fullest node among the replicas of the shard.
    pub(crate) fill: Fill,
    /// The fullest node among the replicas of the shard, if the copies of split and moved series are left out.
    pub(crate) lasting_fill: Fill,
    /// The fullest node among the replicas of the shard, with a cautious estimate for each node whose report is overdue.
    pub(crate) estimated_fill: Fill,
    /// Whether the last report of one of these nodes is older than [`NEIGHBOUR_MEMORY`]. An election of meta takes less time.
    pub(crate) has_expired_report: bool,
    /// The memory of the series that this node has admitted, and not applied yet.
    pub(crate) reserved_bytes: u64,
    /// How much of `reserved_bytes` exceeds this leader's part of the memory below [`Line::Reserve`].
    pub(crate) excess_bytes: u64,
    /// The memory of the series that this node has admitted and applied within the last [`REPLICATION_DELAY`].
    pub(crate) recent_bytes: u64,
    /// How many series this node stores for each that it admits. The leaders of its other shards admit series at the same time.
    pub(crate) copies: u64,
    /// What the heads of this node need for each unit of their charges.
    pub(crate) series_bytes: u64,
}

impl Room {
    /// This leader's part of the memory below a line. Each other leader may lately have admitted as much as this one, without this
    /// node having seen it yet.
    pub(crate) fn share_bytes(self, line: Line) -> u64 {
        let unseen_bytes = self.recent_bytes * (self.copies - 1);
        (self.fill.free_bytes(line).saturating_sub(unseen_bytes) / self.copies).saturating_sub(self.reserved_bytes)
    }

    /// Like [`Self::share_bytes`], but by [`Self::estimated_fill`]. A culprit gets no more than this.
    pub(crate) fn cautious_share_bytes(self, line: Line) -> u64 {
        Self { fill: self.estimated_fill, ..self }.share_bytes(line)
    }

    /// How much memory new series may take before this leader searches for a culprit. The estimate counts only after a report has
    /// expired, because a job that starts during an election of meta must not become a culprit.
    pub(crate) fn bytes_before_search(self) -> u64 {
        if self.has_expired_report { self.cautious_share_bytes(Line::Reserve) } else { self.share_bytes(Line::Reserve) }
    }

    /// The memory below a line for senders that did not grow. They seldom bring series to several leaders in the same instant, so a
    /// leader may give them a twentieth of the limit, even if its own part is smaller, or is reserved for a culprit's series.
    pub(crate) fn usable_bytes(self, line: Line) -> u64 {
        self.usable_bytes_after(self.excess_bytes, line)
    }

    /// Like [`Self::usable_bytes`], if only `counted_bytes` of the reserved memory count against the twentieth. The rest of the
    /// reserved memory is not free all the same.
    pub(crate) fn usable_bytes_after(self, counted_bytes: u64, line: Line) -> u64 {
        let free_bytes = self.lasting_fill.free_bytes(line);
        let part_bytes = (free_bytes / self.copies).saturating_sub(self.reserved_bytes);
        let twentieth_bytes = (self.fill.limit_bytes / 20).saturating_sub(counted_bytes.min(self.excess_bytes));
        free_bytes.saturating_sub(self.excess_bytes).min(twentieth_bytes).max(part_bytes)
    }
}

/// Counts the memory of the heads against their limit. Cheap to clone.
///
/// The heads need the larger of two sizes: the charges of their series, and their last measurement. The measurement is some seconds
/// old, and new series have yet to grow. The charges are current, but leave out exemplars, late samples and the state of targets.
#[derive(Clone)]
pub(crate) struct MemoryBudget {
    state: Arc<Mutex<State>>,
    clock: Clock,
}

#[derive(Default)]
struct State {
    limit_bytes: u64,
    replicas: Vec<CountedReplica>,
    /// The last measurement of the heads.
    measured_bytes: u64,
    measured_series: u64,
    /// What the heads have needed before a restart. It counts until the replicas have loaded their series again.
    former_bytes: u64,
    /// The part of `former_bytes` for the copies of split and moved series.
    former_copied_bytes: u64,
    /// The last move or resize whose series `former_bytes` includes.
    former_handover: u64,
    /// The memory in the reserve that is taken by series which have moved here from other shards.
    adopted_bytes: u64,
    reserved_bytes: u64,
    excess_bytes: u64,
    /// When admitted series were lately applied, the oldest first, each time with their memory; and the sum of that memory.
    recent: VecDeque<(Instant, u64)>,
    recent_bytes: u64,
    copies: u64,
    neighbours: BTreeMap<NodeId, Neighbour>,
    /// The shards of each other node, by the shard map.
    shards_of_others: BTreeMap<NodeId, BTreeSet<ShardId>>,
    /// When this node has last refused series.
    refused_at: Option<Instant>,
    /// The lines at which series were refused since there was last room, each with the replicas of the refusing shard.
    awaited: BTreeSet<(Line, Vec<NodeId>)>,
    /// When there was last room again after a refusal.
    relieved_at: Option<Timestamp>,
    /// Why new series are refused although the heads are below their limit.
    refusals: BTreeMap<Resource, String>,
}

/// A replica of this node whose series count against the limit.
struct CountedReplica {
    shard: ShardId,
    /// The counter ends when the replica is closed.
    counter: Weak<SeriesCounts>,
}

/// The last report of a neighbour.
struct Neighbour {
    fill: Fill,
    copied_bytes: u64,
    culprits: Vec<Culprit>,
    received_at: Instant,
    /// What this node needed when the report arrived. The neighbour gets many of the same series before it reports again.
    own_needed_bytes: u64,
    /// The series that this node had when the report arrived.
    own_series: Arc<SeriesByShard>,
}

impl Neighbour {
    fn has_expired(&self, now: Instant) -> bool {
        now >= self.received_at + NEIGHBOUR_MEMORY
    }
}

/// Something that a node needs for new series.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Resource {
    /// Room on its disk.
    Disk,
    /// Free memory of its process.
    Memory,
}

/// Memory reserved for admitted series until they are applied. Released when dropped.
pub(crate) struct Reservation {
    budget: MemoryBudget,
    series: u64,
    bytes: u64,
    excess_bytes: u64,
}

impl Drop for Reservation {
    fn drop(&mut self) {
        let mut state = self.budget.state.lock();
        state.reserved_bytes -= self.bytes;
        state.excess_bytes -= self.excess_bytes;
    }
}

impl Reservation {
    /// Ends the reservation of a record that has added `new_series` series. The counters of the replicas have them now.
    pub(crate) fn applied(self, new_series: u64) {
        let new_series = new_series.min(self.series);
        if new_series == 0 {
            return;
        }
        let series_bytes = self.bytes / self.series;
        let mut state = self.budget.state.lock();
        state.recent.push_back((self.budget.clock.now(), series_bytes * new_series));
        state.recent_bytes += series_bytes * new_series;
    }
}

impl MemoryBudget {
    /// `former` is the pressure before the node was restarted, and is empty if that is not known.
    pub(crate) fn new(limit_bytes: u64, former: &HeadPressure, clock: Clock) -> Self {
        let state = State {
            limit_bytes,
            former_bytes: former.needed_bytes,
            former_copied_bytes: former.copied_bytes,
            former_handover: former.last_handover,
            copies: 1,
            ..State::default()
        };
        Self { state: Arc::new(Mutex::new(state)), clock }
    }

    pub(crate) fn set_limit(&self, limit_bytes: u64) {
        self.state.lock().limit_bytes = limit_bytes;
    }

    /// Counts the series of a replica for as long as its counter exists.
    pub(crate) fn count(&self, shard: ShardId, series: &Arc<SeriesCounts>) {
        let replicas = &mut self.state.lock().replicas;
        replicas.retain(|replica| replica.counter.strong_count() > 0);
        replicas.push(CountedReplica { shard, counter: Arc::downgrade(series) });
    }

    /// Notes that all replicas have loaded their series since the start.
    pub(crate) fn forget_former_heads(&self) {
        let mut state = self.state.lock();
        // Heads know their split series again, but not which series have moved.
        state.adopted_bytes = state.copied_bytes() - state.split_off_bytes();
        (state.former_bytes, state.former_copied_bytes) = (0, 0);
    }

    /// Sets how many shards the ingester with the most shards has, and how many this node leads.
    pub(crate) fn set_shards(&self, shards: usize, led: usize) {
        self.state.lock().copies = shards.div_ceil(led.max(1)).max(1) as u64;
    }

    /// Sets which shards each other node has or is getting.
    pub(crate) fn set_shards_of_others(&self, shards: BTreeMap<NodeId, BTreeSet<ShardId>>) {
        self.state.lock().shards_of_others = shards;
    }

    /// Notes what the nodes have reported that share a shard with this one.
    pub(crate) fn set_neighbours(&self, reports: Vec<HeadPressure>) {
        let mut state = self.state.lock();
        let (received_at, own_needed_bytes) = (self.clock.now(), state.own_fill().needed_bytes);
        let own_series = Arc::new(state.series_by_shard());
        let neighbour = |report: HeadPressure| {
            let own_series = own_series.clone();
            let fill = Fill { needed_bytes: report.needed_bytes, limit_bytes: report.limit_bytes };
            let HeadPressure { node_id, copied_bytes, culprits, .. } = report;
            (NodeId(node_id), Neighbour { fill, copied_bytes, culprits, received_at, own_needed_bytes, own_series })
        };
        // A new leader of meta has no report of a neighbour until the neighbour has reached it.
        state.neighbours.retain(|_, former| !former.has_expired(received_at));
        state.neighbours.extend(reports.into_iter().map(neighbour));
    }

    /// The culprits that the nodes have found which share a shard with this one.
    pub(crate) fn culprits_of_neighbours(&self) -> Vec<Culprit> {
        self.state.lock().neighbours.values().flat_map(|neighbour| neighbour.culprits.clone()).collect()
    }

    /// Sets the measured memory of the heads, and the units that their series were charged at that time.
    pub(crate) fn set_measured(&self, bytes: u64, charged_units: u64) {
        let mut state = self.state.lock();
        state.measured_bytes = bytes;
        state.measured_series = charged_units;
    }

    /// How full the heads of this node are.
    pub(crate) fn own_fill(&self) -> Fill {
        self.state.lock().own_fill()
    }

    /// The memory of the series that a split or a move has put into a second head.
    pub(crate) fn copied_bytes(&self) -> u64 {
        self.state.lock().copied_bytes()
    }

    /// The highest number of a move or a resize in which one of the heads has handed series over or taken some.
    pub(crate) fn last_handover(&self) -> u64 {
        self.state.lock().last_handover()
    }

    /// The room of a shard whose replicas are on some nodes.
    pub(crate) fn room(&self, nodes: &[NodeId]) -> Room {
        self.state.lock().room(nodes, self.clock.now())
    }

    /// The room of this node and of all nodes that share a shard with it.
    pub(crate) fn least_room(&self) -> Room {
        let mut state = self.state.lock();
        let nodes = Vec::from_iter(state.neighbours.keys().copied());
        state.room(&nodes, self.clock.now())
    }

    /// Reserves memory for some series that were admitted into some room.
    pub(crate) fn reserve(&self, room: Room, series: u64, bytes: u64) -> Reservation {
        let excess_bytes = bytes.saturating_sub(room.share_bytes(Line::Reserve));
        let mut state = self.state.lock();
        state.reserved_bytes += bytes;
        state.excess_bytes += excess_bytes;
        Reservation { budget: self.clone(), series, bytes, excess_bytes }
    }

    /// Reserves memory for some series of a shard, if they fit into [`Room::cautious_share_bytes`] below [`Line::Pressure`].
    pub(crate) fn reserve_without_pressure(&self, nodes: &[NodeId], series: u64, bytes: u64) -> Option<Reservation> {
        self.reserve_if(nodes, series, bytes, |room| bytes <= room.cautious_share_bytes(Line::Pressure))
    }

    /// Like [`Self::reserve_without_pressure`], but for a rough estimate. The series must fit even if this estimate and all other
    /// reservations are too low by [`ESTIMATE_FACTOR`].
    pub(crate) fn reserve_estimate(&self, nodes: &[NodeId], estimate: DefinedSeries) -> Option<Reservation> {
        self.reserve_if(nodes, estimate.count, estimate.bytes, |room| {
            let most_bytes = estimate.bytes.saturating_add(room.reserved_bytes).saturating_mul(ESTIMATE_FACTOR);
            most_bytes <= Room { reserved_bytes: 0, ..room }.cautious_share_bytes(Line::Pressure)
        })
    }

    fn reserve_if(
        &self,
        nodes: &[NodeId],
        series: u64,
        bytes: u64,
        fits: impl Fn(Room) -> bool,
    ) -> Option<Reservation> {
        let mut state = self.state.lock();
        if !fits(state.room(nodes, self.clock.now())) {
            return None;
        }
        state.reserved_bytes += bytes;
        Some(Reservation { budget: self.clone(), series, bytes, excess_bytes: 0 })
    }

    /// Notes that a shard with replicas on some nodes has refused series at a line, so that it asks for them when there is room.
    pub(crate) fn await_room(&self, line: Line, nodes: &[NodeId]) {
        let now = self.clock.now();
        let mut state = self.state.lock();
        state.awaited.insert((line, nodes.to_vec()));
        if state.refused_at.replace(now).is_none_or(|last| now >= last + REFUSAL_MEMORY) {
            let Fill { needed_bytes, limit_bytes } = state.own_fill();
            tracing::warn!(needed_bytes, limit_bytes, "the heads lack memory for new series");
        }
    }

    /// Looks whether there is room again where series were refused.
    pub(crate) fn check_relief(&self) {
        let mut state = self.state.lock();
        let mut awaited = std::mem::take(&mut state.awaited);
        let count = awaited.len();
        awaited.retain(|(line, nodes)| state.room(nodes, self.clock.now()).estimated_fill.has_reached(*line));
        if awaited.len() < count {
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

impl State {
    /// The counters of the replicas that are open.
    fn counters(&self) -> impl Iterator<Item = Arc<SeriesCounts>> {
        self.replicas.iter().filter_map(|replica| replica.counter.upgrade())
    }

    fn series(&self) -> u64 {
        self.counters().map(|counter| counter.all.load(Ordering::Relaxed)).sum()
    }

    fn series_by_shard(&self) -> SeriesByShard {
        let open = self.replicas.iter().filter_map(|replica| Some((replica.shard, replica.counter.upgrade()?)));
        open.map(|(shard, counter)| (shard, counter.all.load(Ordering::Relaxed))).collect()
    }

    fn own_fill(&self) -> Fill {
        let series = self.series();
        // The last measurement is corrected for the series that have come or gone since.
        let measured_bytes = match series.checked_sub(self.measured_series) {
            Some(added) => self.measured_bytes + added * SERIES_BYTES,
            None => self.measured_bytes / self.measured_series * series,
        };
        let needed_bytes = measured_bytes.max(series * SERIES_BYTES).max(self.former_bytes);
        Fill { needed_bytes, limit_bytes: self.limit_bytes }
    }

    /// What the heads need for each unit of their charges.
    fn series_bytes(&self) -> u64 {
        // While the replicas are loading, the former heads would make each series seem large.
        let loaded_bytes = if self.former_bytes > 0 { 0 } else { self.own_fill().needed_bytes };
        (loaded_bytes / self.series().max(1)).max(SERIES_BYTES)
    }

    fn split_off_bytes(&self) -> u64 {
        let series: u64 = self.counters().map(|counter| counter.split_off.load(Ordering::Relaxed)).sum();
        series * self.series_bytes()
    }

    fn last_handover(&self) -> u64 {
        self.counters().map(|counter| counter.last_handover.load(Ordering::Relaxed)).max().unwrap_or(0)
    }

    fn copied_bytes(&mut self) -> u64 {
        let adopted_series: u64 = self.counters().map(|counter| counter.adopted.swap(0, Ordering::Acquire)).sum();
        let adopted_bytes = self.adopted_bytes + adopted_series * self.series_bytes();
        // The first copy of a moved series may be on another node, so this node does not learn when that copy is dropped. The
        // allowance for moved series therefore ends as the heads leave the reserve.
        let fill = self.own_fill();
        self.adopted_bytes = adopted_bytes.min(fill.in_reserve_bytes());
        // The file of the pressure lags by some seconds. A snapshot says whether series have moved meanwhile, but not how many, so all
        // growth then counts as copies. Without a move, the growth consists of admitted series, and a restart must make no room.
        let has_unsaved_move = self.former_bytes > 0 && self.last_handover() > self.former_handover;
        let unsaved_bytes = if has_unsaved_move { fill.needed_bytes - self.former_bytes } else { 0 };
        let restored_bytes = self.former_copied_bytes + unsaved_bytes.min(fill.in_reserve_bytes());
        (self.split_off_bytes() + self.adopted_bytes).max(restored_bytes)
    }

    /// How full another node may be if its report is overdue, as it is while meta has no leader. Without any report, the node is
    /// assumed to have the same limit as this node.
    fn estimated_fill_of(&self, node: NodeId, now: Instant) -> Option<Fill> {
        let shards = self.shards_of_others.get(&node)?;
        let (reported, own_series) = match self.neighbours.get(&node) {
            Some(report) if now < report.received_at + REPLICATION_DELAY => return None,
            Some(report) => (report.fill, &*report.own_series),
            None => (Fill { needed_bytes: 0, limit_bytes: self.limit_bytes }, &SeriesByShard::new()),
        };
        let grown_bytes = estimated_growth(shards, own_series, &self.series_by_shard()) * self.series_bytes();
        Some(Fill { needed_bytes: reported.needed_bytes.saturating_add(grown_bytes), ..reported })
    }

    fn room(&mut self, nodes: &[NodeId], now: Instant) -> Room {
        while let Some((_, bytes)) = self.recent.pop_front_if(|(at, _)| now >= *at + REPLICATION_DELAY) {
            self.recent_bytes -= bytes;
        }
        let copied_bytes = self.copied_bytes();
        let own = self.own_fill();
        let (mut fill, mut lasting_fill) = (own, own.without_copies(copied_bytes));
        // A large node that is in its reserve may still have more free memory than a small one, so the lines count first.
        let spare = |fill: &Fill| [Line::Pressure, Line::Reserve, Line::Limit].map(|line| fill.free_bytes(line));
        let mut neighbours = nodes.iter().filter_map(|node| self.neighbours.get(node));
        for neighbour in neighbours.clone().filter(|it| !it.has_expired(now)) {
            let grown_bytes = own.needed_bytes.saturating_sub(neighbour.own_needed_bytes);
            let grown_by =
                |bytes| Fill { needed_bytes: neighbour.fill.needed_bytes.saturating_add(bytes), ..neighbour.fill };
            fill = min_by_key(grown_by(grown_bytes), fill, spare);
            // Growth that this node has not admitted itself may be the copies of a split or a move, which the neighbour has yet to report.
            let lasting = grown_by(grown_bytes.min(self.recent_bytes)).without_copies(neighbour.copied_bytes);
            lasting_fill = min_by_key(lasting, lasting_fill, spare);
        }
        let estimates = nodes.iter().filter_map(|node| self.estimated_fill_of(*node, now));
        Room {
            fill,
            lasting_fill,
            estimated_fill: estimates.fold(fill, |fullest, estimate| min_by_key(fullest, estimate, spare)),
            has_expired_report: neighbours.any(|it| it.has_expired(now)),
            reserved_bytes: self.reserved_bytes,
            excess_bytes: self.excess_bytes,
            recent_bytes: self.recent_bytes,
            copies: self.copies,
            series_bytes: self.series_bytes(),
        }
    }
}

#[cfg(test)]
mod tests;
