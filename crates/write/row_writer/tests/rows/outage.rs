//! The disk buffer: what a shard has after an outage must be what it would have without one.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use distributor::{Delivery, Outgoing, PushedSeries};
use fake_shard::{FakeShard, Samples};
use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;
use futures::{FutureExt, StreamExt};
use model::{Labels, RingName, TargetId, TenantId};
use parking_lot::Mutex;
use row_writer::{
    BufferedSeries, ComputedTick, DeliveryMetrics, DiskBufferConfig, Outbox, PartOrder, Shipped, Sink, Stored,
    TargetRows,
};
use stdx::{ByteSize, Clock, CpuPool, RealDisk, Tasks};
use telemetry::Registry;
use tokio::sync::oneshot;

use crate::target::Target;

const INTERVAL: Duration = Duration::from_secs(15);
const TARGETS: u128 = 3;

/// The connection to a shard. While it is interrupted, it keeps records like the distributor.
struct Link {
    shard: FakeShard,
    state: Mutex<LinkState>,
}

#[derive(Default)]
struct LinkState {
    is_down: bool,
    /// How long answers take.
    delay: Duration,
    queue: Vec<(Outgoing, oneshot::Sender<Delivery>)>,
}

impl Link {
    fn new() -> Arc<Self> {
        Arc::new(Self { shard: FakeShard::default(), state: Mutex::default() })
    }

    fn apply(&self, outgoing: &Outgoing) -> Delivery {
        let Some(proto::entry::record::Record::Scrape(scrape)) = &outgoing.record.record else {
            panic!("scrapers send scrapes")
        };
        Ok(self.shard.apply(scrape))
    }

    fn interrupt(&self) {
        self.state.lock().is_down = true;
    }

    fn repair(&self) {
        let mut state = self.state.lock();
        state.is_down = false;
        for (outgoing, answer) in state.queue.drain(..) {
            // The sender may have stopped.
            let _ = answer.send(self.apply(&outgoing));
        }
    }
}

impl Sink for Link {
    fn append(&self, records: Vec<Outgoing>) -> BoxFuture<'static, Vec<Delivery>> {
        let mut state = self.state.lock();
        let mut answers = Vec::new();
        for outgoing in records {
            let (sender, answer) = oneshot::channel();
            if state.is_down {
                state.queue.push((outgoing, sender));
            } else {
                sender.send(self.apply(&outgoing)).unwrap();
            }
            answers.push(answer);
        }
        let delay = state.delay;
        async move {
            let answers = futures::future::join_all(answers).await;
            if !delay.is_zero() {
                Clock::system().sleep(delay).await;
            }
            answers.into_iter().map(Result::unwrap).collect()
        }
        .boxed()
    }

    fn delay(&self) -> Duration {
        self.state.lock().delay
    }

    fn push(&self, _: &TenantId, _: &RingName, _: &[PushedSeries]) -> BoxFuture<'static, Vec<Delivery>> {
        panic!("the pages of these tests have one sample of each series")
    }

    fn is_ready(&self) -> bool {
        true
    }
}

/// The scrapes of a target that wait for their answers.
type Sent = FuturesUnordered<BoxFuture<'static, Vec<Shipped>>>;

/// A scraper with a few targets, and its disk buffer.
struct Scraper {
    outbox: Outbox,
    registry: Registry,
    /// The ticks of the scrapes that the disk buffer has reported as delivered.
    delivered: Arc<Mutex<Vec<i64>>>,
    tasks: Tasks,
    targets: BTreeMap<u128, (Target, Sent)>,
}

fn config(folder: &Path, limit: ByteSize) -> DiskBufferConfig {
    DiskBufferConfig {
        folder: folder.to_owned(),
        limit,
        spare_bytes: None,
        memory: ByteSize::mib(1),
        disk: Arc::new(RealDisk),
    }
}

