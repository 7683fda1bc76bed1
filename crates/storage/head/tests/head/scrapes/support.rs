//! What several tests do with a head.

use head::{Head, SegmentFile};
use model::TargetId;
use record::{LayoutChange, LayoutDefinition, REWINDS, ScrapeKind, ScrapeRow};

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
        is_buffered: false,
        failed_without_lease: false,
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
