//! The cluster's time.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use stdx::{Clock, Instant, TimeSource};

/// The last time received from meta, plus the monotonic time elapsed since. A wall clock that is wrong or jumps must neither
/// close a window too early nor make ticks appear to be from the future.
#[derive(Clone)]
pub(crate) struct ClusterTime(Arc<Inner>);

struct Inner {
    own: Clock,
    received: Mutex<Option<(Instant, i64)>>,
}

impl ClusterTime {
    /// Starts with the node's own time, which is used until meta sends one.
    pub(crate) fn new(own: Clock) -> Self {
        Self(Arc::new(Inner { own, received: Mutex::default() }))
    }

    /// Takes over the time of a reply from meta. `asked` is when the request was sent.
    pub(crate) fn observe(&self, asked: Instant, wall_ms: i64) {
        if wall_ms == 0 {
            // Meta's leader has no cluster time yet.
            return;
        }
        let under_way = self.0.own.now().duration_since(asked);
        *self.0.received.lock() = Some((asked + under_way / 2, wall_ms));
    }

    /// The cluster's time in ms; `None` until meta has sent it. Irreversible steps wait for it.
    pub(crate) fn known_ms(&self) -> Option<i64> {
        let (at, wall_ms) = (*self.0.received.lock())?;
        Some(wall_ms + milliseconds(self.0.own.now().duration_since(at)))
    }

    /// A clock that returns this time.
    pub(crate) fn clock(&self) -> Clock {
        Clock::new(self.clone()).aligned()
    }

    /// The node's own wall clock minus the cluster's time, in seconds.
    pub(crate) fn own_ahead_seconds(&self) -> f64 {
        (self.0.own.wall_ms() - self.wall_ms()) as f64 / 1000.0
    }

    /// The node's own wall clock, in ms.
    pub(crate) fn own_wall_ms(&self) -> i64 {
        self.0.own.wall_ms()
    }
}

impl TimeSource for ClusterTime {
    fn wall_ms(&self) -> i64 {
        self.known_ms().unwrap_or_else(|| self.0.own.wall_ms())
    }
}

fn milliseconds(duration: Duration) -> i64 {
    i64::try_from(duration.as_millis()).unwrap_or(i64::MAX)
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicI64, Ordering};

    use super::*;

    struct Wrong(Arc<AtomicI64>);

    impl TimeSource for Wrong {
        fn wall_ms(&self) -> i64 {
            self.0.load(Ordering::Relaxed)
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_jump_of_the_wall_clock_is_ignored_once_meta_has_sent_the_time() {
        let wall = Arc::new(AtomicI64::new(5_000));
        let time = ClusterTime::new(Clock::new(Wrong(wall.clone())));
        assert_eq!((time.clock().wall_ms(), time.known_ms()), (5_000, None));
        let asked = time.clock().now();
        tokio::time::sleep(Duration::from_millis(20)).await;
        time.observe(asked, 1_000);
        assert_eq!(time.clock().wall_ms(), 1_010, "half of the round trip is added");
        wall.store(3_600_000, Ordering::Relaxed);
        tokio::time::sleep(Duration::from_millis(500)).await;
        assert_eq!(time.clock().wall_ms(), 1_510);
        assert!((time.own_ahead_seconds() - 3_598.49).abs() < 1e-9);
    }
}