impl Scraper {
    fn start(link: &Arc<Link>, config: DiskBufferConfig) -> Self {
        let clock = Clock::system();
        let tasks = Tasks::new();
        let registry = Registry::new();
        let outbox = Outbox::new(link.clone(), clock);
        let metrics = DeliveryMetrics::register(&registry);
        let delivered = Arc::new(Mutex::new(Vec::new()));
        let ticks = delivered.clone();
        let note = move |shipped: &[Shipped]| ticks.lock().extend(shipped.iter().map(|it| it.stamp.tick_ms));
        let outbox = outbox.with_disk_buffer(config, CpuPool::inline(), metrics, Some(Arc::new(note)), &tasks).unwrap();
        Self { outbox, registry, delivered, tasks, targets: BTreeMap::new() }
    }

    /// Scrapes all targets at this tick, and handles answers until the next one.
    async fn scrape(&mut self, tick: i64) {
        for id in 0..TARGETS {
            let new = || (Target::new(id + 1, INTERVAL.as_millis() as i64, TargetRows::default()), Sent::new());
            let (target, sent) = self.targets.entry(id).or_insert_with(new);
            let (shipments, _) = target.shipments(tick_ms(tick), Some(page(id, tick)));
            sent.push(self.outbox.send(shipments, PartOrder::AfterParents));
        }
        let next = Clock::system().now() + INTERVAL;
        for (target, sent) in self.targets.values_mut() {
            while let Some(Some(shipped)) =
                Clock::system().timeout(next.duration_since(Clock::system().now()), sent.next()).await
            {
                shipped.iter().for_each(|shipped| target.layouts.on_shipped(shipped));
            }
        }
        Clock::system().sleep_until(next).await;
    }

    fn metric(&self, name: &str) -> f64 {
        let text = self.registry.encode().unwrap();
        let lines = text.lines().filter(|line| line.starts_with(&format!("ringwood_{name}")));
        lines.map(|line| line.rsplit(' ').next().unwrap().parse::<f64>().unwrap()).sum()
    }
}

fn tick_ms(tick: i64) -> i64 {
    1_700_000_000_000 + tick * INTERVAL.as_millis() as i64
}

/// The page of a target, whose series change every ten scrapes.
fn page(id: u128, tick: i64) -> Vec<(Labels, f64)> {
    let labels = |series: i64| Labels::from_pairs([("__name__", "a"), ("s", &format!("{id}-{series}"))]);
    let series = (0..20).filter(|series| (series + tick / 10) % 5 != 0);
    series.map(|series| (labels(series), (tick * series + id as i64) as f64)).collect()
}

/// What a shard has after these scrapes without an outage. The scraper restarts before the scrape `restart`.
async fn undisturbed(folder: PathBuf, ticks: i64, restart: Option<i64>) -> BTreeMap<String, Samples> {
    let link = Link::new();
    let mut scraper = Scraper::start(&link, config(&folder, ByteSize::mib(64)));
    for tick in 0..ticks {
        if restart == Some(tick) {
            scraper.targets.clear();
        }
        scraper.scrape(tick).await;
    }
    assert_eq!(std::fs::read_dir(&folder).unwrap().count(), 0, "without an outage, nothing is written");
    link.shard.read()
}

#[tokio::test(start_paused = true)]
async fn the_delivery_of_kept_scrapes_is_reported() {
    let folder = tempfile::tempdir().unwrap();
    let link = Link::new();
    let mut scraper = Scraper::start(&link, config(folder.path(), ByteSize::mib(64)));
    link.interrupt();
    scraper.scrape(0).await;
    scraper.scrape(1).await;
    assert!(scraper.delivered.lock().is_empty());
    link.repair();
    scraper.scrape(2).await;
    assert_eq!(scraper.delivered.lock().iter().filter(|it| **it == tick_ms(1)).count(), TARGETS as usize);
}

