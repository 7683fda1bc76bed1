//! The memory budget of a node's heads.

use std::collections::BTreeMap;
use std::mem;
use std::sync::Arc;

use parking_lot::Mutex;
use stdx::event;

/// The estimated memory of a series: its labels, its index entry, and its samples until they are in a file.
///
/// A new series takes less at first. Counted by that, more series would be admitted than have room for their samples.
const SERIES_BYTES: u64 = 600;
/// A node has opened its replicas after this many measurements, which take five minutes.
pub(crate) const MEASUREMENTS_AT_START: u32 = 60;
/// Refused series count as needed for this many measurements, which outlast the usual intervals of scrapes.
const MEASUREMENTS_AFTER_REFUSAL: u32 = 24;

/// Decides whether new series are admitted. Cheap to clone.
///
/// The heads are measured only every few seconds, because that walks over all of them. In between, one scrape may bring ten
/// times as many series as there is room for. So each series is counted, by an estimate, from its admission until a
/// measurement includes it, and so are the series that the leaders of this node's other shards admit meanwhile.
#[derive(Clone, Debug)]
pub(crate) struct MemoryBudget(Arc<Mutex<State>>);

#[derive(Debug, Default)]
struct State {
    limit_bytes: u64,
    /// The measured memory of the heads, or the estimate for their series if that is more.
    needed_bytes: u64,
    /// For admitted series that no measurement includes yet.
    reserved_bytes: u64,
    /// How many series this node stores for each that it admits.
    copies: u64,
    /// Whether series were refused since the last measurement, and whether that was logged.
    has_refused: bool,
    is_logged: bool,
    /// What the last refused record would have taken, and for how many more measurements that counts.
    refused: Option<(u64, u32)>,
    /// Why new series are refused although the heads are below their limit.
    refusals: BTreeMap<Resource, String>,
    /// The limit for a node that starts with larger heads, and for how many more measurements it counts as starting.
    at_start: Option<(u64, u32)>,
}

/// Something that a node needs for new series.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Resource {
    /// Room on its disk.
    Disk,
    /// Free memory of its process.
    Memory,
}

/// Why a node refuses new series.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Refusal {
    #[error(
        "the node's heads need {needed} bytes, new series up to {reserved} more, and may take {limit}: raise \
         --storage.memory-limit (Helm: ingester.resources.limits.memory), or add ingesters"
    )]
    Memory { needed: u64, reserved: u64, limit: u64 },
    /// The reason of [`MemoryBudget::set_refusal`].
    #[error("{0}")]
    Ordered(String),
}

/// Memory reserved for admitted series. Released when dropped.
#[derive(Debug)]
pub(crate) struct Reservation {
    budget: MemoryBudget,
    bytes: u64,
}

impl Drop for Reservation {
    fn drop(&mut self) {
        if self.bytes > 0 {
            self.budget.0.lock().reserved_bytes -= self.bytes;
        }
    }
}

impl Reservation {
    /// Releases what `new_series` series do not need. Pushed records define all their series, most of which are not new.
    pub(crate) fn shrink_to(&mut self, new_series: u64) {
        let mut state = self.budget.0.lock();
        let unused = self.bytes.saturating_sub(new_series * SERIES_BYTES * state.copies);
        state.reserved_bytes -= unused;
        self.bytes -= unused;
    }

    /// Merges another reservation into this one.
    pub(crate) fn add(&mut self, mut other: Self) {
        self.bytes += mem::take(&mut other.bytes);
    }
}

impl MemoryBudget {
    pub(crate) fn new(limit_bytes: u64) -> Self {
        Self(Arc::new(Mutex::new(State { limit_bytes, copies: 1, ..State::default() })))
    }

    pub(crate) fn limit_bytes(&self) -> u64 {
        self.0.lock().limit_bytes
    }

    pub(crate) fn set_limit(&self, limit_bytes: u64) {
        self.0.lock().limit_bytes = limit_bytes;
    }

    /// The number that is compared with the limit. Refused series raise it to the limit at most.
    pub(crate) fn charged_bytes(&self) -> u64 {
        let state = self.0.lock();
        let admitted_bytes = state.needed_bytes.saturating_add(state.reserved_bytes);
        let refused_bytes = state.refused.map_or(0, |(bytes, _)| bytes);
        admitted_bytes.saturating_add(refused_bytes).min(state.limit_bytes).max(admitted_bytes)
    }

