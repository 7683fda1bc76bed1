//! What several tests do with a head.

use std::collections::BTreeMap;
use std::sync::Arc;

use head::{Head, SegmentFile, Selected};
use model::{Labels, TimeRange};
use series::{Chunk, Samples, Series, Times};

pub(crate) use super::rows::row_of;

/// The bits of floats by their series and times.
pub(crate) type Stored = BTreeMap<(Labels, i64), u64>;

/// The head after a snapshot.
pub(crate) fn reloaded(head: &Head) -> Head {
    let view = head.view();
    let file = |number: u64| SegmentFile { name: number.to_string(), size_bytes: 0, hash: 0 };
    view.segments().for_each(|segment| segment.saved(file(segment.number()), &segment.to_file()));
    let loaded = Head::load(&view.open_file(), |name| {
        let segment = view.segments().find(|segment| segment.number().to_string() == name).unwrap();
        Ok((file(segment.number()), segment.to_file()))
    });
    let loaded = loaded.unwrap();
    assert_eq!(loaded.view().digest(), view.digest());
    loaded
}

/// Adds the floats of a series in a range, unless they are stored already.
pub(crate) fn add(selected: Selected, range: TimeRange, stored: &mut Stored) {
    let chunks =
        selected.chunks.into_iter().map(|it| Chunk::Encoded { times: Arc::new(Times::new(it.times)), bytes: it.chunk });
    let series = Series { labels: selected.labels, chunks: chunks.collect() };
    let mut samples = Samples::new();
    series.read(range, &mut samples).unwrap();
    for (time, value) in samples.float_times.iter().zip(&samples.floats) {
        stored.entry((series.labels.clone(), *time)).or_insert(value.to_bits());
    }
}
