//! The rules of a late site wait, or are on time. The site `west` is never late, and shows what a Prometheus at `east` would do.

use std::time::Duration;

use model::{Labels, TenantId};

use crate::site::{Link, Site, start_sender};
use crate::sites::assert_are_alike;
use crate::{Running, START, World};

const HOUR: Duration = Duration::from_secs(3600);

/// Runs two sites for five minutes, and cuts the link of `east`.
async fn cut(world: &World, groups: &str) -> (Site, Running) {
    let [east, _] = ["east", "west"].map(|name| Site::start(world, name, Link::Up));
    let ruler = world.start("", HOUR);
    ruler.load(groups);
    world.sleep(5).await;
    east.set_link(Link::Cut);
    (east, ruler)
}

/// Waits for some minutes. Returns how the messages about the alerts of `east` have changed, with the minute of the test.
pub(crate) async fn changes(world: &World, known: &mut Vec<String>, minutes: u64) -> Vec<String> {
    let mut changes = Vec::new();
    for _ in 0..minutes {
        let minute = (world.clock.wall_ms() / 1000 - START) / 60;
        world.sleep(1).await;
        for alert in world.alertmanager.take().iter().filter(|alert| alert["labels"]["cluster"] == "east") {
            let name = alert["labels"]["alertname"].as_str().unwrap().to_owned();
            let ends_ms = go_compat::parse_rfc3339(alert["endsAt"].as_str().unwrap()).unwrap();
            let fires = ends_ms > world.clock.wall_ms();
            if fires != known.contains(&name) {
                changes.push(format!("{minute}: {name} {}", if fires { "fires" } else { "ends" }));
                known.retain(|other| *other != name);
                known.extend(fires.then_some(name));
            }
        }
    }
    changes.sort();
    changes
}

#[tokio::test(start_paused = true)]
async fn waiting_alerts_stand_still_and_continue_as_in_prometheus() {
    let world = World::new();
    let groups = "{name: a, interval: 1m, rules: [{record: copy, expr: age}]}, \
                  {name: b, rules: [{record: burst, expr: 'age > 270 < 330'}, {alert: Burst, expr: burst, for: 2m}, \
                                    {alert: Range, expr: 'count_over_time(copy[3m]) > 2'}, \
                                    {alert: Pause, expr: 'age < 400 or age > 870', for: 90s}]}";
    let (east, ruler) = cut(&world, groups).await;
    let known = &mut Vec::new();
    assert_eq!(changes(&world, known, 10).await, ["5: Pause fires", "5: Range fires"]);
    east.set_link(Link::Up);
    assert_eq!(changes(&world, known, 4).await, ["15: Pause ends", "16: Pause fires"]);
    for selector in ["burst{SITE}", "ALERTS{SITE, alertstate='pending'}", "ALERTS_FOR_STATE{SITE}"] {
        assert_are_alike(&world, &ruler, selector, 16).await;
    }
}

