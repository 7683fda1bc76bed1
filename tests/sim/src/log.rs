//! A simulated log device: syncs take time, and unsynced writes are lost in a power failure.

use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use model::ShardId;
use parking_lot::Mutex;
use raftlog::{Completion, GroupState, LogDevice, LogLost, MemoryDevice, Write};
use stdx::{Clock, Rng, Tasks};

use crate::{Bug, Coverage, Event, ShardLogs};

/// The log device of a machine. Synced writes survive. Handles fail once their process has ended.
#[derive(Clone)]
pub struct SimLog(Arc<Hardware>);

struct Hardware {
    state: Mutex<State>,
    clock: Clock,
    rng: Rng,
    tasks: Tasks,
    coverage: Coverage,
    shard_logs: ShardLogs,
}

struct State {
    /// The number of restarts.
    boot: u64,
    /// The written data, synced or not, as the process sees them.
    seen: MemoryDevice,
    /// The durable data.
    durable: MemoryDevice,
    /// Writes that are not durable yet, in order.
    unsynced: Vec<Write>,
    /// Submitted writes that are not written yet, in order.
    queue: VecDeque<(Write, Completion)>,
    /// How many of these are being written.
    under_way: usize,
    /// The shortest and the longest time of a synced write.
    latency: [Duration; 2],
    failure: Option<io::ErrorKind>,
    bug: Bug,
    /// Groups whose durable log had a gap, or lost entries, and where.
    holes: BTreeMap<u32, String>,
    /// The last term of each group whose vote was written.
    terms: BTreeMap<u32, u64>,
}

/// The longest time of an unsynced write.
const UNSYNCED_LATENCY: Duration = Duration::from_micros(500);
/// The shortest and the longest time until a write is durable that an injected bug reports early.
const DELAYED_SYNC: [Duration; 2] = [Duration::from_secs(1), Duration::from_secs(5)];

impl SimLog {
    /// An empty device without latency.
    pub fn new(clock: Clock, rng: Rng, coverage: Coverage, shard_logs: ShardLogs, bug: Bug) -> Self {
        let state = State {
            boot: 0,
            seen: MemoryDevice::new(),
            durable: MemoryDevice::new(),
            unsynced: Vec::new(),
            queue: VecDeque::new(),
            under_way: 0,
            latency: [Duration::ZERO; 2],
            failure: None,
            bug,
            holes: BTreeMap::new(),
            terms: BTreeMap::new(),
        };
        Self(Arc::new(Hardware { state: Mutex::new(state), clock, rng, tasks: Tasks::new(), coverage, shard_logs }))
    }

    /// Sets the shortest and the longest time of a synced write.
    pub fn set_latency(&self, least: Duration, most: Duration) {
        self.0.state.lock().latency = [least, most];
    }

    /// Makes every write fail until the next restart.
    pub fn fail(&self, kind: io::ErrorKind) {
        self.0.state.lock().failure = Some(kind);
    }

    /// Whether writes fail.
    pub(crate) fn is_failing(&self) -> bool {
        self.0.state.lock().failure.is_some()
    }

    /// Simulates a power failure: a random prefix of the unsynced writes survives, and its last write may be torn.
    pub fn power_off(&self) {
        let mut state = self.0.state.lock();
        let mut lost = std::mem::take(&mut state.unsynced);
        let ended = state.end_process();
        // Writes after a failed one fail, too.
        let written = if state.failure.take().is_some() { 0 } else { ended.under_way };
        lost.extend(ended.queue.iter().take(written).map(|(write, _)| write.clone()));
        let kept = self.0.rng.below(lost.len() as u64 + 1) as usize;
        if kept < lost.len() {
            self.0.coverage.note(Event::UnsyncedLost);
        }
        lost.iter().take(kept).for_each(|write| state.settle(write.clone()));
        if let Some(Write::Append { group, first, entries }) = lost.get(kept) {
            let whole = self.0.rng.below(entries.len() as u64 + 1) as usize;
            self.0.coverage.note(Event::TornWrite);
            state.settle(Write::Append { group: *group, first: *first, entries: entries[..whole].to_vec() });
        }
        state.seen = state.durable.clone();
        drop(state);
        ended.complete();
    }

