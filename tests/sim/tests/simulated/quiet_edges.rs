//! Edge sites with the usual scrape intervals: how few messages they send, and how soon their faults are still noticed.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use cluster_state::{ClusterParams, FEATURE_LEVEL, LATE_AFTER_MS};
use model::{Labels, NodeId, RingName};
use proto::meta::{LateRing, LeaseRequest};
use scraper::Job;
use sim::{GatewayNode, Node, Outsider, Place, ScraperNode, TimePages, World, virtual_clock};
use stdx::{Clock, Tasks};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::sync::watch;
use transport::Net;

use crate::scraping::{longest_gap, read, targets};

const INTERVAL: Duration = Duration::from_secs(30);
const GATEWAY: &str = "gateway";
/// How often meta is asked for late rings.
const POLL: Duration = Duration::from_millis(100);

struct Centre {
    world: World,
    clock: Clock,
    ingesters: Vec<Node>,
    gateway: GatewayNode,
    outsider: Outsider,
}

impl Centre {
    async fn start(ingesters: &[&str]) -> Self {
        let clock = virtual_clock(1_790_000_000_000);
        let params = ClusterParams { shards: 1, replication: ingesters.len() as u32, block_window_ms: 7_200_000 };
        let world = World::new(ingesters, params, clock.clone());
        let ingesters = world.start_all().await;
        let gateway = world.start_gateway(GATEWAY).await;
        Self { outsider: world.outsider(), world, clock, ingesters, gateway }
    }

    /// Starts the scraper `name` of the ring that its name begins with.
    fn scraper(&self, name: &str, gateway: &str, target_count: u32, interval: Duration) -> ScraperNode {
        let ring = RingName::new(name.split('-').next().unwrap()).unwrap();
        let place = Place { ring, gateway: Some(gateway.to_owned()) };
        let addresses = (0..target_count).map(|number| format!("target-{number}:80"));
        let (_, discovered) = watch::channel(targets(addresses, Labels::empty()));
        let job = Job { interval, timeout: interval, ..Job::new("job") };
        self.world.run_scraper(&place, name, job, discovered, None, Arc::new(TimePages(self.clock.clone())))
    }

    async fn pass(&self, seconds: u64) {
        self.clock.sleep(Duration::from_secs(seconds)).await;
    }

    /// The first ring that a ruler would be told is late within some time.
    async fn late_within(&self, limit: Duration) -> Option<LateRing> {
        let until = self.clock.now() + limit;
        while self.clock.now() < until {
            let name = "ruler".to_owned();
            let ring = transport::RULERS.to_owned();
            let request =
                LeaseRequest { name, ring, asks_for_backlog: true, feature_level: FEATURE_LEVEL, ..Default::default() };
            let reply = self.outsider.client.lease(request, Duration::from_secs(10)).await.unwrap();
            if let Some(late) = reply.late_rings.into_iter().next() {
                return Some(late);
            }
            self.clock.sleep(POLL).await;
        }
        None
    }

    /// The time of the newest stored scrape of each target.
    async fn newest_ms(&self) -> Vec<i64> {
        read(&self.outsider, "asked_ms").await.values().map(|samples| *samples.keys().next_back().unwrap()).collect()
    }

    async fn stop(self, scrapers: impl IntoIterator<Item = ScraperNode>) {
        for scraper in scrapers {
            scraper.kill().await;
        }
        self.gateway.kill().await;
        for ingester in self.ingesters {
            ingester.kill().await;
        }
        self.outsider.stop().await;
    }
}

/// Passes connections on to the gateway, and counts the messages of their clients.
async fn count_messages(net: Arc<dyn Net>, count: Arc<AtomicU64>, tasks: Tasks) {
    let mut listener = net.listen("counter").await.unwrap();
    while let Ok(site) = listener.accept().await {
        let (from_site, mut to_site) = tokio::io::split(site);
        let (mut from_gateway, to_gateway) = tokio::io::split(net.connect(GATEWAY).await.unwrap());
        let count = count.clone();
        tasks.spawn_until_stopped("counted", async move {
            tokio::select! {
                _ = pass_frames(from_site, to_gateway, &count) => {}
                _ = tokio::io::copy(&mut from_gateway, &mut to_site) => {}
            }
        });
    }
}

