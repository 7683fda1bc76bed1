//! The memory that all targets of a scraper share: docs/adr/0020-memory.md.
//!
//! A target *keeps* its layouts between scrapes, and a scrape *holds* several times as much for its page and the parsed series. The
//! *usual* size of a target is what its recent successful scrapes have held.
//!
//! - A scrape reserves the usual size before it reads the body, and waits if other scrapes hold the memory.
//! - A scrape that needs clearly more is *growing*. A growing scrape never waits: it gets only memory that no other target needs,
//!   or fails. So the targets that have grown are the ones that fail.

mod scrape;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;
use stdx::ByteSize;
use tokio::sync::Notify;

pub(crate) use scrape::{Charge, TargetMemory};

/// A scrape up to this size does not wait for its turn, does not yield to waiting scrapes, and does not measure the process.
const SMALL_BYTES: u64 = 1 << 20;
/// A scrape leaves this many times its own size free, up to a fraction of the budget. So smaller scrapes always find room.
const FREE_PER_HELD: u64 = 8;
/// The fraction of the budget that a large growing scrape leaves free.
const FREE_OF_GROWING: u64 = 8;
/// The fraction of the budget that a large scrape of its usual size leaves free.
const FREE_OF_USUAL: u64 = 32;
/// A target is expected to keep at most this fraction of what its scrape holds.
const HELD_PER_KEPT: u64 = 4;
/// Mapped files count for at most this fraction of [`MemoryLimits::process`]. The kernel can drop their pages, and in a small process
/// they would leave no room at all.
const MAPPED_FRACTION: u64 = 3;

/// The resident memory of a process.
#[derive(Clone, Copy, Debug)]
pub struct Resident {
    /// The memory that the kernel can't drop.
    pub anonymous: ByteSize,
    /// The pages of mapped files, which are mostly the code of the program.
    pub mapped: ByteSize,
}

/// How much memory scrapes may use.
#[derive(Clone, Copy, Debug)]
pub struct MemoryLimits {
    /// The budget for the pages and series of all targets.
    pub budget: ByteSize,
    /// The resident memory of the whole process beyond which only small targets may grow.
    pub process: ByteSize,
}

/// The memory for the pages and series of all targets of a scraper. Clones share it. The default has no limit.
#[derive(Clone, Debug)]
pub struct ScrapeMemory(Arc<Shared>);

#[derive(Debug)]
struct Shared {
    state: Mutex<State>,
    /// Is notified when a scrape begins to wait, and when memory is released while scrapes wait.
    changed: Notify,
    measure: fn() -> Option<Resident>,
}

#[derive(Debug)]
struct State {
    limits: MemoryLimits,
    /// The bytes that all targets keep between their scrapes.
    kept: u64,
    /// The bytes that all running scrapes hold.
    held: u64,
    /// The number of targets with each usual size.
    usual_sizes: BTreeMap<u64, u32>,
    /// The bytes that each waiting scrape asks for, in the order of arrival.
    waiting: BTreeMap<u64, u64>,
    next_ticket: u64,
}

/// Why a scrape has got no memory.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum MemoryError {
    #[error(
        "the page is too large for the scraper's memory (--memory.limit): it has at least {}{}, and needs over {} of a budget \
         of {}, {cause}",
        page.rounded(),
        metric.as_ref().map_or_else(String::new, |metric| format!(", mostly of the metric {metric:?}")),
        needed.rounded(),
        budget.rounded()
    )]
    TooLarge { page: ByteSize, metric: Option<String>, needed: ByteSize, budget: ByteSize, cause: Shortage },
    #[error(
        "timed out waiting for {} of the scraper's memory (--memory.limit): other scrapes use the budget of {}",
        needed.rounded(),
        budget.rounded()
    )]
    Busy { needed: ByteSize, budget: ByteSize },
}

impl MemoryError {
    /// Notes that the page has at least this size in bytes.
    pub(crate) fn with_page_size(mut self, bytes: u64) -> Self {
        if let Self::TooLarge { page, .. } = &mut self {
            *page = ByteSize(bytes).max(*page);
        }
        self
    }
}

/// What has left a growing scrape no room.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Shortage {
    #[error("of which {} are reserved for other targets", .0.rounded())]
    OtherTargets(ByteSize),
    #[error("while the process already uses {}", .0.rounded())]
    Process(ByteSize),
    #[error("which it has recently exceeded")]
    RecentFailure,
}

impl Default for ScrapeMemory {
    fn default() -> Self {
        // Sums of sizes stay far from an overflow.
        let unlimited = ByteSize(u64::MAX / 4);
        Self::new(MemoryLimits { budget: unlimited, process: unlimited }, || None)
    }
}

impl ScrapeMemory {
    /// Creates the memory of a scraper. `measure` measures the process, and returns `None` if that is impossible.
    pub fn new(limits: MemoryLimits, measure: fn() -> Option<Resident>) -> Self {
        let state =
            State { limits, kept: 0, held: 0, usual_sizes: BTreeMap::new(), waiting: BTreeMap::new(), next_ticket: 0 };
        Self(Arc::new(Shared { state: Mutex::new(state), changed: Notify::new(), measure }))
    }

    /// Changes the limits. Targets that do not grow go on, also if the new budget is smaller.
    pub fn set_limits(&self, limits: MemoryLimits) {
        self.change(|state| state.limits = limits);
    }

    /// The bytes that targets keep and scrapes hold.
    pub fn used(&self) -> u64 {
        let state = self.0.state.lock();
        state.kept + state.held
    }

