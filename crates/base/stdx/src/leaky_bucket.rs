//! The arithmetic of rate limits.

use std::time::Duration;

use crate::Instant;

/// An amount, such as bytes or requests, that drains at a rate. The user decides at which level to wait or to refuse.
///
/// Each call takes the rate, so that a limit can change at run time.
#[derive(Clone, Copy, Debug)]
pub struct LeakyBucket {
    level: f64,
    drained_at: Instant,
}

impl LeakyBucket {
    /// An empty bucket.
    pub fn new(now: Instant) -> Self {
        Self { level: 0.0, drained_at: now }
    }

    /// Drains the bucket until `now`, and returns its level. An empty bucket saves nothing up.
    pub fn drain(&mut self, per_second: f64, now: Instant) -> f64 {
        let elapsed = now.saturating_duration_since(self.drained_at);
        self.level = (self.level - per_second * elapsed.as_secs_f64()).max(0.0);
        self.drained_at += elapsed;
        self.level
    }

    /// Adds an amount at the time of the last drain.
    pub fn add(&mut self, amount: f64) {
        self.level += amount;
    }

    /// How long after the last drain the bucket falls to `level`; `None` if it is below that level.
    pub fn time_until(&self, level: f64, per_second: f64) -> Option<Duration> {
        let seconds = (self.level - level) / per_second;
        (self.level >= level).then(|| Duration::try_from_secs_f64(seconds).unwrap_or(Duration::MAX))
    }

    /// Adds an amount at the time `now`, and returns when the bucket is empty.
    pub(crate) fn schedule(&mut self, amount: f64, per_second: f64, now: Instant) -> Instant {
        self.drain(per_second, now);
        self.add(amount);
        self.drained_at + Duration::from_secs_f64(self.level / per_second)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Clock;

    const SECOND: Duration = Duration::from_secs(1);

    #[test]
    fn the_level_falls_at_the_rate_and_not_below_zero() {
        let start = Clock::system().now();
        let mut bucket = LeakyBucket::new(start);
        bucket.add(10.0);
        assert_eq!(bucket.drain(2.0, start + SECOND), 8.0);
        assert_eq!(bucket.drain(2.0, start), 8.0);
        assert_eq!(
            [4.0, 8.0, 9.0].map(|level| bucket.time_until(level, 2.0)),
            [Some(2 * SECOND), Some(Duration::ZERO), None]
        );
        assert_eq!(bucket.time_until(0.0, f64::MIN_POSITIVE), Some(Duration::MAX));
        assert_eq!(bucket.drain(2.0, start + 60 * SECOND), 0.0);
    }

    #[test]
    fn concurrent_amounts_share_the_rate_and_idle_time_is_not_saved() {
        let start = Clock::system().now();
        let mut bucket = LeakyBucket::new(start);
        let ends = [0, 0, 0, 60].map(|seconds| bucket.schedule(1.0, 0.5, start + seconds * SECOND) - start);
        assert_eq!(ends, [2, 4, 6, 62].map(Duration::from_secs));
    }
}
