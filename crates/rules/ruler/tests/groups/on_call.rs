//! Alerts without data, values of resolved alerts, and findings about rules.

use std::sync::Arc;
use std::time::Duration;

use model::{Labels, RingName, TargetId, TenantId, Value};
use row_writer::{ComputedSeries, ComputedTick, Sink};
use serde_json::json;

use crate::{INTERVAL, World};

#[tokio::test(start_paused = true)]
async fn an_alert_may_outlast_its_data_and_tell_the_value_at_its_end() {
    let world = World::new();
    let settings = "annotations: {ringwood_keep_firing_without_data: 5m, ringwood_resolved_value: 'true'}";
    let rules = format!(
        "{{record: ends, expr: 'vector(9) and vector(time()) < 1700000120'}}, {{record: falls, expr: ends or vector(0.5)}}, \
         {{alert: Plain, expr: ends > 1}}, {{alert: Kept, expr: ends > 1, {settings}}}, {{alert: Falls, expr: falls > 1, {settings}}}"
    );
    let running = world.start(&rules, Duration::ZERO);
    let active = || running.groups()[0].rules[2..].iter().map(|rule| rule.alerts.len()).collect::<Vec<_>>();
    for (minutes, expected) in [(1, [1, 1, 1]), (5, [0, 1, 0]), (2, [0, 0, 0])] {
        world.sleep(minutes).await;
        assert_eq!(active(), expected);
    }
    let sent = world.alertmanager.take();
    let last = |name: &str| &sent.iter().rfind(|alert| alert["labels"]["alertname"] == name).unwrap()["annotations"];
    assert_eq!([last("Kept"), last("Falls")], [&json!({"no_data": "true"}), &json!({"resolved_value": "0.5"})]);
}

#[tokio::test(start_paused = true)]
async fn mistakes_that_fail_no_evaluation_are_found() {
    let cases = [
        ("record: load, expr: vector(1), labels: {host: a}", ""),
        ("alert: A, expr: 'load > 2', annotations: {a: '{{ $labels.host }} {{ $value }}'}", ""),
        ("alert: B, expr: 'absent(gone) or optional_errors or ALERTS'", ""),
        ("alert: C, expr: 'rate(laod{a=\"b\"}[1m]) > 2'", "laod{a=\"b\"} matches no series of the last day"),
        ("alert: D, expr: 'load > 2', labels: {v: '{{ $value | humanize }}'}", "the label v contains the value"),
        ("alert: E, expr: 'load > 2', annotations: {a: '{{ $labels.hots }}'}", "a template uses the label hots,"),
        ("alert: F, expr: 'load > 2', annotations: {a: '{{ humanize $labels.host }}'}", "the template of a fails"),
        ("alert: G, expr: 'late > 2'", "a sample of late arrived at least 1m"),
    ];
    let world = World::new();
    let running = world.start(&cases.map(|(rule, _)| format!("{{{rule}}}")).join(","), Duration::ZERO);
    let sink: Arc<dyn Sink> = world.storage.clone();
    let mut late = ComputedSeries::new(RingName::default(), TenantId::default(), TargetId(1));
    for _ in 0..12 {
        let tick_ms = world.clock.wall_ms() - 90_000;
        let at = ComputedTick { tick_ms, timestamp_ms: tick_ms, interval_ms: 15_000, owner_epoch: 1 };
        late.store(&sink, at, vec![(Labels::from_pairs([("__name__", "late")]), Value::Float(1.0))]).await.unwrap();
        world.clock.sleep(INTERVAL).await;
    }
    let status = &running.groups()[0];
    for (rule, (_, expected)) in status.group.rules.iter().zip(cases) {
        let found = status.findings_of(rule);
        assert!(
            found.len() == usize::from(!expected.is_empty()) && found.concat().starts_with(expected),
            "{}: {found:?}",
            rule.name
        );
    }
}

#[tokio::test(start_paused = true)]
async fn a_rule_with_too_many_results_fails() {
    let world = World::new();
    let series = (1..=3).map(|number| format!("{{record: a, expr: vector(1), labels: {{i: '{number}'}}}}, "));
    let running = world.start(&(series.collect::<String>() + "{alert: Many, expr: a}"), Duration::ZERO);
    world.sleep(1).await;
    assert_eq!(running.groups()[0].rules[3].last_error, "the result has 3 series, --rules.max-results allows 2");
}

#[tokio::test(start_paused = true)]
async fn all_metrics_of_a_file_can_be_optional() {
    let world = World::new();
    let running = world.start("", Duration::ZERO);
    let mut groups =
        crate::parse("{name: a, rules: [{alert: A, expr: gone}]}, {name: b, rules: [{alert: B, expr: gone}]}");
    groups[0].file = "defaults.yml".to_owned();
    running.ruler.apply(&TenantId::default(), groups, Default::default(), &[]);
    world.sleep(3).await;
    let found: Vec<_> = running.groups().iter().map(|it| it.findings_of(&it.group.rules[0]).len()).collect();
    assert_eq!(found, [0, 1]);
}
