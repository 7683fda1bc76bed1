//! Measures how long the log device of this node takes for a sync.

use std::io;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use raftlog::{Completion, GroupState, LogDevice, LogLost, Write};
use stdx::{Clock, Instant};

/// The times of the last syncs. One write is measured at a time, because concurrent ones share a sync.
#[derive(Default)]
pub(crate) struct SyncTimes {
    last: [Duration; 2],
    running_since: Option<Instant>,
}

impl SyncTimes {
    /// How long the next sync will take at least. A single slow one counts only while it lasts.
    pub(crate) fn expected(&self, now: Instant) -> Duration {
        let running = self.running_since.map(|since| now.duration_since(since));
        self.last.into_iter().min().max(running).unwrap_or_default()
    }

    /// Returns whether a write that begins now is measured.
    fn begin(&mut self, now: Instant) -> bool {
        let is_idle = self.running_since.is_none();
        self.running_since.get_or_insert(now);
        is_idle
    }

    fn end(&mut self, now: Instant) {
        let Some(since) = self.running_since.take() else { return };
        self.last.rotate_right(1);
        self.last[0] = now.duration_since(since);
    }
}

/// A log device whose syncs are measured.
pub(crate) struct TimedLog {
    pub(crate) device: Arc<dyn LogDevice>,
    pub(crate) times: Arc<Mutex<SyncTimes>>,
    pub(crate) clock: Clock,
}

impl LogDevice for TimedLog {
    fn submit(&self, write: Write, done: Completion) {
        let is_measured = write.must_be_durable() && self.times.lock().begin(self.clock.now());
        if !is_measured {
            return self.device.submit(write, done);
        }
        let times = self.times.clone();
        let clock = self.clock.clone();
        let measure = move |result| {
            times.lock().end(clock.now());
            done(result);
        };
        self.device.submit(write, Box::new(measure));
    }

    fn entries(&self, group: u32, range: Range<u64>, limit_bytes: usize) -> io::Result<Vec<Bytes>> {
        self.device.entries(group, range, limit_bytes)
    }

    fn state(&self, group: u32) -> io::Result<GroupState> {
        self.device.state(group)
    }

    fn close(&self) -> Result<(), LogLost> {
        self.device.close()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_disk_is_slow_during_a_stall_and_after_two_slow_syncs() {
        let mut times = SyncTimes::default();
        let mut now = Clock::system().now();
        for (sync_ms, afterwards_ms) in [(1000, 0), (1100, 1000), (5, 5)] {
            assert!(times.begin(now));
            now += Duration::from_millis(sync_ms);
            assert!(!times.begin(now));
            assert!(times.expected(now) >= Duration::from_millis(sync_ms));
            times.end(now);
            assert_eq!(times.expected(now), Duration::from_millis(afterwards_ms));
        }
    }
}