#[tokio::test(start_paused = true)]
async fn an_outage_changes_nothing_that_is_stored() {
    for restart in [None, Some(30)] {
        let folder = tempfile::tempdir().unwrap();
        let link = Link::new();
        let buffer = folder.path().join("buffer");
        let mut scraper = Scraper::start(&link, config(&buffer, ByteSize::mib(64)));
        for tick in 0..60 {
            match tick {
                5 => link.interrupt(),
                6 => assert!(scraper.metric("scraper_disk_buffer_bytes") > 0.0),
                50 => link.repair(),
                _ => {}
            }
            if restart == Some(tick) {
                scraper.tasks.stop();
                scraper.tasks.wait().await;
                link.state.lock().queue.clear();
                scraper = Scraper::start(&link, config(&buffer, ByteSize::mib(64)));
            }
            scraper.scrape(tick).await;
        }
        scraper.outbox.drain(Duration::from_secs(60)).await;
        let expected = undisturbed(folder.path().join("undisturbed"), 60, restart).await;
        let stored = link.shard.read();
        assert_eq!(stored.len(), expected.len());
        for (series, samples) in expected {
            assert_eq!(stored[&series], samples, "{series}, restart {restart:?}");
        }
        assert_eq!(std::fs::read_dir(&buffer).unwrap().count(), 0, "what is delivered is removed");
        assert_eq!(scraper.metric("scraper_disk_buffer_bytes"), 0.0);
        // The buffer can be used again.
        link.interrupt();
        for tick in 60..70 {
            scraper.scrape(tick).await;
        }
        assert!(scraper.metric("scraper_disk_buffer_bytes") > 0.0);
        scraper.tasks.stop();
    }
}

#[tokio::test(start_paused = true)]
async fn computed_series_go_on_during_an_outage() {
    let link = Link::new();
    let tasks = Tasks::new();
    let sink: Arc<dyn Sink> = link.clone();
    let mut series = BufferedSeries::new(RingName::default(), TenantId::default(), TargetId(1), None);
    let mut outcomes = Vec::new();
    for tick in 0..60 {
        match tick {
            5 => link.interrupt(),
            50 => link.repair(),
            _ => {}
        }
        let tick_ms = tick_ms(tick);
        let at = ComputedTick { tick_ms, timestamp_ms: tick_ms, interval_ms: 15_000, owner_epoch: 1 };
        let result = vec![(Labels::from_pairs([("__name__", "a")]), model::Value::Float(tick as f64))];
        series.send(&sink, &tasks, at, result).unwrap();
        Clock::system().sleep(INTERVAL).await;
        outcomes.extend(series.take_outcomes());
    }
    assert_eq!(outcomes, vec![Ok(Stored::default()); 60]);
    let expected: Samples = (0..60).map(|tick| (tick_ms(tick), Some(tick as f64))).collect();
    assert_eq!(link.shard.read().into_values().collect::<Vec<_>>(), [expected]);
}

#[tokio::test(start_paused = true)]
async fn little_memory_does_not_slow_the_delivery_down() {
    let folder = tempfile::tempdir().unwrap();
    let link = Link::new();
    let little = || DiskBufferConfig { memory: ByteSize::kib(8), ..config(folder.path(), ByteSize::mib(64)) };
    let mut scraper = Scraper::start(&link, little());
    link.interrupt();
    for tick in 0..200 {
        scraper.scrape(tick).await;
    }
    link.repair();
    // 600 records, of which three fit into the memory.
    scraper.scrape(200).await;
    assert_eq!(scraper.metric("scraper_disk_buffer_bytes"), 0.0);
    assert_eq!(link.shard.read().values().flatten().filter(|(_, value)| value.is_some()).count(), 201 * 63);
    scraper.tasks.stop();
}

#[tokio::test(start_paused = true)]
async fn a_full_buffer_drops_and_counts_the_oldest_samples() {
    let folder = tempfile::tempdir().unwrap();
    let link = Link::new();
    let mut scraper = Scraper::start(&link, config(folder.path(), ByteSize::kib(8)));
    link.interrupt();
    for tick in 0..60 {
        scraper.scrape(tick).await;
    }
    assert!(scraper.metric("scraper_disk_buffer_bytes") <= 8192.0);
    // Another process has what is left.
    scraper.tasks.stop();
    scraper.tasks.wait().await;
    link.state.lock().queue.clear();
    let dropped = scraper.metric("scraper_disk_buffer_dropped_samples_total");
    let scraper = Scraper::start(&link, config(folder.path(), ByteSize::kib(8)));
    link.repair();
    scraper.outbox.drain(Duration::from_secs(60)).await;
    let stored = link.shard.read();
    let count: usize = stored.values().flatten().filter(|(_, value)| value.is_some()).count();
    let newest = stored.values().flatten().map(|(time, _)| *time).max();
    assert_eq!(newest, Some(tick_ms(59)));
    // Each page has 16 series, and five about the scrape.
    assert_eq!(count as f64 + dropped, 60.0 * TARGETS as f64 * 21.0);
    scraper.tasks.stop();
}

