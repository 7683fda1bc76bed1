//! The next ruler continues with the exact state of alerts.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use rules::AlertState;
use shared_state::{Keeper, MemoryMeta};
use stdx::CpuPool;

use crate::{Running, World};

const RULES: &str = "\
    {alert: Kept, expr: 'vector(time()) < 1700000120', for: 20s, keep_firing_for: 3m, annotations: {last: '{{ $value }}'}}, \
    {alert: Ended, expr: 'vector(time()) < 1700000120', for: 20s, annotations: {last: '{{ $value }}'}}, \
    {alert: Pending, expr: 'vector(time()) < 1700000400', for: 5m, labels: {empty: '{{ $labels.none }}'}}";

/// What a ruler finds after its predecessor has stopped.
#[derive(Clone, Copy, Debug)]
enum Left {
    SavedAlerts,
    /// The cluster has been upgraded from a release that saved no alerts.
    OnlySeries,
}

const ALL_LEFT: [Left; 2] = [Left::SavedAlerts, Left::OnlySeries];

async fn stop(world: &mut World, running: Running, left: Left) {
    running.kill().await;
    if matches!(left, Left::OnlySeries) {
        let clock = world.clock.clone();
        world.meta = Arc::new(MemoryMeta::of_upgraded_cluster(clock.clone()));
        let keeper = Keeper { leader: world.meta.clone(), bucket: world.bucket.clone(), cpu: CpuPool::inline(), clock };
        world.scrapers.spawn_until_stopped("keeper", keeper.run());
    }
}

/// What Alertmanager gets from the tenth minute on, when all alerts are resolved.
async fn resolved_alerts(left: Left, killed_in_minute: Option<u64>) -> BTreeSet<String> {
    let mut world = World::new();
    let mut running = world.start(RULES, Duration::ZERO);
    for minute in 0..10 {
        if Some(minute) == killed_in_minute {
            stop(&mut world, running, left).await;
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
    let expected = resolved_alerts(Left::SavedAlerts, None).await;
    assert_eq!(expected.len(), 3, "{expected:?}");
    for left in ALL_LEFT {
        for minute in [1, 2, 4, 8] {
            assert_eq!(resolved_alerts(left, Some(minute)).await, expected, "killed in minute {minute}: {left:?}");
        }
    }
}

/// The active alerts of all rules, without the times at which they were sent.
fn alerts(running: &Running) -> Vec<(AlertState, i64, String)> {
    let alerts = running.groups().into_iter().flat_map(|group| group.rules).flat_map(|rule| rule.alerts);
    alerts.map(|alert| (alert.state, alert.active_at_ms, format!("{} {:?}", alert.labels, alert.annotations))).collect()
}

#[tokio::test(start_paused = true)]
async fn a_rule_with_a_twin_keeps_its_alerts_if_its_expression_changes_at_a_restart() {
    let rules = |limit: u32| {
        format!(
            "{{alert: Twin, expr: 'vector(5) > {limit}', for: 5m}}, {{alert: Twin, expr: 'vector(0) > 9', for: 5m}}"
        )
    };
    let world = World::new();
    let running = world.start(&rules(0), Duration::ZERO);
    world.sleep(6).await;
    let before = alerts(&running);
    assert_eq!(before[0].0, AlertState::Firing);
    running.kill().await;
    let running = world.start(&rules(1), Duration::ZERO);
    world.sleep(1).await;
    assert_eq!(alerts(&running)[0].0, AlertState::Firing);
}

#[tokio::test(start_paused = true)]
async fn a_restore_that_fails_is_repeated() {
    const RULE: &str = "{alert: Down, expr: 'vector(1)', for: 2m}";
    for left in ALL_LEFT {
        let mut world = World::new();
        let running = world.start(RULE, Duration::ZERO);
        world.sleep(3).await;
        let before = alerts(&running);
        assert_eq!(before[0].0, AlertState::Firing);
        stop(&mut world, running, left).await;
        world.meta.set_away(true);
        world.storage.set_away(true);
        let running = world.start(RULE, Duration::ZERO);
        world.sleep(1).await;
        world.storage.set_away(false);
        world.sleep(1).await;
        world.meta.set_away(false);
        world.sleep(1).await;
        assert_eq!(alerts(&running), before);
    }
}

#[tokio::test(start_paused = true)]
async fn alerts_without_data_keep_their_annotations_and_their_end() {
    let rule = |limit, severity| {
        format!(
            "{{alert: Full, expr: '(vector(1) and vector(time()) < 1700000100) > {limit}', labels: {{severity: {severity}}}, \
             annotations: {{summary: 'at {{{{ $value }}}}', ringwood_keep_firing_without_data: 5m}}}}"
        )
    };
    let world = World::new();
    let rules = [rule(0, "page"), rule(2, "page"), rule(3, "ticket")].join(", ");
    let running = world.start(&rules, Duration::ZERO);
    world.sleep(4).await;
    let before = alerts(&running);
    assert!(before.len() == 1 && before[0].2.contains("no_data") && before[0].2.contains("at 1"), "{before:?}");
    running.kill().await;
    let running = world.start(&rules, Duration::ZERO);
    world.sleep(2).await;
    assert_eq!(alerts(&running), before);
    world.sleep(2).await;
    assert_eq!(alerts(&running), [], "the five minutes do not begin again");
}

#[tokio::test(start_paused = true)]
async fn series_of_other_servers_are_no_alerts() {
    let pushed = "{record: ALERTS_FOR_STATE, expr: 'vector(1699990000)', labels: {alertname: Down, cluster: edge}}";
    for left in ALL_LEFT {
        let mut world = World::new();
        let rules = format!("{pushed}, {{alert: Down, expr: 'up == 0'}}");
        let running = world.start(&rules, Duration::ZERO);
        world.sleep(2).await;
        stop(&mut world, running, left).await;
        let running = world.start(&rules, Duration::ZERO);
        world.sleep(2).await;
        assert_eq!((alerts(&running), world.alertmanager.take()), (Vec::new(), Vec::new()));
    }
}

#[tokio::test(start_paused = true)]
async fn alerts_that_are_saved_without_labels_go_on_firing() {
    let pods = ["a", "b"].map(|pod| format!(r#"label_replace(vector(1), "pod", "{pod}", "", "")"#)).join(" or ");
    let rule = format!(
        r#"{{alert: Large, expr: '{pods}', for: 2m, annotations: {{text: '{{{{ printf "%300000s" "x" }}}}'}}}}"#
    );
    let world = World::new();
    let running = world.start(&rule, Duration::ZERO);
    world.sleep(3).await;
    let before = alerts(&running);
    assert_eq!(before.iter().filter(|(state, ..)| *state == AlertState::Firing).count(), 2);
    running.kill().await;
    let running = world.start(&rule, Duration::ZERO);
    world.sleep(1).await;
    assert!(alerts(&running) == before);
}
