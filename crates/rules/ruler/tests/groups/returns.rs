//! The seconds around the return of a site, in which its scrapes, its leases and its rulers may come in any order.

use std::time::Duration;

use proto::meta::{LatePeriod, LateRing};

use crate::site::{Link, Site, start_sender};
use crate::{INTERVAL, Running, START, World};

const HOUR: Duration = Duration::from_secs(3600);

/// Starts two sites, and a ruler that evaluates rules each second. Returns the site `east`.
fn start(world: &World, rules: &str) -> (Site, Running) {
    let [east, _] = ["east", "west"].map(|name| Site::start(world, name, Link::Up));
    let ruler = world.start("", HOUR);
    ruler.load(&format!("{{name: quick, interval: 1s, rules: [{rules}]}}"));
    (east, ruler)
}

/// Waits until a number of ms after the start of the test. Sites are scraped at multiples of five seconds.
async fn sleep_until(world: &World, elapsed_ms: i64) {
    let left_ms = START * 1000 + elapsed_ms - world.clock.wall_ms();
    world.clock.sleep(Duration::from_millis(left_ms.try_into().unwrap())).await;
}

#[tokio::test(start_paused = true)]
async fn a_ring_that_returns_stays_late_whatever_its_first_reports_say() {
    let world = World::new();
    let (east, _ruler) = start(&world, "{record: seen, expr: 'last_over_time(up[12s])'}");
    sleep_until(&world, 61_000).await;
    east.set_link(Link::Cut);
    let report = |late| world.cluster.report("east", r#"{cluster="east", environment="of east"}"#.to_owned(), late);
    // Meta has a lease, and the sum from before it. Then it has the sum of that lease, which was sent before the backlog began.
    sleep_until(&world, 122_600).await;
    report(Some(LateRing {
        ring: "east".to_owned(),
        delivered_ms: (START + 65) * 1000,
        is_silent: false,
        newest_ms: None,
    }));
    sleep_until(&world, 123_400).await;
    report(None);
    sleep_until(&world, 141_000).await;
    east.set_link(Link::Up);
    sleep_until(&world, 180_000).await;
    let ticks = world.at("count_over_time(seen{cluster='east'}[2m])", (START + 170) * 1000).await;
    assert_eq!(ticks, Some(120.0));
}

#[tokio::test(start_paused = true)]
async fn scrapes_that_arrive_before_the_lease_are_not_those_of_another_sender() {
    let world = World::new();
    let (east, _ruler) = start(&world, "{alert: Old, expr: age > 80, for: 20s}");
    sleep_until(&world, 61_000).await;
    east.set_link(Link::Cut);
    sleep_until(&world, 121_000).await;
    east.set_link(Link::Pushing);
    sleep_until(&world, 126_000).await;
    east.set_link(Link::Up);
    sleep_until(&world, 180_000).await;
    for (state, expected) in [("pending", 20.0), ("firing", 65.0)] {
        let ticks = format!("count_over_time(ALERTS{{cluster='east', alertstate='{state}'}}[1h])");
        assert_eq!(world.at(&ticks, (START + 170) * 1000).await, Some(expected), "{state}");
    }
}

#[tokio::test(start_paused = true)]
async fn rules_about_a_probe_go_on_through_an_outage_and_its_backlog() {
    let world = World::new();
    let (east, _ruler) =
        start(&world, "{record: probed, expr: probe_success}, {alert: Down, expr: probe_success == 0}");
    start_sender(&world, "east", "probe_success", |_| 0.0);
    // The newest tick waits for its interval of a second.
    let is_current = async |metric| {
        world.at(&format!("last_over_time({metric}[2s])"), world.clock.wall_ms() - 1_000).await.is_some()
    };
    sleep_until(&world, 61_000).await;
    east.set_link(Link::Cut);
    // The probe of second 75 is the first one that is too new to be a scrape of the ring.
    sleep_until(&world, 81_000).await;
    assert!(is_current("probed").await);
    sleep_until(&world, 121_000).await;
    east.set_link(Link::Behind(50));
    for second in 121..150 {
        sleep_until(&world, second * 1000).await;
        assert!(is_current("probed").await && is_current("ALERTS").await, "second {second}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_ruler_ends_the_series_of_a_gap_that_another_one_has_left_open() {
    let world = World::new();
    let [east, _] = ["east", "west"].map(|name| Site::start(&world, name, Link::Up));
    let ruler = world.start("{record: brief, expr: age}", HOUR);
    world.sleep(1).await;
    let interval_ms = INTERVAL.as_millis() as i64;
    let (since_ms, tick_ms) = (world.clock.wall_ms(), world.newest_tick(&ruler) + 12 * interval_ms);
    // The series begins while the site trails, and the tick before `tick_ms` is its last one.
    let elapsed_ms = tick_ms - START * 1000;
    let groups = format!("{{name: g, rules: [{{record: brief, expr: 'age > 150 < {}'}}]}}", elapsed_ms / 1000 - 7);
    ruler.load(&groups);
    sleep_until(&world, 91_000).await;
    east.set_link(Link::Behind(10));
    sleep_until(&world, elapsed_ms + 1_000).await;
    ruler.kill().await;
    world.cluster.remember("east", LatePeriod { since_ms, until_ms: world.clock.wall_ms() });
    let ruler = world.start("", HOUR);
    ruler.load("");
    east.set_link(Link::Up);
    // It takes that tick over when the site is on time, so it finds no gap.
    sleep_until(&world, elapsed_ms + 14_000).await;
    ruler.load(&groups);
    world.sleep(1).await;
    let count = "count(brief)";
    assert_eq!([world.at(count, tick_ms - interval_ms).await, world.at(count, tick_ms).await], [Some(2.0), None]);
}

#[tokio::test(start_paused = true)]
async fn a_centre_that_returns_before_its_gateway_resolves_no_alert() {
    const RULE: &str = "{alert: Busy, expr: 'rate(requests[20s]) > 1'}";
    let world = World::new();
    // Meta's reports are set by hand.
    let east = Site::start_pushing(&world, "east");
    let report = |late| world.cluster.report("east", r#"{cluster="east"}"#.to_owned(), late);
    let start = || {
        let ruler = world.start("", Duration::from_secs(3600));
        ruler.load(&format!("{{name: g, interval: 2s, rules: [{RULE}]}}"));
        ruler
    };
    report(None);
    let ruler = start();
    let firing = &mut Vec::new();
    assert_eq!(crate::replay::changes(&world, firing, 2).await, ["0: Busy fires"]);
    ruler.kill().await;
    east.set_link(Link::Cut);
    world.sleep(1).await;
    // A new leader of meta calls the ring silent only when its leases have expired.
    world.cluster.set_backlog_pending(true);
    let _ruler = start();
    world.clock.sleep(Duration::from_secs(6)).await;
    let delivered_ms = (START + 120) * 1000;
    report(Some(LateRing { ring: "east".to_owned(), delivered_ms, is_silent: true, newest_ms: None }));
    world.cluster.set_backlog_pending(false);
    assert_eq!(crate::replay::changes(&world, firing, 2).await, [""; 0]);
}
