//! An edge site behind a line of 256 kbit/s.

use std::num::NonZeroU64;
use std::sync::Arc;
use std::time::Duration;

use cluster_state::ClusterParams;
use discovery::{Discovered, TargetGroup};
use model::{Labels, RingName, TenantId};
use proto::meta::RingReport;
use ring::SiteId;
use scraper::Job;
use sim::{Line, NoisyPages, Outsider, Place, ScraperNode, World, virtual_clock};
use stdx::Clock;
use tokio::sync::watch;

const BYTES_PER_SECOND: u64 = 32_000;
const INTERVAL: Duration = Duration::from_secs(5);
const TARGETS: u32 = 32;

struct Site {
    world: World,
    clock: Clock,
    outsider: Outsider,
    uplink: Line,
}

impl Site {
    async fn report(&self) -> RingReport {
        let status = self.outsider.client.status(Duration::from_secs(5)).await.unwrap();
        status.ring_reports.unwrap().rings.remove("east").unwrap_or_default()
    }

    /// The bytes per second on the uplink during the next seconds.
    async fn rate(&self, seconds: u64) -> u64 {
        let before = self.uplink.carried_bytes();
        self.clock.sleep(Duration::from_secs(seconds)).await;
        (self.uplink.carried_bytes() - before) / seconds
    }
}

/// Runs a scraper of a ring.
fn scrape(world: &World, clock: &Clock, place: &Place, targets: u32, series: u32, interval: Duration) -> ScraperNode {
    let addresses: Vec<String> = (0..targets).map(|number| format!("{}-{number}:80", place.ring)).collect();
    let group = TargetGroup::new("test", addresses.iter().map(String::as_str), Labels::empty());
    let (_, discovered) = watch::channel(Discovered { groups: [Arc::new(group)].into(), is_complete: true });
    let job = Job { interval, timeout: INTERVAL, ..Job::new("job") };
    let name = if place.gateway.is_some() { "edge" } else { place.ring.as_str() };
    world.run_scraper(place, name, job, discovered, None, Arc::new(NoisyPages(clock.clone(), series)))
}

async fn with_site(shards: u32, round_trip_ms: u64, series: u32, test: impl AsyncFnOnce(&Site)) {
    let clock = virtual_clock(1_790_000_000_000);
    let mut world =
        World::new(&["a"], ClusterParams { shards, replication: 1, block_window_ms: 7_200_000 }, clock.clone());
    world.sizing.series_per_slot = NonZeroU64::new(100_000);
    let ingesters = world.start_all().await;
    let [uplink, downlink] = [(); 2].map(|()| Line::new(BYTES_PER_SECOND, Duration::from_millis(round_trip_ms / 2)));
    world.wires.lay("edge", "gateway", &uplink);
    world.wires.lay("gateway", "edge", &downlink);
    let gateway = world.start_gateway("gateway").await;
    let place = Place { ring: RingName::new("east").unwrap(), gateway: Some("gateway".to_owned()) };
    let scraper = scrape(&world, &clock, &place, TARGETS, series, INTERVAL);
    let site = Site { outsider: world.outsider(), world, clock, uplink };
    test(&site).await;
    scraper.kill().await;
    gateway.kill().await;
    for ingester in ingesters {
        ingester.kill().await;
    }
    site.outsider.stop().await;
}

/// Cuts the link, and checks that the backlog drains at 80 % of the bandwidth while the lease holds.
async fn check_drain(site: &Site, outage_s: u64) {
    /// The time to connect, and to get the first receipt.
    const START_S: u64 = 14;
    /// The time after which the reported rates are mostly from after the outage.
    const RATES_S: u64 = 25;
    site.rate(40).await;
    let load = site.rate(20).await;
    assert!((BYTES_PER_SECOND / 5..BYTES_PER_SECOND / 2).contains(&load), "{load}");
    let links = [("edge", "gateway"), ("gateway", "edge")];
    links.iter().for_each(|(from, to)| site.world.wires.cut(from, to));
    site.rate(outage_s).await;
    links.iter().for_each(|(from, to)| site.world.wires.restore(from, to));
    site.rate(START_S).await;
    let epoch = site.outsider.client.state().scrapers.epoch();
    let limit_s = (outage_s + START_S) * load / (BYTES_PER_SECOND * 8 / 10 - load);
    for seconds in 0.. {
        let report = site.report().await;
        if report.delivered_ms.unwrap() > site.clock.wall_ms() - 5_000 {
            break;
        }
        assert!(seconds < limit_s, "after {seconds} s: {report:?}");
        assert!(START_S + seconds < RATES_S || report.shortfall.is_none(), "after {seconds} s: {report:?}");
        site.rate(1).await;
    }
    assert_eq!(site.outsider.client.state().scrapers.epoch(), epoch, "the lease has held");
}

#[tokio::test(start_paused = true)]
async fn a_backlog_drains_in_the_time_that_its_size_and_the_bandwidth_allow() {
    for (shards, round_trip_ms, outage_s) in [(16, 40, 240), (16, 2000, 60), (1, 2000, 240)] {
        with_site(shards, round_trip_ms, 130, async |site: &Site| check_drain(site, outage_s).await).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_site_in_one_of_many_shards_fills_a_long_link() {
    with_site(16, 2000, 130, async |site: &Site| {
        // A site with most of the series would get all slots.
        let neighbours = ["north", "south"].map(|name| {
            let place = Place { ring: RingName::new(name).unwrap(), gateway: None };
            scrape(&site.world, &site.clock, &place, 10, 400, INTERVAL)
        });
        check_drain(site, 120).await;
        let east = SiteId::of(TenantId::DEFAULT, "east").unwrap();
        assert_eq!(site.outsider.client.state().shard_map.as_ref().unwrap().sites.slots_of(east).count(), 1);
        for neighbour in neighbours {
            neighbour.kill().await;
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn a_link_that_is_too_slow_stays_full_and_is_reported_with_both_rates() {
    with_site(4, 200, 1000, async |site: &Site| {
        site.rate(90).await;
        assert!(site.rate(20).await > BYTES_PER_SECOND * 9 / 10);
        let rates = site.report().await.shortfall.unwrap();
        assert!((BYTES_PER_SECOND * 8 / 10..=BYTES_PER_SECOND * 11 / 10).contains(&rates.delivered), "{rates:?}");
        // A value takes about seven bytes.
        assert!((40_000..70_000).contains(&rates.needed), "{rates:?}");
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn a_slow_ingester_gets_no_copies_and_the_site_recovers() {
    with_site(4, 200, 130, async |site: &Site| {
        site.rate(40).await;
        let usual = site.rate(20).await;
        // An append now takes longer than the deadlines of earlier releases.
        let log = site.world.machine("a").log;
        log.set_latency(Duration::from_secs(2), Duration::from_secs(3));
        let slow = site.rate(60).await;
        log.set_latency(Duration::ZERO, Duration::from_millis(1));
        let after = site.rate(20).await;
        assert!(60 * slow + 20 * after <= 80 * usual * 12 / 10, "{usual} {slow} {after}");
        assert!(site.report().await.delivered_ms.unwrap() > site.clock.wall_ms() - 7_000);
    })
    .await;
}