    /// Ends the process that uses the device. Finished writes are kept, writes under way may be kept, and queued ones are lost.
    pub fn process_ends(&self) {
        let mut state = self.0.state.lock();
        let ended = state.end_process();
        let mut kept = std::mem::take(&mut state.unsynced);
        if state.failure.take().is_none() && self.0.rng.below(2) == 0 {
            kept.extend(ended.queue.iter().take(ended.under_way).map(|(write, _)| write.clone()));
        }
        kept.into_iter().for_each(|write| state.settle(write));
        state.seen = state.durable.clone();
        drop(state);
        ended.complete();
    }

    /// The device as a new process sees it.
    pub fn open(&self) -> Arc<dyn LogDevice> {
        Arc::new(Handle { device: self.clone(), boot: self.0.state.lock().boot })
    }

    fn submit(&self, boot: u64, write: Write, done: Completion) {
        if let Write::Append { group, entries, .. } = &write {
            self.0.shard_logs.note(ShardId(*group), entries);
        }
        let mut state = self.0.state.lock();
        if state.boot != boot {
            drop(state);
            return done(Err(no_power()));
        }
        if let Some(kind) = state.failure {
            drop(state);
            return done(Err(io::Error::new(kind, "the disk fails")));
        }
        // A write must not overtake those from before a change of the latency.
        if state.latency[1].is_zero() && state.queue.is_empty() {
            state.settle_all();
            state.seen.submit(write.clone(), Box::new(drop));
            state.settle(write);
            drop(state);
            return done(Ok(()));
        }
        if state.bug.reports_before_sync(&write) {
            state.seen.submit(write.clone(), Box::new(drop));
            self.sync_later(&mut state, write);
            drop(state);
            return done(Ok(()));
        }
        state.queue.push_back((write, done));
        self.start_writing(&mut state);
    }

    /// Makes a write durable that was reported already: a vote independently, any other write in order.
    fn sync_later(&self, state: &mut State, write: Write) {
        let vote = matches!(write, Write::Vote { .. }).then(|| write.clone());
        if vote.is_none() {
            state.unsynced.push(write);
        }
        let device = self.clone();
        let boot = state.boot;
        let delay = self.0.rng.duration(DELAYED_SYNC[0], DELAYED_SYNC[1]);
        self.0.tasks.spawn("delayed-sync", async move {
            device.0.clock.sleep(delay).await;
            let mut state = device.0.state.lock();
            if state.boot == boot {
                vote.into_iter().for_each(|vote| state.settle(vote));
                state.settle_all();
            }
        });
    }

    /// Writes everything that is queued as one batch, as the thread of the real device does, and syncs if any write requires
    /// it.
    fn start_writing(&self, state: &mut State) {
        if state.under_way > 0 || state.queue.is_empty() {
            return;
        }
        state.under_way = state.queue.len();
        let syncs = state.queue.iter().any(|(write, _)| write.must_be_durable());
        let latency = if syncs { state.latency } else { [Duration::ZERO, UNSYNCED_LATENCY] };
        let device = self.clone();
        let boot = state.boot;
        let latency = self.0.rng.duration(latency[0], latency[1]);
        self.0.tasks.spawn("write", async move {
            device.0.clock.sleep(latency).await;
            device.end_writing(boot, syncs);
        });
    }

    fn end_writing(&self, boot: u64, syncs: bool) {
        let mut state = self.0.state.lock();
        if state.boot != boot {
            return;
        }
        let count = std::mem::take(&mut state.under_way);
        let written: Vec<_> = state.queue.drain(..count).collect();
        let failure = state.failure;
        if failure.is_none() {
            for (write, _) in &written {
                state.seen.submit(write.clone(), Box::new(drop));
                state.unsynced.push(write.clone());
            }
            if syncs {
                state.settle_all();
            }
        }
        self.start_writing(&mut state);
        drop(state);
        for (_, done) in written {
            done(failure.map_or(Ok(()), |kind| Err(io::Error::new(kind, "the disk fails"))));
        }
    }

