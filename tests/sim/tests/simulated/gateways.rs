//! Sites behind a balancer that gives new connections to two gateways in turn, and does not check their health.

use std::sync::Arc;
use std::time::Duration;

use cluster_state::ClusterParams;
use model::{Labels, RingName};
use parking_lot::Mutex;
use scraper::Job;
use sim::{Outsider, Place, World, virtual_clock};
use stdx::{Clock, Tasks};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::sync::watch;
use transport::Net;

use crate::scraping::{longest_gap, read, targets};

const SITES: usize = 2;
const INTERVAL: Duration = Duration::from_secs(2);
const INGESTERS: [&str; 2] = ["a", "b"];

#[derive(Default)]
struct Balancer {
    gateways: Vec<&'static str>,
    /// The gateway of each connection so far; `None` once it has ended.
    connections: Vec<Option<&'static str>>,
    /// The gateway that gets no large messages.
    narrow: Option<&'static str>,
}

async fn balance(balancer: Arc<Mutex<Balancer>>, net: Arc<dyn Net>, tasks: Tasks) {
    let mut listener = net.listen("balancer").await.unwrap();
    while let Ok(site) = listener.accept().await {
        let (balancer, net) = (balancer.clone(), net.clone());
        let (number, name) = {
            let Balancer { gateways, connections, .. } = &mut *balancer.lock();
            let name = gateways[connections.len() % gateways.len()];
            connections.push(None);
            (connections.len() - 1, name)
        };
        tasks.spawn_until_stopped("balanced", async move {
            let (from_site, mut to_site) = tokio::io::split(site);
            let (mut from_gateway, to_gateway) = tokio::io::split(net.connect(name).await.unwrap());
            balancer.lock().connections[number] = Some(name);
            tokio::select! {
                () = pass_on(from_site, to_gateway, || balancer.lock().narrow == Some(name)) => {}
                _ = tokio::io::copy(&mut from_gateway, &mut to_site) => {}
            }
            balancer.lock().connections[number] = None;
        });
    }
}

/// As with TCP, nothing arrives after a lost message. A narrow path carries pings and probes, but no leases or samples.
async fn pass_on(mut from: impl AsyncRead + Unpin, mut to: impl AsyncWrite + Unpin, is_narrow: impl Fn() -> bool) {
    let (mut piece, mut is_stuck) = ([0; 4096], false);
    while let Ok(length @ 1..) = from.read(&mut piece).await {
        is_stuck |= length > 60 && is_narrow();
        if !is_stuck && to.write_all(&piece[..length]).await.is_err() {
            return;
        }
    }
}

struct Fleet {
    world: World,
    clock: Clock,
    interval: Duration,
    outsider: Outsider,
    balancer: Arc<Mutex<Balancer>>,
}

impl Fleet {
    async fn pass(&self, seconds: u64) {
        self.clock.sleep(Duration::from_secs(seconds)).await;
    }

    /// How many of the connections that a gateway has now last for some seconds.
    async fn lasting_at(&self, gateway: &str, seconds: u64) -> usize {
        let before = self.balancer.lock().connections.clone();
        self.pass(seconds).await;
        let balancer = self.balancer.lock();
        before.iter().zip(&balancer.connections).filter(|(then, now)| **then == Some(gateway) && then == now).count()
    }

    async fn assert_complete(&self) {
        let samples = read(&self.outsider, "asked_ms").await;
        let since_ms = self.clock.wall_ms() - (self.interval + INTERVAL).as_millis() as i64;
        assert_eq!(samples.values().filter(|it| it.range(since_ms..).next().is_some()).count(), SITES);
        assert!(longest_gap(&samples) < self.interval * 3 / 2);
    }
}