#[tokio::test(start_paused = true)]
async fn the_files_take_only_the_spare_room_of_their_disk_and_memory_stands_in() {
    for room_bytes in [0, 100, 32 << 10] {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().to_owned();
        let used_bytes = move || -> u64 {
            std::fs::read_dir(&path).unwrap().map(|entry| entry.unwrap().metadata().unwrap().len()).sum()
        };
        let measure = used_bytes.clone();
        let mut config = config(folder.path(), ByteSize::mib(64));
        config.spare_bytes = Some(Arc::new(move || u64::saturating_sub(room_bytes, measure())));
        let link = Link::new();
        let mut scraper = Scraper::start(&link, config);
        link.interrupt();
        for tick in 0..150 {
            scraper.scrape(tick).await;
        }
        assert!((room_bytes.saturating_sub(8 << 10)..=room_bytes).contains(&used_bytes()), "{}", used_bytes());
        link.repair();
        scraper.scrape(150).await;
        let stored = link.shard.read().values().flatten().filter(|(_, value)| value.is_some()).count();
        assert_eq!(stored, 151 * 63, "with room for {room_bytes} bytes");
        scraper.tasks.stop();
    }
}

#[tokio::test(start_paused = true)]
async fn damaged_files_are_counted_and_do_not_stop_the_others() {
    let folder = tempfile::tempdir().unwrap();
    let link = Link::new();
    let mut scraper = Scraper::start(&link, config(folder.path(), ByteSize::mib(64)));
    link.interrupt();
    for tick in 0..20 {
        scraper.scrape(tick).await;
    }
    scraper.tasks.stop();
    scraper.tasks.wait().await;
    link.state.lock().queue.clear();
    let mut names: Vec<PathBuf> =
        std::fs::read_dir(folder.path()).unwrap().map(|entry| entry.unwrap().path()).collect();
    names.retain(|name| name.extension().is_some_and(|kind| kind == "records"));
    names.sort();
    let mut bytes = std::fs::read(&names[1]).unwrap();
    *bytes.last_mut().unwrap() ^= 1;
    std::fs::write(&names[1], bytes).unwrap();
    std::fs::write(&names[2], b"RWROWS\0\x02 of the future").unwrap();
    let scraper = Scraper::start(&link, config(folder.path(), ByteSize::mib(64)));
    link.repair();
    scraper.outbox.drain(Duration::from_secs(60)).await;
    assert_eq!(scraper.metric("scraper_disk_buffer_damaged_files_total"), 2.0);
    let stored = link.shard.read();
    let newest = stored.values().flatten().map(|(time, _)| *time).max();
    assert_eq!(newest, Some(tick_ms(19)));
    scraper.tasks.stop();
}

#[tokio::test(start_paused = true)]
async fn scrapes_leave_the_files_although_some_are_always_on_a_long_link() {
    for delay_ms in [2500, 5500] {
        let folder = tempfile::tempdir().unwrap();
        let link = Link::new();
        link.state.lock().delay = Duration::from_millis(delay_ms);
        let scraper = Scraper::start(&link, config(folder.path(), ByteSize::mib(64)));
        let mut target = Target::new(1, INTERVAL.as_millis() as i64, TargetRows::default());
        link.interrupt();
        for second in 0..70 {
            let (shipments, _) = target.shipments(tick_ms(second), Some(page(0, 0)));
            scraper.tasks.spawn("scrape", scraper.outbox.send(shipments, PartOrder::AfterParents).map(drop));
            Clock::system().sleep(Duration::from_secs(1)).await;
            match second {
                15..20 => assert!(scraper.outbox.is_on_disk()),
                20 => link.repair(),
                40.. => assert!(!scraper.outbox.is_on_disk(), "{delay_ms} ms, after {second} s"),
                _ => {}
            }
        }
        assert_eq!(scraper.metric("scraper_disk_buffer_bytes"), 0.0);
        assert_eq!(link.shard.read().values().map(|samples| samples.len()).min(), Some(70));
    }
}
