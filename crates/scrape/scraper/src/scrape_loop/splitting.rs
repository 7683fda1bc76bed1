//! Ends the series that are missing from a loop's first scrape, if that also splits the target.
//!
//! The shard of a part can't tell a series that has moved to a new part from one that is gone. A loop that has the last page names
//! the missing ones in its row. After a restart or a handover it has none, so it names those that go on, in final records just
//! before the row.

use std::time::Duration;

use row_writer::{Header, PartOrder, Shipment, Shipped, Stamp};

use super::ScrapeLoop;

impl ScrapeLoop {
    /// Is called before the first rows are sent, in `parts` parts. Without an answer of the shard, no series is ended.
    pub(super) async fn end_series_before_split(&mut self, of_rows: &Header, parts: u32) {
        let timestamp_ms = of_rows.stamp.timestamp_ms - 1;
        let stamp = Stamp { tick_ms: of_rows.stamp.tick_ms.min(timestamp_ms), timestamp_ms, ..of_rows.stamp };
        let header = Header { stamp, ..of_rows.clone() };
        // The record of an earlier owner ends nothing, but its answer has the number of parts.
        let mut question = Shipment::final_records(&Header { owner_epoch: 0, ..header.clone() }, parts, &[]);
        question.truncate(1);
        let answer = self.shared.pacing.send(question, PartOrder::Together);
        let limit = Duration::from_millis(header.interval_ms.unsigned_abs() / 2);
        let answer = self.shared.clock.timeout(limit, answer).await.unwrap_or_default();
        let stored_parts = answer.iter().filter_map(Shipped::reported_parts).max();
        if let Some(stored_parts) = stored_parts.filter(|stored| *stored < parts && stored.is_power_of_two()) {
            let records = Shipment::final_records(&header, stored_parts, &Vec::from_iter(self.pages.layouts.series()));
            self.send(stamp, records, PartOrder::Together);
        }
    }
}