    /// Records that a replica is in `term`.
    ///
    /// # Errors
    /// If the replica was in a later term before: then that term was not durable when the process ended.
    pub(crate) fn witness(&self, group: u32, term: u64) -> Result<(), u64> {
        let mut state = self.0.state.lock();
        if let Some(seen) = state.terms.get(&group).filter(|seen| **seen > term) {
            return Err(*seen);
        }
        // A replica reports a new term before it has written its vote, which may still be lost.
        let written = state.seen.state(group).ok().and_then(|state| state.vote).map(|vote| vote.term);
        if state.failure.is_none() && state.queue.is_empty() && written == Some(term) {
            state.terms.insert(group, term);
        }
        Ok(())
    }

    /// The number of durable entries of a group, including purged ones.
    pub(crate) fn durable_count(&self, group: u32) -> u64 {
        self.0.state.lock().durable_count(group)
    }

    /// The gaps found in durable logs.
    pub(crate) fn holes(&self) -> Vec<String> {
        self.0.state.lock().holes.values().cloned().collect()
    }
}

/// The writes that a process had under way when it ended.
struct Ended {
    queue: VecDeque<(Write, Completion)>,
    under_way: usize,
}

impl Ended {
    fn complete(self) {
        self.queue.into_iter().for_each(|(_, done)| done(Err(no_power())));
    }
}

impl State {
    fn end_process(&mut self) -> Ended {
        self.boot += 1;
        Ended { queue: std::mem::take(&mut self.queue), under_way: std::mem::take(&mut self.under_way) }
    }

    fn settle_all(&mut self) {
        std::mem::take(&mut self.unsynced).into_iter().for_each(|write| self.settle(write));
    }

    fn durable_count(&self, group: u32) -> u64 {
        let Ok(known) = self.durable.state(group) else { return 0 };
        let last = known.entries.map(|(_, last)| last).max(known.purged.map(|purged| purged.log_index));
        last.map_or(0, |last| last + 1)
    }

    fn settle(&mut self, write: Write) {
        match &write {
            Write::Append { group, first, .. } => self.check_append(*group, *first),
            // The group is rebuilt empty. A replica that is only removed keeps its term.
            Write::Remove { group, vote: None, .. } => drop(self.terms.remove(group)),
            _ => {}
        }
        if !self.bug.forgets(&write) {
            self.durable.submit(write, Box::new(drop));
        }
    }

    /// Checks that entries are consecutive: a replica truncates its log before it replaces entries.
    fn check_append(&mut self, group: u32, first: u64) {
        let count = self.durable_count(group);
        if count > 0 && first != count {
            let what = format!("the log of group {group} has {count} entries, but the next ones begin at {first}");
            self.holes.insert(group, what);
        }
    }
}

struct Handle {
    device: SimLog,
    boot: u64,
}

impl Handle {
    fn read<T>(&self, read: impl FnOnce(&MemoryDevice) -> io::Result<T>) -> io::Result<T> {
        let state = self.device.0.state.lock();
        if state.boot == self.boot { read(&state.seen) } else { Err(no_power()) }
    }
}

impl LogDevice for Handle {
    fn submit(&self, write: Write, done: Completion) {
        self.device.submit(self.boot, write, done);
    }

    fn entries(&self, group: u32, range: Range<u64>, limit_bytes: usize) -> io::Result<Vec<Bytes>> {
        self.read(|seen| seen.entries(group, range, limit_bytes))
    }

    fn state(&self, group: u32) -> io::Result<GroupState> {
        self.read(|seen| seen.state(group))
    }

    fn close(&self) -> Result<(), LogLost> {
        Ok(())
    }
}

/// The error for a process that continues after its machine has lost power.
pub(crate) fn no_power() -> io::Error {
    io::Error::other("the machine has no power")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::time::virtual_clock;

    #[tokio::test(start_paused = true)]
    async fn writes_keep_their_order_when_a_slow_device_loses_its_latency() {
        let clock = virtual_clock(0);
        let log = SimLog::new(clock.clone(), Rng::from_seed(1), Coverage::default(), ShardLogs::default(), Bug::NONE);
        let group = ShardId::META.0;
        let second = Duration::from_secs(1);
        for (first, latency) in (0..).zip([Duration::ZERO, second, Duration::ZERO]) {
            log.set_latency(latency, latency);
            log.open().submit(Write::Append { group, first, entries: vec![Bytes::new()] }, Box::new(drop));
        }
        clock.sleep(2 * second).await;
        assert_eq!((log.holes(), log.durable_count(group)), (Vec::new(), 3));
    }
}
