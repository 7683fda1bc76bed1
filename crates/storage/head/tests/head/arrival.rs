//! What is read of a series does not depend on the order in which its samples have arrived.

#![expect(clippy::unwrap_used, reason = "a test stops where something fails")]

use std::sync::Arc;

use head::{Head, HeadLimits};
use model::{Histogram, Labels, Matcher, STALE_NAN, TenantId, TimeRange, Timestamp, Value};
use proptest::prelude::*;
use record::{PushOptions, PushedSeries};
use series::{Chunk, Samples, Series, Times};

const INTERVAL_MS: i64 = 15_000;
const WINDOW_MS: i64 = 7_200_000;

/// The time of a sample that is no staleness marker, its number, and whether it is a counter reset.
type Point = (i64, f64, bool);

fn value() -> impl Strategy<Value = Value> {
    let histogram = |count: f64| Histogram { count, zero_count: count, sum: count, ..Histogram::default() };
    prop_oneof![
        12 => (0u8..50).prop_map(move |count| Value::Histogram(Arc::new(histogram(count.into())))),
        2 => (0u8..50).prop_map(|count| Value::Float(count.into())),
        1 => Just(Value::Histogram(Arc::new(Histogram::stale()))),
        1 => Just(Value::Float(STALE_NAN)),
    ]
}

/// The samples of a series in their order of arrival. The longer series fill granules with late samples.
fn arrivals() -> impl Strategy<Value = Vec<(i64, Value)>> {
    let timed = |values: Vec<Value>| Vec::from_iter((0..).map(|at| at * INTERVAL_MS).zip(values));
    prop::collection::vec(value(), 1..300).prop_map(timed).prop_shuffle()
}

fn head_with(samples: &[(i64, Value)]) -> Head {
    let mut head = Head::new(HeadLimits::default());
    let options = PushOptions { out_of_order_ms: WINDOW_MS, ..PushOptions::default() };
    for sample in samples {
        let labels = Labels::from_pairs([("__name__", "a")]);
        let series = PushedSeries { labels, samples: vec![sample.clone()], starts: vec![], exemplars: vec![] };
        assert_eq!(head.append_pushed(&TenantId::default(), &[series], &options).stored, 1);
    }
    head
}

/// The series as the head returns it, and as its block has it.
fn in_head_and_block(mut head: Head) -> [Series; 2] {
    let matchers = [Matcher::equal("__name__", "a")];
    let in_head = head.view().select(&TenantId::default(), &matchers, TimeRange::ALL).next_batch(1).unwrap().remove(0);
    assert!(head.cut(1, WINDOW_MS));
    let cut = head.view().cut_contents(1).unwrap()[0].series().unwrap().next().unwrap();
    let chunks =
        cut.chunks.into_iter().map(|it| Chunk::Encoded { times: Arc::new(Times::new(it.times)), bytes: it.chunk });
    [in_head, Series { labels: cut.labels, chunks: chunks.collect() }]
}

/// The times of the staleness markers, and the other samples. As in a range function, markers do not separate histograms.
fn answer(samples: impl Iterator<Item = (i64, Value)>) -> (Vec<i64>, Vec<Point>) {
    let (markers, values): (Vec<_>, Vec<_>) = samples.partition(|(_, value)| value.is_stale());
    let mut previous: Option<Arc<Histogram>> = None;
    let points = values.into_iter().map(|(time, value)| match value {
        Value::Float(value) => (time, value, false),
        Value::Histogram(histogram) => {
            let is_reset = previous.replace(histogram.clone()).is_some_and(|it| histogram.is_reset_after(&it));
            (time, histogram.count, is_reset)
        }
    });
    (markers.into_iter().map(|(time, _)| time).collect(), points.collect())
}

proptest! {
    #[test]
    fn values_markers_and_resets_do_not_depend_on_the_order_of_arrival(sent in arrivals(), skipped in 0i64..100) {
        let mut sorted = sent.clone();
        sorted.sort_by_key(|(time, _)| *time);
        for series in in_head_and_block(head_with(&sent)) {
            for start_ms in [0, skipped * INTERVAL_MS] {
                let mut read = Samples::new();
                series.read(TimeRange::new(Timestamp(start_ms), Timestamp(WINDOW_MS)), &mut read).unwrap();
                prop_assert_eq!(
                    answer(read.iter().map(|sample| (sample.timestamp.as_ms(), sample.value))),
                    answer(sorted.iter().filter(|(time, _)| *time >= start_ms).cloned())
                );
            }
        }
    }
}
