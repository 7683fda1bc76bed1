//! Limits the bytes on an uplink, so that the link is full and its queue is short: docs/adr/0022-uplinks.md.

use std::time::Duration;

use parking_lot::Mutex;
use stdx::{Clock, Instant};

use crate::window::{Room, Window};

/// The limit of a new stream: half a second at 256 kbit/s.
const FIRST_BYTES: u64 = 16 << 10;
/// The first usual round trip raises the limit to what the slowest supported link carries in that time. Growing to it would take 15 s on a
/// long link.
const SLOWEST_BYTES_PER_SECOND: f64 = 32_000.0;
/// A longer round trip includes a queue, or the handshakes of a new connection.
const LONGEST_ROUND_TRIP: Duration = Duration::from_millis(2600);
const LEAST_BYTES: u64 = 4 << 10;
/// How many full batches fit into the limit. With fewer, the link would often wait for room for the next one.
const BATCHES: u64 = 4;
/// The limit is chosen so that a batch waits in queues for this long, or for half a round trip if that is longer.
const QUEUEING: Duration = Duration::from_millis(500);

/// The bytes that were sent on a stream, and that the gateway has not received yet.
pub(crate) struct Pace {
    clock: Clock,
    /// Batches are sent in the order of their arrival, so that small ones can't starve a large one.
    /// It holds the earliest time for the next one.
    turn: tokio::sync::Mutex<Instant>,
    window: Window,
    estimate: Mutex<Estimate>,
}

struct Estimate {
    limit: u64,
    /// The round trip without own queues.
    base: Duration,
    /// The bytes of all batches on the link.
    on_link: u64,
    /// Whether there was a round trip of at most [`LONGEST_ROUND_TRIP`].
    has_usual_round_trip: bool,
}

impl Estimate {
    /// How long a batch is meant to wait in queues.
    fn queueing(&self) -> Duration {
        QUEUEING.max(self.base / 2)
    }

    /// How much of the limit a batch takes. A record can't be divided, and if a large one took all, the link would be empty for a
    /// round trip before and after it.
    fn charge(&self, bytes: u64) -> u64 {
        let share = self.queueing().div_duration_f64(self.base.saturating_add(self.queueing()));
        bytes.min((self.limit as f64 * share) as u64)
    }

    /// The pause after a batch that spreads the limit over a round trip. Sent at once, it would delay the renewals of the lease by
    /// that long. Large records keep the limit small, so the pause is at most the batch's time on the slowest supported link.
    fn pause_after(&self, charge: u64) -> Duration {
        if self.base == Duration::MAX {
            return Duration::ZERO;
        }
        let bytes_per_second = SLOWEST_BYTES_PER_SECOND.max(self.limit as f64 / self.base.as_secs_f64());
        Duration::from_secs_f64(charge as f64 / bytes_per_second)
    }
}

/// A batch on the link.
pub(crate) struct OnLink<'p> {
    pace: &'p Pace,
    _room: Room<'p>,
    sent: Instant,
    bytes: u64,
    /// The bytes that were on the link when it was sent.
    ahead: u64,
}

impl Pace {
    /// The size of batches until there is a stream.
    pub(crate) const FIRST_BATCH_BYTES: u64 = FIRST_BYTES / BATCHES;

    pub(crate) fn new(clock: Clock) -> Self {
        let estimate =
            Mutex::new(Estimate { limit: FIRST_BYTES, base: Duration::MAX, on_link: 0, has_usual_round_trip: false });
        Self { turn: tokio::sync::Mutex::new(clock.now()), clock, window: Window::new(FIRST_BYTES), estimate }
    }

    /// The size of the next batch.
    pub(crate) fn batch_bytes(&self) -> u64 {
        self.estimate.lock().limit / BATCHES
    }

    /// The bytes that the gateway has not received yet.
    pub(crate) fn bytes_on_link(&self) -> u64 {
        self.estimate.lock().on_link
    }

    /// Waits until a batch may be sent; `None` once the stream is closed.
    pub(crate) async fn enter(&self, bytes: u64) -> Option<OnLink<'_>> {
        let mut earliest = self.turn.lock().await;
        if *earliest > self.clock.now() {
            self.clock.sleep_until(*earliest).await;
        }
        let charge = self.estimate.lock().charge(bytes);
        let room = self.window.room(charge).await?;
        let mut estimate = self.estimate.lock();
        let ahead = estimate.on_link;
        estimate.on_link += bytes;
        let sent = self.clock.now();
        *earliest = sent + estimate.pause_after(charge);
        Some(OnLink { pace: self, _room: room, sent, bytes, ahead })
    }

    pub(crate) fn close(&self) {
        self.window.close();
    }
}

