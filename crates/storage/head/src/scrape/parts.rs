//! Follows the splitting of a large target into *parts*, each of which has a share of its series.

use std::sync::Arc;

use index::Index;
use record::{Outcome, RecordResult};

use super::context::Scrape;
use super::legacy;
use crate::store::layout::Layout;
use crate::store::members::Members;

/// The members of a target that belong to one of its parts.
pub(super) struct PartMembers {
    /// The part, the number of parts, and the members; `None`: all members belong to this part.
    split: Option<(u32, u32, Arc<Members>)>,
    /// The members in the row's layout. A series that moved to another part is not in it, and one that is in it but has no
    /// value is missing from the scrape.
    named: Arc<[u32]>,
}

impl Scrape<'_, '_, '_> {
    /// Rejects a tick in fewer parts than its target has, because some series would be stored in two parts. That holds for late
    /// ticks, too: some of their parts may be stored already, and splitting the rest is always correct.
    pub(super) fn check_parts(&self) -> Result<(), RecordResult> {
        if self.row.parts < self.target.parts && !self.legacy.forgets_parts {
            return Err(RecordResult::of(Outcome::Split));
        }
        Ok(())
    }

    /// Updates the number of parts of the target. Returns which members belong to this part.
    pub(super) fn update_parts(&mut self, layout: &Layout) -> PartMembers {
        if self.legacy.forgets_parts {
            let is_split = legacy::raise_parts(self.target, self.row);
            return self.part_members(is_split, Arc::default());
        }
        let old_parts = self.target.parts;
        let parts = self.row.parts.max(old_parts);
        self.target.parts = parts;
        if parts > 1 && (parts > old_parts || self.target.parts_since.is_none()) {
            // Newer ticks than this one may have been stored in fewer parts.
            let newer = self.target.ticks.newest().filter(|newest| *newest > self.row.tick_ms);
            self.target.parts_since = Some(newer.map_or(self.row.tick_ms, |newest| newest + 1));
        }
        if parts > 1 && self.row.awaits_other_parts {
            self.target.parts_awaited = self.target.parts_awaited.max(Some(self.row.tick_ms));
        }
        if self.target.split_off_before_move.is_some() && !self.target.is_being_split() {
            self.target.split_off_before_move = None;
        }
        self.part_members(parts > 1, layout.slots.clone())
    }

    fn part_members(&self, is_split: bool, named: Arc<[u32]>) -> PartMembers {
        PartMembers { split: is_split.then(|| (self.row.part, self.target.parts, self.target.members.clone())), named }
    }
}

impl PartMembers {
    pub(super) fn has(&self, member: u32, index: &Index) -> bool {
        self.split.as_ref().is_none_or(|(part, parts, members)| {
            ring::part_of(&members.labels(member, index), *parts) == *part || self.named.contains(&member)
        })
    }
}
