//! Appends a row: the steps from its checks to its samples.

use std::sync::Arc;

use record::{LayoutChange, Outcome, RecordResult, StartUse};

use super::context::Scrape;
use super::timed::TimedSamples;
use crate::encoding::bits::Bits;
use crate::encoding::histogram::why_not_storable;
use crate::encoding::starts::Starts;
use crate::store::layout::Layout;
use crate::store::members::NONE;

impl Scrape<'_, '_, '_> {
    /// Appends a row. An `Err` is the result of a record that was not stored.
    pub(super) fn append(&mut self) -> Result<RecordResult, RecordResult> {
        self.check_tick()?;
        self.check_parts()?;
        let mut answer = RecordResult::default();
        let layout = self.layout(&mut answer)?;
        let count = layout.slots.len();
        let reference = match self.row.reference {
            0 => None,
            hash => Some(layout.reference(hash).cloned().ok_or(RecordResult::of(Outcome::UnknownReference))?),
        };
        let mut values = vec![0.0; count];
        let reference_values = reference.as_ref().map(|reference| &*reference.values);
        let decoded = chunk::row::decode(self.row.row, reference_values, &mut values);
        let (present, rest) = decoded.map_err(|error| RecordResult::malformed(format!("the row: {error}")))?;
        if !rest.is_empty() {
            return Err(RecordResult::malformed("the row has trailing bytes"));
        }
        let mut present = present.map_or_else(|| Bits::below(count), |words| Bits::from_words(&words));
        self.check_slots(count)?;
        self.check_increases(count)?;
        // All checks have passed. From here on the row counts as stored, even if some of its series are refused.
        self.claim_tick();
        answer.lacks_series = self.loses_values(&layout);
        answer.needs_room |= answer.lacks_series && self.quota.has_expired_refusal(&self.row.limits);
        self.admit_released(&layout, &mut present, &mut answer);
        self.refuse_histograms(&mut present, &mut answer);
        self.note_late(&layout, &present);
        if answer.lacks_series && !self.legacy.admits_whole_layouts {
            // A reference row has a value for each refused series, which would take the memory that the refusal is meant to save.
            self.target.take_references(layout.hash);
        } else if self.row.becomes_reference {
            self.target.put_reference(layout.hash, &values);
        }
        self.store_zeros(&layout, &present);
        let starts = self.starts(&layout);
        let timed = self.timed_samples(&layout, &values, &present, &starts);
        self.store_samples(&layout, values, &present, &starts, timed, &mut answer);
        Ok(answer)
    }

    /// The start timestamps of the row's series: those in the record, or else the last reported ones.
    fn starts(&mut self, layout: &Layout) -> Starts {
        // A record with any start timestamp, or with a new layout, has all of them.
        let has_all_starts = !self.row.starts.is_empty() || !matches!(self.row.change, LayoutChange::Known);
        if !has_all_starts {
            return self.target.starts.clone();
        }
        let members = &self.target.members;
        let known = self.row.starts.iter().map(|(slot, start)| (layout.slots[*slot as usize], *start));
        let known = known.filter(|(member, _)| *member != NONE && self.row.start_use != StartUse::Zero);
        let starts = Starts::new(known.map(|(member, start)| (members.series[member as usize], start)));
        self.target.put_starts(starts.clone(), self.row.tick_ms);
        starts
    }

    /// Rejects malformed lists of slots.
    fn check_slots(&self, count: usize) -> Result<(), RecordResult> {
        fn in_order<T>(slots: &[(u32, T)], count: usize) -> bool {
            slots.is_sorted_by(|a, b| a.0 < b.0) && slots.last().is_none_or(|(last, _)| (*last as usize) < count)
        }
        if !in_order(&self.row.timed, count)
            || !in_order(&self.row.histograms, count)
            || !in_order(&self.row.starts, count)
        {
            return Err(RecordResult::malformed("slots are out of order or out of range"));
        }
        match self.row.histograms.iter().find_map(|(_, histogram)| why_not_storable(histogram)) {
            Some(why) => Err(RecordResult::malformed(why)),
            None => Ok(()),
        }
    }

    /// Stores the samples of a row that has passed all checks, and the staleness markers of the series that it lacks.
    fn store_samples(
        &mut self,
        layout: &Arc<Layout>,
        values: Vec<f64>,
        present: &Bits,
        starts: &Starts,
        timed: TimedSamples,
        answer: &mut RecordResult,
    ) {
        let time = self.row.timestamp_ms;
        if self.target.last_time.is_some_and(|last| time <= last) {
            // A late row says nothing about which series have ended, so it causes no staleness markers.
            let present = self.without_increases(layout, present, answer);
            self.store_late(layout, &values, &present, starts, answer);
            self.store_timed(timed, answer);
            return;
        }
        self.close_other_window(time);
        let mut sorted = self.sort(layout, values, present);
        self.add_increases(layout, &mut sorted);
        answer.stored += (sorted.present.len() + sorted.histograms.len()) as u32;
        let mine = self.update_parts(layout);
        let index = &self.store.index;
        self.target.append(time, sorted, &mut self.store.charges, |member| mine.has(member, index));
        self.store.newest = self.store.newest.max(Some(time));
        let timed = self.store_timed(timed, answer);
        self.end_timed(timed, |member, index| mine.has(member, index));
        self.encode_due();
    }
}
