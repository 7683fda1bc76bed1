//! Backlogs of pushed samples, and what a head keeps of them and of their tenants.

#![expect(clippy::unwrap_used, reason = "a test stops where something fails")]

use head::{Head, HeadLimits};
use model::{Labels, Matcher, TenantId, TimeRange, Value};
use proto::entry::Shipped;
use record::{BACKLOGS, PushOptions, PushedSeries, RecordResult};

const MINUTE: i64 = 60_000;
const HOUR: i64 = 60 * MINUTE;
const NOW: i64 = 10_000 * HOUR;

fn push_as(head: &mut Head, tenant: &TenantId, name: &str, times: &[i64], feature_level: u32) -> RecordResult {
    let samples = times.iter().map(|time| (*time, Value::Float(1.0))).collect();
    let series =
        PushedSeries { labels: Labels::from_pairs([("__name__", name)]), samples, starts: vec![], exemplars: vec![] };
    head.append_pushed(tenant, &[series], &PushOptions { feature_level, ..PushOptions::default() })
}

fn push(head: &mut Head, name: &str, times: &[i64]) -> RecordResult {
    push_as(head, &TenantId::default(), name, times, BACKLOGS)
}

fn times(head: &Head, name: &str) -> Vec<i64> {
    let mut selection = head.view().select(&TenantId::default(), &[Matcher::equal("__name__", name)], TimeRange::ALL);
    let mut samples = series::Samples::new();
    selection.next_batch(1).unwrap().iter().for_each(|series| series.read(TimeRange::ALL, &mut samples).unwrap());
    samples.float_times
}

fn ship(head: &mut Head, drop_before_ms: i64) {
    let cut = head.last_cut();
    assert!(head.shipped(&Shipped {
        cut,
        catalog_version: cut,
        drop_before_ms,
        keep_uncut: true,
        drop_around_unshipped: true,
        keep_after_cut: false,
        keep_alive_timed: false,
        keep_exposed_timed: false,
        early: None,
    }));
}

#[test]
fn a_backlog_of_up_to_a_week_is_stored_beside_recent_samples() {
    let mut head = Head::new(HeadLimits::default());
    push(&mut head, "recent", &[NOW]);
    assert!(head.cut(1, NOW));
    ship(&mut head, NOW);
    let answer = push(&mut head, "old", &[NOW - 168 * HOUR - 1, NOW - 168 * HOUR, NOW - 8 * HOUR, NOW - 9 * HOUR]);
    assert_eq!((answer.stored, answer.too_old), (2, 2));
    assert_eq!(times(&head, "old"), [NOW - 168 * HOUR, NOW - 8 * HOUR]);
    let older_cluster = push_as(&mut head, &TenantId::default(), "old", &[NOW - 7 * HOUR], BACKLOGS - 1);
    assert_eq!(older_cluster.too_old, 1);
}

#[test]
fn a_backlog_that_never_pauses_is_dropped_as_it_is_shipped() {
    let mut head = Head::new(HeadLimits::default());
    let part = |number: i64| (0..300).map(|at| NOW - 100 * HOUR + (number * 300 + at) * MINUTE).collect::<Vec<_>>();
    push(&mut head, "old", &part(0));
    for cut in 1..10 {
        assert!(head.cut(cut as u64, NOW));
        // Granules of it are closed while the cut is being shipped.
        assert_eq!(push(&mut head, "old", &part(cut)).stored, 300);
        ship(&mut head, NOW);
        assert_eq!(times(&head, "old"), part(cut));
        assert_eq!((head.view().held_from(), head.view().segments().count()), ((NOW, cut as u64), 0));
    }
}

#[test]
fn tenants_that_come_and_go_leave_nothing_behind() {
    let mut head = Head::new(HeadLimits::default());
    let tenant = |number: u64| TenantId::new(&format!("team-{number}")).unwrap();
    for number in 1..50 {
        let time = NOW + number as i64 * 2 * HOUR;
        assert_eq!(push_as(&mut head, &tenant(number), "a", &[time], BACKLOGS).stored, 1);
        assert!(head.resize_tenant(&tenant(number), number, &[]).unwrap());
        assert!(head.cut(number, time));
        ship(&mut head, time);
        // The newest tenant was fenced by a later resize, and keeps that fence.
        head.forget_resizes(number - 1, &[tenant(number - 1), tenant(number)]);
        let view = head.view();
        assert_eq!((view.tenants().count(), view.fenced_tenants(u64::MAX).count()), (1, 1));
    }
    assert!(!head.resize_tenant(&tenant(1), 1, &[]).unwrap(), "a late step of a forgotten resize changes nothing");
}
