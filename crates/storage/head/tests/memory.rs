//! Series are charged about what they allocate at most. This is the only test of its program, because it counts all allocations.

use std::sync::Arc;

use capacity::SERIES_BYTES;
use head::{Head, HeadLimits, NewSeries};
use model::{Histogram, Labels, Span, TenantId, Value};
use peak_alloc::PeakAlloc;
use record::{LayoutChange, LayoutDefinition, Outcome, PushOptions, PushedBatch, ScrapeRow, StartUse};
use simd::xxhash::xxh3_64;

use self::rows::row_of;

#[path = "head/scrapes/rows.rs"]
mod rows;

#[global_allocator]
static ALLOCATOR: PeakAlloc = PeakAlloc;

const SERIES: u32 = 200;
/// A series takes the most memory just before its 128th sample, which moves all its samples into a granule.
const SAMPLES: u32 = 127;
const INTERVAL_MS: i64 = 15_000;

#[derive(Clone, Copy, Debug)]
enum LabelKind {
    /// One new value for each series.
    Ordinary,
    /// Forty labels with long values, which all series share.
    Shared,
    LongValue,
    ManyValues,
    ManyNames,
}

#[derive(Clone, Copy, Debug)]
enum SampleKind {
    Float,
    FloatWithStart,
    /// A histogram whose first sample has `first_buckets`, and whose later samples have `buckets`.
    Histogram {
        first_buckets: u32,
        buckets: u32,
    },
}

#[derive(Clone, Copy, Debug)]
enum Source {
    Push,
    Scrape,
}

fn labels(kind: LabelKind, series: u32) -> Labels {
    let mut pairs = vec![("__name__".to_owned(), "requests".to_owned()), ("user".to_owned(), series.to_string())];
    match kind {
        LabelKind::Ordinary => {}
        LabelKind::Shared => pairs.extend((0..40).map(|at| (format!("label_{at}"), "x".repeat(60)))),
        LabelKind::LongValue => pairs.push(("query".to_owned(), format!("{series:4000}"))),
        LabelKind::ManyValues => pairs.extend((0..30).map(|at| (format!("label_{at}"), series.to_string()))),
        LabelKind::ManyNames => pairs.extend((0..10).map(|at| (format!("label_{series}_{at}"), "x".to_owned()))),
    }
    Labels::from_pairs(pairs.iter().map(|(name, value)| (name.as_str(), value.as_str())))
}

/// A counter that grows by up to 30 in each step, irregularly.
fn counter(series: u32, bucket: u32, step: u32) -> f64 {
    let noise = xxh3_64([series, bucket, step].map(u32::to_le_bytes).as_flattened()) % 15;
    f64::from(15 * step) + noise as f64 + 1.0
}

fn value(kind: SampleKind, series: u32, step: u32) -> Value {
    let SampleKind::Histogram { first_buckets, buckets } = kind else { return Value::Float(counter(series, 0, step)) };
    let buckets = if step == 0 { first_buckets } else { buckets };
    let positive_buckets: Vec<f64> = (0..buckets).map(|bucket| counter(series, bucket, step)).collect();
    let count = positive_buckets.iter().sum();
    Value::Histogram(Arc::new(Histogram {
        count,
        sum: count * 0.137,
        positive_spans: vec![Span { offset: 0, length: buckets }],
        positive_buckets,
        ..Histogram::default()
    }))
}

/// Stores one sample of each series. Returns the units that a leader would have reserved for the new series.
fn store(head: &mut Head, source: Source, all: &[Labels], kind: SampleKind, step: u32) -> u64 {
    let (tenant, time_ms) = (TenantId::default(), i64::from(step + 1) * INTERVAL_MS);
    let units = |new: Vec<NewSeries>| new.iter().map(|series| u64::from(series.charge.units())).sum::<u64>();
    let values = (0..SERIES).map(|series| value(kind, series, step));
    let (reserved, answer) = match source {
        Source::Push => {
            let mut batch = PushedBatch::default();
            for (labels, value) in all.iter().zip(values) {
                batch.begin(labels.borrowed());
                batch.add_sample(time_ms, value, matches!(kind, SampleKind::FloatWithStart).into());
            }
            let reserved = units(head.view().new_pushed_series(&tenant, &batch, StartUse::Keep));
            (reserved, head.append_pushed(&tenant, batch.iter(), &PushOptions::default()))
        }
        Source::Scrape => {
            let (mut floats, mut histograms, mut encoded) = (vec![0.0; all.len()], Vec::new(), Vec::new());
            for (slot, value) in (0..).zip(values) {
                match value {
                    Value::Float(value) => floats[slot as usize] = value,
                    Value::Histogram(histogram) => histograms.push((slot, histogram)),
                }
            }
            chunk::row::encode(&floats, None, None, &mut encoded);
            let definition = LayoutDefinition { series: all.to_vec(), ..LayoutDefinition::default() };
            let mut row = ScrapeRow { histograms, ..row_of(time_ms, definition, &encoded) };
            if step > 0 {
                row.change = LayoutChange::Known;
            }
            (units(head.view().new_scraped_series(&tenant, &row)), head.append_scrape(&tenant, &row))
        }
    };
    assert_eq!((answer.outcome, answer.stored), (Outcome::Stored, SERIES), "{answer:?}");
    reserved
}

/// Checks that the first samples of some series are charged about as much as the series allocate later.
fn check_charge(source: Source, label_kind: LabelKind, sample_kind: SampleKind) {
    let all: Vec<Labels> = (0..SERIES).map(|series| labels(label_kind, series)).collect();
    let before = ALLOCATOR.current_usage();
    let mut head = Head::new(HeadLimits::default());
    let reserved = store(&mut head, source, &all, sample_kind, 0) * SERIES_BYTES;
    let charged = head.charged_units() * SERIES_BYTES;
    let mut allocated = 0;
    for step in 1..SAMPLES {
        store(&mut head, source, &all, sample_kind, step);
        allocated = allocated.max((ALLOCATOR.current_usage() - before) as u64);
    }
    let [each_reserved, each_charged, each_allocated] = [reserved, charged, allocated].map(|it| it / u64::from(SERIES));
    let sizes = format!(
        "{source:?}, {label_kind:?}, {sample_kind:?}: {each_reserved} reserved, {each_charged} charged, {each_allocated} allocated"
    );
    assert_eq!(head.charged_units() * SERIES_BYTES, charged, "the later samples change no charge");
    // The head has forgotten the size of ordinary labels when it charges the first sample, so it may round differently.
    let is_reserved = reserved.abs_diff(charged) <= u64::from(SERIES) * SERIES_BYTES && reserved >= charged;
    // Charges are rounded to the nearest unit.
    assert!(
        is_reserved && each_allocated <= each_charged + SERIES_BYTES / 2 && charged <= allocated * 3 / 2,
        "{sizes}"
    );
}

#[test]
fn charges_are_close_to_allocations() {
    use LabelKind::{LongValue, ManyNames, ManyValues, Ordinary, Shared};
    let of_labels = [Ordinary, Shared, LongValue, ManyValues, ManyNames].map(|kind| (kind, SampleKind::Float));
    let of_histograms = [(1, 39), (40, 40), (150, 150)]
        .map(|(first_buckets, buckets)| (Ordinary, SampleKind::Histogram { first_buckets, buckets }));
    check_charge(Source::Push, Ordinary, SampleKind::FloatWithStart);
    for source in [Source::Push, Source::Scrape] {
        for (labels, samples) in of_labels.into_iter().chain(of_histograms) {
            check_charge(source, labels, samples);
        }
    }
}
