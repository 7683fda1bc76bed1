//! What a ruler does while storage or meta is away.

use std::time::Duration;

use serde_json::Value;

use crate::World;

const HOUR: Duration = Duration::from_secs(3600);
const RULES: &str = "{record: now, expr: time()}, {alert: Fires, expr: now > 0}, {alert: Ends, expr: now < 1700000900}";

/// The alerts with a name, and how many seconds each is valid.
pub(crate) fn validity(alerts: &[Value], name: &str, now_ms: i64) -> Vec<i64> {
    let seconds = |time: &str| {
        // All tests run on one day.
        let number = |at: usize| time[at..at + 2].parse::<i64>().unwrap();
        number(11) * 3600 + number(14) * 60 + number(17)
    };
    let now = now_ms / 1000 % 86_400;
    let named = alerts.iter().filter(|alert| alert["labels"]["alertname"] == name);
    named.map(|alert| seconds(alert["endsAt"].as_str().unwrap()) - now).collect()
}

#[tokio::test(start_paused = true)]
async fn an_outage_of_storage_is_an_alert_and_resolves_no_other() {
    let world = World::new();
    let ruler = world.start(RULES, HOUR);
    world.sleep(10).await;
    world.alertmanager.take();

    world.storage.set_away(true);
    world.cluster.set_away(true);
    for minute in (0..20).step_by(2) {
        world.sleep(2).await;
        let alerts = world.alertmanager.take();
        let now = world.clock.wall_ms();
        for name in ["Fires", "Ends"] {
            let valid = validity(&alerts, name, now);
            assert!((1..=2).contains(&valid.len()), "minute {minute}, {name}: {valid:?}");
            assert!(valid.iter().all(|seconds| *seconds > 100), "minute {minute}, {name}: {valid:?}");
        }
        let about_it: Vec<&Value> =
            alerts.iter().filter(|alert| alert["labels"]["alertname"] == "RingwoodRulesNotEvaluated").collect();
        assert!((1..=2).contains(&about_it.len()), "minute {minute}: {about_it:?}");
        for alert in about_it {
            assert_eq!((&alert["labels"]["severity"], &alert["labels"]["region"]), (&"critical".into(), &"eu".into()));
            let description = alert["annotations"]["description"].as_str().unwrap();
            assert!(description.contains("no replica of shard 1 answers"), "{description}");
        }
    }

    world.cluster.set_away(false);
    world.storage.set_away(false);
    world.sleep(1).await;
    let alerts = world.alertmanager.take();
    let now = world.clock.wall_ms();
    let resolved = validity(&alerts, "RingwoodRulesNotEvaluated", now);
    assert!(resolved.len() == 1 && resolved[0] <= 0, "{resolved:?}");
    assert!(validity(&alerts, "Ends", now).iter().any(|seconds| *seconds <= 0), "it ended meanwhile");
    world.sleep(2).await;
    assert!(world.at_ticks(&ruler, "now", 120).await.iter().all(Option::is_some), "what was missed is made up for");
    assert!(validity(&world.alertmanager.take(), "RingwoodRulesNotEvaluated", now).is_empty());
}

#[tokio::test(start_paused = true)]
async fn a_short_outage_is_no_alert() {
    let world = World::new();
    let _ruler = world.start(RULES, HOUR);
    world.sleep(5).await;
    world.storage.set_away(true);
    world.clock.sleep(Duration::from_secs(40)).await;
    world.storage.set_away(false);
    world.sleep(5).await;
    let alerts = world.alertmanager.take();
    assert!(alerts.iter().all(|alert| alert["labels"]["alertname"] != "RingwoodRulesNotEvaluated"), "{alerts:?}");
}
