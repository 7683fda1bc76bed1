//! Bounds the bytes that one of several tenants has in flight to the shards: docs/adr/0015-fairness.md.
//!
//! A log is applied in order, so the backlog of a tenant must wait before it gets there. The bound grows while appends take their
//! usual time, and shrinks while they queue.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use stdx::Clock;
use tokio::sync::Notify;

/// The lowest bound. A larger request is sent alone.
const LEAST_BYTES: u64 = 16 << 10;
/// After this time a request goes on regardless of the bound. So each connection can send about two requests a second.
const LONGEST_WAIT: Duration = Duration::from_millis(500);
/// The bound changes after at least this many appends.
const ROUND_APPENDS: usize = 8;
/// Appends queue if their median takes this many times as long as usual, and this much longer. Leaders propose every 20 ms, so the
/// times vary also without a queue.
const QUEUEING: f64 = 1.25;
const JITTER: Duration = Duration::from_millis(5);

/// The pushes of a tenant between their arrival and the answers of the shards.
#[derive(Default)]
pub(super) struct Window {
    bound: Mutex<Bound>,
    /// The first waiting request holds this lock, which the others get in order.
    front: tokio::sync::Mutex<()>,
    released: Notify,
}

/// The place of a request in its window, until it is dropped.
pub(crate) struct InFlight {
    window: Arc<Window>,
    bytes: u64,
}

impl Window {
    /// Waits until a request of this size may be decoded and stored.
    pub(super) async fn enter(self: Arc<Self>, bytes: u64, clock: &Clock) -> InFlight {
        let waiting = async {
            let _front = self.front.lock().await;
            while !self.bound.lock().try_add(bytes) {
                self.released.notified().await;
            }
        };
        if clock.timeout(LONGEST_WAIT, waiting).await.is_none() {
            self.bound.lock().add_overdue(bytes);
        }
        InFlight { window: self, bytes }
    }
}

impl InFlight {
    /// Notes how long the shards took to store the request.
    pub(crate) fn stored_after(self, time: Duration) {
        self.window.bound.lock().note(self.bytes, time);
    }
}

impl Drop for InFlight {
    fn drop(&mut self) {
        self.window.bound.lock().used_bytes -= self.bytes;
        self.window.released.notify_one();
    }
}

struct Bound {
    limit_bytes: u64,
    used_bytes: u64,
    /// The median time of appends without a queue.
    usual: Duration,
    /// Whether appends have queued since the usual time was measured with the lowest bound. Until then the bound doubles.
    has_queued: bool,
    round: Round,
}

/// The appends since the last decision.
#[derive(Default)]
struct Round {
    times: Vec<Duration>,
    bytes: u64,
    peak_bytes: u64,
    has_delayed: bool,
    has_overdue: bool,
}

impl Default for Bound {
    fn default() -> Self {
        Self {
            limit_bytes: LEAST_BYTES,
            used_bytes: 0,
            usual: Duration::ZERO,
            has_queued: false,
            round: Round::default(),
        }
    }
}

impl Bound {
    fn try_add(&mut self, bytes: u64) -> bool {
        let fits = self.used_bytes == 0 || self.used_bytes + bytes <= self.limit_bytes;
        match fits {
            true => self.add(bytes),
            false => self.round.has_delayed = true,
        }
        fits
    }

    /// A bound that makes requests wait this long holds nothing back, and only slows their sender down.
    fn add_overdue(&mut self, bytes: u64) {
        self.add(bytes);
        self.round.has_overdue = true;
    }

    fn add(&mut self, bytes: u64) {
        self.used_bytes += bytes;
        self.round.peak_bytes = self.round.peak_bytes.max(self.used_bytes);
    }

    fn note(&mut self, bytes: u64, time: Duration) {
        self.round.times.push(time);
        self.round.bytes += bytes;
        // The first appends of a round began under the bound before.
        if self.round.times.len() >= ROUND_APPENDS && self.round.bytes >= 2 * self.round.peak_bytes {
            self.end_round();
        }
    }

    fn end_round(&mut self) {
        let Round { mut times, bytes, peak_bytes, has_delayed, has_overdue } = std::mem::take(&mut self.round);
        times.sort_unstable();
        let median = times[times.len() / 2];
        let request_bytes = bytes / times.len() as u64;
        if median > self.usual.mul_f64(QUEUEING) + JITTER {
            self.has_queued = self.limit_bytes > LEAST_BYTES;
            if self.has_queued && !has_overdue {
                self.limit_bytes = (self.limit_bytes.min(peak_bytes) / 3 * 2).max(LEAST_BYTES);
                return;
            }
            // The bound can't be lower, so what remains is taken for a slower disk or network.
            self.usual = median;
        }
        self.usual -= self.usual.saturating_sub(median) / 8;
        if has_delayed {
            let base_bytes = self.limit_bytes.max(if has_overdue { peak_bytes } else { request_bytes });
            let step_bytes = if self.has_queued { (base_bytes / 8).max(request_bytes / 2) } else { base_bytes };
            self.limit_bytes = base_bytes + step_bytes;
        }
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;

    use super::*;

    /// Lets 100 senders push, and returns how many of them were in flight at most in the second half of the time.
    fn most_in_flight(bound: &mut Bound, append_ms: impl Fn(u64) -> u64) -> u64 {
        let mut step = |_| {
            let count = (0..100).take_while(|_| bound.try_add(LEAST_BYTES)).count() as u64;
            for _ in 0..count {
                bound.note(LEAST_BYTES, Duration::from_millis(append_ms(count)));
            }
            bound.used_bytes = 0;
            count
        };
        let counts: Vec<u64> = (0..1000).map(&mut step).collect();
        *counts[500..].iter().max().unwrap()
    }

    #[test]
    fn the_bound_follows_what_the_shards_take_without_queueing() {
        let mut bound = Bound::default();
        assert_eq!(most_in_flight(&mut bound, |_| 20), 100);
        let of_ten = most_in_flight(&mut bound, |count| 2 * count.max(10));
        assert!((10..20).contains(&of_ten), "{of_ten}");
        assert_eq!(most_in_flight(&mut bound, |_| 200), 100, "a slow disk is no reason to wait");
    }

    #[test]
    fn jitter_does_not_hold_a_sender_back() {
        for seed in 0..20 {
            let rng = stdx::Rng::from_seed(seed);
            let append_ms = |_| 60 + rng.below(20) + if rng.below(10) == 0 { 300 } else { 0 };
            assert_eq!(most_in_flight(&mut Bound::default(), append_ms), 100, "seed {seed}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_request_waits_for_room_but_not_for_long() {
        let clock = Clock::system();
        let window = Arc::<Window>::default();
        let enter = || window.clone().enter(LEAST_BYTES * 2, &clock).boxed();
        let began = clock.now();
        let first = enter().await;
        assert!(enter().now_or_never().is_none(), "this one is canceled");
        let mut second = enter();
        assert!((&mut second).now_or_never().is_none());
        drop(first);
        let second = second.await;
        assert_eq!(clock.now(), began);
        let third = enter().await;
        assert_eq!(clock.now(), began + LONGEST_WAIT);
        drop([second, third]);
        assert_eq!(window.bound.lock().used_bytes, 0);
    }
}