    /// Reserves memory for a record with up to `new_series` new series, or returns why its new series are refused.
    ///
    /// A record that defines no series reserves nothing; its new series, if any, are refused while the heads exceed the limit.
    pub(crate) fn admit(&self, new_series: u32) -> Result<Reservation, Refusal> {
        let mut state = self.0.lock();
        if let Some(why) = state.refusals.values().next() {
            return Err(Refusal::Ordered(why.clone()));
        }
        let bytes = u64::from(new_series) * SERIES_BYTES * state.copies;
        let State { limit_bytes: limit, needed_bytes: needed, reserved_bytes: reserved, .. } = *state;
        if needed.saturating_add(reserved).saturating_add(bytes) > limit {
            state.has_refused = true;
            state.refused = Some((bytes, MEASUREMENTS_AFTER_REFUSAL));
            return Err(Refusal::Memory { needed, reserved, limit });
        }
        state.reserved_bytes += bytes;
        Ok(Reservation { budget: self.clone(), bytes })
    }

    pub(crate) fn set_refusal(&self, resource: Resource, refusal: Option<String>) {
        let refusals = &mut self.0.lock().refusals;
        match refusal {
            Some(why) if refusals.insert(resource, why.clone()).is_none() => {
                tracing::warn!(name: event::LIMIT, why, "new series are refused")
            }
            None if refusals.remove(&resource).is_some() && refusals.is_empty() => {
                tracing::info!(name: event::LIMIT, "new series are accepted again");
            }
            _ => {}
        }
    }

    /// Sets the limit for the case that the replicas which the node opens are well above the present one.
    pub(crate) fn allow_at_start(&self, limit_bytes: Option<u64>) {
        self.0.lock().at_start = limit_bytes.map(|limit_bytes| (limit_bytes, MEASUREMENTS_AT_START));
    }

    /// An empty reservation, to [add](Reservation::add) others to.
    pub(crate) fn nothing(&self) -> Reservation {
        Reservation { budget: self.clone(), bytes: 0 }
    }

    /// Sets how many shards this node has, and how many of them it leads. Leaders on other nodes check only their own memory,
    /// so this node admits only its part of the series that all shards receive.
    pub(crate) fn set_shards(&self, shards: usize, led: usize) {
        self.0.lock().copies = shards.div_ceil(led.max(1)).max(1) as u64;
    }

    /// Sets the measured memory and series count of the heads, which include the series of `found`.
    pub(crate) fn set_measured(&self, bytes: u64, series: u64, found: Vec<Reservation>) {
        let found_bytes: u64 = found.into_iter().map(|mut reservation| mem::take(&mut reservation.bytes)).sum();
        let mut state = self.0.lock();
        state.needed_bytes = bytes.max(series * SERIES_BYTES);
        state.reserved_bytes -= found_bytes;
        state.refused = state.refused.and_then(|(bytes, left)| Some((bytes, left.checked_sub(1)?)));
        if let Some((limit_bytes, left)) = state.at_start.take().filter(|(limit, _)| *limit > state.limit_bytes) {
            // Admissions stop at the limit, so only series from before the start can be this far above it.
            if series * SERIES_BYTES > state.limit_bytes + state.limit_bytes / 20 {
                state.limit_bytes = limit_bytes;
                tracing::warn!(
                    series,
                    limit_bytes,
                    "the heads need more than half of the memory, so they get a higher limit: add memory, or set --storage.memory-limit"
                );
            } else if left > 0 {
                state.at_start = Some((limit_bytes, left - 1));
            }
        }
        let has_refused = mem::take(&mut state.has_refused);
        if mem::replace(&mut state.is_logged, has_refused) != has_refused {
            let limit_bytes = state.limit_bytes;
            tracing::warn!(bytes, limit_bytes, refused = has_refused, "memory for new series");
        }
    }
}

/// The reservations for one replica, by log entry. Cheap to clone.
#[derive(Clone, Debug, Default)]
pub(crate) struct Admitted(Arc<Mutex<Entries>>);

#[derive(Debug, Default)]
struct Entries {
    /// How many applied entries the last measurement included.
    measured_count: u64,
    /// Later entries, with their reservations.
    unmeasured: BTreeMap<u64, Reservation>,
}