impl OnLink<'_> {
    /// Frees the room of a batch that the gateway has received, and adjusts the limit by its round trip.
    pub(crate) fn received(self) {
        let Self { pace, sent, bytes, ahead, .. } = self;
        let round_trip = (pace.clock.now() - sent).max(Duration::from_millis(1));
        let mut estimate = pace.estimate.lock();
        if round_trip <= LONGEST_ROUND_TRIP && !std::mem::replace(&mut estimate.has_usual_round_trip, true) {
            estimate.limit = estimate.limit.max((SLOWEST_BYTES_PER_SECOND * round_trip.as_secs_f64()) as u64);
        }
        // If the round trip is long even now, the route has changed, or the queue is that of other traffic.
        let has_no_own_queue = estimate.limit == LEAST_BYTES && ahead < LEAST_BYTES;
        estimate.base = if has_no_own_queue { round_trip } else { estimate.base.min(round_trip) };
        let wanted = estimate.base + estimate.queueing();
        // Within one round trip, the limit at most doubles or halves. One that is not used says nothing about the link.
        let is_used = 2 * BATCHES * (ahead + bytes) >= estimate.limit;
        let gain = (wanted.div_duration_f64(round_trip) - 1.0).clamp(-0.5, if is_used { 1.0 } else { 0.0 });
        let change = gain * bytes.min(estimate.limit) as f64;
        estimate.limit = estimate.limit.saturating_add_signed(change as i64).max(LEAST_BYTES);
        pace.window.set_limit(estimate.limit);
    }
}

impl Drop for OnLink<'_> {
    fn drop(&mut self) {
        self.pace.estimate.lock().on_link -= self.bytes;
    }
}

#[cfg(test)]
mod tests {
    use futures::future::join_all;

    use super::*;

    /// A link with one queue, and 16 shards with backlogs.
    struct Link {
        pace: Pace,
        free_at: Mutex<Instant>,
        /// The size of each shard's batches, if its records can't be divided.
        sizes: Option<[u64; 16]>,
    }

    impl Link {
        fn new() -> Self {
            Self { pace: Pace::new(Clock::system()), free_at: Mutex::new(Clock::system().now()), sizes: None }
        }

        /// Sends for a minute. Returns the used share of the link, and the longest wait in its queue.
        async fn minute(&self, bytes_per_second: f64, round_trip_ms: u64) -> (f64, Duration) {
            let clock = &self.pace.clock;
            let began = clock.now();
            let shard = |number: usize| async move {
                let (mut sent, mut longest) = (0, Duration::ZERO);
                while clock.now() < began + Duration::from_secs(60) {
                    let bytes = self.sizes.map_or(self.pace.batch_bytes().min(256 << 10), |sizes| sizes[number]);
                    let on_link = self.pace.enter(bytes).await.unwrap();
                    let start = clock.now().max(*self.free_at.lock());
                    let end = start + Duration::from_secs_f64(bytes as f64 / bytes_per_second);
                    *self.free_at.lock() = end;
                    sent += bytes;
                    longest = longest.max(start - clock.now());
                    clock.sleep_until(end + Duration::from_millis(round_trip_ms)).await;
                    on_link.received();
                }
                (sent, longest)
            };
            let shards = join_all((0..16).map(shard)).await;
            let sent: u64 = shards.iter().map(|(sent, _)| sent).sum();
            let longest = shards.iter().map(|(_, longest)| *longest).max().unwrap();
            (sent as f64 / bytes_per_second / (clock.now() - began).as_secs_f64(), longest)
        }
    }

    #[tokio::test(start_paused = true)]
    async fn the_link_is_full_and_its_queue_stays_short() {
        for (rate, round_trip_ms) in [(32e3, 40), (32e3, 2000), (250e3, 40), (250e3, 2000), (12e6, 100)] {
            let link = Link::new();
            link.minute(rate, round_trip_ms).await;
            for _ in 0..10 {
                let (used, queue) = link.minute(rate, round_trip_ms).await;
                assert!(used > 0.8 && queue < Duration::from_secs(2), "{rate} {round_trip_ms}: {used} {queue:?}");
            }
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_long_link_is_full_within_its_first_minute() {
        let link = Link::new();
        // The first batch waits for the handshakes.
        let first = link.pace.enter(Pace::FIRST_BATCH_BYTES).await.unwrap();
        link.pace.clock.sleep(Duration::from_secs(6)).await;
        first.received();
        let (used, queue) = link.minute(32e3, 2000).await;
        assert!(used > 0.92 && queue < Duration::from_millis(1500), "{used} {queue:?}");
    }

    #[tokio::test(start_paused = true)]
    async fn large_records_among_small_ones_fill_a_long_link() {
        for round_trip_ms in [600, 2000] {
            let sizes = Some(std::array::from_fn(|shard| if shard % 8 < 3 { 40_000 } else { 400 }));
            let link = Link { sizes, ..Link::new() };
            link.minute(32e3, round_trip_ms).await;
            let (used, _) = link.minute(32e3, round_trip_ms).await;
            assert!(used > 0.8, "{round_trip_ms}: {used}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn the_limit_follows_a_link_that_changes() {
        let link = Link::new();
        for (rate, round_trip_ms) in [(250e3, 40), (250e3, 2000), (32e3, 40), (1e6, 40)] {
            for _ in 0..3 {
                link.minute(rate, round_trip_ms).await;
            }
            let (used, queue) = link.minute(rate, round_trip_ms).await;
            assert!(used > 0.8 && queue < Duration::from_secs(2), "{rate} {round_trip_ms}: {used} {queue:?}");
        }
    }
}
