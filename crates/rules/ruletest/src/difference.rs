//! Shows what differs between expected and actual alerts or samples.

use std::collections::BTreeSet;

use go_compat::quote;

use crate::item::{Content, Item, Pairs, Precision, series};

/// The differences, a line each: what is different, missing or unexpected. Empty if there are none.
pub(crate) fn differences(expected: &[Item], actual: &[Item], precision: Precision) -> Vec<String> {
    let mut missing = Vec::new();
    let mut unexpected = actual.iter().collect::<Vec<_>>();
    for item in expected {
        match unexpected.iter().position(|actual| item.is_same(actual, precision)) {
            Some(same) => drop(unexpected.remove(same)),
            None => missing.push(item),
        }
    }
    let is_single = missing.len() == 1 && unexpected.len() == 1;
    let mut lines = Vec::new();
    missing.retain(|item| {
        let distances = unexpected.iter().map(|actual| distance(&item.labels, &actual.labels)).enumerate();
        let nearest = distances.min_by_key(|(_, (differing, _))| *differing);
        match nearest.filter(|(_, (differing, common))| is_single || differing <= common) {
            Some((at, _)) => describe(item, unexpected.remove(at), precision, &mut lines),
            None => return true,
        }
        false
    });
    lines.extend(missing.into_iter().map(|item| format!("missing: {item}")));
    lines.extend(unexpected.into_iter().map(|item| format!("unexpected: {item}")));
    lines
}

/// The numbers of labels that differ, and that are equal.
fn distance(one: &Pairs, other: &Pairs) -> (usize, usize) {
    let common = one.iter().filter(|(name, value)| other.get(*name) == Some(value)).count();
    let names: BTreeSet<&String> = one.keys().chain(other.keys()).collect();
    (names.len() - common, common)
}

/// Adds what differs between two similar items.
fn describe(expected: &Item, actual: &Item, precision: Precision, lines: &mut Vec<String>) {
    lines.push(format!("different: {}", series(&actual.labels)));
    describe_pairs("label", &expected.labels, &actual.labels, lines);
    match (&expected.content, &actual.content) {
        (Content::Annotations(expected), Content::Annotations(actual)) => {
            describe_pairs("annotation", expected, actual, lines);
        }
        (expected, actual) if !expected.is_same(actual, precision) => {
            let note =
                if expected.value() == "NaN" && actual.value() == "NaN" { ", which never equals NaN" } else { "" };
            lines.push(format!("  value: expected {}, got {}{note}", expected.value(), actual.value()));
        }
        _ => {}
    }
}

fn describe_pairs(what: &str, expected: &Pairs, actual: &Pairs, lines: &mut Vec<String>) {
    let names: BTreeSet<&String> = expected.keys().chain(actual.keys()).collect();
    let value = |value: Option<&String>| value.map_or("none".to_owned(), |value| quote(value));
    for name in names.into_iter().filter(|name| expected.get(*name) != actual.get(*name)) {
        let expected = value(expected.get(name));
        let actual = value(actual.get(name));
        lines.push(format!("  {what} {name}: expected {expected}, got {actual}"));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn alert(labels: &str, summary: &str) -> Item {
        let labels = labels.split(' ').filter_map(|pair| pair.split_once('=')).map(|(a, b)| (a.into(), b.into()));
        let annotations = [("summary".to_owned(), summary.to_owned())].into();
        Item { labels: labels.collect(), content: Content::Annotations(annotations) }
    }

    #[track_caller]
    fn check(expected: &[Item], actual: &[Item], lines: &[&str]) {
        assert_eq!(differences(expected, actual, Precision::Exact), lines);
    }

    #[test]
    fn only_what_differs_is_shown() {
        let alerts = ["a", "b", "c"].map(|host| alert(&format!("alertname=Down host={host}"), "down"));
        check(&alerts, &alerts, &[]);
        let missing = "missing: {alertname=\"Down\", host=\"b\"}";
        check(&alerts, &[alerts[2].clone(), alerts[0].clone()], &[missing]);
        let unexpected = "unexpected: {alertname=\"Down\", host=\"c\"}";
        check(&alerts[..2], &alerts, &[unexpected]);
    }

    #[test]
    fn similar_alerts_are_compared() {
        let expected = [alert("alertname=Down host=a severity=page", "down"), alert("alertname=Down host=b", "down")];
        let actual =
            [alert("alertname=Down host=b", "b is down"), alert("alertname=Down host=a severity=info", "down")];
        check(
            &expected,
            &actual,
            &[
                "different: {alertname=\"Down\", host=\"a\", severity=\"info\"}",
                "  label severity: expected \"page\", got \"info\"",
                "different: {alertname=\"Down\", host=\"b\"}",
                "  annotation summary: expected \"down\", got \"b is down\"",
            ],
        );
    }

    #[test]
    fn values_are_compared() {
        let sample = |value: f64| {
            let labels = [("__name__".to_owned(), "up".to_owned()), ("job".to_owned(), "a".to_owned())];
            [Item { labels: labels.into(), content: Content::Float(value) }]
        };
        check(&sample(1.0), &sample(2.0), &["different: up{job=\"a\"}", "  value: expected 1, got 2"]);
        check(&sample(1.0), &[], &["missing: up{job=\"a\"} 1"]);
        assert!(differences(&sample(3.0), &sample(3.0f64.next_up()), Precision::Fuzzy).is_empty());
    }
}
