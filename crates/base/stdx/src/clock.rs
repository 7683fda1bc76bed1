//! An injectable clock.

use std::fmt;
use std::future::Future;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

/// A point on the monotonic time line.
pub use tokio::time::Instant;

/// A source of wall clock time. The simulator has its own, with clocks that drift and jump.
pub trait TimeSource: Send + Sync {
    /// Milliseconds since the Unix epoch. May jump in both directions, so it must not be used to order events.
    fn wall_ms(&self) -> i64;
}

/// The clock of this node. Cheap to clone.
///
/// Two times exist: the wall clock, for what users see and store, and a monotonic one for deadlines and ages.
/// The monotonic one and all sleeping are tokio's, which a paused runtime turns into virtual time.
#[derive(Clone)]
pub struct Clock(Arc<Inner>);

struct Inner {
    source: Box<dyn TimeSource>,
    /// The start of the grid of [`Clock::sleep_about`].
    began: OnceLock<Instant>,
}

/// The intervals in ms of the common wake-ups of [`Clock::sleep_about`]. A sleep takes the longest one that fits into it.
const GRIDS_MS: [u64; 4] = [100, 200, 600, 1000];
/// A multiple of all of them.
const CYCLE_MS: i64 = 3000;

impl Clock {
    /// The machine's own time.
    pub fn system() -> Self {
        Self::new(SystemTime)
    }

    /// A clock whose wall time is that of `source`.
    pub fn new(source: impl TimeSource + 'static) -> Self {
        Self(Arc::new(Inner { source: Box::new(source), began: OnceLock::new() }))
    }

    /// Milliseconds since the Unix epoch by this node's wall clock.
    pub fn wall_ms(&self) -> i64 {
        self.0.source.wall_ms()
    }

    /// A point on the monotonic time line.
    #[expect(clippy::disallowed_methods, reason = "the only place that reads the system clock")]
    pub fn now(&self) -> Instant {
        Instant::now()
    }

    /// Waits for `duration`.
    pub async fn sleep(&self, duration: Duration) {
        tokio::time::sleep(duration).await;
    }

    /// Lets [`Self::sleep_about`] wake at the same wall times as in other processes, so that their periodic messages arrive
    /// together. It has no effect after the first such sleep.
    #[must_use]
    pub fn aligned(self) -> Self {
        let now = self.now();
        let phase = Duration::from_millis(self.wall_ms().rem_euclid(CYCLE_MS).unsigned_abs());
        self.0.began.get_or_init(|| now.checked_sub(phase).unwrap_or(now));
        self
    }

    /// Waits for about `duration`, so that many periodic tasks wake the processor at the same time. The error is at most half of
    /// it, and at most 500 ms.
    pub async fn sleep_about(&self, duration: Duration) {
        let now = self.now();
        let began = *self.0.began.get_or_init(|| now);
        let grids = GRIDS_MS.map(Duration::from_millis);
        let grid = grids.into_iter().rfind(|grid| *grid <= duration).unwrap_or(grids[0]);
        let wanted = now.duration_since(began) + duration;
        let steps = (wanted + grid / 2).as_millis() / grid.as_millis();
        let until = began + grid * u32::try_from(steps).unwrap_or(u32::MAX);
        self.sleep_until(if until > now { until } else { until + grid }).await;
    }

    /// Waits until `deadline`; returns at once when it has passed.
    pub async fn sleep_until(&self, deadline: Instant) {
        tokio::time::sleep_until(deadline).await;
    }

    /// Runs `work` for at most `limit`; `None` when it took longer, in which case it was dropped.
    pub async fn timeout<F: Future>(&self, limit: Duration, work: F) -> Option<F::Output> {
        tokio::time::timeout(limit, work).await.ok()
    }
}

impl fmt::Debug for Clock {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Clock({})", self.wall_ms())
    }
}

/// The machine's wall clock.
struct SystemTime;

impl TimeSource for SystemTime {
    #[expect(clippy::disallowed_methods, reason = "the only place that reads the system clock")]
    fn wall_ms(&self) -> i64 {
        let now = std::time::SystemTime::now();
        match now.duration_since(std::time::UNIX_EPOCH) {
            Ok(since) => since.as_millis() as i64,
            Err(before) => -(before.duration().as_millis() as i64),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn approximate_sleeps_wake_together() {
        let clock = Clock::system();
        let began = clock.now();
        let woken = async |after: u64, duration: u64| {
            clock.sleep(Duration::from_millis(after)).await;
            clock.sleep_about(Duration::from_millis(duration)).await;
            began.elapsed().as_millis()
        };
        clock.sleep_about(Duration::ZERO).await;
        let others =
            futures::future::join_all([(30, 1000), (49, 1000), (130, 1100), (7, 1010)].map(|(a, d)| woken(a, d)));
        assert_eq!(others.await, [1000; 4]);
        assert_eq!(woken(13, 0).await, 1100, "later in any case");
        let mut woken_at = Vec::new();
        for _ in 0..3 {
            woken_at.push(woken(1, 200).await);
        }
        assert_eq!(woken_at, [1400, 1600, 1800], "the time between two sleeps is not added up");
    }
}
