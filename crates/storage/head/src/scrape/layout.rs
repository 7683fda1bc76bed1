//! Finds or stores the layout of a scrape, and asks for it again when series that it lacks may be admitted.

use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;

use foldhash::fast::RandomState;
use model::Labels;
use record::{LayoutChange, LayoutDefinition, Outcome, RecordResult};

use super::context::Scrape;
use crate::admission::candidate::slots_with_values;
use crate::encoding::bits::Bits;
use crate::store::layout::{Families, Layout, Reference};
use crate::store::members::NONE;

/// The pause before a layout with refused series is requested again: a minute, or four intervals if that is longer. So a
/// target whose series are refused costs little.
pub fn request_again_after(interval: Duration) -> Duration {
    interval.saturating_mul(4).max(Duration::from_secs(60))
}

impl Scrape<'_, '_, '_> {
    /// The layout of the row: a stored one, or the one that the record defines.
    pub(super) fn layout(&mut self, answer: &mut RecordResult) -> Result<Arc<Layout>, RecordResult> {
        let unknown = || RecordResult::of(Outcome::UnknownLayout);
        let requests_again = !self.legacy.never_retries;
        let known = self.target.layout(self.row.layout);
        if let Some(known) = &known {
            match self.row.change {
                // The refused series may be accepted now.
                LayoutChange::Defined(_) if known.lacks_series && requests_again => {}
                // The head has no labels of refused series. Calling the layout unknown makes the sender define it again.
                _ if self.is_retry_due(known) && self.needs_missing(&known.slots, 0) => return Err(unknown()),
                _ => return Ok(known.clone()),
            }
        }
        let mut refused_tick = None;
        let (kept, definition, hash) = match &self.row.change {
            LayoutChange::Known => return Err(unknown()),
            LayoutChange::Defined(definition) => (Vec::new(), definition, definition.hash()),
            LayoutChange::Delta { base, removed, appended } => {
                let base_layout = self.target.layout(*base).ok_or_else(unknown)?;
                let kept = record::without_slots(base_layout.slots.to_vec(), removed);
                if self.is_retry_due(&base_layout) && self.needs_missing(&kept, appended.series.len()) {
                    return Err(unknown());
                }
                refused_tick = base_layout.refused_tick;
                (kept, appended, appended.hash_as_delta(*base, removed))
            }
        };
        if hash != self.row.layout {
            return Err(RecordResult::malformed("the layout does not match its hash"));
        }
        let families = match (&self.row.change, definition.families.is_empty()) {
            (LayoutChange::Delta { base, .. }, true) => {
                self.target.layout(*base).map_or_else(Families::default, |base| base.families.clone())
            }
            _ => self.store.families(&definition.families),
        };
        let (slots, waits_for_room) = self.members_of(kept, definition, answer)?;
        if answer.refused_series > 0 {
            // The shard has room by the next tick, unless the tenant has reached a limit.
            refused_tick = (!waits_for_room).then_some(self.row.tick_ms);
        }
        // A layout that is defined again keeps its reference rows.
        let references = known.map_or_else(|| self.carry_reference(slots.len()), |known| known.references.clone());
        let mut layout = Layout { references, ..Layout::new(hash, slots, families) };
        if layout.lacks_series && requests_again {
            layout.refused_tick = refused_tick;
        }
        if !self.legacy.admits_whole_layouts {
            // Each refused series has a slot. Without this, older layouts would keep millions of those after a rollback.
            self.target.layouts.retain(|older| !older.lacks_series);
        }
        let layout = Arc::new(layout);
        self.target.put_layout(layout.clone());
        Ok(layout)
    }

    /// Whether the row has values that its layout has no series for.
    pub(super) fn loses_values(&self, layout: &Layout) -> bool {
        layout.lacks_series && self.needs_missing(&layout.slots, 0)
    }

    /// Whether the row needs one of the series that are missing from the slots of a layout which lacks some. The row has `appended`
    /// more slots behind these.
    fn needs_missing(&self, slots: &[u32], appended: usize) -> bool {
        if self.legacy.admits_whole_layouts {
            return true;
        }
        slots_with_values(self.row, slots.len() + appended).iter().any(|slot| slots.get(slot) == Some(&NONE))
    }

    /// Whether the missing series of a layout may be admitted by now, so that the sender should define the layout again.
    fn is_retry_due(&self, layout: &Layout) -> bool {
        let row = self.row;
        if !layout.lacks_series || self.legacy.never_retries || row.refuse_new_series.is_some() {
            return false;
        }
        let Some(refused_ms) = layout.refused_tick else { return true };
        let pause = request_again_after(Duration::from_millis(row.interval_ms.max(0).unsigned_abs()));
        let pause_ms = i64::try_from(pause.as_millis()).unwrap_or(i64::MAX);
        let has_memory = row.limits.room_since_ms > 0 && (refused_ms..row.tick_ms).contains(&row.limits.room_since_ms);
        let has_quota = !self.legacy.retries_slowly && self.quota.has_found_room(refused_ms..row.tick_ms);
        row.tick_ms >= refused_ms.saturating_add(pause_ms) || has_memory || has_quota
    }

    /// Moves the reference that the row names from the base of its delta to the new layout, which has `slots` slots.
    fn carry_reference(&mut self, slots: usize) -> Vec<Arc<Reference>> {
        let row = self.row;
        let LayoutChange::Delta { base, removed, .. } = &row.change else { return Vec::new() };
        if self.legacy.carries_no_references {
            return Vec::new();
        }
        let mut carried = self.target.take_references(*base).into_iter().rev().map(|reference| {
            let values = record::carried_reference(&reference.values, removed, slots);
            Arc::new(Reference { hash: record::reference_hash(&values), values })
        });
        Vec::from_iter(carried.find(|reference| reference.hash == row.reference))
    }

    /// The members of a layout's slots: those that are kept, and those of a definition, which are added if they are new. And
    /// whether some of these wait for room.
    pub(super) fn members_of(
        &mut self,
        kept: Vec<u32>,
        definition: &LayoutDefinition,
        answer: &mut RecordResult,
    ) -> Result<(Vec<u32>, bool), RecordResult> {
        let distinct: HashSet<&Labels, RandomState> = definition.series.iter().collect();
        if distinct.len() != definition.series.len() {
            return Err(RecordResult::malformed("a layout has a duplicate series"));
        }
        let overlap = |labels: &Labels| labels.iter().any(|(name, _)| definition.common.get(name).is_some());
        if definition.series.iter().any(overlap) {
            return Err(RecordResult::malformed("a series of a layout has a label that all of them share"));
        }
        let found = self.target.members.find_defined(definition, &self.store.index);
        let mut slots = kept;
        let known: Bits = found.iter().flatten().map(|member| *member as usize).collect();
        if slots.iter().any(|member| known.contains(*member as usize)) {
            return Err(RecordResult::malformed("a layout has a duplicate series"));
        }
        let waits_for_room = self.add_members(definition, found, &mut slots, answer);
        Ok((slots, waits_for_room))
    }
}
