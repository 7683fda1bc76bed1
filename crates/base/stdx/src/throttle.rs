//! A rate limiter for bytes.

use std::num::NonZeroU64;
use std::sync::Arc;

use parking_lot::Mutex;

use crate::{Clock, LeakyBucket};

/// Limits the total rate of all users in bytes per second. Cheap to clone; clones share the limit.
///
/// There are no bursts: capacity that is unused during idle times is lost.
#[derive(Clone)]
pub struct Throttle(Arc<Inner>);

struct Inner {
    clock: Clock,
    bytes_per_second: Option<NonZeroU64>,
    state: Mutex<State>,
}

struct State {
    taken_bytes: u64,
    /// The bytes that are not within the rate yet.
    excess: LeakyBucket,
}

impl Throttle {
    /// Creates a limiter; with `None`, it only counts bytes.
    pub fn new(clock: Clock, bytes_per_second: Option<NonZeroU64>) -> Self {
        let state = Mutex::new(State { taken_bytes: 0, excess: LeakyBucket::new(clock.now()) });
        Self(Arc::new(Inner { clock, bytes_per_second, state }))
    }

    /// The limit in bytes per second; `None`: unlimited.
    pub fn bytes_per_second(&self) -> Option<NonZeroU64> {
        self.0.bytes_per_second
    }

    /// The total number of bytes taken.
    pub fn taken_bytes(&self) -> u64 {
        self.0.state.lock().taken_bytes
    }

    /// Takes bytes, and waits until they and all earlier ones are within the rate.
    pub async fn take(&self, bytes: u64) {
        let due = {
            let mut state = self.0.state.lock();
            state.taken_bytes += bytes;
            let Some(rate) = self.0.bytes_per_second else { return };
            state.excess.schedule(bytes as f64, rate.get() as f64, self.0.clock.now())
        };
        self.0.clock.sleep_until(due).await;
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    fn throttle(bytes_per_second: u64) -> (Clock, Throttle) {
        let clock = Clock::system();
        (clock.clone(), Throttle::new(clock, NonZeroU64::new(bytes_per_second)))
    }

    #[tokio::test(start_paused = true)]
    async fn clones_share_the_limit() {
        let (clock, throttle) = throttle(1000);
        let began = clock.now();
        let other = throttle.clone();
        tokio::join!(throttle.take(1500), other.take(500), throttle.take(1000));
        assert_eq!(clock.now() - began, Duration::from_secs(3));
        assert_eq!(throttle.taken_bytes(), 3000);
    }

    #[tokio::test(start_paused = true)]
    async fn unused_capacity_is_lost() {
        let (clock, throttle) = throttle(1000);
        throttle.take(10).await;
        clock.sleep(Duration::from_secs(100)).await;
        let began = clock.now();
        throttle.take(2000).await;
        assert_eq!(clock.now() - began, Duration::from_secs(2));
    }

    #[tokio::test(start_paused = true)]
    async fn without_a_limit_bytes_are_only_counted() {
        let (clock, throttle) = throttle(0);
        let began = clock.now();
        throttle.take(u64::MAX / 2).await;
        assert_eq!((clock.now(), throttle.taken_bytes()), (began, u64::MAX / 2));
    }
}