impl Admitted {
    /// Keeps the reservation of a committed entry until a measurement includes its series.
    pub(crate) fn committed(&self, log_index: u64, room: Reservation) {
        let mut entries = self.0.lock();
        // Otherwise the reservation is released at once: the last measurement included its series.
        if room.bytes > 0 && log_index >= entries.measured_count {
            entries.unmeasured.insert(log_index, room);
        }
    }

    /// Removes the reservations of the first `applied_count` entries, which a measurement included.
    pub(crate) fn found(&self, applied_count: u64) -> Vec<Reservation> {
        let mut entries = self.0.lock();
        entries.measured_count = applied_count;
        let unmeasured = entries.unmeasured.split_off(&applied_count);
        mem::replace(&mut entries.unmeasured, unmeasured).into_values().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_node_that_starts_above_its_limit_gets_the_former_one() {
        for (measurements_before, series, admits) in [(0, 150, true), (0, 100, false), (100, 150, false)] {
            let budget = MemoryBudget::new(100 * SERIES_BYTES);
            budget.allow_at_start(Some(1000 * SERIES_BYTES));
            (0..measurements_before).for_each(|_| budget.set_measured(0, 0, Vec::new()));
            budget.set_measured(0, series, Vec::new());
            assert_eq!(budget.admit(1).is_ok(), admits, "{series} series after {measurements_before}");
        }
    }

    #[test]
    fn the_charge_is_at_the_limit_while_series_are_refused() {
        let budget = MemoryBudget::new(100 * SERIES_BYTES);
        budget.set_measured(SERIES_BYTES, 30, Vec::new());
        assert_eq!(budget.charged_bytes(), 30 * SERIES_BYTES);
        budget.admit(80).unwrap_err();
        for _ in 0..=MEASUREMENTS_AFTER_REFUSAL {
            assert_eq!(budget.charged_bytes(), budget.limit_bytes());
            budget.set_measured(SERIES_BYTES, 30, Vec::new());
        }
        assert_eq!(budget.charged_bytes(), 30 * SERIES_BYTES);
    }

    #[test]
    fn series_count_from_their_admission() {
        let budget = MemoryBudget::new(100 * SERIES_BYTES);
        let admitted = Admitted::default();
        admitted.committed(0, budget.admit(60).unwrap());
        let refused = budget.admit(60).unwrap_err().to_string();
        assert!(refused.contains("60000"), "the limit is named: {refused}");
        admitted.committed(1, budget.admit(40).unwrap());
        drop(budget.admit(0).unwrap());
        budget.admit(1).unwrap_err();

        budget.set_measured(10 * SERIES_BYTES, 30, admitted.found(2));
        let not_committed = budget.admit(70).unwrap();
        budget.admit(1).unwrap_err();
        drop(not_committed);
        drop(budget.admit(70).unwrap());

        budget.set_measured(101 * SERIES_BYTES, 10, Vec::new());
        budget.admit(0).unwrap_err();
    }

    #[test]
    fn series_of_pending_entries_count_once() {
        let budget = MemoryBudget::new(100 * SERIES_BYTES);
        let admitted = Admitted::default();
        let first = budget.admit(10).unwrap();
        let second = budget.admit(20).unwrap();
        let third = budget.admit(30).unwrap();
        admitted.committed(5, first);
        admitted.committed(7, third);
        // The first two entries are measured before the commit of the second is reported.
        budget.set_measured(0, 30, admitted.found(7));
        admitted.committed(6, second);
        budget.admit(41).unwrap_err();
        let last = budget.admit(40).unwrap();
        budget.set_measured(0, 60, admitted.found(8));
        budget.admit(1).unwrap_err();
        drop(last);
        drop(budget.admit(40).unwrap());
    }

    #[test]
    fn memory_is_left_for_series_that_other_leaders_admit() {
        let budget = MemoryBudget::new(100 * SERIES_BYTES);
        for (shards, led, fitting) in [(0, 0, 100), (1, 1, 100), (3, 1, 33), (4, 3, 50), (2, 0, 50)] {
            budget.set_shards(shards, led);
            budget.admit(fitting + 1).unwrap_err();
            drop(budget.admit(fitting).unwrap());
        }
    }
}
