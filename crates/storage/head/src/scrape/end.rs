//! Ends the series of a target that was removed from service discovery.

use std::collections::BTreeSet;

use record::{LayoutChange, Outcome, RecordResult};

use super::context::Scrape;
use crate::encoding::bits::Bits;
use crate::store::target::Sorted;

impl Scrape<'_, '_, '_> {
    /// Writes staleness markers for all series of the target that no other target continues.
    pub(super) fn end(&mut self) -> RecordResult {
        let row = self.row;
        let target = &mut *self.target;
        if row.owner_epoch < target.owner_epoch {
            return RecordResult::of(Outcome::Superseded);
        }
        if target.ended || target.last_time.is_none_or(|last| row.timestamp_ms <= last) {
            // Another scraper has noticed the removal later. Its own final record has to write the markers.
            target.ended |= self.legacy.ends_all_series;
            return RecordResult::of(Outcome::Duplicate);
        }
        target.owner_epoch = row.owner_epoch;
        target.ended = true;
        self.close_other_window(row.timestamp_ms);
        let continued = self.continued_members();
        let nothing = Sorted { values: vec![0.0; self.target.columns.len()], ..Sorted::default() };
        self.target.append(row.timestamp_ms, nothing, &mut self.store.charges, |member| !continued.contains(&member));
        self.end_timed(Bits::default(), |member, _| !continued.contains(&member));
        self.encode_due();
        RecordResult::default()
    }

    fn continued_members(&self) -> BTreeSet<u32> {
        match &self.row.change {
            LayoutChange::Defined(continued) if !self.legacy.ends_all_series => {
                self.target.members.find_defined(continued, &self.store.index).into_iter().flatten().collect()
            }
            _ => BTreeSet::new(),
        }
    }
}
