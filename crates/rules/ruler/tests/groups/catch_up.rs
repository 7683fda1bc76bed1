//! Missed evaluations are made up for.

use std::time::Duration;

use crate::World;

const HOUR: Duration = Duration::from_secs(3600);
/// The last is there in one minute of two, so that its series ends and returns.
const RULES: &str = "{record: now, expr: time()}, {record: later, expr: now + 1}, \
                     {record: sometimes, expr: vector(time() % 120) < 60}";

/// The values that the rules have at their last `count` ticks, if none is missing.
fn undisturbed(newest_ms: i64, count: i64) -> [Vec<Option<f64>>; 3] {
    let times = || (0..count).rev().map(|number| (newest_ms - number * 15_000) as f64 / 1000.0);
    let sometimes = |time: f64| Some(time % 120.0).filter(|value| *value < 60.0);
    [times().map(Some).collect(), times().map(|time| Some(time + 1.0)).collect(), times().map(sometimes).collect()]
}

#[tokio::test(start_paused = true)]
async fn series_are_as_if_the_ruler_had_never_been_away() {
    let world = World::new();
    let ruler = world.start(RULES, HOUR);
    world.sleep(10).await;
    ruler.kill().await;
    world.sleep(47).await;
    let ruler = world.start(RULES, HOUR);
    world.sleep(2).await;
    let count = 55 * 4;
    let expected = undisturbed(world.newest_tick(&ruler), count);
    for (record, expected) in ["now", "later", "sometimes"].into_iter().zip(expected) {
        assert_eq!(world.at_ticks(&ruler, record, count).await, expected, "{record}");
    }
    let caught_up = ruler.metric("rule_group_iterations_caught_up");
    assert!((187.0..=189.0).contains(&caught_up), "{caught_up}");

    // What was made up for is not evaluated again.
    ruler.kill().await;
    world.sleep(1).await;
    let ruler = world.start(RULES, HOUR);
    world.sleep(2).await;
    let caught_up = ruler.metric("rule_group_iterations_caught_up");
    assert!((3.0..=5.0).contains(&caught_up), "{caught_up}");
}

#[tokio::test(start_paused = true)]
async fn older_evaluations_than_the_limit_stay_missing() {
    for (limit, expected) in [(HOUR / 6, 40), (Duration::ZERO, 0)] {
        let world = World::new();
        world.start(RULES, limit).kill().await;
        let ruler = world.start(RULES, limit);
        world.sleep(10).await;
        ruler.kill().await;
        world.sleep(300).await;
        let ruler = world.start(RULES, limit);
        world.sleep(1).await;
        let caught_up = ruler.metric("rule_group_iterations_caught_up") as i64;
        assert!((expected - 1..=expected).contains(&caught_up), "{caught_up}");
        let evaluated = world.at_ticks(&ruler, "count_over_time(now[4h])", 1).await[0].unwrap() as i64;
        assert!((caught_up + 3..=caught_up + 4).contains(&evaluated), "{evaluated}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_new_group_has_nothing_to_make_up_for() {
    let world = World::new();
    let ruler = world.start(RULES, HOUR);
    world.sleep(5).await;
    assert_eq!(ruler.metric("rule_group_iterations_caught_up"), 0.0);
    ruler.kill().await;
    let ruler = world.start(RULES, HOUR);
    world.sleep(5).await;
    assert!(ruler.metric("rule_group_iterations_caught_up") <= 1.0);
}

#[tokio::test(start_paused = true)]
async fn missed_time_counts_for_alerts_and_sends_nothing() {
    let rules = "{alert: Late, expr: vector(1), for: 40m}, \
                 {alert: Early, expr: vector(1)}, \
                 {alert: Over, expr: 'vector(time()) < 1700000900', for: 1m}";
    let world = World::new();
    let ruler = world.start(rules, HOUR);
    world.sleep(5).await;
    let names = || -> Vec<String> {
        let alerts = world.alertmanager.take();
        alerts.iter().map(|alert| alert["labels"]["alertname"].as_str().unwrap().to_owned()).collect()
    };
    assert!(!names().contains(&"Late".to_owned()));
    ruler.kill().await;
    // 140 ticks. The second alert would be sent every minute, and the third one ends meanwhile.
    world.sleep(33).await;
    let ruler = world.start(rules, HOUR);
    world.sleep(1).await;
    assert_eq!(names(), ["Early", "Over"], "each is sent once, the last one as resolved");
    assert!(ruler.metric("rule_group_iterations_caught_up") > 120.0);
    world.sleep(2).await;
    assert!(names().contains(&"Late".to_owned()), "it is active for 40 minutes");
    let over = world.at_ticks(&ruler, "sum(count_over_time(ALERTS{alertname=\"Over\"}[1h]))", 1).await[0].unwrap();
    assert!((58.0..=61.0).contains(&over), "it was recorded until its end: {over}");
}

#[tokio::test(start_paused = true)]
async fn evaluations_without_storage_are_made_up_for() {
    let world = World::new();
    let ruler = world.start(RULES, HOUR);
    world.sleep(10).await;
    world.storage.set_away(true);
    world.sleep(10).await;
    world.storage.set_away(false);
    world.sleep(2).await;
    let count = 21 * 4;
    let expected = undisturbed(world.newest_tick(&ruler), count);
    assert_eq!(world.at_ticks(&ruler, "now", count).await, expected[0]);
}

#[tokio::test(start_paused = true)]
async fn a_renamed_group_makes_up_for_the_ticks_since_the_last_one_under_its_former_name() {
    let world = World::new();
    let ruler = world.start(RULES, HOUR);
    world.sleep(10).await;
    ruler.kill().await;
    world.sleep(3).await;
    let ruler = world.start(RULES, HOUR);
    ruler.load(&format!("{{name: renamed, rules: [{RULES}]}}"));
    world.sleep(2).await;
    let [expected, ..] = undisturbed(world.newest_tick(&ruler), 18);
    assert_eq!(world.at_ticks(&ruler, "now", 18).await, expected);
}

#[tokio::test(start_paused = true)]
async fn present_queries_do_not_see_a_series_that_has_ended_within_the_gap() {
    let rules = "{record: over, expr: 'vector(time()) > 1700000330 < 1700000420'}, {record: slow, expr: over + 1}";
    let world = World::new();
    let ruler = world.start(rules, HOUR);
    world.sleep(5).await;
    ruler.kill().await;
    world.sleep(3).await;
    world.storage.set_write_time(Duration::from_secs(1));
    let ruler = world.start(rules, HOUR);
    for _ in 0..240 {
        world.clock.sleep(Duration::from_millis(500)).await;
        assert_eq!(world.at_ticks(&ruler, "over", 1).await, [None]);
    }
    assert_eq!(world.at_ticks(&ruler, "count_over_time(over[1h])", 1).await, [Some(6.0)]);
}
