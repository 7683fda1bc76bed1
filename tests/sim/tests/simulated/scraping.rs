//! Scrapes that were acknowledged to scrapers stay readable, and no target is missed for long, while nodes crash.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use cluster_state::ClusterParams;
use discovery::{Discovered, TargetGroup};
use futures::TryStreamExt;
use model::{Labels, Matcher, RingName, TenantId, TimeRange};
use scraper::Job;
use serde_json::Value;
use series::{Budget, Consistency, Hints, Samples, Select};
use sim::{Outsider, Place, World, virtual_clock};
use tokio::sync::watch;

/// The wall time at which the tests begin: some time in 2026.
const START_MS: i64 = 1_790_000_000_000;
const INTERVAL: Duration = Duration::from_secs(5);
const TARGETS: u32 = 24;

/// Values by time, by the external label `cluster` and the instance.
type Readable = BTreeMap<String, BTreeMap<i64, f64>>;

pub(crate) async fn read(outsider: &Outsider, metric: &str) -> Readable {
    let matchers = Arc::new([Matcher::equal("__name__", metric)]);
    let select = Select { matchers, range: TimeRange::ALL, hints: Hints::default() };
    let storage = outsider.storage(Consistency::Strong);
    let batches: Vec<_> = storage.select(select, &Budget::unlimited()).await.unwrap().try_collect().await.unwrap();
    let mut readable = Readable::new();
    for series in batches.into_iter().flatten() {
        let mut samples = Samples::default();
        series.read(TimeRange::ALL, &mut samples).unwrap();
        let samples = samples.float_times.iter().copied().zip(samples.floats.iter().copied());
        let ring = series.labels.value("cluster");
        let instance = series.labels.value("instance");
        let before = readable.insert(format!("{ring}{instance}"), samples.collect());
        assert_eq!(before, None, "{} is there twice", series.labels);
    }
    readable
}

/// The (instance, time) pairs that a scraper logged as stored.
fn acknowledged(journal: &Path) -> Vec<(String, i64)> {
    let text = std::fs::read_to_string(journal).unwrap();
    let lines = text.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
    // A duplicate may be the scrape of another scraper, with another timestamp.
    lines
        .filter(|line| line["outcome"] == "stored")
        .map(|line| {
            let instance = line["labels"]["instance"].as_str().unwrap().to_owned();
            (instance, line["timestamp_ms"].as_i64().unwrap())
        })
        .collect()
}

/// Checks that every sample has the time of its scrape, and that there are no staleness markers.
fn assert_honest(readable: &Readable) {
    for (instance, samples) in readable {
        for (time, value) in samples {
            assert!(
                (*time as f64 - value).abs() <= 50.0,
                "{instance} was scraped at {value}, but the sample is stored at {time}"
            );
        }
    }
}

/// The longest time between two scrapes of a target.
pub(crate) fn longest_gap(readable: &Readable) -> Duration {
    let gaps = readable.values().flat_map(|samples| {
        let times: Vec<i64> = samples.keys().copied().collect();
        times.windows(2).map(|pair| pair[1] - pair[0]).collect::<Vec<_>>()
    });
    Duration::from_millis(gaps.max().unwrap().unsigned_abs())
}

#[tokio::test(start_paused = true)]
async fn acknowledged_scrapes_are_readable_and_no_target_is_missed_for_long() {
    let params = ClusterParams { shards: 3, replication: 3, block_window_ms: 7_200_000 };
    let clock = virtual_clock(START_MS);
    let world = World::new(&["a", "b", "c"], params, clock.clone());
    let mut ingesters = world.start_all().await;
    let folder = tempfile::tempdir().unwrap();
    let addresses: Vec<String> = (0..TARGETS).map(|number| format!("target-{number}:80")).collect();
    let group = TargetGroup::new("test", addresses.iter().map(String::as_str), Labels::empty());
    let found = Discovered { groups: [Arc::new(group)].into(), is_complete: true };
    let (_found, discovered) = watch::channel(found);
    let job = Job { interval: INTERVAL, timeout: INTERVAL, ..Job::new("job") };
    let names = ["one", "two", "three"];
    let start = |name: &str| world.start_scraper(name, job.clone(), discovered.clone(), folder.path().join(name));
    let some_time = || clock.sleep(Duration::from_secs(21));

    let one = start(names[0]);
    let two = start(names[1]);
    some_time().await;
    let lost = ingesters.remove(0);
    let name = lost.name.clone();
    lost.kill().await;
    some_time().await;
    one.kill().await;
    some_time().await;
    ingesters.push(world.start(&name).await);
    let three = start(names[2]);
    some_time().await;
    two.drain().await;
    some_time().await;
    three.drain().await;

    let outsider = world.outsider();
    outsider.client.reached(1).await;
    let readable = read(&outsider, "asked_ms").await;
    assert_eq!(readable.len(), TARGETS as usize);
    assert_honest(&readable);
    assert_honest(&read(&outsider, "asked_again_ms").await);
    for name in names {
        let acknowledged = acknowledged(&folder.path().join(name));
        assert!(acknowledged.len() > 10, "{name} had {}", acknowledged.len());
        for (instance, time) in acknowledged {
            assert!(
                readable[&instance].contains_key(&time),
                "{instance} at {time} was acknowledged, but can't be read"
            );
        }
    }
    let gap = longest_gap(&readable);
    assert!(gap <= INTERVAL * 2, "a target was not scraped for {gap:?}");
    let up = read(&outsider, "up").await;
    assert!(up.values().flat_map(BTreeMap::values).all(|value| *value == 1.0));
    for ingester in ingesters {
        ingester.kill().await;
    }
    outsider.stop().await;
}

