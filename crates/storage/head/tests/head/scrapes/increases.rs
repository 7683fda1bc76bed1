//! Samples that are increases, of which the head stores running totals.

use head::{Head, HeadLimits};
use model::{Labels, TenantId, TimeRange};
use record::{INCREASES, Increases, LayoutDefinition, Outcome, RecordResult, ScrapeRow};

use crate::scrapes::support::{Stored, add, reloaded, row_of};

/// Appends a row with the value 1 for `gauge`, and an increase for `sum` since a time in seconds.
fn append(head: &mut Head, second: i64, since_second: i64, increase: f64, slots: &[u32]) -> RecordResult {
    let series = ["gauge", "sum"].map(|name| Labels::from_pairs([("__name__", name)])).into();
    let mut values = Vec::new();
    chunk::row::encode(&[1.0, increase], None, None, &mut values);
    let increases = Increases { slots: slots.into(), since_tick_ms: since_second * 1000 };
    let row = row_of(second * 1000, LayoutDefinition { series, ..LayoutDefinition::default() }, &values);
    head.append_scrape(&TenantId::default(), &ScrapeRow { feature_level: INCREASES, increases, ..row })
}

fn values_of(head: &Head, metric: &str) -> Vec<f64> {
    let mut stored = Stored::new();
    for selected in head.view().select(&TenantId::default(), &[], TimeRange::ALL) {
        add(selected.unwrap(), TimeRange::ALL, &mut stored);
    }
    stored
        .into_iter()
        .filter(|((labels, _), _)| labels.metric() == metric)
        .map(|(_, bits)| f64::from_bits(bits))
        .collect()
}

#[test]
fn a_total_goes_on_after_a_snapshot_and_has_each_increase_once() {
    let mut head = Head::new(HeadLimits::default());
    append(&mut head, 1, 0, 5.0, &[1]);
    append(&mut head, 2, 1, 2.0, &[1]);
    let mut head = reloaded(&head);
    assert_eq!(append(&mut head, 2, 1, 2.0, &[1]).outcome, Outcome::Duplicate);
    append(&mut head, 3, 1, 400.0, &[1]);
    append(&mut head, 5, 3, 1.0, &[1]);
    assert_eq!(values_of(&head, "sum"), [5.0, 7.0, 7.0, 8.0]);

    let late = append(&mut head, 4, 3, 1.0, &[1]);
    assert_eq!((late.stored, late.out_of_order, late.rejected_series.unwrap().metric()), (1, 1, "sum"));
    assert_eq!((values_of(&head, "sum").len(), values_of(&head, "gauge")), (4, vec![1.0; 5]));
}

#[test]
fn a_total_begins_again_after_its_series_had_a_value_of_its_own() {
    let mut head = Head::new(HeadLimits::default());
    append(&mut head, 1, 0, 5000.0, &[1]);
    append(&mut head, 2, 1, 10.0, &[]);
    append(&mut head, 3, 2, 1.0, &[1]);
    assert_eq!(values_of(&head, "sum"), [5000.0, 10.0, 1.0]);
}

#[test]
fn slots_of_increases_are_checked() {
    for slots in [&[2][..], &[1, 0], &[1, 1]] {
        assert_eq!(append(&mut Head::new(HeadLimits::default()), 1, 0, 5.0, slots).outcome, Outcome::Malformed);
    }
}