#[tokio::test(start_paused = true)]
async fn cycles_read_the_previous_tick() {
    let world = World::new();
    let groups = "{name: a, rules: [{record: ticks, expr: ticks + 1 or up}, {record: ping, expr: pong + 1 or up}]}, \
                  {name: b, rules: [{record: pong, expr: ping + 1}]}";
    let (east, ruler) = cut(&world, groups).await;
    world.sleep(10).await;
    east.set_link(Link::Up);
    world.sleep(2).await;
    for selector in ["ticks{SITE}", "pong{SITE}"] {
        assert_are_alike(&world, &ruler, selector, 15).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_trailing_site_keeps_its_alert_about_silence_and_waits_for_no_slow_input() {
    let world = World::new();
    let groups = "{name: slow, interval: 4m, rules: [{record: slow, expr: up}]}, \
                  {name: b, rules: [{record: known, expr: 'last_over_time(up[1h])'}, \
                                    {record: seen, expr: 'last_over_time(up[70s])'}, {alert: Gone, expr: known unless seen}, \
                                    {alert: Phase, expr: 'age > 610 < 730 and slow'}]}";
    let (east, _ruler) = cut(&world, groups).await;
    east.set_link(Link::Behind(180));
    assert_eq!(changes(&world, &mut Vec::new(), 15).await, ["13: Phase fires", "15: Phase ends", "6: Gone fires"]);
}

#[tokio::test(start_paused = true)]
async fn alerts_about_another_sender_are_on_time_and_unread_sums_are_exact() {
    let world = World::new();
    start_sender(&world, "east", "age", |seconds| -seconds);
    let groups = "{name: a, rules: [{record: series, expr: 'count by (cluster) (last_over_time(age[10s]))'}, \
                                    {alert: Kept, expr: 'last_over_time(age[10s]) > 0'}, {alert: New, expr: 'age < -430 > -550'}, \
                                    {alert: Other, expr: 'age{job=`other`} > -490'}]}";
    let (east, ruler) = cut(&world, groups).await;
    let known = &mut Vec::new();
    let expected = ["5: Kept fires", "5: Other fires", "7: New fires", "8: Other ends", "9: New ends"];
    assert_eq!(changes(&world, known, 10).await, expected);
    east.set_link(Link::Up);
    assert_eq!(changes(&world, known, 3).await, [""; 0]);
    assert_eq!(world.at_ticks(&ruler, "series{cluster='east'}", 60).await, [Some(2.0); 60]);
}

#[tokio::test(start_paused = true)]
async fn a_ring_whose_targets_have_another_sender_is_not_awaited() {
    let world = World::new();
    let (_, ruler) = cut(&world, "{name: a, rules: [{record: copy, expr: age}]}").await;
    Site::start_ring(&world, "renamed", "east", Link::Up);
    world.sleep(2).await;
    assert_eq!(ruler.groups()[0].sites.as_ref().unwrap().late, [""; 0]);
    assert_are_alike(&world, &ruler, "copy{SITE}", 5).await;
}

#[tokio::test(start_paused = true)]
async fn an_abandoned_ring_takes_no_protection_from_another_one() {
    let world = World::new();
    let (east, ruler) = cut(&world, "{name: a, rules: [{alert: Up, expr: 'last_over_time(up[10s])'}]}").await;
    let delivered_ms = (START - 7200) * 1000;
    let gone = proto::meta::LateRing { ring: "gone".to_owned(), delivered_ms, is_silent: true, newest_ms: None };
    world.cluster.report("gone", r#"{cluster="east"}"#.to_owned(), Some(gone));
    let known = &mut Vec::new();
    assert_eq!(changes(&world, known, 5).await, ["5: Up fires"]);
    east.set_link(Link::Up);
    assert_eq!(changes(&world, known, 2).await, [""; 0]);
    assert_eq!(ruler.groups()[0].sites.as_ref().unwrap().late, [""; 0]);
    assert_are_alike(&world, &ruler, "ALERTS{SITE}", 10).await;
}

#[tokio::test(start_paused = true)]
async fn the_rules_go_on_ten_minutes_after_the_return_however_slow_the_replay_is() {
    let world = World::new();
    let groups = "{name: a, rules: [{record: copy, expr: age}, {alert: Old, expr: age > 600}]}";
    let (east, ruler) = cut(&world, groups).await;
    world.sleep(50).await;
    east.set_link(Link::Up);
    world.clock.sleep(Duration::from_secs(2)).await;
    world.storage.set_write_time(Duration::from_secs(2));
    assert_eq!(changes(&world, &mut Vec::new(), 12).await, ["65: Old fires"]);
    world.storage.set_write_time(Duration::ZERO);
    world.sleep(1).await;
    let ticks = world.at_ticks(&ruler, "count_over_time(copy{cluster='east'}[65m])", 1).await;
    assert_eq!(ticks, [Some(260.0)]);
}

#[tokio::test(start_paused = true)]
async fn a_query_offset_that_covers_the_outage_keeps_a_group_on_time() {
    let world = World::new();
    let _site = cut(&world, "{name: a, query_offset: 3m, rules: [{alert: Phase, expr: 'age > 190 < 250'}]}").await;
    assert_eq!(changes(&world, &mut Vec::new(), 5).await, ["6: Phase fires", "7: Phase ends"]);
}

#[tokio::test(start_paused = true)]
async fn a_central_alert_waits_for_the_recording_of_a_ring() {
    let world = World::new();
    let east = Site::start(&world, "east", Link::Up);
    let ruler = world.start("", HOUR);
    let mut groups = crate::parse(
        "{name: a, rules: [{record: targets, expr: 'count by (cluster) (up)'}, {alert: Own, expr: 'count_over_time(own[2m]) > 1'}]}, \
         {name: own, interval: 1m, rules: [{record: own, expr: targets}]}",
    );
    groups[1] = groups[1].clone().within(&Labels::from_pairs([("cluster", "east"), ("environment", "of east")]));
    ruler.ruler.apply(&TenantId::default(), groups, rules::Context::default(), &[]);
    world.sleep(5).await;
    east.set_link(Link::Cut);
    let known = &mut Vec::new();
    assert_eq!(changes(&world, known, 10).await, ["5: Own fires"]);
    east.set_link(Link::Up);
    assert_eq!(changes(&world, known, 4).await, [""; 0]);
    assert_eq!(world.at_ticks(&ruler, "ALERTS", 56).await, [Some(1.0); 56]);
}

const RANGE_OF_RECORDING: &str = "{name: a, rules: [{record: copy, expr: age}]}, \
                                  {name: b, rules: [{alert: Range, expr: 'count_over_time(copy[3m]) > 8'}]}";

#[tokio::test(start_paused = true)]
async fn a_replay_continues_after_meta_has_forgotten_its_outage() {
    let world = World::new();
    let (east, ruler) = cut(&world, RANGE_OF_RECORDING).await;
    let known = &mut Vec::new();
    assert_eq!(changes(&world, known, 10).await, ["5: Range fires"]);
    ruler.kill().await;
    east.set_link(Link::Up);
    world.clock.sleep(Duration::from_secs(6)).await;
    let ruler = world.start("", HOUR);
    ruler.load(RANGE_OF_RECORDING);
    assert_eq!(changes(&world, known, 4).await, [""; 0]);
    assert_are_alike(&world, &ruler, "ALERTS{SITE}", 15).await;
}

#[tokio::test(start_paused = true)]
async fn an_input_from_an_undivided_group_resolves_no_alert() {
    let world = World::new();
    let groups = "{name: a, rules: [{record: copy, expr: up}, {record: all, expr: sum(up)}]}, \
                  {name: b, rules: [{alert: Copy, expr: copy, for: 2m}]}";
    let (east, _ruler) = cut(&world, groups).await;
    let known = &mut Vec::new();
    assert_eq!(changes(&world, known, 10).await, ["5: Copy fires"]);
    east.set_link(Link::Up);
    assert_eq!(changes(&world, known, 4).await, [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn a_series_limit_does_not_stop_the_replay() {
    let world = World::new();
    let groups = "{name: a, rules: [{record: copy, expr: age}]}, \
                  {name: b, rules: [{record: reader, expr: copy}, {alert: Old, expr: age > 600}]}";
    let (east, _ruler) = cut(&world, groups).await;
    world.storage.refuse_new_series();
    world.sleep(10).await;
    east.set_link(Link::Up);
    assert_eq!(changes(&world, &mut Vec::new(), 3).await, ["15: Old fires"]);
}

#[tokio::test(start_paused = true)]
async fn a_long_wait_before_a_change_of_class_fires_no_alert_and_leaves_no_gap() {
    let world = World::new();
    let groups = "{name: a, rules: [{alert: Steady, expr: age}, \
                                    {alert: Sum, expr: 'max by (cluster) (age) > 280 < 330', for: 10m}]}";
    let (east, ruler) = cut(&world, groups).await;
    world.sleep(10).await;
    start_sender(&world, "east", "age", |_| 300.0);
    assert_eq!(changes(&world, &mut Vec::new(), 3).await, ["15: Steady fires"]);
    east.set_link(Link::Up);
    world.sleep(2).await;
    assert_are_alike(&world, &ruler, "ALERTS{SITE, alertname='Steady', job=''}", 18).await;
}

#[tokio::test(start_paused = true)]
async fn the_hours_in_which_a_site_was_switched_off_are_not_replayed() {
    let world = World::new();
    let groups = "{name: a, interval: 1m, rules: [{record: copy, expr: age}]}, \
                  {name: b, interval: 1m, rules: [{record: reader, expr: copy}, {alert: Back, expr: copy > 18000}]}";
    let (east, _ruler) = cut(&world, groups).await;
    // The site has a backlog of twenty minutes, and then nothing for five hours.
    world.sleep(20).await;
    east.set_link(Link::Off);
    world.sleep(300).await;
    world.alertmanager.take();
    east.set_link(Link::Up);
    assert_eq!(changes(&world, &mut Vec::new(), 4).await.len(), 1);
    let count = async |selector: &str, minutes: i64, until_minute: i64| {
        world.at(&format!("sum(count_over_time({selector}[{minutes}m]))"), (START + until_minute * 60) * 1000).await
    };
    assert_eq!(count("reader{cluster='east'}", 20, 25).await, Some(20.0));
    assert_eq!(count("RULE_GROUP_EVALUATED{site='east'}", 140, 250).await, None);
    assert_eq!(count("RULE_GROUP_EVALUATED{site='west'}", 140, 250).await, Some(280.0));
}

/// When the centre is killed after a long outage of a site.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Killed {
    WhileTheBacklogArrives,
    DuringTheReplay,
    /// The replay has taken more than ten minutes, so it goes on beside the present ticks.
    AfterTheRulesHaveResumed,
}

#[tokio::test(start_paused = true)]
async fn a_backlog_beyond_the_usual_catch_up_is_replayed_whenever_the_centre_is_killed() {
    const GROUPS: &str = "{name: a, interval: 1m, rules: [{record: copy, expr: age}]}, \
                          {name: b, interval: 1m, rules: [{record: reader, expr: copy}]}";
    for killed in [Killed::WhileTheBacklogArrives, Killed::DuringTheReplay, Killed::AfterTheRulesHaveResumed] {
        let world = World::new();
        let (east, ruler) = cut(&world, GROUPS).await;
        world.sleep(130).await;
        east.set_link(if killed == Killed::WhileTheBacklogArrives { Link::Behind(600) } else { Link::Up });
        world.clock.sleep(Duration::from_secs(2)).await;
        world.storage.set_write_time(Duration::from_secs(8));
        let seconds = if killed == Killed::AfterTheRulesHaveResumed { 780 } else { 20 };
        world.clock.sleep(Duration::from_secs(seconds)).await;
        // The fake meta remembers no outage, like one that has restarted.
        ruler.kill().await;
        world.storage.set_write_time(Duration::ZERO);
        let ticks = async |metric: &str| {
            world.at(&format!("count_over_time({metric}{{cluster='east'}}[130m])"), (START + 135 * 60) * 1000).await
        };
        assert!(ticks("reader").await < Some(60.0), "{killed:?}");
        world.sleep(1).await;
        let ruler = world.start("", HOUR);
        ruler.load(GROUPS);
        world.sleep(2).await;
        east.set_link(Link::Up);
        world.sleep(3).await;
        assert_eq!([ticks("copy").await, ticks("reader").await], [Some(130.0); 2], "{killed:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_site_gets_only_the_usual_catch_up_for_the_time_in_which_its_group_was_not_evaluated() {
    const GROUP: &str = "{name: g, interval: 1m, rules: [{record: copy, expr: age}]}";
    let world = World::new();
    let (east, ruler) = cut(&world, GROUP).await;
    east.set_link(Link::Up);
    ruler.load("{name: other, interval: 1m, rules: [{record: other, expr: age}]}");
    world.sleep(130).await;
    ruler.load(GROUP);
    world.sleep(3).await;
    let ticks = world.at("count_over_time(copy{cluster='east'}[2h])", world.clock.wall_ms()).await.unwrap();
    assert!((61.0..=64.0).contains(&ticks), "{ticks}");
}
