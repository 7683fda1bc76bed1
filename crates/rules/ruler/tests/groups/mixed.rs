//! Groups whose rules differ: in their classes, and in whether they are divided.

use std::collections::BTreeSet;
use std::time::Duration;

use crate::outage::validity;
use crate::site::{Link, Site};
use crate::{Running, START, World};

const HOUR: Duration = Duration::from_secs(3600);
const BUSY: &str = "{record: speed, expr: 'round(rate(requests[1m]))'}, {alert: Busy, expr: speed > 1, for: 1m}";
const FLEET: &str = "{record: sites, expr: count(up)}, {alert: Each, expr: up * scalar(sites), for: 1m}";

fn start_sites(world: &World) -> [Site; 2] {
    ["east", "west"].map(|name| Site::start(world, name, Link::Up))
}

/// The name, the site and the start of each firing alert.
fn firing(ruler: &Running) -> BTreeSet<(String, String, i64)> {
    let alerts = ruler.groups().remove(0).rules.into_iter().flat_map(|rule| rule.alerts);
    let firing = alerts.filter(|alert| alert.state == rules::AlertState::Firing);
    firing.map(|it| (it.labels.value("alertname").into(), it.labels.value("cluster").into(), it.active_at_ms)).collect()
}

/// Waits, and asserts that Alertmanager gets an alert of the site `east`, and never its end.
async fn assert_keeps_firing(world: &World, name: &str, minutes: u64) {
    for _ in (0..minutes).step_by(2) {
        world.sleep(2).await;
        let mut sent = world.alertmanager.take();
        sent.retain(|alert| alert["labels"]["cluster"] == "east");
        let ends = validity(&sent, name, world.clock.wall_ms());
        assert!(!ends.is_empty() && ends.iter().all(|seconds| *seconds > 60), "{name}: {ends:?}");
    }
}

/// Asserts that a series of the site `east` has a sample at each tick of the last minutes, apart from the newest tick.
async fn assert_has_no_gap(world: &World, ruler: &Running, metric: &str, minutes: i64) {
    let stored = format!("count(last_over_time({metric}{{cluster='east', alertname=~'|Busy'}}[1s]))");
    let mut values = world.at_ticks(ruler, &stored, minutes * 4).await;
    values.pop();
    assert_eq!(values, vec![Some(1.0); values.len()], "{metric}");
}

#[tokio::test(start_paused = true)]
async fn an_alert_on_low_traffic_does_not_raise_a_recorded_error_ratio() {
    let world = World::new();
    let [east, _] = start_sites(&world);
    // `age` grows half as fast as `requests`, and stands for the errors.
    let rules = "{record: total, expr: 'rate(requests[5m])'}, {record: errors, expr: 'rate(age[5m])'}, \
                 {record: ratio, expr: errors / total}, \
                 {alert: LowTraffic, expr: total < 0.001, annotations: {ringwood_class: on_time}}, \
                 {alert: ManyErrors, expr: ratio > 0.6}";
    let ruler = world.start(rules, HOUR);
    world.sleep(7).await;
    east.set_link(Link::Cut);
    world.sleep(8).await;
    east.set_link(Link::Up);
    world.sleep(3).await;
    assert_has_no_gap(&world, &ruler, "ratio", 11).await;
    let highest = world.at("max_over_time(ratio{cluster='east'}[12m])", world.clock.wall_ms()).await.unwrap();
    assert!((highest - 0.5).abs() < 1e-9, "{highest}");
    assert_eq!(world.at("count_over_time(ALERTS[12m])", world.clock.wall_ms()).await, None);
}

