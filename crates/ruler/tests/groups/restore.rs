//! The next ruler continues with the exact state of alerts.

use std::collections::BTreeSet;
use std::time::Duration;

use crate::World;

const RULES: &str = "\
    {alert: Kept, expr: 'vector(time()) < 1700000120', for: 20s, keep_firing_for: 3m, annotations: {last: '{{ $value }}'}}, \
    {alert: Ended, expr: 'vector(time()) < 1700000120', for: 20s, annotations: {last: '{{ $value }}'}}, \
    {alert: Pending, expr: 'vector(time()) < 1700000400', for: 5m, labels: {empty: '{{ $labels.none }}'}}";

/// What Alertmanager gets from the tenth minute on, when all alerts are resolved.
async fn resolved_alerts(killed_in_minute: Option<u64>) -> BTreeSet<String> {
    let world = World::new();
    let mut running = world.start(RULES, Duration::ZERO);
    for minute in 0..10 {
        if Some(minute) == killed_in_minute {
            running.kill().await;
            running = world.start(RULES, Duration::ZERO);
        }
        world.sleep(1).await;
    }
    world.alertmanager.take();
    world.sleep(2).await;
    world.alertmanager.take().iter().map(ToString::to_string).collect()
}

#[tokio::test(start_paused = true)]
async fn times_labels_and_annotations_are_those_of_an_undisturbed_run() {
    let expected = resolved_alerts(None).await;
    assert_eq!(expected.len(), 3, "{expected:?}");
    for minute in [1, 2, 4, 8] {
        assert_eq!(resolved_alerts(Some(minute)).await, expected, "killed in minute {minute}");
    }
}