/// A message is a frame of HTTP/2 with data, a ping, or the answer to one.
async fn pass_frames(
    mut from: impl AsyncRead + Unpin,
    mut to: impl AsyncWrite + Unpin,
    count: &AtomicU64,
) -> std::io::Result<()> {
    const DATA: u8 = 0;
    const PING: u8 = 6;
    let mut preface = [0; 24];
    from.read_exact(&mut preface).await?;
    to.write_all(&preface).await?;
    loop {
        let mut frame = vec![0; 9];
        from.read_exact(&mut frame).await?;
        let length = u32::from_be_bytes([0, frame[0], frame[1], frame[2]]) as usize;
        frame.resize(9 + length, 0);
        from.read_exact(&mut frame[9..]).await?;
        count.fetch_add(u64::from(length > 0 && [DATA, PING].contains(&frame[3])), Ordering::Relaxed);
        to.write_all(&frame).await?;
    }
}

#[tokio::test(start_paused = true)]
async fn an_idle_scraper_sends_at_most_one_message_in_three_seconds_and_is_never_late() {
    const SECONDS: u64 = 600;
    for (scraper_count, target_count) in [(1, 0), (1, 1), (2, 1)] {
        let centre = Centre::start(&["a"]).await;
        let tasks = Tasks::new();
        let count = Arc::new(AtomicU64::new(0));
        let counting = count_messages(centre.world.wires.at("counter"), count.clone(), tasks.clone());
        tasks.spawn_until_stopped("counter", counting);
        let start = |number| centre.scraper(&format!("east-{number}"), "counter", target_count, INTERVAL);
        let scrapers: Vec<_> = (0..scraper_count).map(start).collect();
        centre.pass(60).await;
        count.store(0, Ordering::Relaxed);
        let epoch = centre.outsider.client.state().scrapers.epoch_of(&RingName::new("east").unwrap());
        assert_eq!(centre.late_within(Duration::from_secs(SECONDS)).await, None);
        let each = count.load(Ordering::Relaxed) / scraper_count;
        println!("{scraper_count} scrapers of {target_count} targets: {each} messages each");
        assert!((SECONDS / 6..=SECONDS / 3).contains(&each));
        assert_eq!(centre.outsider.client.state().scrapers.epoch_of(&RingName::new("east").unwrap()), epoch);
        tasks.stop();
        centre.stop(scrapers).await;
    }
}

#[tokio::test(start_paused = true)]
async fn the_calls_of_a_gateway_to_meta_do_not_grow_with_its_sites() {
    let mut packets = Vec::new();
    for site_count in [8, 32] {
        let centre = Centre::start(&["a"]).await;
        let mut scrapers = Vec::new();
        for number in 0..site_count {
            // With this interval no lease is extended. The sites renew theirs at different times.
            scrapers.push(centre.scraper(&format!("site{number}"), GATEWAY, 0, Duration::from_secs(1)));
            centre.clock.sleep(Duration::from_millis(77)).await;
        }
        centre.pass(10).await;
        let count = Arc::new(AtomicU64::new(0));
        let counting = count.clone();
        centre.world.wires.observe(move |from, to, _| {
            counting.fetch_add(u64::from((from, to) == (GATEWAY, "a")), Ordering::Relaxed);
        });
        centre.pass(20).await;
        packets.push(count.load(Ordering::Relaxed));
        assert_eq!(centre.outsider.client.state().scrapers.iter().count(), site_count);
        centre.stop(scrapers).await;
    }
    assert!(packets[0] > 0 && packets[1] <= packets[0] * 5 / 4, "{packets:?}");
}

