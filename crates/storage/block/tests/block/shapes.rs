//! Series of extreme shapes are written and read back.

use block::{BlockWriter, ChunkRef, Version, WriteError, verify};
use futures::executor::block_on;
use model::{Labels, TimeRange};
use series::Hints;

use crate::source::open;
use crate::world::select;

/// A series with this many labels whose names no other series has.
fn with_own_names(metric: &str, series: usize, count: usize) -> Labels {
    let names: Vec<String> = (0..count).map(|at| format!("order_{series:05}_{at:06}")).collect();
    Labels::from_pairs([("__name__", metric)].into_iter().chain(names.iter().map(|name| (&**name, "1"))))
}

/// Ordinary series, which nearly fill a stripe.
fn ordinary(metric: &str) -> impl Iterator<Item = Labels> {
    (0..4000).map(move |pod| Labels::from_pairs([("__name__", metric), ("pod", &format!("{pod:04}"))]))
}

/// Writes ascending series until the block is full. Returns the writer and the number of its series.
fn fill(series: &[Labels]) -> (BlockWriter<Vec<u8>>, usize) {
    let [mut times, mut bytes] = [Vec::new(), Vec::new()];
    chunk::times::encode(&[0], &mut times);
    chunk::encode_floats(&chunk::Presence::all(1), &[1.0], &mut bytes);
    let mut writer = BlockWriter::new(Vec::new()).unwrap();
    let times = writer.add_times(&times).unwrap();
    let mut count = 0;
    while count < series.len() && writer.has_room_for(&series[count]) {
        writer.add_series(&series[count], &[ChunkRef { times, bytes: &bytes }]).unwrap();
        count += 1;
    }
    (writer, count)
}

/// Checks that ascending series are read back, in memory that is proportional to their size. Returns the number of their blocks.
fn round_trip(mut series: &[Labels]) -> usize {
    let mut blocks = 0;
    while !series.is_empty() {
        let (writer, count) = fill(series);
        let written = series.split_off(..count).unwrap();
        let (bytes, summary) = writer.finish().unwrap();
        let block = open(bytes.into()).unwrap();
        assert_eq!(block_on(verify(&block)).unwrap(), summary);
        let found = select(&block, &[], TimeRange::ALL, Hints::default()).unwrap();
        assert!(found.iter().map(|series| &series.labels).eq(written));
        let label_bytes: usize = written.iter().map(Labels::size_bytes).sum();
        assert!(block.memory_bytes() < 40 * label_bytes, "{} for {label_bytes}", block.memory_bytes());
        blocks += 1;
    }
    blocks
}

#[test]
fn series_with_label_names_of_their_own_fit_into_a_block() {
    let series: Vec<_> = (0..4200).map(|series| with_own_names("event", series, 5)).collect();
    assert_eq!(round_trip(&series), 1);
}

#[test]
fn a_series_with_200_000_labels_fits_among_ordinary_ones() {
    let series: Vec<_> = ordinary("a").chain([with_own_names("b", 0, 200_000)]).chain(ordinary("c")).collect();
    assert_eq!(round_trip(&series), 1);
}

#[test]
fn values_of_20_mb_fit_into_a_block() {
    let huge = ["a", "b", "c", "d"].map(|text| Labels::from_pairs([("__name__", "b"), ("v", &text.repeat(20 << 20))]));
    let series: Vec<_> = ordinary("a").chain(huge).collect();
    assert_eq!(round_trip(&series), 1);
}

#[test]
fn names_of_20_mb_fill_a_block() {
    let text = |letter: &str| letter.repeat(20 << 20);
    let metrics = ["a", "b"].map(|letter| Labels::from_pairs([("__name__", &*text(letter))]));
    let labels = ["a", "b"].map(|letter| Labels::from_pairs([("__name__", "c"), (&text(letter), "1")]));
    assert_eq!(round_trip(&[metrics, labels].concat()), 4);
}

#[test]
fn a_block_is_full_before_it_has_more_label_names_than_readers_accept() {
    let series: Vec<_> = (0..6).map(|series| with_own_names("event", series, 200_000)).collect();
    assert_eq!(fill(&series).1, 1);
}

#[test]
fn only_the_block_of_a_series_that_exceeds_the_first_version_needs_the_second() {
    // The footer lists a metric name twice.
    for (name_mib, needs_large_pages) in [(31, false), (33, true)] {
        let huge = Labels::from_pairs([("__name__", &*"c".repeat(name_mib << 20))]);
        let before = Labels::from_pairs([("__name__", "b"), (&"b".repeat(4 << 20), "1")]);
        let series: Vec<_> = ordinary("a").chain([before, huge]).chain(ordinary("d")).collect();
        assert_eq!(round_trip(&series), 3);
        assert!(fill(&series).0.finish_up_to(Version::First).is_ok());
        let alone = fill(&series[4001..]).0.finish_up_to(Version::First);
        assert_eq!(matches!(alone, Err(WriteError::NeedsLargePages)), needs_large_pages);
    }
}

#[test]
fn a_value_of_100_mb_fits_into_a_block() {
    assert_eq!(round_trip(&[Labels::from_pairs([("__name__", "a"), ("v", &"v".repeat(100 << 20))])]), 1);
}

#[test]
fn a_series_with_more_labels_than_the_first_version_lists_fits_into_a_block() {
    assert_eq!(round_trip(&[with_own_names("event", 0, 1 << 20)]), 1);
}
