//! A tick waits for its samples.

use std::time::Duration;

use crate::site::{Link, Site};
use crate::{INTERVAL, Running, WAIT, World};

const NOW: &str = "{record: now, expr: vector(time())}";

/// Sleeps until the wait of a tick has lasted two seconds, and returns that tick.
async fn enter_wait(world: &World, running: &Running) -> i64 {
    let tick_ms = world.newest_tick(running) + 2 * INTERVAL.as_millis() as i64;
    world.clock.sleep(Duration::from_millis((tick_ms + 2_000 - world.clock.wall_ms()).unsigned_abs())).await;
    tick_ms
}

#[tokio::test(start_paused = true)]
async fn a_range_of_two_scrapes_has_both_although_they_arrive_after_the_tick() {
    let world = World::new();
    let _site = Site::start(&world, "a", Link::Batching);
    let running = world.start("{record: speed, expr: 'rate(requests[10s])'}", Duration::from_secs(3600));
    world.sleep(3).await;
    assert_eq!(world.at_ticks(&running, "speed", 8).await, [Some(2.0); 8]);
}

#[tokio::test(start_paused = true)]
async fn the_wait_is_shortened_by_a_query_offset_and_limited_to_the_interval() {
    for (settings, wait_s) in
        [("interval: 1m", 8), ("interval: 5s", 5), ("query_offset: 3s", 5), ("query_offset: 1m", 0)]
    {
        let world = World::new();
        let running = world.start(NOW, Duration::ZERO);
        running.load(&format!("{{name: g, {settings}, rules: [{NOW}]}}"));
        world.sleep(3).await;
        let status = running.groups().remove(0);
        let started_ms = status.last_evaluation_ms.unwrap();
        let newest_ms = (world.at("now", world.clock.wall_ms()).await.unwrap() * 1000.0).round() as i64;
        let waited_ms = started_ms - (newest_ms + status.group.query_offset.as_millis() as i64);
        assert_eq!(waited_ms / 1000, wait_s, "{settings}");
        assert_eq!(running.metric("rule_group_iterations_missed"), 0.0, "{settings}");
    }
}

#[tokio::test(start_paused = true)]
async fn the_next_ruler_evaluates_the_tick_that_was_waiting() {
    for max_catch_up in [Duration::ZERO, Duration::from_secs(3600)] {
        let world = World::new();
        let first = world.start_named("first", NOW, max_catch_up);
        world.sleep(1).await;
        let tick_ms = enter_wait(&world, &first).await;
        let _second = world.start_named("second", NOW, max_catch_up);
        first.ruler.drain(Duration::from_secs(2)).await;
        first.kill().await;
        world.clock.sleep(WAIT).await;
        assert_eq!(world.at("now", tick_ms).await, Some(tick_ms as f64 / 1000.0));
    }
}

#[tokio::test(start_paused = true)]
async fn after_a_long_pause_no_alert_starts_at_a_tick_from_before_the_start() {
    let world = World::new();
    let rule = "{alert: Missing, expr: absent(up)}";
    let former = world.start("", Duration::from_secs(3600));
    enter_wait(&world, &former).await;
    former.kill().await;
    world.clock.sleep(8 * INTERVAL).await;
    let _running = world.start(rule, Duration::from_secs(3600));
    world.clock.sleep(WAIT).await;
    assert_eq!(world.alertmanager.take(), Vec::<serde_json::Value>::new());
    world.clock.sleep(INTERVAL).await;
    assert_eq!(world.alertmanager.take().len(), 1);
}