#[tokio::test(start_paused = true)]
async fn a_silent_site_is_late_five_seconds_after_its_first_missing_scrape() {
    let centre = Centre::start(&["a"]).await;
    let scraper = centre.scraper("east", GATEWAY, 1, INTERVAL);
    for before_scrape_ms in (0..14).map(|step| 100 + 450 * step) {
        centre.pass(45).await;
        let soon_ms = centre.clock.wall_ms() + before_scrape_ms;
        let planned_ms = (centre.newest_ms().await[0]..).step_by(INTERVAL.as_millis() as usize);
        let missing_ms = planned_ms.into_iter().find(|time_ms| *time_ms > soon_ms).unwrap();
        centre.clock.sleep(Duration::from_millis((missing_ms - soon_ms).unsigned_abs())).await;
        centre.world.wires.cut("east", GATEWAY);

        let late = centre.late_within(INTERVAL).await.unwrap();
        let after_ms = centre.clock.wall_ms() - missing_ms;
        println!("cut {before_scrape_ms} ms before the scrape: late {after_ms} ms after it, {late:?}");
        assert!(after_ms <= LATE_AFTER_MS + POLL.as_millis() as i64);
        assert!(late.delivered_ms <= missing_ms, "the replay would skip a tick that has lacked the scrape");
        centre.world.wires.restore("east", GATEWAY);
    }
    centre.pass(45).await;
    assert!(longest_gap(&read(&centre.outsider, "asked_ms").await) < INTERVAL * 3 / 2);
    centre.stop([scraper]).await;
}

#[tokio::test(start_paused = true)]
async fn no_scrape_of_a_silent_site_is_newer_than_meta_reports() {
    let centre = Centre::start(&["a"]).await;
    let scraper = centre.scraper("east", GATEWAY, 60, INTERVAL);
    for round in 0..8 {
        centre.clock.sleep(Duration::from_millis(40_000 + 370 * round)).await;
        centre.world.wires.cut("east", GATEWAY);
        let late = centre.late_within(INTERVAL).await.unwrap();
        // Rulers would take a newer sample for that of another sender. They allow for the usual time between two leases.
        let newest_ms = centre.newest_ms().await.into_iter().max().unwrap();
        assert!(newest_ms <= late.newest_ms.unwrap() + 1000, "{newest_ms}, {late:?}");
        centre.world.wires.restore("east", GATEWAY);
    }
    centre.stop([scraper]).await;
}

#[tokio::test(start_paused = true)]
async fn the_failover_of_a_scraper_loses_at_most_one_scrape_of_a_target() {
    for interval in [7, 10, 15, 30].map(Duration::from_secs) {
        let centre = Centre::start(&["a"]).await;
        let [staying, failing] = ["east-1", "east-2"].map(|name| centre.scraper(name, GATEWAY, 30, interval));
        centre.clock.sleep(3 * interval).await;
        failing.kill().await;
        assert_eq!(centre.late_within(3 * interval).await, None);
        let newest_ms = centre.newest_ms().await;
        let since_ms = centre.clock.wall_ms() - interval.as_millis() as i64 * 3 / 2;
        assert_eq!(newest_ms.iter().filter(|time_ms| **time_ms > since_ms).count(), 30);
        assert!(longest_gap(&read(&centre.outsider, "asked_ms").await) < interval * 5 / 2, "{interval:?}");
        centre.stop([staying]).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_new_leader_of_meta_waits_for_extended_leases_and_shows_no_site_as_late() {
    let mut centre = Centre::start(&["a", "b", "c"]).await;
    let mut scrapers = Vec::new();
    for number in 0..5 {
        scrapers.push(centre.scraper(&format!("site{number}"), GATEWAY, 0, INTERVAL));
        centre.pass(1).await;
    }
    // Meta saves the reports every 30 seconds.
    centre.pass(45).await;
    let before = centre.outsider.client.state();
    let leader = NodeId(centre.outsider.client.status(Duration::from_secs(10)).await.unwrap().leader);
    let at = centre.ingesters.iter().position(|node| node.ingester.identity().node == leader).unwrap();
    centre.ingesters.remove(at).kill().await;
    for _ in 0..100 {
        let status = centre.outsider.client.status(Duration::from_secs(10)).await.unwrap();
        let reports = status.ring_reports.unwrap().rings;
        let delivered_ms = (0..5).map(|number| reports[&format!("site{number}")].delivered_ms.unwrap());
        assert!(centre.clock.wall_ms() - delivered_ms.min().unwrap() <= LATE_AFTER_MS, "{reports:?}");
        centre.clock.sleep(2 * POLL).await;
    }
    let after = centre.outsider.client.newest_state(Duration::from_secs(10)).await.unwrap();
    assert_eq!(after.scrapers, before.scrapers);
    centre.stop(scrapers).await;
}
