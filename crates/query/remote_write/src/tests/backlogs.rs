//! Backlogs that are older than the late window, which is three hours here.

use super::World;

const HOUR: i64 = 3600;
const SELDOM: &str = "queue_config: {batch_send_deadline: 5m}";

/// The site `far` is cut off after ten minutes, and the sender restarts twenty hours later.
async fn after_a_long_outage() -> (World, super::Process) {
    let world = World::new();
    world.server.state.lock().takes_late = true;
    world.stored.add("up/near", (0..20 * HOUR).step_by(600));
    world.stored.add("up/far", [0, 600]);
    let process = world.start(SELDOM);
    world.wait(20 * 3600).await;
    process.stop().await;
    let process = world.start(SELDOM);
    world.wait(600).await;
    (world, process)
}

#[tokio::test(start_paused = true)]
async fn a_long_backlog_is_sent_at_once_and_in_order() {
    let (world, _process) = after_a_long_outage().await;
    let before = world.server.state.lock().floats().len();
    let seconds = || (0..20 * HOUR + 800).step_by(60);
    world.stored.add("up/far", seconds());
    world.wait(700).await;
    world.assert_complete();
    // The two samples from before the outage are repeated, and none of the other site.
    assert_eq!(world.server.state.lock().floats()[before..], Vec::from_iter(seconds().map(|second| second as f64)));
}

#[tokio::test(start_paused = true)]
async fn a_backlog_that_ends_before_the_late_window_is_sent_once() {
    let (world, _process) = after_a_long_outage().await;
    let before = world.counter("samples");
    world.stored.add("up/ended", (5 * HOUR..12 * HOUR).step_by(60));
    world.wait(1300).await;
    world.assert_complete();
    world.wait(7 * 3600).await;
    assert_eq!(world.counter("samples") - before, 7 * 60);
}

#[tokio::test(start_paused = true)]
async fn a_backlog_that_the_endpoint_rejects_counts_as_failed() {
    let (world, _process) = after_a_long_outage().await;
    world.server.state.lock().takes_late = false;
    world.stored.add("up/ended", (5 * HOUR..12 * HOUR).step_by(60));
    world.wait(1300).await;
    assert_eq!(world.counter("samples_failed"), 7 * 60);
}

#[tokio::test(start_paused = true)]
async fn periods_that_do_not_change_are_not_read_again_even_by_the_next_owner() {
    let (world, process) = after_a_long_outage().await;
    process.stop().await;
    world.stored.0.lock().oldest_read_ms = None;
    let _process = world.start(SELDOM);
    world.wait(3600).await;
    assert!(world.stored.0.lock().oldest_read_ms > Some(super::START_MS + 15 * HOUR * 1000));
}