#[tokio::test(start_paused = true)]
async fn an_outage_of_half_an_hour_between_two_networks_loses_no_scrape() {
    let params = ClusterParams { shards: 3, replication: 3, block_window_ms: 7_200_000 };
    let clock = virtual_clock(START_MS);
    let world = World::new(&["a", "b", "c"], params, clock.clone());
    let ingesters = world.start_all().await;
    let folder = tempfile::tempdir().unwrap();
    let addresses: Vec<String> = (0..TARGETS).map(|number| format!("target-{number}:80")).collect();
    let group = TargetGroup::new("test", addresses.iter().map(String::as_str), Labels::empty());
    let found = Discovered { groups: [Arc::new(group)].into(), is_complete: true };
    let (_found, discovered) = watch::channel(found);
    let minutes = |count: u64| clock.sleep(Duration::from_secs(60 * count));

    // Two networks with the same targets, names and addresses.
    let job = Job { interval: INTERVAL, timeout: INTERVAL, ..Job::new("job") };
    let near = world.start_scraper("one", job.clone(), discovered.clone(), folder.path().join("near"));
    let gateway = world.start_gateway("gateway").await;
    let east = Place { ring: RingName::new("east").unwrap(), gateway: Some("gateway".to_owned()) };
    let job = Job { external_labels: Labels::from_pairs([("cluster", "east-")]), ..job };
    let start = |name: &str| {
        world.start_scraper_at(&east, name, job.clone(), discovered.clone(), folder.path().join(format!("east-{name}")))
    };
    let one = start("one");
    let two = start("two");
    minutes(2).await;
    let began = clock.wall_ms();
    let names = ["one", "two"];
    for name in names {
        world.wires.cut(name, "gateway");
        world.wires.cut("gateway", name);
    }
    minutes(15).await;
    // Another gateway continues for the first one.
    gateway.kill().await;
    let gateway = world.start_gateway("gateway").await;
    minutes(15).await;
    for name in names {
        world.wires.restore(name, "gateway");
        world.wires.restore("gateway", name);
    }
    let ended = clock.wall_ms();
    minutes(2).await;

    let outsider = world.outsider();
    outsider.client.reached(1).await;
    let readable = read(&outsider, "asked_ms").await;
    assert_eq!(readable.len(), 2 * TARGETS as usize);
    assert_honest(&readable);
    let gap = longest_gap(&readable);
    assert!(gap <= INTERVAL + Duration::from_millis(100), "a target was not scraped for {gap:?}");
    let during = |samples: &BTreeMap<i64, f64>| samples.range(began..ended).count();
    assert!(readable.values().all(|samples| during(samples) >= 359), "a scrape every five seconds");
    for scraper in [near, one, two] {
        scraper.drain().await;
    }
    gateway.kill().await;
    for ingester in ingesters {
        ingester.kill().await;
    }
    outsider.stop().await;
}

pub(crate) fn targets(addresses: impl Iterator<Item = String>, labels: Labels) -> Discovered {
    let addresses: Vec<String> = addresses.collect();
    let group = TargetGroup::new("test", addresses.iter().map(String::as_str), labels);
    Discovered { groups: [Arc::new(group)].into(), is_complete: true }
}

