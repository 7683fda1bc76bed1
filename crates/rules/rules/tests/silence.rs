//! Which rules run on time for a site whose samples are late.

#![expect(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::time::Duration;

use model::NameScheme;
use promql::ParseOptions;
use rules::{Defaults, FileOptions, Group, reacting_to_silence, read_file};

fn reacting(rules: &str) -> Vec<String> {
    let file = read_file(&format!("groups: [{{name: g, rules: [{rules}]}}]"), &FileOptions::default()).unwrap();
    let defaults = Defaults {
        interval: Duration::from_secs(15),
        query_offset: Duration::ZERO,
        syntax: ParseOptions::default(),
        names: NameScheme::Utf8,
    };
    let group = Group::new("rules.yml", &file.groups[0], &defaults).unwrap();
    let rules: Vec<_> = group.rules.iter().collect();
    let found = rules.iter().zip(reacting_to_silence(&rules)).filter(|(_, reacts)| *reacts);
    found.map(|(rule, _)| rule.name.clone()).collect()
}

#[test]
fn an_alert_reacts_if_missing_samples_can_start_it() {
    for (expression, reacts) in [
        ("absent(up)", true),
        ("up offset 1h unless up", true),
        ("time() - last_success > 60", true),
        ("last_success < time() - 60", true),
        ("rate(requests[5m]) == 0", true),
        ("count by (cluster) (up) < 3", true),
        ("3 > sum by (cluster) (up)", true),
        ("up == 0", false),
        ("free_bytes < 10", false),
        ("rate(errors[5m]) > 1", false),
        ("up unless on () hour() > 8", false),
    ] {
        assert_eq!(reacting(&format!("{{alert: A, expr: '{expression}'}}")).len(), usize::from(reacts), "{expression}");
    }
}

#[test]
fn a_recording_reacts_if_an_alert_depends_on_its_absence() {
    let rules = "{record: base, expr: up}, {record: seen, expr: base}, {record: other, expr: 'rate(errors[5m])'}, \
                 {record: gone, expr: 'up offset 1h unless up'}, {record: unread, expr: absent(up)}, \
                 {alert: Silent, expr: absent(seen)}, {alert: Errors, expr: other > 1}, {alert: Gone, expr: gone}";
    assert_eq!(reacting(rules), ["base", "seen", "gone", "Silent"]);
}

#[test]
fn a_comparison_with_a_recording_reacts_only_if_that_can_fall() {
    let rules = "{record: level, expr: 'max by (cluster) (free)'}, {record: speed, expr: 'rate(orders[5m])'}, \
                 {record: double, expr: speed * 2}, {alert: Low, expr: level < 1}, {alert: Slow, expr: double < 1}";
    assert_eq!(reacting(rules), ["speed", "double", "Slow"]);
}
