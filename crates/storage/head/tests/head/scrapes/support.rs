//! What several tests do with a head.

use std::collections::BTreeMap;
use std::sync::Arc;

use head::{Head, SegmentFile, Selected};
use model::{Labels, TargetId, TimeRange};
use record::{LayoutChange, LayoutDefinition, REWINDS, ScrapeKind, ScrapeRow};
use series::{Chunk, Samples, Series, Times};

/// The bits of floats by their series and times.
pub(crate) type Stored = BTreeMap<(Labels, i64), u64>;

/// A row of one target, with its layout.
pub(crate) fn row_of(time_ms: i64, definition: LayoutDefinition, row: &[u8]) -> ScrapeRow<'_> {
    ScrapeRow {
        target: TargetId(1),
        part: 0,
        parts: 1,
        owner_epoch: 1,
        tick_ms: time_ms,
        timestamp_ms: time_ms,
        interval_ms: 1000,
        kind: ScrapeKind::Row,
        layout: definition.hash(),
        change: LayoutChange::Defined(definition),
        row,
        reference: 0,
        becomes_reference: false,
        timed: Vec::new(),
        track_timestamps_staleness: false,
        out_of_order_ms: 0,
        histograms: Vec::new(),
        starts: Vec::new(),
        exemplars: Vec::new(),
        refuse_new_series: None,
        limits: Default::default(),
        feature_level: REWINDS,
        routing: Default::default(),
        site: None,
        start_use: Default::default(),
        increases: Default::default(),
        is_buffered: false,
        failed_without_lease: false,
        awaits_other_parts: false,
        writer: 0,
    }
}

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
