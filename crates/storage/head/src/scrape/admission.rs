//! Admits the series of a scrape that are new, or were released.

use std::sync::Arc;

use model::Labels;
use record::{LayoutDefinition, REPORT_SERIES, RecordResult, ScrapeKind, WAITS_FOR_ROOM};

use super::context::Scrape;
use crate::admission::candidate::{Candidate, Origin, admit, candidates, slots_with_values};
use crate::admission::label_limits::is_too_large;
use crate::admission::refusal::Refusal;
use crate::encoding::bits::Bits;
use crate::store::layout::Layout;
use crate::store::members::NONE;

impl Scrape<'_, '_, '_> {
    /// Appends the member of each series of a definition to `slots`: the one that was found, a new one, or `NONE` if the series is
    /// refused or has no value. Returns whether some wait for room.
    pub(super) fn add_members(
        &mut self,
        definition: &LayoutDefinition,
        found: Vec<Option<u32>>,
        slots: &mut Vec<u32>,
        answer: &mut RecordResult,
    ) -> bool {
        let row = self.row;
        let first_slot = slots.len();
        // A layout keeps series that have left the page. If those were added, an early drop would free no memory.
        let count = first_slot + found.len();
        let with_values =
            if self.legacy.admits_whole_layouts { Bits::below(count) } else { slots_with_values(row, count) };
        let is_wanted = |at: usize| found[at].is_none() && with_values.contains(first_slot + at);
        let expects_refusals =
            row.refuse_new_series.is_some() || !row.limits.refusals.is_empty() || self.quota.has_refusal();
        if !expects_refusals && found.contains(&None) {
            let new = || (0..found.len()).filter(|at| is_wanted(*at)).map(|at| definition.series[at].len());
            Arc::make_mut(&mut self.target.members).reserve(new().count(), new().sum());
        }
        let mut waits_for_room = false;
        for (at, series) in candidates(definition, self.origin()).enumerate() {
            if !is_wanted(at) {
                slots.push(found[at].unwrap_or(NONE));
                continue;
            }
            // A page or a rule can give any series the name of a report series, which no limit refuses.
            let is_oversized =
                is_too_large(definition.common.size_bytes() + definition.series[at].size_bytes(), &row.limits);
            let series = if is_oversized { Candidate { origin: self.origin(), ..series } } else { series };
            slots.push(match self.admit(series, answer) {
                Ok(()) => self.add_member(&definition.common, &definition.series[at], series.origin, answer),
                Err(Refusal { reason: why }) => {
                    waits_for_room |= *why == *WAITS_FOR_ROOM;
                    refuse(why, answer);
                    NONE
                }
            });
        }
        waits_for_room
    }

    /// Adds a member. A report series does not count for the series limits of its tenant.
    fn add_member(&mut self, common: &Labels, own: &Labels, origin: Origin, answer: &mut RecordResult) -> u32 {
        answer.new_series += 1;
        let member = self.store.new_member(self.target, self.at, common, own);
        let series = self.target.members.series[member as usize];
        let quota = &mut self.quota;
        quota.set_released(series, origin == Origin::Report && quota.is_enforced(&self.row.limits));
        member
    }

    /// Admits the released series that have a value in the row. Those that are refused lose their values.
    pub(super) fn admit_released(&mut self, layout: &Layout, present: &mut Bits, answer: &mut RecordResult) {
        let released = &self.quota.released;
        let members = &self.target.members;
        if released.is_empty() {
            return;
        }
        let with_values = present.iter().filter_map(|slot| Some((slot, *layout.slots.get(slot)?)));
        let is_released = |member: u32| member != NONE && released.contains(members.series[member as usize]);
        let returning: Vec<(usize, u32)> = with_values.filter(|(_, member)| is_released(*member)).collect();
        let mut refused = Bits::default();
        let mut reports = 0;
        for (slot, member) in returning.into_iter().rev() {
            let mut pairs = self.target.members.pairs(member).map(|id| self.store.index.pair(id));
            let is_report =
                pairs.any(|pair| *pair.name == *model::METRIC_NAME && REPORT_SERIES.contains(&&*pair.value));
            drop(pairs);
            if is_report && reports < REPORT_SERIES.len() {
                reports += 1;
                continue;
            }
            let labels = self.target.members.labels(member, &self.store.index);
            let series = Candidate { common: None, own: labels.borrowed(), origin: self.origin(), position: None };
            match self.admit(series, answer) {
                Ok(()) => self.quota.set_released(self.target.members.series[member as usize], false),
                Err(Refusal { reason: why }) => {
                    refuse(why, answer);
                    refused.insert(slot);
                }
            }
        }
        if !refused.is_empty() {
            *present = present.without(&refused);
        }
    }

    /// Removes the histograms for which the leader has found no memory.
    pub(super) fn refuse_histograms(&self, present: &mut Bits, answer: &mut RecordResult) {
        for (slot, _) in &self.row.histograms {
            if let Some(why) = self.row.limits.histogram_refusal_at(*slot) {
                refuse(why.clone(), answer);
                present.remove(*slot as usize);
            }
        }
    }

    /// Notes the series whose samples in the row are old.
    pub(super) fn note_late(&mut self, layout: &Layout, present: &Bits) {
        let row = self.row;
        let limits = &self.row.limits;
        let is_late = |time_ms| limits.is_late(time_ms, limits.idle_ms);
        let timed = row.timed.iter().filter(|(_, offset)| is_late(row.timestamp_ms.saturating_add(*offset)));
        let in_late_row = is_late(row.timestamp_ms).then(|| present.iter()).into_iter().flatten();
        for slot in timed.map(|(slot, _)| *slot as usize).filter(|slot| present.contains(*slot)).chain(in_late_row) {
            if let Some(member) = layout.slots.get(slot).filter(|member| **member != NONE) {
                self.quota.late.note(self.target.members.series[*member as usize], limits.wall_ms, limits.idle_ms);
            }
        }
    }

    fn admit(&mut self, series: Candidate<'_>, answer: &mut RecordResult) -> Result<(), Refusal> {
        let row = self.row;
        admit(series, row.refuse_new_series.as_ref(), &row.limits, self.quota, answer)
    }

    fn origin(&self) -> Origin {
        // Like a pushed sample, a reservation is not sent again after a refusal.
        if self.row.kind == ScrapeKind::Reservation { Origin::Pushed } else { Origin::Scraped }
    }
}

fn refuse(why: Arc<str>, answer: &mut RecordResult) {
    answer.refused_series += 1;
    answer.reason = Some(why);
}
