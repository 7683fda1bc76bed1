//! The disk buffer: what a shard has after an outage must be what it would have without one.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use distributor::{Delivery, Outgoing, PushedSeries};
use exposition::{Format, Options};
use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;
use futures::{FutureExt, StreamExt};
use model::{Labels, RingName, TargetId, TenantId};
use parking_lot::Mutex;
use stdx::{ByteSize, Clock, CpuPool, RealDisk, Tasks};
use telemetry::Registry;
use tokio::sync::oneshot;

use super::{FakeShard, Samples};
use crate::disk_buffer::{DiskBuffer, DiskBufferConfig};
use crate::job::Job;
use crate::metrics::Metrics;
use crate::outbox::Outbox;
use crate::page::{Page, Pages, Report, Stamp, Tools};
use crate::shipment::{Header, PartOrder, Shipment, Shipped, Sink};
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
    queue: Vec<(Outgoing, oneshot::Sender<Delivery>)>,
}

impl Link {
    fn new() -> Arc<Self> {
        Arc::new(Self { shard: FakeShard::new(), state: Mutex::default() })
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
        async move { futures::future::join_all(answers).await.into_iter().map(Result::unwrap).collect() }.boxed()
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
    disk: Arc<DiskBuffer>,
    registry: Registry,
    tasks: Tasks,
    targets: BTreeMap<u128, (Pages, Sent)>,
    tools: Tools,
}

fn config(folder: &Path, limit: ByteSize) -> DiskBufferConfig {
    DiskBufferConfig { folder: folder.to_owned(), limit, memory: ByteSize::mib(1), disk: Arc::new(RealDisk) }
}

impl Scraper {
    fn start(link: &Arc<Link>, config: DiskBufferConfig) -> Self {
        let (clock, tasks, registry) = (Clock::system(), Tasks::new(), Registry::new());
        let metrics = Metrics::register(&registry);
        let disk = DiskBuffer::open(config, link.clone(), clock.clone(), CpuPool::inline(), metrics).unwrap();
        tasks.spawn("disk-buffer", disk.clone().run(tasks.clone()));
        let outbox = Outbox::new(link.clone(), clock, Some(disk.clone()));
        Self { outbox, disk, registry, tasks, targets: BTreeMap::new(), tools: Tools::new(1) }
    }

    /// Scrapes all targets at this tick, and handles answers until the next one.
    async fn scrape(&mut self, tick: i64) {
        for id in 0..TARGETS {
            let stamp = stamp(tick);
            let (job, target) = (Job::new("j"), target(id));
            let report = |counts, health| Report {
                health,
                duration_seconds: 0.5,
                counts,
                timeout_seconds: 10.0,
                sample_limit: 0,
                body_size: 9,
            };
            let body = page(id, tick);
            let (pages, sent) = self.targets.entry(id).or_default();
            let page = Page { body: body.as_bytes(), format: Format::Text, job: &job, target: &target };
            let rows = pages.rows(page, stamp, &mut self.tools, report);
            rows.result.unwrap();
            let header = Header {
                ring: RingName::default(),
                feature_level: 0,
                tenant: TenantId::default(),
                target: target.id,
                owner_epoch: 1,
                interval_ms: INTERVAL.as_millis() as i64,
                failed_without_lease: false,
                writer: 0,
                stamp,
            };
            sent.push(self.outbox.send(Shipment::rows(&header, rows.parts), PartOrder::AfterParents));
        }
        let next = Clock::system().now() + INTERVAL;
        for (pages, sent) in self.targets.values_mut() {
            while let Some(Some(shipped)) =
                Clock::system().timeout(next.duration_since(Clock::system().now()), sent.next()).await
            {
                shipped.iter().for_each(|shipped| pages.on_reply(shipped.part, &shipped.reply));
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

fn stamp(tick: i64) -> Stamp {
    let tick_ms = 1_700_000_000_000 + tick * INTERVAL.as_millis() as i64;
    Stamp { tick_ms, timestamp_ms: tick_ms, wall_ms: tick_ms }
}

/// The page of a target, whose series change every ten scrapes.
fn page(id: u128, tick: i64) -> String {
    let series = (0..20).filter(|series| (series + tick / 10) % 5 != 0);
    series.map(|series| format!("a{{s=\"{series}\"}} {}\n", tick * series + id as i64)).collect()
}

fn target(id: u128) -> Target {
    Target {
        id: TargetId(id + 1),
        tenant: TenantId::default(),
        labels: Labels::from_pairs([("instance", format!("i{id}").as_str()), ("job", "j")]),
        discovered: Labels::empty(),
        url: String::new(),
        unix_socket: None,
        interval: INTERVAL,
        timeout: INTERVAL,
        options: Options::default(),
    }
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
        scraper.disk.drain(Duration::from_secs(60)).await;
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
    let (link, tasks) = (Link::new(), Tasks::new());
    let sink: Arc<dyn Sink> = link.clone();
    let mut series = crate::BufferedSeries::new(RingName::default(), TenantId::default(), TargetId(1));
    let mut outcomes = Vec::new();
    for tick in 0..60 {
        match tick {
            5 => link.interrupt(),
            50 => link.repair(),
            _ => {}
        }
        let tick_ms = stamp(tick).tick_ms;
        let at = crate::ComputedTick { tick_ms, timestamp_ms: tick_ms, interval_ms: 15_000, owner_epoch: 1 };
        let result = vec![(Labels::from_pairs([("__name__", "a")]), model::Value::Float(tick as f64))];
        series.send(&sink, &tasks, at, result).unwrap();
        Clock::system().sleep(INTERVAL).await;
        outcomes.extend(series.take_outcomes());
    }
    assert_eq!(outcomes, vec![Ok(crate::Stored::default()); 60]);
    let expected: Samples = (0..60).map(|tick| (stamp(tick).tick_ms, Some(tick as f64))).collect();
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
    scraper.disk.drain(Duration::from_secs(60)).await;
    let stored = link.shard.read();
    let count: usize = stored.values().flatten().filter(|(_, value)| value.is_some()).count();
    let newest = stored.values().flatten().map(|(time, _)| *time).max();
    assert_eq!(newest, Some(stamp(59).tick_ms));
    // Each page has 16 series, and five about the scrape.
    assert_eq!(count as f64 + dropped, 60.0 * TARGETS as f64 * 21.0);
    scraper.tasks.stop();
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
    scraper.disk.drain(Duration::from_secs(60)).await;
    assert_eq!(scraper.metric("scraper_disk_buffer_damaged_files_total"), 2.0);
    let stored = link.shard.read();
    let newest = stored.values().flatten().map(|(time, _)| *time).max();
    assert_eq!(newest, Some(stamp(19).tick_ms));
    scraper.tasks.stop();
}
