//! The heads of an ingester that is killed again and again stay near their limit.

use std::ops::RangeFrom;
use std::time::Duration;

use cluster_state::ClusterParams;
use model::ShardId;
use sim::{FakeTarget, Outsider, World, virtual_clock};
use stdx::Clock;

/// The heads have room for this many series. Ingesters charge 600 bytes for a series.
const CAPACITY: u32 = 1000;
const TARGET_SERIES: u32 = 10;
const RESTARTS: usize = 8;
const LIMIT: Duration = Duration::from_secs(10);

/// Scrapes new targets of ten jobs in turn, so that no job is a culprit.
struct Sender {
    outsider: Outsider,
    clock: Clock,
    numbers: RangeFrom<u32>,
    stored_series: u32,
}

impl Sender {
    /// Adds targets until series are refused, or until the heads have `most_series`.
    async fn grow(&mut self, most_series: u32) {
        while self.stored_series < most_series {
            let number = self.numbers.next().unwrap();
            let target = FakeTarget::new(number, TARGET_SERIES).in_job(&format!("job{}", number % 10));
            let record = target.scrape(self.clock.wall_ms(), &[1.0; TARGET_SERIES as usize]);
            let answer = self.outsider.append(target.slot(), &record).await;
            self.stored_series += answer.new_series;
            if answer.refused_series > 0 {
                return;
            }
        }
    }

    /// Moves the slot of the first target to the other shard.
    async fn move_a_target(&self) {
        let slot = FakeTarget::new(0, TARGET_SERIES).slot();
        let shard = || self.outsider.client.state().shard_map.as_ref().unwrap().shard_of(slot);
        let other = ShardId(3 - shard().0);
        self.outsider.client.move_slot(slot, other, LIMIT).await.unwrap();
        while shard() != other {
            self.clock.sleep(Duration::from_millis(10)).await;
        }
    }
}

/// Fills the heads to 85 %, and then kills their ingester each time that it refuses series. Returns the number of stored series.
async fn series_after_crash_loop(has_move: bool) -> u32 {
    let clock = virtual_clock(1_790_000_000_000);
    let params = ClusterParams { shards: 2, replication: 1, block_window_ms: 7_200_000 };
    let mut world = World::new(&["a"], params, clock.clone());
    world.memory_limit_bytes = u64::from(CAPACITY) * 600;
    let mut node = world.start("a").await;
    let mut sender = Sender { outsider: world.outsider(), clock: clock.clone(), numbers: 0.., stored_series: 0 };
    sender.grow(CAPACITY * 85 / 100).await;
    clock.sleep(2 * LIMIT).await;
    if has_move {
        sender.move_a_target().await;
    }
    for _ in 0..RESTARTS {
        sender.grow(u32::MAX).await;
        node.kill().await;
        node = world.start("a").await;
        // The process lives long enough to load its heads, but not for the five seconds between two counts of them.
        clock.sleep(Duration::from_secs(2)).await;
    }
    node.kill().await;
    sender.outsider.stop().await;
    sender.stored_series
}

#[tokio::test(start_paused = true)]
async fn restarts_make_no_room_for_series() {
    assert_eq!(series_after_crash_loop(false).await, CAPACITY);
}

#[tokio::test(start_paused = true)]
async fn a_move_just_before_a_crash_loop_opens_the_reserve_only_once() {
    let series = series_after_crash_loop(true).await;
    assert!((CAPACITY..=CAPACITY * 11 / 10).contains(&series), "{series}");
}
