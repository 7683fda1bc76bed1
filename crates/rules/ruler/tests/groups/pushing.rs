//! The rules of a pushing site wait like those of a scraped site. The site `west` shows what a Prometheus at `east` would do.

use std::sync::atomic::Ordering;
use std::time::Duration;

use crate::replay::changes;
use crate::site::{Link, Site, start_sender};
use crate::sites::assert_are_alike;
use crate::{Running, World};

const HOUR: Duration = Duration::from_secs(3600);
const GROUPS: &str =
    "{name: a, rules: [{record: speed, expr: 'rate(requests[1m])'}, {alert: Busy, expr: speed > 1, for: 1m}]}";
/// An undivided group, whose alert fires as soon as a tick lacks the samples of `east`.
const ABSENT: &str = "{name: b, rules: [{alert: Absent, expr: 'absent_over_time(up{cluster=`east`}[1m])'}]}";
const NONE: [&str; 0] = [];

fn start(world: &World, groups: &str) -> Running {
    let ruler = world.start("", HOUR);
    ruler.load(groups);
    ruler
}

fn late_sites(ruler: &Running) -> Vec<String> {
    ruler.groups().remove(0).sites.unwrap().late
}

/// Runs two pushing sites for five minutes. Also returns the alerts of `east` that fire then.
async fn running(world: &World, groups: &str) -> (Site, Running, Vec<String>) {
    world.cluster.start_ingester(1);
    let [east, _] = ["east", "west"].map(|name| Site::start_pushing(world, name));
    let ruler = start(world, groups);
    let mut firing = Vec::new();
    changes(world, &mut firing, 5).await;
    assert_eq!(firing, ["Busy"]);
    (east, ruler, firing)
}

