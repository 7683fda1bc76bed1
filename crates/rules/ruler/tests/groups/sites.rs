//! Each site gets the results of a Prometheus of its own, whatever happens to the others.

use std::time::Duration;

use rules::AlertChange;
use serde_json::Value;

use crate::site::{Link, Site};
use crate::{Running, START, World};

const HOUR: Duration = Duration::from_secs(3600);
const RULES: &str = "{record: speed, expr: 'round(rate(requests[30s]))'}, {record: double, expr: speed * 2}, \
                     {alert: Busy, expr: 'rate(requests[30s]) > 1', for: 1m}";

fn start_sites<const N: usize>(world: &World, names: [&'static str; N]) -> [Site; N] {
    names.map(|name| Site::start(world, name, Link::Up))
}

/// When each message about an alert of a site ends, in seconds from now.
fn ends(world: &World, sent: &[Value], name: &str, site: &str) -> Vec<i64> {
    let of_site: Vec<Value> = sent.iter().filter(|alert| alert["labels"]["cluster"] == site).cloned().collect();
    crate::outage::validity(&of_site, name, world.clock.wall_ms())
}

/// Waits, and asserts that Alertmanager has the alert of a site all the time.
async fn assert_keeps_firing(world: &World, site: &str, minutes: u64) {
    for minute in (0..minutes).step_by(2) {
        world.sleep(2).await;
        let ends = ends(world, &world.alertmanager.take(), "Busy", site);
        assert!(!ends.is_empty() && ends.iter().all(|seconds| *seconds > 60), "minute {minute}: {ends:?}");
    }
}

async fn assert_is_whole(world: &World, ruler: &Running, site: &str, minutes: i64) {
    for (series, value) in [("speed", 2.0), ("double", 4.0), ("ALERTS", 1.0)] {
        let others = "alertname=~'|Busy', alertstate!='pending'";
        let stored = format!("last_over_time({series}{{cluster='{site}', {others}}}[1s])");
        let values = world.at_ticks(ruler, &stored, minutes * 4).await;
        assert_eq!(values, vec![Some(value); values.len()], "{series} of {site}");
    }
}

#[tokio::test(start_paused = true)]
async fn an_outage_resolves_no_alert_and_leaves_no_gap() {
    let world = World::new();
    let [east, _] = start_sites(&world, ["east", "west"]);
    let ruler = world.start(RULES, HOUR);
    world.sleep(5).await;
    world.alertmanager.take();
    east.set_link(Link::Cut);
    assert_keeps_firing(&world, "east", 20).await;
    assert_is_whole(&world, &ruler, "west", 21).await;
    assert_eq!(ruler.groups()[0].sites.as_ref().unwrap().late, ["east"]);
    east.set_link(Link::Up);
    assert_keeps_firing(&world, "east", 4).await;
    assert_is_whole(&world, &ruler, "east", 25).await;
    assert_eq!(ruler.metric("rule_evaluation_failures"), 0.0);
}

#[tokio::test(start_paused = true)]
async fn a_division_that_begins_during_an_outage_fills_that_gap_and_no_more() {
    let mut world = World { site_label: "", ..World::new() };
    let [east, _] = start_sites(&world, ["east", "west"]);
    let ruler = world.start(RULES, HOUR);
    world.sleep(5).await;
    world.alertmanager.take();
    east.set_link(Link::Cut);
    world.clock.sleep(Duration::from_secs(1)).await;
    ruler.kill().await;
    world.site_label = "cluster";
    let ruler = world.start(RULES, HOUR);
    assert_keeps_firing(&world, "east", 10).await;
    east.set_link(Link::Up);
    assert_keeps_firing(&world, "east", 4).await;
    assert_is_whole(&world, &ruler, "east", 13).await;
    let caught_up = ruler.metric("rule_group_iterations_caught_up");
    assert!(caught_up < 50.0, "{caught_up}");
}

#[tokio::test(start_paused = true)]
async fn a_restart_during_an_outage_changes_nothing() {
    let world = World::new();
    let [east, _] = start_sites(&world, ["east", "west"]);
    let ruler = world.start(RULES, HOUR);
    world.sleep(5).await;
    east.set_link(Link::Cut);
    world.sleep(8).await;
    ruler.kill().await;
    world.alertmanager.take();
    let ruler = world.start(RULES, HOUR);
    assert_keeps_firing(&world, "east", 8).await;
    east.set_link(Link::Up);
    assert_keeps_firing(&world, "east", 4).await;
    assert_is_whole(&world, &ruler, "east", 21).await;
    assert_is_whole(&world, &ruler, "west", 21).await;
}

#[tokio::test(start_paused = true)]
async fn alerts_end_after_an_hour_and_results_are_filled_in_as_far_as_the_backlog_goes() {
    let world = World::new();
    let [east, _] = start_sites(&world, ["east", "west"]);
    let ruler = world.start(RULES, HOUR / 6);
    world.sleep(5).await;
    world.alertmanager.take();
    east.set_link(Link::Cut);
    assert_keeps_firing(&world, "east", 58).await;
    world.sleep(7).await;
    assert_eq!(world.alertmanager.firing(), ["Busy"], "only that of the other site");
    world.sleep(17).await;
    east.set_link(Link::Up);
    world.sleep(3).await;
    let recorded = world.at_ticks(&ruler, "last_over_time(double{cluster='east'}[1s])", 86 * 4).await;
    assert_eq!(recorded, vec![Some(4.0); recorded.len()]);
}

#[tokio::test(start_paused = true)]
async fn alerts_about_silence_start_on_time() {
    let world = World::new();
    let [east, _] = start_sites(&world, ["east", "west"]);
    let rules = "{record: seen, expr: 'count_over_time(up[1m])'}, \
                 {alert: Gone, expr: 'last_over_time(up[1h]) unless seen'}, \
                 {alert: Old, expr: 'time() - timestamp(up) > 60'}";
    let _ruler = world.start(rules, HOUR);
    world.sleep(5).await;
    assert!(world.alertmanager.take().is_empty());
    east.set_link(Link::Cut);
    world.clock.sleep(Duration::from_secs(95)).await;
    let sent = world.alertmanager.take();
    for name in ["Gone", "Old"] {
        assert_eq!(
            (ends(&world, &sent, name, "east").len(), ends(&world, &sent, name, "west").len()),
            (1, 0),
            "{name}"
        );
    }
}

#[tokio::test(start_paused = true)]
async fn alerts_of_a_site_that_stays_late_start_and_end() {
    let world = World::new();
    let [east, _] = start_sites(&world, ["east", "west"]);
    let ruler = world.start(&format!("{RULES}, {{alert: Phase, expr: 'age > 900 < 1200'}}"), HOUR);
    world.sleep(5).await;
    east.set_link(Link::Behind(420));
    world.sleep(16).await;
    assert_eq!(ends(&world, &world.alertmanager.take(), "Phase", "east"), [0; 0]);
    world.sleep(3).await;
    let firing = ends(&world, &world.alertmanager.take(), "Phase", "east");
    assert!(firing.last().is_some_and(|seconds| *seconds > 0), "{firing:?}");
    world.sleep(5).await;
    let resolved = ends(&world, &world.alertmanager.take(), "Phase", "east");
    assert!(resolved.last().is_some_and(|seconds| *seconds <= 0), "{resolved:?}");
    east.set_link(Link::Up);
    assert_keeps_firing(&world, "east", 4).await;
    assert_is_whole(&world, &ruler, "east", 29).await;
    let ticks = |site| format!("count_over_time(ALERTS{{alertname='Phase', cluster='{site}'}}[1h])");
    assert_eq!(world.at_ticks(&ruler, &ticks("east"), 1).await, world.at_ticks(&ruler, &ticks("west"), 1).await);
}

#[tokio::test(start_paused = true)]
async fn a_backlog_starts_no_alert_whose_condition_has_ended() {
    let world = World::new();
    let [east, _] = start_sites(&world, ["east", "west"]);
    let ruler = world.start("{record: early, expr: 'age > 360 < 480'}, {alert: Early, expr: early}", HOUR);
    world.sleep(5).await;
    east.set_link(Link::Cut);
    world.sleep(4).await;
    east.set_link(Link::Up);
    world.sleep(3).await;
    let sent = world.alertmanager.take();
    assert!(!ends(&world, &sent, "Early", "west").is_empty());
    assert_eq!(ends(&world, &sent, "Early", "east"), [0; 0]);
    let ticks = |site| format!("count_over_time(ALERTS{{cluster='{site}'}}[1h])");
    assert_eq!(world.at_ticks(&ruler, &ticks("east"), 1).await, world.at_ticks(&ruler, &ticks("west"), 1).await);
}

#[tokio::test(start_paused = true)]
async fn a_rule_fails_only_for_the_site_that_causes_it() {
    for link in [Link::Up, Link::Pushing] {
        let world = World::new();
        let [east, ..] = ["east", "north", "west"].map(|name| Site::start(&world, name, link));
        let ruler = world.start("{record: owned, expr: 'up * on (cluster) group_left (team) owner'}", HOUR);
        world.sleep(5).await;
        east.set_owners(2);
        world.sleep(5).await;
        assert_eq!(world.at_ticks(&ruler, "count(last_over_time(owned[1s]))", 18).await, [Some(2.0); 18]);
        let status = &ruler.groups()[0];
        assert!(status.rules[0].last_error.starts_with("site east: found duplicate series"), "{:?}", status.rules);
        assert_eq!(status.sites.as_ref().unwrap().failing, ["east"]);
        east.set_owners(1);
        world.sleep(1).await;
        assert_eq!(world.at_ticks(&ruler, "count(last_over_time(owned[1s]))", 1).await, [Some(3.0)]);
        assert_eq!(ruler.groups()[0].rules[0].last_error, "");
    }
}

#[tokio::test(start_paused = true)]
async fn one_of_two_rulers_owns_a_group_for_all_its_sites() {
    let world = World::new();
    let names = ["a", "b", "c", "d", "e", "f", "g", "h"];
    start_sites(&world, names);
    let first = world.start(RULES, HOUR);
    world.sleep(5).await;
    let active = |rulers: &[&Running]| {
        let alerts = rulers.iter().flat_map(|ruler| ruler.groups().remove(0).rules.remove(2).alerts);
        let mut found: Vec<_> = alerts.map(|alert| (alert.labels, alert.active_at_ms, alert.state)).collect();
        found.sort();
        found
    };
    let before = active(&[&first]);
    assert_eq!(before.len(), names.len());
    let second = world.start_named("second", RULES, HOUR);
    world.sleep(6).await;
    let owned = || [&first, &second].map(|ruler| ruler.groups().remove(0).sites.map_or(0, |sites| sites.owned.len()));
    assert!(owned().contains(&names.len()) && owned().contains(&0), "{:?}", owned());
    assert_eq!(active(&[&first, &second]), before);
    for site in names {
        assert_is_whole(&world, &first, site, 8).await;
    }
}

#[tokio::test(start_paused = true)]
async fn an_alert_keeps_its_start_when_its_site_becomes_known_and_gets_its_labels() {
    // A lone pushing site is not listed if rules do not wait for it.
    let world = World { late_site_limit: Duration::ZERO, ..World::new() };
    let site = Site::start(&world, "east", Link::Pushing);
    let ruler = world.start(RULES, HOUR);
    world.sleep(5).await;
    assert!(ruler.groups()[0].sites.is_none());
    let active_at_ms = ruler.groups()[0].rules[2].alerts[0].active_at_ms;
    assert!(active_at_ms < (START + 60) * 1000);
    world.alertmanager.take();
    site.set_link(Link::Up);
    world.sleep(3).await;
    assert_eq!(ruler.groups()[0].sites.as_ref().unwrap().owned, ["east"]);
    assert_eq!(ruler.groups()[0].rules[2].alerts.iter().map(|it| it.active_at_ms).collect::<Vec<_>>(), [active_at_ms]);
    assert_is_whole(&world, &ruler, "east", 5).await;
    let sent = world.alertmanager.take();
    assert_eq!(sent.last().unwrap()["labels"]["environment"], "of east");
}

#[tokio::test(start_paused = true)]
async fn a_group_that_mixes_sites_says_so() {
    let world = World::new();
    start_sites(&world, ["east", "west"]);
    let ruler = world.start("{record: all, expr: sum(up)}", HOUR);
    world.sleep(2).await;
    assert_eq!(world.at_ticks(&ruler, "all", 1).await, [Some(2.0)]);
    let reason = ruler.groups().remove(0).undivided.unwrap().to_string();
    assert_eq!(reason, "in rule all, sum(up) does not preserve the label cluster");
}

#[tokio::test(start_paused = true)]
async fn alerts_on_the_results_of_other_groups_keep_firing_through_an_outage_and_the_return() {
    for more in ["", ", {alert: Gone, expr: 'last_over_time(up[1h]) unless on (cluster) double'}"] {
        let world = World::new();
        let [east, _] = start_sites(&world, ["east", "west"]);
        let ruler = world.start(RULES, HOUR);
        ruler.load(&format!(
            "{{name: a, rules: [{{alert: Busy, expr: double > 1, for: 5m}}{more}]}}, \
             {{name: b, interval: 30s, rules: [{{record: double, expr: speed * 2}}]}}, \
             {{name: c, interval: 1m, rules: [{{record: speed, expr: 'round(rate(requests[30s]))'}}]}}"
        ));
        world.sleep(10).await;
        world.alertmanager.take();
        east.set_link(Link::Cut);
        assert_keeps_firing(&world, "east", 12).await;
        east.set_link(Link::Up);
        assert_keeps_firing(&world, "east", 8).await;
        let samples = |site| format!("count_over_time(double{{cluster='{site}'}}[25m])");
        assert_eq!(
            world.at_ticks(&ruler, &samples("east"), 1).await,
            world.at_ticks(&ruler, &samples("west"), 1).await
        );
    }
}

#[tokio::test(start_paused = true)]
async fn an_alert_that_begins_in_an_outage_gets_its_start() {
    let world = World::new();
    let [east, _] = start_sites(&world, ["east", "west"]);
    let ruler = world.start("{alert: Old, expr: age > 400}", HOUR);
    world.sleep(5).await;
    east.set_link(Link::Cut);
    world.sleep(4).await;
    east.set_link(Link::Up);
    world.sleep(2).await;
    let starts: Vec<i64> = ruler.groups()[0].rules[0].alerts.iter().map(|alert| alert.active_at_ms).collect();
    assert_eq!(starts, [starts[0]; 2]);
}

#[tokio::test(start_paused = true)]
async fn the_rules_of_a_ring_read_what_is_recorded_centrally_for_its_site() {
    let world = World::new();
    start_sites(&world, ["east", "west"]);
    let ruler = world.start(RULES, HOUR);
    let central = "{record: targets, expr: 'count by (cluster) (up)'}, \
                   {record: foreign, expr: 'count by (cluster) (up)', labels: {environment: other}}";
    let own = "{record: seen, expr: 'sum(targets) * 2'}, {record: joined, expr: 'targets + vector(2)'}, {record: wrong, expr: foreign}";
    let mut groups = crate::parse(&format!("{{name: central, rules: [{central}]}}, {{name: own, rules: [{own}]}}"));
    let scope = model::Labels::from_pairs([("cluster", "east"), ("environment", "of east")]);
    let own = groups.pop().unwrap().within(&scope);
    groups.push(own);
    ruler.ruler.apply(&model::TenantId::default(), groups, rules::Context::default(), &[]);
    world.sleep(2).await;
    for (query, expected) in [("seen{environment='of east'}", Some(2.0)), ("joined", Some(3.0)), ("wrong", None)] {
        assert_eq!(world.at_ticks(&ruler, query, 1).await, [expected], "{query}");
    }
}

/// Asserts that two sites have the same samples of a selector, in which `SITE` stands for their matcher.
pub(crate) async fn assert_are_alike(world: &World, ruler: &Running, selector: &str, minutes: i64) {
    let stored = |site| format!("sum(last_over_time({}[15s]))", selector.replace("SITE", &format!("cluster='{site}'")));
    let expected = world.at_ticks(ruler, &stored("west"), minutes * 4).await;
    assert!(expected.iter().any(Option::is_some), "{selector}");
    assert_eq!(world.at_ticks(ruler, &stored("east"), minutes * 4).await, expected, "{selector}");
    let present = |site| format!("count({})", selector.replace("SITE", &format!("cluster='{site}'")));
    let expected = world.at_ticks(ruler, &present("west"), minutes * 4).await;
    assert_eq!(world.at_ticks(ruler, &present("east"), minutes * 4).await, expected, "the end of {selector}");
}

#[tokio::test(start_paused = true)]
async fn results_that_depend_on_the_gap_are_stored_once_it_is_filled() {
    let world = World::new();
    let [east, _] = start_sites(&world, ["east", "west"]);
    let ruler = world.start(RULES, HOUR);
    ruler.load(
        "{name: a, rules: [{record: copy, expr: age}, {record: total, expr: 'sum_over_time(copy[1h])'}, \
                           {record: ends, expr: 'count_over_time(copy[1h]) and age < 740'}]}, \
         {name: b, rules: [{alert: Begins, expr: age > 400, for: 2m}, {alert: Ends, expr: age < 500 unless up == 0}]}, \
         {name: c, rules: [{record: firing, expr: 'count by (cluster) (ALERTS{alertstate=\"firing\"})'}]}",
    );
    world.sleep(5).await;
    east.set_link(Link::Cut);
    world.sleep(7).await;
    east.set_link(Link::Up);
    world.sleep(6).await;
    let of_alerts = ["ALERTS{SITE, alertstate='pending'}", "ALERTS{SITE, alertstate='firing'}", "firing{SITE}"];
    for selector in ["total{SITE}", "ends{SITE}"].into_iter().chain(of_alerts) {
        assert_are_alike(&world, &ruler, selector, 16).await;
    }
}

#[tokio::test(start_paused = true)]
async fn alerts_with_unless_start_and_end_for_a_site_that_stays_late() {
    let world = World::new();
    let [east, _] = start_sites(&world, ["east", "west"]);
    let rules = "{alert: Phase, expr: 'age > 900 < 1200 unless up == 0'}, \
                 {alert: Gone, expr: 'last_over_time(up[1h]) unless up'}";
    let ruler = world.start(rules, HOUR);
    world.sleep(5).await;
    east.set_link(Link::Behind(420));
    world.sleep(19).await;
    let sent = world.alertmanager.take();
    assert!(ends(&world, &sent, "Phase", "east").last().is_some_and(|seconds| *seconds > 0));
    let silent_since = || ruler.groups()[0].rules[1].alerts[0].active_at_ms;
    let since_ms = silent_since();
    world.sleep(5).await;
    let resolved = ends(&world, &world.alertmanager.take(), "Phase", "east");
    assert!(resolved.last().is_some_and(|seconds| *seconds <= 0), "{resolved:?}");
    assert_eq!(silent_since(), since_ms, "the late samples do not end an alert about the present");
}

#[tokio::test(start_paused = true)]
async fn the_middle_of_a_backlog_starts_no_alert_with_unless() {
    let world = World::new();
    let [east, _] = start_sites(&world, ["east", "west"]);
    let _ruler = world.start("{alert: Early, expr: 'age > 360 < 480 unless up == 0'}", HOUR);
    world.sleep(5).await;
    east.set_link(Link::Cut);
    world.sleep(4).await;
    for behind in (0..=240).rev().step_by(15) {
        east.set_link(Link::Behind(behind));
        world.clock.sleep(Duration::from_secs(5)).await;
    }
    world.sleep(2).await;
    let sent = world.alertmanager.take();
    assert!(!ends(&world, &sent, "Early", "west").is_empty());
    assert_eq!(ends(&world, &sent, "Early", "east"), [0; 0]);
}

#[tokio::test(start_paused = true)]
async fn an_alert_about_silence_has_its_series() {
    let world = World::new();
    let [east, _] = start_sites(&world, ["east", "west"]);
    let ruler = world.start("{alert: Old, expr: 'time() - timestamp(up) > 60'}", HOUR);
    world.sleep(5).await;
    east.set_link(Link::Cut);
    world.sleep(3).await;
    assert_eq!(world.at_ticks(&ruler, "ALERTS{cluster='east'}", 6).await, [Some(1.0); 6]);
    east.set_link(Link::Up);
    world.sleep(1).await;
    assert_eq!(world.at_ticks(&ruler, "ALERTS", 1).await, [None]);
}

#[tokio::test(start_paused = true)]
async fn the_changes_of_a_site_concern_only_its_alerts_and_survive_a_restart() {
    let world = World::new();
    start_sites(&world, ["east", "north", "west"]);
    let busy = "{alert: Busy, expr: up, for: 1m, labels: {severity: page}}";
    let load = |ruler: &Running| {
        let mut groups = crate::parse(&format!("{{name: g, rules: [{busy}]}}"));
        let slow = AlertChange { hold: Some(HOUR / 6), severity: Some("info".into()), ..AlertChange::default() };
        for (site, change) in [("east", AlertChange { is_disabled: true, ..AlertChange::default() }), ("north", slow)] {
            groups[0].rules[0].change_for_site("cluster", site, &change).unwrap();
        }
        ruler.ruler.apply(&model::TenantId::default(), groups, rules::Context::default(), &[]);
    };
    let alerts = |ruler: &Running| -> Vec<String> {
        let alerts = ruler.groups().remove(0).rules.remove(0).alerts;
        let minute = |alert: &rules::Alert| (alert.active_at_ms / 1000 - START) / 60;
        let text = |it: &rules::Alert| {
            format!(
                "{} {} {} {}",
                it.labels.value("cluster"),
                it.labels.value("severity"),
                it.state.as_str(),
                minute(it)
            )
        };
        alerts.iter().map(text).collect()
    };
    let ruler = world.start(busy, HOUR);
    world.sleep(5).await;
    world.clock.sleep(crate::WAIT).await;
    load(&ruler);
    world.sleep(5).await;
    assert_eq!(alerts(&ruler), ["north info pending 5", "west page firing 0"]);
    ruler.kill().await;
    let ruler = world.start(busy, HOUR);
    load(&ruler);
    world.sleep(4).await;
    assert_eq!(alerts(&ruler), ["north info pending 5", "west page firing 0"]);
    world.sleep(2).await;
    assert_eq!(alerts(&ruler), ["north info firing 5", "west page firing 0"]);
}

#[tokio::test(start_paused = true)]
async fn a_ruler_that_gets_a_site_after_its_return_waits_for_the_gap() {
    let world = World::new();
    let [east, _] = start_sites(&world, ["east", "west"]);
    let rules = "{record: copy, expr: age}, {record: total, expr: 'sum_over_time(copy[1h])'}";
    let ruler = world.start(rules, HOUR);
    world.sleep(5).await;
    east.set_link(Link::Cut);
    world.sleep(3).await;
    ruler.kill().await;
    let ruler = world.start(rules, HOUR);
    ruler.load("");
    world.clock.sleep(Duration::from_secs(3)).await;
    east.set_link(Link::Up);
    world.clock.sleep(Duration::from_secs(12)).await;
    ruler.load(&format!("{{name: g, rules: [{rules}]}}"));
    world.sleep(3).await;
    let ticks =
        world.at_ticks(&ruler, "total{cluster='east'} == on () sum_over_time(copy{cluster='east'}[1h])", 40).await;
    assert!(ticks.iter().all(Option::is_some), "{ticks:?}");
}

#[tokio::test(start_paused = true)]
async fn a_group_that_is_added_after_an_outage_has_no_gap() {
    let world = World::new();
    let [east, _] = start_sites(&world, ["east", "west"]);
    let ruler = world.start(RULES, HOUR);
    world.sleep(5).await;
    east.set_link(Link::Cut);
    world.sleep(3).await;
    east.set_link(Link::Up);
    world.sleep(1).await;
    ruler.load("{name: added, rules: [{alert: Added, expr: up}]}");
    world.sleep(2).await;
    assert_are_alike(&world, &ruler, "ALERTS{SITE, alertname='Added'}", 10).await;
}

#[tokio::test(start_paused = true)]
async fn a_ring_that_returns_is_late_before_its_backlog_is_reported() {
    let world = World::new();
    let [east, _] = start_sites(&world, ["east", "west"]);
    let ruler = world.start(RULES, HOUR);
    ruler.load("{name: g, interval: 500ms, rules: [{alert: Busy, expr: 'rate(requests[30s]) > 1'}]}");
    world.sleep(1).await;
    east.set_link(Link::Cut);
    world.clock.sleep(Duration::from_secs(63)).await;
    world.alertmanager.take();
    // The next scrape, two seconds later, reports the backlog again.
    world.cluster.report("east", r#"{cluster="east", environment="of east"}"#.to_owned(), None);
    world.sleep(2).await;
    let ends = ends(&world, &world.alertmanager.take(), "Busy", "east");
    assert!(!ends.is_empty() && ends.iter().all(|seconds| *seconds > 60), "{ends:?}");
}
