//! Pushed series with the same times share their granules.

#![expect(clippy::unwrap_used, reason = "a test stops where something fails")]

use std::sync::Arc;

use head::{Head, HeadLimits, SegmentFile};
use model::{Histogram, Labels, TenantId, TimeRange, Value};
use proptest::collection::vec;
use proptest::prelude::*;
use proto::entry::Shipped;
use record::{PushOptions, PushedSeries, SHARED_GRANULES};

const WINDOW_MS: i64 = 200;

fn push(
    head: &mut Head,
    numbers: impl Iterator<Item = u32>,
    times: &[i64],
    feature_level: u32,
) -> record::RecordResult {
    let value = |number: u32, time: i64| match number % 8 {
        7 => Value::Histogram(Arc::new(Histogram { sum: time as f64, ..Histogram::default() })),
        _ => Value::Float(f64::from(number) + time as f64),
    };
    let series = |number: u32| PushedSeries {
        labels: Labels::from_pairs([("__name__", &*format!("m{number}"))]),
        samples: times.iter().map(|time| (*time, value(number, *time))).collect(),
        starts: vec![],
        exemplars: vec![],
    };
    let options = PushOptions { feature_level, out_of_order_ms: 10_000, ..PushOptions::default() };
    head.append_pushed(&TenantId::default(), &numbers.map(series).collect::<Vec<_>>(), &options)
}

fn contents(head: &Head) -> Vec<String> {
    let read = |series: &series::Series| {
        let mut samples = series::Samples::new();
        series.read(TimeRange::ALL, &mut samples).unwrap();
        format!("{} {samples:?}", series.labels)
    };
    head.view().select(&TenantId::default(), &[], TimeRange::ALL).next_batch(1000).unwrap().iter().map(read).collect()
}

fn restarted(head: &Head) -> Head {
    let view = head.view();
    for segment in view.segments() {
        segment.saved(SegmentFile { name: segment.number().to_string(), size_bytes: 0, hash: 0 }, &segment.to_file());
    }
    let segment = |name: &str| {
        let segment = view.segments().find(|segment| segment.number().to_string() == name).unwrap();
        Ok((segment.file().unwrap().clone(), segment.to_file()))
    };
    let loaded = Head::load(&view.open_file(), segment).unwrap();
    assert_eq!(loaded.view().digest(), view.digest());
    loaded
}

#[test]
fn the_series_of_a_target_take_less_than_half_the_bytes() {
    let bytes = |feature_level| {
        let mut head = Head::new(HeadLimits::default());
        for time in 0..128 {
            push(&mut head, (0..100).map(|at| 8 * at), &[15_000 * time + time % 7], feature_level);
        }
        assert!(head.cut(1, 7_200_000));
        head.view().unsaved_segment_bytes()
    };
    let [own, shared] = [SHARED_GRANULES - 1, SHARED_GRANULES].map(bytes);
    assert!(2 * shared < own, "{shared} of {own} bytes");
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(40))]

    #[test]
    fn shared_granules_have_the_samples_of_separate_ones(records in vec((0u32..40, 1u32..40, 0i64..900, 1i64..300), 1..8)) {
        let heads = [SHARED_GRANULES - 1, SHARED_GRANULES].map(|feature_level| {
            let mut head = Head::new(HeadLimits { window_ms: WINDOW_MS, ..HeadLimits::default() });
            for (first, count, start, length) in &records {
                push(&mut head, *first..first + count, &(*start..start + length).collect::<Vec<_>>(), feature_level);
            }
            let whole = contents(&head);
            assert!(head.cut(1, 3 * WINDOW_MS));
            // A cut merges frames, whose first histograms had no hint of a counter reset.
            let after_cut = contents(&head);
            let mut head = restarted(&head);
            assert_eq!(contents(&head), after_cut);
            let view = head.view();
            let in_cut: usize = view.cut_contents(1).unwrap().iter().map(|it| it.series().unwrap().map(|it| it.chunks.len()).sum::<usize>()).sum();
            assert!(head.shipped(&Shipped { cut: 1, drop_before_ms: 2 * WINDOW_MS, keep_uncut: true, ..Shipped::default() }));
            (whole, after_cut, in_cut, contents(&head))
        });
        prop_assert_eq!(&heads[0], &heads[1]);
    }
}