#[tokio::test(start_paused = true)]
async fn an_outage_changes_no_alert_and_no_recorded_series_also_through_a_restart() {
    let world = World::new();
    let (east, ruler, mut firing) = running(&world, GROUPS).await;
    east.set_link(Link::Cut);
    assert_eq!(changes(&world, &mut firing, 20).await, NONE);
    assert_eq!(late_sites(&ruler), ["east"]);
    ruler.kill().await;
    let ruler = start(&world, GROUPS);
    assert_eq!(changes(&world, &mut firing, 5).await, NONE);
    east.set_link(Link::Up);
    assert_eq!(changes(&world, &mut firing, 2).await, NONE);
    assert_eq!(late_sites(&ruler), NONE);
    for selector in ["speed{SITE}", "ALERTS{SITE}"] {
        assert_are_alike(&world, &ruler, selector, 26).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_lone_site_is_waited_for() {
    let world = World::new();
    let east = Site::start_pushing(&world, "east");
    let _ruler = start(&world, GROUPS);
    let firing = &mut Vec::new();
    changes(&world, firing, 5).await;
    east.set_link(Link::Cut);
    assert_eq!(changes(&world, firing, 10).await, NONE);
    assert_eq!(*firing, ["Busy"]);
}

#[tokio::test(start_paused = true)]
async fn rules_wait_neither_for_an_exempt_site_nor_for_that_of_a_removed_ring() {
    let world = World::new();
    let sites = ["laptop", "east"].map(|name| Site::start_pushing(&world, name));
    world.cluster.report("east", r#"{cluster="east"}"#.to_owned(), None);
    Site::start(&world, "west", Link::Up);
    let ruler = start(&world, GROUPS);
    world.sleep(5).await;
    for site in &sites {
        site.set_link(Link::Cut);
    }
    world.cluster.remove_ring("east");
    world.sleep(5).await;
    assert_eq!(ruler.groups().remove(0).sites.unwrap().owned, ["east", "laptop", "west"]);
    assert_eq!(late_sites(&ruler), NONE);
}

#[tokio::test(start_paused = true)]
async fn the_alerts_of_a_site_that_trails_start_and_end_with_its_delay() {
    let world = World::new();
    let groups = format!("{GROUPS}, {{name: b, rules: [{{alert: Phase, expr: 'age > 610 < 730'}}]}}");
    let (east, _ruler, mut firing) = running(&world, &groups).await;
    east.set_link(Link::Behind(180));
    assert_eq!(changes(&world, &mut firing, 15).await, ["13: Phase fires", "15: Phase ends"]);
}

#[tokio::test(start_paused = true)]
async fn an_alert_about_another_sender_of_the_site_is_on_time() {
    let world = World::new();
    start_sender(&world, "east", "probe", |seconds| seconds);
    let groups = format!("{GROUPS}, {{name: b, rules: [{{alert: Probe, expr: 'probe > 490'}}]}}");
    let (east, _ruler, mut firing) = running(&world, &groups).await;
    east.set_link(Link::Cut);
    assert_eq!(changes(&world, &mut firing, 5).await, ["8: Probe fires"]);
}

#[tokio::test(start_paused = true)]
async fn after_an_outage_of_storage_undivided_rules_wait_for_the_senders() {
    let world = World::new();
    let (east, _ruler, mut firing) = running(&world, &format!("{GROUPS}, {ABSENT}")).await;
    east.set_link(Link::Cut);
    world.storage.set_readable(false);
    assert_eq!(changes(&world, &mut firing, 3).await, NONE);
    world.storage.set_readable(true);
    world.clock.sleep(Duration::from_secs(45)).await;
    east.set_link(Link::Up);
    assert_eq!(changes(&world, &mut firing, 3).await, NONE);
}

#[tokio::test(start_paused = true)]
async fn a_new_ruler_waits_for_the_senders_only_if_the_ingesters_were_away_too() {
    for (ingester, expected) in [(2, vec![]), (1, vec!["Absent"])] {
        let world = World::new();
        let groups = format!("{GROUPS}, {ABSENT}");
        let (east, ruler, mut firing) = running(&world, &groups).await;
        ruler.kill().await;
        east.set_link(Link::Cut);
        world.sleep(2).await;
        world.cluster.start_ingester(ingester);
        let _ruler = start(&world, &groups);
        world.clock.sleep(Duration::from_secs(45)).await;
        let sent = world.alertmanager.take();
        let mut names: Vec<_> = sent.iter().filter_map(|alert| alert["labels"]["alertname"].as_str()).collect();
        names.retain(|name| *name != "Busy");
        assert_eq!(names, expected);
        east.set_link(Link::Up);
        assert_eq!(changes(&world, &mut firing, 3).await, NONE);
    }
}

/// The rule `Doubled` reads the sites only through a recording of another group, and `Probe` reads none of them.
const COMBINING: &str = "{name: c, rules: [{record: total, expr: 'sum(count_over_time(up[1m]))'}, \
                                           {alert: Probe, expr: 'sum(probe) > 600'}]}, \
                         {name: d, rules: [{alert: Doubled, expr: 'sum(total) * 2 > 40'}]}";

/// Runs two pushing sites and a central probe for five minutes, and stops the receivers.
async fn without_receivers(world: &World, groups: &str) -> ([Site; 2], Running) {
    world.cluster.start_ingester(1);
    let sites = ["east", "west"].map(|name| Site::start_pushing(world, name));
    start_sender(world, "centre", "probe", |seconds| seconds);
    let ruler = start(world, groups);
    world.sleep(5).await;
    assert_eq!(world.alertmanager.take_starts(), ["Doubled"]);
    sites.iter().for_each(|site| site.set_link(Link::Cut));
    world.lacks_receivers.store(true, Ordering::Relaxed);
    (sites, ruler)
}

#[tokio::test(start_paused = true)]
async fn rules_that_combine_pushing_sites_wait_until_the_receivers_are_back() {
    let groups = format!("{ABSENT}, {COMBINING}");
    for restarts in [0, 1, 2] {
        let world = World::new();
        let (sites, mut ruler) = without_receivers(&world, &groups).await;
        world.storage.set_readable(false);
        world.clock.sleep(Duration::from_secs(40)).await;
        world.storage.set_readable(true);
        // The whole centre returns. The second restart is one of the ruler alone.
        for restart in 0..2 {
            if restart < restarts {
                ruler.kill().await;
                world.cluster.start_ingester(2);
                ruler = start(&world, &groups);
            }
            world.sleep(4).await;
        }
        assert_eq!(world.alertmanager.firing(), ["Doubled", "Probe", "RingwoodRulesNotEvaluated"], "{restarts}");
        world.lacks_receivers.store(false, Ordering::Relaxed);
        world.clock.sleep(Duration::from_secs(40)).await;
        sites.iter().for_each(|site| site.set_link(Link::Up));
        world.sleep(2).await;
        assert_eq!(world.alertmanager.firing(), ["Doubled", "Probe"]);
        assert_eq!(world.alertmanager.take_starts(), ["Probe", "RingwoodRulesNotEvaluated"], "{restarts}");
        let before_ms = world.clock.wall_ms() - 60_000;
        assert_eq!(world.at("count_over_time(total[12m])", before_ms).await, Some(48.0), "{restarts}");
        assert_eq!(world.at("min_over_time(total[12m])", before_ms).await, Some(24.0), "{restarts}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_site_that_stays_away_is_reported_a_minute_after_the_return_of_the_receivers() {
    let world = World::new();
    let _running = without_receivers(&world, &format!("{ABSENT}, {COMBINING}")).await;
    world.sleep(3).await;
    assert_eq!(world.alertmanager.firing(), ["Doubled", "RingwoodRulesNotEvaluated"]);
    world.lacks_receivers.store(false, Ordering::Relaxed);
    world.clock.sleep(Duration::from_secs(80)).await;
    assert_eq!(world.alertmanager.firing(), ["Absent", "Doubled"]);
}

#[tokio::test(start_paused = true)]
async fn undivided_groups_find_a_new_site_as_soon_as_divided_ones_do() {
    // The site appears at each phase of the search for sites.
    for minutes in 1..=4 {
        let world = World::new();
        let _ruler = start(&world, COMBINING);
        world.sleep(minutes).await;
        let site = Site::start_pushing(&world, "east");
        world.sleep(2).await;
        site.set_link(Link::Cut);
        world.lacks_receivers.store(true, Ordering::Relaxed);
        world.sleep(3).await;
        assert_eq!(world.alertmanager.firing(), ["RingwoodRulesNotEvaluated"], "after {minutes} minutes");
    }
}