#[tokio::test(start_paused = true)]
async fn an_outage_starts_no_alert_about_values_unless_its_results_outlast_the_limit() {
    // `age` plus the start of the test is the time of the scrape, and stands for a heartbeat.
    let rules = format!(
        "{{record: speed, expr: 'rate(requests[5m])'}}, {{alert: Recorded, expr: speed < 1}}, \
         {{alert: FewOrders, expr: 'sum by (cluster) (rate(requests[5m])) < 1'}}, \
         {{alert: Stuck, expr: 'time() - (age + {START}) > 60'}}, \
         {{alert: NoHeartbeat, expr: 'time() - (max_over_time(age[30m]) + {START}) > 60'}}"
    );
    for (late_site_limit, expected) in [(HOUR / 2, &[][..]), (HOUR / 3, &["NoHeartbeat"])] {
        let world = World { late_site_limit, ..World::new() };
        let [east, _] = start_sites(&world);
        // The rate of a new counter is low.
        world.sleep(5).await;
        let _ruler = world.start(&rules, HOUR);
        world.sleep(1).await;
        east.set_link(Link::Cut);
        world.sleep(8).await;
        east.set_link(Link::Up);
        world.sleep(3).await;
        let sent = world.alertmanager.take();
        let names: BTreeSet<&str> = sent.iter().map(|alert| alert["labels"]["alertname"].as_str().unwrap()).collect();
        assert_eq!(Vec::from_iter(names), expected);
        let lowest = world.at("min_over_time(speed{cluster='east'}[12m])", world.clock.wall_ms()).await.unwrap();
        assert!((lowest - 2.0).abs() < 1e-9, "{lowest}");
    }
}

#[tokio::test(start_paused = true)]
async fn an_annotation_sets_the_class_of_an_alert_and_is_not_sent() {
    let world = World::new();
    let [east, _] = start_sites(&world);
    let alert =
        |name, expr, class| format!("{{alert: {name}, expr: '{expr}', annotations: {{ringwood_class: {class}}}}}");
    // The rate of a new counter is low.
    world.sleep(5).await;
    let waits = alert("Waits", "time() - timestamp(up) > 60", "waits");
    let on_time = alert("OnTime", "rate(requests[5m]) < 1", "on_time");
    let ruler = world.start(&format!("{waits}, {on_time}"), HOUR);
    world.sleep(1).await;
    east.set_link(Link::Cut);
    world.sleep(4).await;
    let sent = world.alertmanager.take();
    assert!(!sent.is_empty() && sent.iter().all(|alert| alert["labels"]["alertname"] == "OnTime"), "{sent:?}");
    assert!(sent[0]["annotations"].get("ringwood_class").is_none());
    assert_eq!(ruler.groups()[0].classes, [rules::Reason::ChosenWaits, rules::Reason::ChosenOnTime]);
}

#[tokio::test(start_paused = true)]
async fn a_rule_that_mixes_sites_leaves_its_neighbours_protected() {
    let world = World::new();
    let [east, _] = start_sites(&world);
    let ruler = world.start(&format!("{{alert: Gone, expr: 'absent(up{{cluster=`east`}})'}}, {BUSY}, {FLEET}"), HOUR);
    world.sleep(5).await;
    assert_eq!(world.at("sum(sites)", world.clock.wall_ms()).await, Some(2.0));
    world.alertmanager.take();
    east.set_link(Link::Cut);
    assert_keeps_firing(&world, "Busy", 8).await;
    assert_keeps_firing(&world, "Gone", 2).await;
    assert_eq!(world.at("sum(sites)", world.clock.wall_ms()).await, Some(1.0));
    east.set_link(Link::Up);
    assert_keeps_firing(&world, "Busy", 4).await;
    assert_has_no_gap(&world, &ruler, "speed", 15).await;
    assert_has_no_gap(&world, &ruler, "ALERTS", 15).await;
    assert_eq!(world.at("count_over_time(sites{cluster!=''}[1h])", world.clock.wall_ms()).await, None);
    let groups = ruler.groups();
    assert_eq!((groups.len(), groups[0].rules.len(), &groups[0].undivided), (1, 5, &None));
    assert!(groups[0].rules.iter().all(|rule| rule.health == ruler::Health::Good));
    assert_eq!(ruler.metric("rule_evaluation_failures"), 0.0);
}

#[tokio::test(start_paused = true)]
async fn the_catch_up_evaluates_an_undivided_rule_once_over_all_sites() {
    let world = World::new();
    start_sites(&world);
    let rules = format!("{BUSY}, {FLEET}");
    let ruler = world.start(&rules, HOUR);
    world.sleep(5).await;
    let before = firing(&ruler);
    ruler.kill().await;
    world.sleep(3).await;
    let ruler = world.start(&rules, HOUR);
    world.sleep(3).await;
    assert_eq!(firing(&ruler), before);
    for expression in
        ["last_over_time(sites[1s])", "count(last_over_time(ALERTS{alertname='Each', alertstate='firing'}[1s]))"]
    {
        assert_eq!(world.at_ticks(&ruler, expression, 28).await[..27], [Some(2.0); 27], "{expression}");
    }
}

