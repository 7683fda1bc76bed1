//! Scraped and pushed series whose labels exceed a limit.

use head::{Head, HeadLimits};
use model::{Labels, TenantId, Value};
use proto::{entry, quota};
use record::{LayoutDefinition, PushOptions, PushedSeries, RecordLimits, RecordResult, ScrapeRow};

use crate::scrapes::support::row_of;

/// The limits of a record in a log entry of a feature level.
fn limits(feature_level: u32, of_tenant: quota::Limits) -> RecordLimits {
    let verdict = entry::Verdict { limits: Some(of_tenant), ..Default::default() };
    let record = entry::Record { verdict: Some(verdict), ..Default::default() };
    RecordLimits::of(&record, &entry::Batch { feature_level, ..Default::default() })
}

fn series(metric: &str, name: &str, value: &str) -> Labels {
    Labels::from_pairs([("__name__", metric), (name, value)])
}

fn with_labels(count: usize) -> Labels {
    let names: Vec<String> = (1..count).map(|number| format!("l{number}")).collect();
    Labels::from_pairs(names.iter().map(|name| (&**name, "1")).chain([("__name__", "m")]))
}

/// The answers to a scrape and to a push, which have a series between two ordinary ones.
fn answers(labels: &Labels, limits: &RecordLimits) -> [RecordResult; 2] {
    let all = vec![series("a", "b", "c"), labels.clone(), series("z", "b", "c")];
    let sample = |labels| PushedSeries {
        labels,
        samples: vec![(1000, Value::Float(1.0))],
        starts: Vec::new(),
        exemplars: Vec::new(),
    };
    let pushed: Vec<_> = all.iter().cloned().map(sample).collect();
    let mut values = Vec::new();
    chunk::row::encode(&[1.0; 3], None, None, &mut values);
    let row = row_of(1000, LayoutDefinition { series: all, ..LayoutDefinition::default() }, &values);
    let tenant = TenantId::default();
    let options = PushOptions { limits: limits.clone(), ..PushOptions::default() };
    [
        Head::new(HeadLimits::default()).append_scrape(&tenant, &ScrapeRow { limits: limits.clone(), ..row }),
        Head::new(HeadLimits::default()).append_pushed(&tenant, &pushed, &options),
    ]
}

#[track_caller]
fn assert_stored(labels: &Labels, limits: &RecordLimits) {
    assert_eq!(answers(labels, limits).map(|answer| answer.stored), [3, 3]);
}

/// Returns the reasons of the scrape and of the push.
#[track_caller]
fn assert_refused(labels: &Labels, limits: &RecordLimits, limit: &str) -> [String; 2] {
    answers(labels, limits).map(|answer| {
        assert_eq!((answer.stored, answer.refused_series, answer.limit), (2, 1, Some(limit)));
        let reason = answer.reason.unwrap().to_string();
        assert!(reason.len() < 500, "{}", reason.len());
        reason
    })
}

#[test]
fn only_a_series_above_a_limit_of_its_tenant_is_refused_at_both_live_levels() {
    let of_tenant = quota::Limits { max_labels: 50, max_name_bytes: 100, max_value_bytes: 200, ..Default::default() };
    for limits in [9, 10].map(|level| limits(level, of_tenant.clone())) {
        assert_stored(&with_labels(50), &limits);
        assert_stored(&series("m", &"n".repeat(100), &"v".repeat(200)), &limits);
        assert_refused(&with_labels(51), &limits, "max_label_names_per_series");
        assert_refused(&series("m", &"n".repeat(101), "v"), &limits, "max_label_name_length");
        assert_refused(&series(&"m".repeat(201), "n", "v"), &limits, "max_label_value_length");
        let reasons = assert_refused(&series("m", "query", &"é".repeat(101)), &limits, "max_label_value_length");
        let fault = "the tenant's limit max_label_value_length is 200 (`ringwood ctl tenant set` raises it), but the value of \
                     the label \"query\" has 202 bytes";
        let scraped = format!("{fault} in the series m{{query=\"{}…\"}}", "é".repeat(60));
        assert_eq!(reasons, [scraped, format!("{fault} in the metric \"m\"")]);
    }
}

#[test]
fn the_size_of_a_series_is_limited_even_if_its_tenant_has_no_limits() {
    let [previous, current] = [9, 10].map(|level| limits(level, quota::Limits::default()));
    assert_stored(&series("m", "n", &"v".repeat(2_000_000)), &current);
    let huge = "x".repeat(3 << 20);
    for labels in [series("m", "n", &huge), series("m", &huge, "v"), series(&huge, "n", "v"), series("up", "n", &huge)]
    {
        assert_refused(&labels, &current, "series_size");
        // Replicas of the previous release store it.
        assert_stored(&labels, &previous);
    }
    assert_refused(&with_labels(300_000), &current, "series_size");
}
