//! Collects the shares of a group's targets in rows.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use model::{RingName, TargetId, TenantId};
use parking_lot::Mutex;
use series_filter::{Operation, SUMMED_VALUE};
use simd::xxhash::xxh3_128;
use tokio::sync::Notify;

use super::row::Row;
use crate::page::{Share, no_increase};
use crate::schedule::Schedule;
use crate::target::Target;

/// What the targets of a group have in common.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Key {
    pub(super) ring: RingName,
    pub(super) tenant: TenantId,
    pub(super) job: String,
    pub(super) interval: Duration,
}

/// What counts of a share. A counter that does not count still gets its series, so that `rate` sees the first increase.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Counted {
    All,
    Gauges,
    Nothing,
}

/// The targets of one scraper whose series are summed together.
pub(super) struct Group {
    pub(super) key: Key,
    pub(super) schedule: Schedule,
    state: Mutex<State>,
    /// Is notified when a member has left, and when the next row no longer waits for a scrape.
    pub(super) changed: Notify,
}

#[derive(Default)]
struct State {
    /// The tick of the next row, in ms. A row has the scrapes with the ticks after the row before, up to its own.
    next_row_ms: i64,
    open: BTreeMap<i64, Row>,
    /// The tick of each member's next scrape, in ms.
    awaited: BTreeSet<(i64, TargetId)>,
    /// Whether the tick of the next row has passed, so that the row waits only for scrapes.
    is_due: bool,
    /// Why the last row is not stored whole.
    problem: Option<String>,
}

/// A target in its group, until this value is dropped.
pub(crate) struct Member {
    group: Arc<Group>,
    awaited: (i64, TargetId),
}

impl Key {
    /// The target as which a scraper stores the group.
    pub(super) fn target_of(&self, scraper: &str) -> TargetId {
        TargetId(xxh3_128(&[&self.id().to_be_bytes(), scraper.as_bytes()].concat()))
    }

    /// The `instance` of a scraper's series. It also names the group, because two groups can have the same label `job`.
    pub(super) fn instance_of(&self, scraper: &str) -> String {
        format!("{SUMMED_VALUE} {scraper} {:08x}", self.id() >> 96)
    }

    /// The ticks of the group, which are the same for all scrapers.
    pub(super) fn schedule(&self) -> Schedule {
        Schedule::new(TargetId(self.id()), self.interval)
    }

    fn id(&self) -> u128 {
        let Self { ring, tenant, job, interval } = self;
        xxh3_128(format!("{ring}\0{tenant}\0{job}\0{}", interval.as_millis()).as_bytes())
    }
}

impl Group {
    pub(super) fn new(key: Key, now_ms: i64) -> Self {
        let schedule = key.schedule();
        let state = Mutex::new(State { next_row_ms: schedule.at_or_after(now_ms), ..State::default() });
        Self { key, schedule, state, changed: Notify::new() }
    }

    pub(super) fn join(self: &Arc<Self>, target: TargetId, tick_ms: i64) -> Member {
        self.state.lock().awaited.insert((tick_ms, target));
        Member { group: self.clone(), awaited: (tick_ms, target) }
    }

    pub(super) fn next_row_ms(&self) -> i64 {
        self.state.lock().next_row_ms
    }

    pub(super) fn has_members(&self) -> bool {
        !self.state.lock().awaited.is_empty()
    }

    /// Whether the group has no members and no open rows.
    pub(super) fn is_idle(&self) -> bool {
        let state = self.state.lock();
        state.awaited.is_empty() && state.open.is_empty()
    }

    /// Takes the next row, whose tick has passed; `None` while a member has yet to add a scrape to it.
    pub(super) fn close_row(&self) -> Option<Row> {
        let mut state = self.state.lock();
        state.is_due = state.awaits_scrape();
        let tick_ms = (!state.is_due).then_some(state.next_row_ms)?;
        state.next_row_ms += self.schedule.interval_ms();
        Some(state.open.remove(&tick_ms).unwrap_or_default())
    }

    pub(super) fn discard_rows(&self) {
        self.state.lock().open.clear();
    }

    pub(super) fn set_problem(&self, problem: Option<String>) {
        self.state.lock().problem = problem;
    }
}

impl State {
    fn awaits_scrape(&self) -> bool {
        self.awaited.first().is_some_and(|(tick_ms, _)| *tick_ms <= self.next_row_ms)
    }
}

impl Member {
    /// Whether a target of a job belongs to the group.
    pub(crate) fn is_for(&self, job: &str, target: &Target) -> bool {
        let key = &self.group.key;
        key.job == job && key.tenant == target.tenant && key.interval == target.interval
    }

    /// Why the last row of the group is not stored whole.
    pub(crate) fn problem(&self) -> Option<String> {
        self.group.state.lock().problem.clone()
    }

    /// Adds the scrape with a tick in ms. `share` is `None` if the scrape has failed.
    pub(crate) fn add(&mut self, tick_ms: i64, share: Option<(Share, Counted)>) {
        let Group { schedule, state, changed, .. } = &*self.group;
        let mut state = state.lock();
        if let Some((Share { results, values, .. }, counted)) = share {
            // The row of a member's first scrape may be closed. The next row then gets its increases, and has gauges of its own.
            let own_row_ms = schedule.at_or_after(tick_ms);
            let row_ms = own_row_ms.max(state.next_row_ms);
            let row = state.open.entry(row_ms).or_default();
            for (result, value) in results.iter().zip(values) {
                match (result.operation, counted) {
                    (Operation::Counter, Counted::All) => row.add(&result.labels, result.operation, value),
                    (Operation::Counter, _) => row.add(&result.labels, result.operation, no_increase(&value)),
                    (_, Counted::Nothing) => {}
                    _ if row_ms != own_row_ms => {}
                    _ => row.add(&result.labels, result.operation, value),
                }
            }
        }
        state.awaited.remove(&self.awaited);
        self.awaited.0 = tick_ms + schedule.interval_ms();
        state.awaited.insert(self.awaited);
        if state.is_due && !state.awaits_scrape() {
            changed.notify_one();
        }
    }
}

impl Drop for Member {
    fn drop(&mut self) {
        self.group.state.lock().awaited.remove(&self.awaited);
        self.group.changed.notify_one();
    }
}
