//! Rules that move to another group keep their series and their alerts; removed ones end.

use std::time::Duration;

use crate::{INTERVAL, Running, World};

const RULES: &str = "{record: value, expr: 'vector(1)'}, {alert: Fires, expr: value, for: 1m}";
/// Has a series that the rule in [`RULES`] lacks.
const WITH_MORE: &str = r#"{record: value, expr: 'vector(1) or label_replace(vector(1), "a", "b", "", "")'}"#;

fn group(name: &str, rules: &str) -> String {
    format!("{{name: {name}, rules: [{rules}]}}")
}

/// In how many seconds of the last minutes an expression has no result.
async fn seconds_without(world: &World, running: &Running, expression: &str, minutes: u32) -> f64 {
    let counted = format!("count_over_time(absent({expression})[{minutes}m:1s])");
    world.at_ticks(running, &counted, 1).await[0].unwrap_or(0.0)
}

#[tokio::test(start_paused = true)]
async fn a_renamed_group_interrupts_neither_series_nor_alerts() {
    let world = World::new();
    let running = world.start(RULES, Duration::ZERO);
    world.sleep(3).await;
    let first = world.alertmanager.take().remove(0);
    // Each name has other ticks. Some renames have a time with both groups, or with none.
    for (name, between) in [("a", None), ("b", Some(true)), ("c", Some(false)), ("d", None), ("e", None)] {
        let former = running.groups()[0].group.name.clone();
        if let Some(has_both) = between {
            running.load(&if has_both {
                format!("{}, {}", group(&former, RULES), group(name, RULES))
            } else {
                String::new()
            });
            world.clock.sleep(INTERVAL).await;
        }
        running.load(&group(name, RULES));
        world.sleep(2).await;
        assert_eq!(running.groups()[0].rules[1].alerts.len(), 1, "{name}");
        assert!(!running.registry.encode().unwrap().contains(&format!("rules.yml;{former}")), "metrics of {former}");
    }
    for expression in ["value", "ALERTS{alertstate='firing'}"] {
        assert_eq!(seconds_without(&world, &running, expression, 11).await, 0.0, "{expression}");
    }
    for alert in world.alertmanager.take() {
        assert_eq!(alert["startsAt"], first["startsAt"]);
        assert!(alert["endsAt"].as_str() > first["endsAt"].as_str(), "{alert}");
    }
}

#[tokio::test(start_paused = true)]
async fn series_that_no_rule_writes_any_more_end_at_the_next_tick() {
    for (groups, ended) in [(group("other", RULES), "value{a='b'}"), (group("other", "{record: x, expr: y}"), "value")]
    {
        let world = World::new();
        let running = world.start(WITH_MORE, Duration::ZERO);
        world.sleep(2).await;
        running.load(&groups);
        world.sleep(2).await;
        let seconds = seconds_without(&world, &running, ended, 3).await;
        assert!((90.0..=121.0).contains(&seconds), "{ended}: {seconds}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_rule_that_was_removed_and_is_added_again_begins_without_alerts() {
    for meanwhile in [String::new(), group("a", "{record: value, expr: 'vector(1)'}")] {
        let world = World::new();
        let running = world.start(RULES, Duration::ZERO);
        running.load(&group("a", RULES));
        world.sleep(3).await;
        let first = world.alertmanager.take().remove(0);
        running.load(&meanwhile);
        world.sleep(3).await;
        world.alertmanager.take();
        running.load(&group("a", RULES));
        world.sleep(3).await;
        let second = world.alertmanager.take().remove(0);
        assert!(second["startsAt"].as_str() > first["startsAt"].as_str(), "{first} and {second}");
    }
}
