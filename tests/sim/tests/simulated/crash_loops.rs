//! The heads of an ingester that is killed again and again stay near their limit, and give an explosion no second share.

use std::ops::RangeFrom;
use std::time::Duration;

use cluster_state::ClusterParams;
use model::ShardId;
use sim::{FakeTarget, Node, Outsider, World, virtual_clock};
use stdx::Clock;

/// The heads have room for this many series. Ingesters charge 600 bytes for a series.
const CAPACITY: u32 = 1000;
/// What the two shards are charged in addition for the names of their labels.
const NAME_BYTES: u64 = 4 * 600;
const TARGET_SERIES: u32 = 10;
const RESTARTS: usize = 8;
const LIMIT: Duration = Duration::from_secs(10);

/// Scrapes new targets of some jobs in turn.
struct Sender {
    outsider: Outsider,
    clock: Clock,
    numbers: RangeFrom<u32>,
    jobs: u32,
    stored_series: u32,
}

impl Sender {
    /// Adds targets until series are refused, or until the heads have `most_series`.
    async fn grow(&mut self, most_series: u32) {
        while self.stored_series < most_series {
            let number = self.numbers.next().unwrap();
            let target = FakeTarget::new(number, TARGET_SERIES).in_job(&format!("job{}", number % self.jobs));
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

/// An ingester with two shards, whose heads are under pressure.
struct PressedIngester {
    world: World,
    node: Node,
    sender: Sender,
}

impl PressedIngester {
    /// Starts the ingester, and lets ten jobs fill its heads to 85 %.
    async fn start() -> Self {
        let clock = virtual_clock(1_790_000_000_000);
        let params = ClusterParams { shards: 2, replication: 1, block_window_ms: 7_200_000 };
        let mut world = World::new(&["a"], params, clock.clone());
        world.memory_limit_bytes = u64::from(CAPACITY) * 600 + NAME_BYTES;
        let node = world.start("a").await;
        let mut sender =
            Sender { outsider: world.outsider(), clock: clock.clone(), numbers: 0.., jobs: 10, stored_series: 0 };
        sender.grow(CAPACITY * 85 / 100).await;
        clock.sleep(2 * LIMIT).await;
        Self { world, node, sender }
    }

    /// Kills the ingester each time that it refuses series. Returns the number of stored series.
    async fn series_after_crash_loop(self) -> u32 {
        let Self { world, mut node, mut sender } = self;
        for _ in 0..RESTARTS {
            sender.grow(u32::MAX).await;
            // This is long enough for a write to the disk.
            sender.clock.sleep(Duration::from_millis(100)).await;
            node.kill().await;
            node = world.start("a").await;
            // The process lives long enough to load its heads, but not for the five seconds between two counts of them.
            sender.clock.sleep(Duration::from_secs(2)).await;
        }
        node.kill().await;
        sender.outsider.stop().await;
        sender.stored_series
    }
}

#[tokio::test(start_paused = true)]
async fn restarts_make_no_room_for_series() {
    let ingester = PressedIngester::start().await;
    let series = ingester.series_after_crash_loop().await;
    assert!((CAPACITY * 97 / 100..=CAPACITY).contains(&series), "{series}");
}

#[tokio::test(start_paused = true)]
async fn a_job_that_has_used_up_its_share_just_before_a_crash_gets_no_further_series() {
    let mut ingester = PressedIngester::start().await;
    ingester.sender.jobs = 1;
    ingester.sender.grow(u32::MAX).await;
    let when_refused = ingester.sender.stored_series;
    assert!(when_refused < CAPACITY * 95 / 100, "the job has got more than its share: {when_refused}");
    assert_eq!(ingester.series_after_crash_loop().await, when_refused);
}

#[tokio::test(start_paused = true)]
async fn the_copies_of_a_move_just_before_a_crash_loop_open_the_reserve_only_once() {
    let without_move = PressedIngester::start().await.series_after_crash_loop().await;
    let ingester = PressedIngester::start().await;
    ingester.sender.move_a_target().await;
    let series = ingester.series_after_crash_loop().await;
    // The copies must cost the senders no series.
    assert!((without_move..=CAPACITY * 11 / 10).contains(&series), "{series}, and {without_move} without a move");
}
