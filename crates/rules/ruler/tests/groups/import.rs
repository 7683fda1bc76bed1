//! Rules wait for the history of a Prometheus that their process replaces.

use std::sync::Arc;
use std::time::Duration;

use model::{Labels, RingName, TargetId, TenantId, Timestamp, Value};
use row_writer::{ComputedSeries, ComputedTick, Sink};
use rules::AlertState;

use crate::site::{Link, Site};
use crate::{Running, START, World};

const HOUR: Duration = Duration::from_secs(3600);
const GROUPS: &str = "{name: g, rules: [{alert: Full, expr: up, for: 1h}, {record: backups, expr: 'count_over_time(backup[1d])'}]}, \
    {name: h, rules: [{alert: Direct, expr: 'absent_over_time(backup[1d])'}, {alert: Indirect, expr: absent(backups)}]}";

/// Stores a sample from some seconds before the start of the test.
async fn import(world: &World, labels: &[(&str, &str)], seconds_ago: i64, value: f64) {
    let sink: Arc<dyn Sink> = world.storage.clone();
    let mut target = ComputedSeries::new(RingName::default(), TenantId::default(), TargetId(seconds_ago as u128));
    let time_ms = (START - seconds_ago) * 1000;
    let at = ComputedTick { tick_ms: time_ms, timestamp_ms: time_ms, interval_ms: 15_000, owner_epoch: 1 };
    target.store(&sink, at, vec![(Labels::from_pairs(labels.iter().copied()), Value::Float(value))]).await.unwrap();
}

fn waiting_rules(running: &Running) -> Vec<bool> {
    running.groups().into_iter().flat_map(|group| group.rules).map(|rule| rule.waits_for_import).collect()
}

#[tokio::test(start_paused = true)]
async fn each_rule_waits_for_the_time_that_it_reads_and_continues_the_imported_alerts() {
    let world = World::new();
    let now = || Timestamp(world.clock.wall_ms());
    let _site = Site::start(&world, "a", Link::Up);
    world.import.begin();
    let running = world.start("", HOUR);
    running.load(GROUPS);
    world.sleep(1).await;
    assert_eq!(waiting_rules(&running), [true; 4]);

    let of_alert = [("__name__", "ALERTS_FOR_STATE"), ("alertname", "Full"), ("cluster", "a")];
    import(&world, &of_alert, 10, (START - 7200) as f64).await;
    world.import.reach(Timestamp((START - 7200) * 1000), now());
    world.sleep(1).await;
    assert_eq!(waiting_rules(&running), [false, true, true, true]);
    assert_eq!(running.groups()[0].rules[0].state, Some(AlertState::Firing));

    import(&world, &[("__name__", "backup")], 20, 1.0).await;
    world.import.end(now());
    world.sleep(1).await;
    assert_eq!(waiting_rules(&running), [false; 4]);
    let sent = world.alertmanager.take();
    assert!(!sent.is_empty() && sent.iter().all(|alert| alert["labels"]["alertname"] == "Full"), "{sent:?}");
    assert_eq!(running.metric("rule_evaluation_failures"), 0.0);
}