/// All sites are at the gateway `old`, and `new` was just added.
async fn with_fleet(interval: Duration, test: impl AsyncFnOnce(&Fleet)) {
    let clock = virtual_clock(1_790_000_000_000);
    let params = ClusterParams { shards: 2, replication: 1, block_window_ms: 7_200_000 };
    let world = World::new(&INGESTERS, params, clock.clone());
    let ingesters = world.start_all().await;
    let gateways = [world.start_gateway("old").await, world.start_gateway("new").await];
    let balancer = Arc::new(Mutex::new(Balancer { gateways: vec!["old"], ..Balancer::default() }));
    let (tasks, folder) = (Tasks::new(), tempfile::tempdir().unwrap());
    tasks.spawn_until_stopped("balancer", balance(balancer.clone(), world.wires.at("balancer"), tasks.clone()));
    let scrapers: [_; SITES] = std::array::from_fn(|number| {
        let name = format!("site-{number}");
        let place = Place { ring: RingName::new(&name).unwrap(), gateway: Some("balancer".to_owned()) };
        let (_, discovered) = watch::channel(targets([format!("{name}:80")].into_iter(), Labels::empty()));
        let job = Job { interval, timeout: interval, ..Job::new("job") };
        world.start_scraper_at(&place, &name, job, discovered, folder.path().join(&name))
    });
    let fleet = Fleet { outsider: world.outsider(), world, clock, interval, balancer };
    fleet.pass(15).await;
    fleet.balancer.lock().gateways.push("new");
    test(&fleet).await;
    tasks.stop();
    for scraper in scrapers {
        scraper.kill().await;
    }
    for gateway in gateways {
        gateway.kill().await;
    }
    for ingester in ingesters {
        ingester.kill().await;
    }
    fleet.outsider.stop().await;
}

#[tokio::test(start_paused = true)]
async fn an_added_gateway_gets_its_share_and_then_nothing_moves() {
    with_fleet(INTERVAL, async |fleet: &Fleet| {
        fleet.pass(240).await;
        // A site has two connections.
        assert_eq!(tokio::join!(fleet.lasting_at("old", 90), fleet.lasting_at("new", 90)), (SITES, SITES));
        fleet.assert_complete().await;
    })
    .await;
}

/// The ways in which the gateway `old` half works.
const FAULTS: [fn(&Fleet); 6] = [
    |fleet| INGESTERS.iter().for_each(|ingester| fleet.world.wires.cut(ingester, "old")),
    |fleet| INGESTERS.iter().for_each(|ingester| fleet.world.wires.slow("old", ingester, Duration::from_secs(20))),
    |fleet| fleet.world.wires.cut("old", "b"),
    |fleet| fleet.world.wires.cut("old", "balancer"),
    |fleet| fleet.world.wires.cut("balancer", "old"),
    |fleet| fleet.balancer.lock().narrow = Some("old"),
];

#[tokio::test(start_paused = true)]
async fn quiet_sites_leave_a_gateway_that_fails_their_leases_or_samples() {
    for (number, fault) in FAULTS.into_iter().enumerate() {
        println!("fault {number}");
        with_fleet(Duration::from_secs(30), async |fleet: &Fleet| {
            fleet.pass(30).await;
            fault(fleet);
            // Each site has had a scrape, and as long as above to deliver it.
            fleet.pass(30 + 15).await;
            let state = fleet.outsider.client.state();
            assert_eq!(state.scrapers.iter().count(), SITES);
            fleet.assert_complete().await;
        })
        .await;
    }
}

#[tokio::test(start_paused = true)]
async fn sites_leave_a_gateway_that_half_works_and_do_not_return() {
    for (number, fault) in FAULTS.into_iter().enumerate() {
        println!("fault {number}");
        with_fleet(INTERVAL, async |fleet: &Fleet| {
            fault(fleet);
            fleet.pass(15).await;
            let ((), lasting) = tokio::join!(fleet.assert_complete(), fleet.lasting_at("new", 60));
            assert_eq!(lasting, 2 * SITES);
        })
        .await;
    }
}

#[tokio::test(start_paused = true)]
async fn sites_connect_less_than_once_a_second_while_all_gateways_are_cut_off() {
    with_fleet(INTERVAL, async |fleet: &Fleet| {
        let links = || INGESTERS.into_iter().flat_map(|ingester| [("old", ingester), ("new", ingester)]);
        links().for_each(|(from, to)| fleet.world.wires.cut(from, to));
        fleet.pass(25).await;
        let before = fleet.balancer.lock().connections.len();
        fleet.pass(60).await;
        let made = fleet.balancer.lock().connections.len() - before;
        assert!(made < 60 * SITES, "{made}");
        links().for_each(|(from, to)| fleet.world.wires.restore(from, to));
        fleet.pass(10).await;
        fleet.assert_complete().await;
    })
    .await;
}