#[tokio::test(start_paused = true)]
async fn alerts_and_series_continue_when_a_change_of_the_rules_changes_their_division() {
    const TIE: &str = "{record: total, expr: sum(speed)}";
    const OTHER: &str = "{record: copy, expr: up}";
    for restarts in [false, true] {
        let world = World::new();
        start_sites(&world);
        let mut ruler = world.start(BUSY, HOUR);
        world.sleep(5).await;
        let before = firing(&ruler);
        assert_eq!(before.len(), 2);
        for neighbours in [&[TIE, OTHER][..], &[OTHER], &[TIE], &[OTHER], &[TIE, OTHER]] {
            let rules = format!("{BUSY}, {}", neighbours.join(", "));
            world.alertmanager.take();
            if restarts {
                ruler.kill().await;
                ruler = world.start(&rules, HOUR);
            } else {
                ruler.load(&format!("{{name: g, rules: [{rules}]}}"));
            }
            assert_keeps_firing(&world, "Busy", 2).await;
            assert_eq!(firing(&ruler), before, "{neighbours:?}, restarts: {restarts}");
            assert_eq!(ruler.groups()[0].group.rules[1].undivided.is_some(), neighbours.contains(&TIE));
        }
        assert_has_no_gap(&world, &ruler, "speed", 11).await;
        assert_has_no_gap(&world, &ruler, "ALERTS", 11).await;
        assert_eq!(ruler.metric("rule_evaluation_failures"), 0.0);
    }
}

#[tokio::test(start_paused = true)]
async fn an_alert_that_has_ended_while_undivided_does_not_return_with_the_division() {
    let world = World::new();
    let [east, _] = start_sites(&world);
    let alert = "{record: teams, expr: 'count by (cluster) (owner)'}, {alert: Two, expr: teams > 1, for: 1m}";
    let ruler = world.start(alert, HOUR);
    east.set_owners(2);
    world.sleep(3).await;
    let first = firing(&ruler).pop_first().unwrap();
    ruler.load(&format!("{{name: g, rules: [{alert}, {{record: total, expr: sum(teams)}}]}}"));
    for owners in [2, 1, 2] {
        east.set_owners(owners);
        world.sleep(2).await;
    }
    let second = firing(&ruler);
    assert!(second.len() == 1 && !second.contains(&first));
    ruler.load(&format!("{{name: g, rules: [{alert}]}}"));
    world.sleep(1).await;
    assert_eq!(firing(&ruler), second);
}

#[tokio::test(start_paused = true)]
async fn rulers_that_share_the_sites_of_a_group_evaluate_its_undivided_rules_once() {
    const SITES: usize = 64;
    let world = World::new();
    for number in 0..SITES {
        Site::start(&world, format!("site-{number}").leak(), Link::Up);
    }
    let rulers = ["a", "b", "c", "d"].map(|name| world.start_named(name, BUSY, HOUR));
    world.sleep(1).await;
    // A rule of these rulers may have two results, so the rules select one site of each owner.
    let chosen: Vec<String> = rulers.iter().filter_map(|ruler| ruler.groups().remove(0).sites?.owned.pop()).collect();
    let busy = BUSY.replace("requests", &format!("requests{{cluster=~`{}`}}", chosen.join("|")));
    let load = |neighbours: &str| {
        let group = format!("{{name: g, rules: [{busy}, {{record: sites, expr: count(up)}}, {neighbours}]}}");
        rulers.iter().for_each(|ruler| ruler.load(&group));
    };
    load("");
    world.sleep(2).await;
    let all_firing = || rulers.iter().flat_map(firing).collect::<BTreeSet<_>>();
    let owners_of =
        |rule: usize| rulers.iter().filter(|ruler| ruler.groups()[0].rules[rule].last_evaluation_ms.is_some()).count();
    let before = all_firing();
    assert_eq!((before.len(), owners_of(1), owners_of(2)), (2, 2, 1));
    for (neighbour, owners) in [("{record: total, expr: sum(speed)}, {record: copy, expr: up}", 1), ("", 2)] {
        load(neighbour);
        world.sleep(1).await;
        assert_eq!((&all_firing(), owners_of(1)), (&before, owners));
    }
    for (expression, value) in [("last_over_time(sites[1s])", SITES as f64), ("count(last_over_time(speed[1s]))", 2.0)]
    {
        assert_eq!(world.at_ticks(&rulers[0], expression, 10).await[..9], [Some(value); 9], "{expression}");
    }
}
