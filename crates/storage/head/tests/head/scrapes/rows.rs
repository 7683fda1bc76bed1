//! Rows for tests.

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
        increases: Default::default(),
        is_buffered: false,
        failed_without_lease: false,
        awaits_other_parts: false,
        writer: 0,
    }
}
