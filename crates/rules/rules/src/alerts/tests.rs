//! Tests of the states of alerts.

use futures::FutureExt;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use template::Sample;

use super::*;
use crate::{Context, Defaults, FileOptions, Group, Queries, QueryFailure, read_file};

const MINUTE_MS: i64 = 60_000;

/// Answers each query with the same series.
#[derive(Default)]
struct Results(Mutex<Vec<(&'static str, f64)>>);

impl Queries for Results {
    fn query<'a>(&'a self, _: &'a str, _: i64) -> BoxFuture<'a, Result<Vec<Sample>, QueryFailure>> {
        let sample = |(instance, value): &(&str, f64)| Sample {
            labels: Labels::from_pairs([(METRIC_NAME, "load"), ("instance", *instance)]),
            value: Value::Float(*value),
        };
        let samples = self.0.lock().iter().map(sample).collect();
        async { Ok(samples) }.boxed()
    }
}

struct Fixture {
    group: Group,
    alerts: Alerts,
    results: Results,
}

impl Fixture {
    fn new(rule: &str) -> Self {
        let text = format!("groups: [{{name: g, limit: 2, rules: [{{alert: HighLoad, expr: load > 2, {rule}}}]}}]");
        let file = read_file(&text, &FileOptions::default()).unwrap();
        let defaults = Defaults {
            interval: Duration::from_secs(60),
            query_offset: Duration::ZERO,
            syntax: promql::ParseOptions::default(),
            names: model::NameScheme::Utf8,
        };
        let group = Group::new("rules.yml", &file.groups[0], &defaults).unwrap();
        Self { group, alerts: Alerts::default(), results: Results::default() }
    }

    /// Evaluates the rule at a minute. Returns the stored series as text.
    fn evaluate(&mut self, minute: i64, results: &[(&'static str, f64)]) -> Result<Vec<String>, RuleError> {
        *self.results.0.lock() = results.to_vec();
        let at = At { tick_ms: minute * MINUTE_MS, time_ms: minute * MINUTE_MS };
        let context = Context::default();
        let evaluated = self.group.rules[0]
            .evaluate(at, self.group.limit, &mut self.alerts, &context, &self.results)
            .now_or_never();
        let number = |value: &Value| match value {
            Value::Float(value) => *value,
            Value::Histogram(_) => f64::NAN,
        };
        let series = evaluated.unwrap()?;
        Ok(series.iter().map(|(labels, value)| format!("{labels} {}", number(value))).collect())
    }

    fn states(&self) -> Vec<AlertState> {
        self.alerts.iter().map(|alert| alert.state).collect()
    }

    fn due(&mut self, minute: i64) -> Vec<(AlertState, Option<i64>)> {
        let minute_long = Duration::from_secs(60);
        let due = self.alerts.take_due(minute * MINUTE_MS, minute_long, minute_long);
        due.into_iter().map(|alert| (alert.state, alert.resolved_at_ms.map(|at| at / MINUTE_MS))).collect()
    }
}

#[test]
fn an_alert_is_pending_then_fires_and_is_resolved() {
    let mut fixture = Fixture::new("for: 2m, labels: {severity: page}");
    let pending = fixture.evaluate(10, &[("a", 3.0)]).unwrap();
    let labels = r#"alertname="HighLoad", "#;
    assert_eq!(
        pending,
        [
            format!(r#"ALERTS{{{labels}alertstate="pending", instance="a", severity="page"}} 1"#),
            format!(r#"ALERTS_FOR_STATE{{{labels}instance="a", severity="page"}} 600"#)
        ]
    );
    assert_eq!(fixture.due(10), [], "pending alerts are not sent");
    fixture.evaluate(11, &[("a", 3.0)]).unwrap();
    assert_eq!(fixture.states(), [AlertState::Pending]);
    assert!(fixture.evaluate(12, &[("a", 4.0)]).unwrap()[0].contains("firing"));
    assert_eq!(fixture.due(12), [(AlertState::Firing, None)]);
    assert_eq!(fixture.due(13), [], "it was sent a minute ago");
    assert_eq!(fixture.due(14), [(AlertState::Firing, None)], "it is sent again");
    assert!(fixture.evaluate(15, &[]).unwrap().is_empty());
    assert_eq!(fixture.due(15), [(AlertState::Inactive, Some(15))]);
    assert_eq!(fixture.alerts.active().count(), 0);
    fixture.evaluate(30, &[]).unwrap();
    assert_eq!(fixture.states().len(), 1, "it is still sent, in case that an Alertmanager has lost it");
    fixture.evaluate(31, &[]).unwrap();
    assert_eq!(fixture.states(), []);
}

#[test]
fn pending_alerts_without_a_result_are_forgotten() {
    let mut fixture = Fixture::new("for: 5m");
    fixture.evaluate(1, &[("a", 3.0)]).unwrap();
    fixture.evaluate(2, &[]).unwrap();
    assert_eq!(fixture.states(), []);
}

#[test]
fn alerts_keep_firing_for_a_while() {
    let mut fixture = Fixture::new("keep_firing_for: 2m");
    fixture.evaluate(1, &[("a", 3.0)]).unwrap();
    assert_eq!(fixture.evaluate(2, &[]).unwrap().len(), 2);
    fixture.evaluate(3, &[("a", 3.0)]).unwrap();
    fixture.evaluate(4, &[]).unwrap();
    fixture.evaluate(5, &[]).unwrap();
    assert_eq!(fixture.states(), [AlertState::Firing], "the time counts from the last result");
    fixture.evaluate(6, &[]).unwrap();
    assert_eq!(fixture.states(), [AlertState::Inactive]);
}

#[test]
fn too_many_alerts_are_an_error() {
    let mut fixture = Fixture::new("for: 5m");
    let error = fixture.evaluate(1, &[("a", 3.0), ("b", 3.0), ("c", 3.0)]).unwrap_err();
    assert_eq!(error.to_string(), "exceeded limit of 2 with 3 alerts");
    assert_eq!(fixture.states(), []);
}

#[test]
fn alerts_with_equal_labels_are_an_error() {
    let mut fixture = Fixture::new("labels: {instance: all}");
    let error = fixture.evaluate(1, &[("a", 3.0), ("b", 3.0)]).unwrap_err();
    assert!(matches!(error, RuleError::RepeatedAlert), "{error}");
}

#[test]
fn templates_are_expanded_for_each_alert() {
    let mut fixture = Fixture::new(
        "annotations: {summary: '{{ $labels.instance }}: {{ $value }}', count: '{{ query \"x\" | len }}', bad: '{{ first .Nil }}'}",
    );
    fixture.evaluate(1, &[("a", 3.0), ("b", 4.5)]).unwrap();
    let annotations =
        |name: &str| -> Vec<String> { fixture.alerts.iter().map(|alert| alert.annotations[name].clone()).collect() };
    assert_eq!(annotations("summary"), ["a: 3", "b: 4.5"]);
    assert_eq!(annotations("count"), ["2", "2"]);
    assert!(annotations("bad")[0].starts_with("<error expanding template: "), "{:?}", annotations("bad"));
}

/// The state in minute 20 of an alert with `for: 15m` that is active since minute `since` and was evaluated last in minute `seen`.
fn restored(since: i64, seen: i64) -> Vec<(AlertState, i64)> {
    let mut fixture = Fixture::new("for: 15m");
    let labels = Labels::from_pairs([(METRIC_NAME, ALERTS_FOR_STATE), (ALERTNAME, "HighLoad"), ("instance", "a")]);
    let restoring = Restoring {
        outage_tolerance: Duration::from_secs(60 * 60),
        grace_period: Duration::from_secs(10 * 60),
        interval: Duration::from_secs(60),
        is_ambiguous: false,
    };
    let stored = StoredAlert {
        labels,
        last_tick_ms: seen * MINUTE_MS,
        since_seconds: (since * 60) as f64,
        ..StoredAlert::default()
    };
    fixture.alerts.restore(&fixture.group.rules[0], &stored, 20 * MINUTE_MS, &restoring);
    fixture.alerts.iter().map(|alert| (alert.state, alert.active_at_ms / MINUTE_MS)).collect()
}

#[test]
fn alerts_are_restored() {
    assert_eq!(restored(10, 19), [(AlertState::Pending, 10)], "another process goes on");
    assert_eq!(restored(1, 17), [(AlertState::Firing, 1)]);
    assert_eq!(restored(8, 10), [(AlertState::Pending, 18)], "the outage does not count");
    assert_eq!(restored(0, 10), [(AlertState::Pending, 15)], "it fires after the grace period at the earliest");
    assert_eq!(restored(-60, -41), [], "the outage was too long");
}

#[test]
fn pending_alerts_are_corrected_by_earlier_evaluations() {
    let mut late = Fixture::new("for: 15m");
    let mut present = Fixture::new("for: 15m");
    // Nothing was evaluated in the minutes 3 to 9.
    late.evaluate(5, &[("a", 3.0), ("b", 3.0)]).unwrap();
    late.evaluate(9, &[("a", 3.0)]).unwrap();
    present.evaluate(10, &[("a", 3.0), ("b", 3.0)]).unwrap();
    present.alerts.correct(&late.alerts, 10 * MINUTE_MS);
    let since: Vec<i64> = present.alerts.iter().map(|alert| alert.active_at_ms / MINUTE_MS).collect();
    assert_eq!(since, [5, 10]);
    present.evaluate(20, &[("a", 3.0)]).unwrap();
    assert_eq!(present.states(), [AlertState::Firing], "the missed time counts");
    present.alerts.correct(&late.alerts, 10 * MINUTE_MS);
    assert_eq!(present.states(), [AlertState::Firing]);
}

#[test]
fn alerts_from_a_clock_that_was_ahead_fire_and_are_sent() {
    let mut fixture = Fixture::new("for: 2m");
    let both = [("a", 3.0), ("b", 3.0)];
    fixture.evaluate(9_000, &both[..1]).unwrap();
    fixture.evaluate(9_002, &both).unwrap();
    assert_eq!(fixture.due(9_002), [(AlertState::Firing, None)]);
    fixture.evaluate(10, &both).unwrap();
    assert_eq!(fixture.states(), [AlertState::Firing, AlertState::Pending]);
    assert_eq!(fixture.due(10), [(AlertState::Firing, None)]);
    fixture.evaluate(12, &both).unwrap();
    assert_eq!(fixture.states(), [AlertState::Firing; 2]);
}