#[tokio::test(start_paused = true)]
async fn ten_minutes_without_ingesters_lose_no_scrape() {
    // The windows of the outage are cut, shipped and dropped while their scrapes arrive.
    let params = ClusterParams { shards: 3, replication: 3, block_window_ms: 60_000 };
    let clock = virtual_clock(START_MS);
    let world = World::new(&["a", "b", "c"], params, clock.clone());
    let ingesters = world.start_all().await;
    let folder = tempfile::tempdir().unwrap();
    let (_found, discovered) = watch::channel(targets((0..6).map(|at| format!("target-{at}:80")), Labels::empty()));
    let job = Job { interval: INTERVAL, timeout: INTERVAL, ..Job::new("job") };
    let start = |name: &str| world.start_scraper(name, job.clone(), discovered.clone(), folder.path().join(name));
    let scrapers = [start("one"), start("two")];
    clock.sleep(Duration::from_secs(100)).await;
    for ingester in ingesters {
        ingester.kill().await;
    }
    clock.sleep(Duration::from_secs(600)).await;
    let ingesters = world.start_all().await;
    clock.sleep(Duration::from_secs(60)).await;

    let outsider = world.outsider();
    outsider.client.reached(1).await;
    let readable = read(&outsider, "asked_ms").await;
    assert_honest(&readable);
    assert_eq!((readable.len(), longest_gap(&readable)), (6, INTERVAL));
    assert!(readable.values().all(|samples| samples.len() >= 150), "{readable:?}");
    // Three shards, each with a block for each of 13 windows at most, and a few for the backlog.
    let blocks = outsider.client.state().blocks.len();
    assert!((3..=3 * 16).contains(&blocks), "{blocks}");
    for scraper in scrapers {
        scraper.drain().await;
    }
    for ingester in ingesters {
        ingester.kill().await;
    }
    outsider.stop().await;
}

#[tokio::test(start_paused = true)]
async fn targets_that_are_removed_while_their_owner_is_dead_get_staleness_markers() {
    let params = ClusterParams { shards: 3, replication: 3, block_window_ms: 7_200_000 };
    let clock = virtual_clock(START_MS);
    let world = World::new(&["a", "b", "c"], params, clock.clone());
    let ingesters = world.start_all().await;
    let folder = tempfile::tempdir().unwrap();
    let (found, discovered) =
        watch::channel(targets((0..TARGETS).map(|at| format!("target-{at}:80")), Labels::empty()));
    let job = Job { interval: INTERVAL, timeout: INTERVAL, ..Job::new("job") };
    let start = |name: &str| world.start_scraper(name, job.clone(), discovered.clone(), folder.path().join(name));
    let one = start("one");
    let two = start("two");
    clock.sleep(Duration::from_secs(21)).await;
    one.kill().await;
    found.send_replace(targets(std::iter::empty(), Labels::empty()));
    clock.sleep(3 * INTERVAL).await;

    let outsider = world.outsider();
    outsider.client.reached(1).await;
    let up = read(&outsider, "up").await;
    let has_ended =
        |samples: &&BTreeMap<i64, f64>| samples.values().last().is_some_and(|value| model::is_stale(*value));
    assert_eq!(up.values().filter(has_ended).count(), TARGETS as usize);
    assert!(longest_gap(&up) <= 2 * INTERVAL, "the markers have the time of the first tick after the takeover");
    two.drain().await;
    for ingester in ingesters {
        ingester.kill().await;
    }
    outsider.stop().await;
}

#[tokio::test(start_paused = true)]
async fn the_shard_map_forgets_tenants_that_have_gone_and_takes_them_back() {
    let params = ClusterParams { shards: 3, replication: 3, block_window_ms: 20_000 };
    let clock = virtual_clock(START_MS);
    let world = World::new(&["a", "b", "c"], params, clock.clone());
    let ingesters = world.start_all().await;
    let folder = tempfile::tempdir().unwrap();
    let outsider = world.outsider();
    let of_tenant =
        |tenant: &str| targets(["target:80".to_owned()].into_iter(), Labels::from_pairs([("__tenant_id__", tenant)]));
    let (found, discovered) = watch::channel(of_tenant("team-0"));
    let job = Job { interval: INTERVAL, timeout: INTERVAL, ..Job::new("job") };
    let scraper = world.start_scraper("one", job, discovered, folder.path().join("one"));
    let listed = || outsider.client.state().shard_map.as_ref().unwrap().tenants.clone();
    for number in (0..12).chain([0]) {
        let tenant = TenantId::new(&format!("team-{number}")).unwrap();
        let began_ms = clock.wall_ms();
        found.send_replace(of_tenant(tenant.as_str()));
        clock.sleep(Duration::from_secs(20)).await;
        assert!(listed().contains_key(&tenant) && listed().len() <= 5, "{:?}", listed());
        let read = outsider.read_tenant(&tenant, Matcher::equal("__name__", "up"), TimeRange::ALL, Consistency::Strong);
        let recent = read.await.unwrap()[0].1.iter().filter(|(time, _)| *time >= began_ms).count();
        assert!(recent >= 3, "{tenant} has {recent} samples");
    }
    scraper.drain().await;
    for ingester in ingesters {
        ingester.kill().await;
    }
    outsider.stop().await;
}
