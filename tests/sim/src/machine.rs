//! The parts of a node that survive its process.

use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};

use stdx::{Clock, Rng, TimeSource};

use crate::{Bug, Coverage, ShardLogs, SimDisk, SimLog};

/// The disks and the clock of a node.
#[derive(Clone)]
pub struct Machine {
    /// The disk for files.
    pub disk: SimDisk,
    /// The log device.
    pub log: SimLog,
    /// The wall clock.
    pub clock: SkewedClock,
}

impl Machine {
    /// A new machine whose clock follows `time`.
    pub fn new(time: &Clock, rng: &Rng, coverage: &Coverage, shard_logs: &ShardLogs, bug: Bug) -> Self {
        Self {
            disk: SimDisk::new(rng.fork()),
            log: SimLog::new(time.clone(), rng.fork(), coverage.clone(), shard_logs.clone(), bug),
            clock: SkewedClock { time: time.clone(), ahead_ms: Arc::default() },
        }
    }

    /// Simulates a power failure: unsynced data are lost.
    pub fn power_off(&self) {
        self.disk.power_off();
        self.log.power_off();
    }

    /// Ends the process. Its writes reach the disk.
    pub fn process_ends(&self) {
        self.disk.process_ends();
        self.log.process_ends();
    }
}

/// A wall clock that may be wrong. Clones share it.
#[derive(Clone)]
pub struct SkewedClock {
    time: Clock,
    ahead_ms: Arc<AtomicI64>,
}

impl SkewedClock {
    /// Sets by how many ms the clock is ahead.
    pub fn set_ahead(&self, by_ms: i64) {
        self.ahead_ms.store(by_ms, Ordering::Relaxed);
    }

    /// A handle on the clock.
    pub fn handle(&self) -> Clock {
        Clock::new(self.clone())
    }
}

impl TimeSource for SkewedClock {
    fn wall_ms(&self) -> i64 {
        self.time.wall_ms() + self.ahead_ms.load(Ordering::Relaxed)
    }
}
