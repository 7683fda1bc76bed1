//! Virtual time.

use stdx::{Clock, Instant, TimeSource};
use tokio::runtime::{Builder, RngSeed};

/// A wall clock that follows tokio's time: in a paused runtime it stands still during work, and advances when all tasks wait.
struct VirtualTime {
    start_ms: i64,
    started: Instant,
}

impl TimeSource for VirtualTime {
    fn wall_ms(&self) -> i64 {
        let now = Clock::system().now();
        self.start_ms + now.duration_since(self.started).as_millis() as i64
    }
}

/// A clock whose wall time is `start_ms` now and advances with tokio's time.
pub fn virtual_clock(start_ms: i64) -> Clock {
    Clock::new(VirtualTime { start_ms, started: Clock::system().now() })
}

/// Runs a test in virtual time, with the order of tasks that a seed decides.
pub(crate) fn block_on<T>(seed: u64, test: impl Future<Output = T>) -> T {
    raftlog::seed_thread(seed);
    let order = RngSeed::from_bytes(&seed.to_le_bytes());
    Builder::new_current_thread().enable_time().start_paused(true).rng_seed(order).build().unwrap().block_on(test)
}