    fn budget(&self) -> ByteSize {
        self.0.state.lock().limits.budget
    }

    /// Changes the state, and lets waiting scrapes check it again.
    fn change(&self, change: impl FnOnce(&mut State)) {
        let mut state = self.0.state.lock();
        change(&mut state);
        if !state.waiting.is_empty() {
            self.0.changed.notify_waiters();
        }
    }

    /// Waits until a scrape can hold the usual size of its target.
    async fn hold_usual(&self, bytes: u64) {
        let ticket = {
            let mut state = self.0.state.lock();
            let number = state.next_ticket;
            if state.try_hold_usual(bytes, number) {
                return;
            }
            state.next_ticket += 1;
            state.waiting.insert(number, bytes);
            Ticket { memory: self, number }
        };
        // Growing scrapes give their memory back.
        self.0.changed.notify_waiters();
        loop {
            let changed = self.0.changed.notified();
            if self.0.state.lock().try_hold_usual(bytes, ticket.number) {
                return;
            }
            changed.await;
        }
    }

    /// Waits until a scrape of its usual size waits for memory.
    async fn demanded(&self) {
        loop {
            let changed = self.0.changed.notified();
            if !self.0.state.lock().waiting.is_empty() {
                return;
            }
            changed.await;
        }
    }

    /// Lets a growing scrape of a target hold `wanted` bytes instead of `held`.
    fn grow(&self, target: Footprint, held: u64, wanted: u64) -> Result<(), Shortage> {
        let is_small = wanted <= SMALL_BYTES;
        // Charges are estimates, and the process has other uses for its memory.
        let resident = if is_small { None } else { (self.0.measure)() };
        let mut state = self.0.state.lock();
        let budget = state.limits.budget.bytes();
        let awaited = if is_small { 0 } else { state.waiting.values().sum() };
        let of_others = state.kept + (state.held - held) + awaited + state.left_free(wanted, FREE_OF_GROWING);
        if of_others + wanted > budget {
            return Err(Shortage::OtherTargets(ByteSize(of_others.min(budget))));
        }
        state.check_lasting_room(target, wanted)?;
        if let Some(Resident { anonymous, mapped }) = resident {
            let limit = state.limits.process.bytes();
            let used = anonymous.bytes() + mapped.bytes().min(limit / MAPPED_FRACTION);
            if used + (wanted - held) > limit {
                return Err(Shortage::Process(ByteSize(used)));
            }
        }
        state.held += wanted - held;
        Ok(())
    }
}

/// What a target has of the memory between its scrapes, in bytes.
#[derive(Clone, Copy, Debug, Default)]
struct Footprint {
    usual: u64,
    kept: u64,
}

/// The place of a scrape among those that wait. Dropping the ticket gives the place up.
struct Ticket<'a> {
    memory: &'a ScrapeMemory,
    number: u64,
}

impl Drop for Ticket<'_> {
    fn drop(&mut self) {
        self.memory.change(|state| {
            state.waiting.remove(&self.number);
        });
    }
}

impl State {
    fn left_free(&self, held: u64, fraction: u64) -> u64 {
        (FREE_PER_HELD * held).min(self.limits.budget.bytes() / fraction)
    }

    fn try_hold_usual(&mut self, bytes: u64, ticket: u64) -> bool {
        let budget = self.limits.budget.bytes();
        // The largest target must get its turn, even if targets keep more than expected or the budget has shrunk.
        let least_room = self.largest_usual_except(0) + 2 * (budget / FREE_OF_USUAL);
        let room = budget.saturating_sub(self.kept).max(least_room);
        // Otherwise a stream of medium scrapes would never leave room for a large one.
        let of_first_in_line = match self.waiting.first_key_value() {
            Some((first, awaited)) if *first < ticket && bytes > SMALL_BYTES => *awaited,
            _ => 0,
        };
        let fits = self.held + bytes + of_first_in_line + self.left_free(bytes, FREE_OF_USUAL) <= room;
        if fits {
            self.held += bytes;
        }
        fits
    }

    /// Checks that the largest other target can still be scraped once a target keeps the series of a scrape that holds `bytes`.
    fn check_lasting_room(&self, target: Footprint, bytes: u64) -> Result<(), Shortage> {
        let budget = self.limits.budget.bytes();
        let of_others =
            self.kept - target.kept + self.largest_usual_except(target.usual) + self.left_free(bytes, FREE_OF_GROWING);
        if of_others + bytes / HELD_PER_KEPT > budget {
            return Err(Shortage::OtherTargets(ByteSize(of_others.min(budget))));
        }
        Ok(())
    }

    /// The largest usual size of all targets but one whose usual size is `own`.
    fn largest_usual_except(&self, own: u64) -> u64 {
        let mut sizes = self.usual_sizes.iter().rev();
        sizes.find(|(size, count)| **size != own || **count > 1).map_or(0, |(size, _)| *size)
    }

    fn replace_footprint(&mut self, old: Footprint, new: Footprint) {
        self.kept = self.kept - old.kept + new.kept;
        if old.usual == new.usual {
            return;
        }
        if let Some(count) = self.usual_sizes.get_mut(&old.usual) {
            *count -= 1;
            if *count == 0 {
                self.usual_sizes.remove(&old.usual);
            }
        }
        if new.usual > 0 {
            *self.usual_sizes.entry(new.usual).or_default() += 1;
        }
    }
}
