//! Admits the series of a scrape that are new, or were released.

use std::sync::Arc;

use model::Labels;
use record::{LayoutDefinition, REPORT_SERIES, RecordResult, ScrapeKind, WAITS_FOR_ROOM};

use super::Scrape;
use crate::bits::Bits;
use crate::members::NONE;
use crate::quota::Candidate;
use crate::target::Layout;

impl Scrape<'_, '_, '_> {
    /// Appends the member of each series of a definition to `slots`: the one that was found, a new one, or `NONE` if it is refused.
    /// Returns whether some wait for room.
    pub(super) fn add_members(
        &mut self,
        definition: &LayoutDefinition,
        found: Vec<Option<u32>>,
        slots: &mut Vec<u32>,
        answer: &mut RecordResult,
    ) -> bool {
        let LayoutDefinition { common, series, .. } = definition;
        let has_limits = self.row.limits.are_set();
        // A scraper puts its report series behind those of the page, which may have the same names.
        let is_report =
            |at: &usize| REPORT_SERIES.contains(&common.get(model::METRIC_NAME).unwrap_or(series[*at].metric()));
        let reports: Vec<usize> =
            (0..series.len()).rev().filter(|at| has_limits && is_report(at)).take(REPORT_SERIES.len()).collect();
        let new = || series.iter().zip(&found).filter(|(_, found)| found.is_none()).map(|(labels, _)| labels.len());
        if self.row.refuse_new_series.is_none() && !self.tenant.quota.has_refusal() && found.contains(&None) {
            Arc::make_mut(&mut self.target.members).reserve(new().count(), new().sum());
        }
        let mut waits_for_room = false;
        for (at, (labels, found)) in series.iter().zip(found).enumerate() {
            let admitted = match (found, &self.row.refuse_new_series) {
                (Some(member), _) => {
                    slots.push(member);
                    continue;
                }
                (None, Some(why)) => Err(why.clone()),
                (None, None) if !has_limits || reports.contains(&at) => Ok(false),
                (None, None) => {
                    self.admit(&Labels::from_pairs(common.iter().chain(labels.iter())), answer).map(|()| true)
                }
            };
            slots.push(match admitted {
                Ok(is_admitted) => self.add_member(common, labels, is_admitted, answer),
                Err(why) => {
                    waits_for_room |= *why == *WAITS_FOR_ROOM;
                    refuse(why, answer);
                    NONE
                }
            });
        }
        waits_for_room
    }

    /// Adds a member. If the tenant has series limits, it counts only if it was admitted.
    fn add_member(&mut self, common: &Labels, own: &Labels, is_admitted: bool, answer: &mut RecordResult) -> u32 {
        answer.new_series += 1;
        let member = self.tenant.new_member(self.target, self.at, common, own);
        let series = self.target.members.series[member as usize];
        let quota = &mut self.tenant.quota;
        quota.set_released(series, !is_admitted && quota.is_enforced(&self.row.limits));
        member
    }

    /// Admits the released series that have a value in the row. Those that are refused lose their values.
    pub(super) fn admit_released(&mut self, layout: &Layout, present: &mut Bits, answer: &mut RecordResult) {
        let released = &self.tenant.quota.released;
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
            let mut pairs = self.target.members.pairs(member).map(|id| self.tenant.index.pair(id));
            let is_report =
                pairs.any(|pair| *pair.name == *model::METRIC_NAME && REPORT_SERIES.contains(&&*pair.value));
            drop(pairs);
            if is_report && reports < REPORT_SERIES.len() {
                reports += 1;
                continue;
            }
            match self.admit(&self.target.members.labels(member, &self.tenant.index), answer) {
                Ok(()) => self.tenant.quota.set_released(self.target.members.series[member as usize], false),
                Err(why) => {
                    refuse(why, answer);
                    refused.insert(slot);
                }
            }
        }
        if !refused.is_empty() {
            *present = present.without(&refused);
        }
    }

    /// Notes the series whose samples in the row are old.
    pub(super) fn note_late(&mut self, layout: &Layout, present: &Bits) {
        let row = self.row;
        let limits = &self.row.limits;
        let timed = row.timed.iter().filter(|(_, offset)| limits.is_late(row.timestamp_ms.saturating_add(*offset)));
        let of_late_row = limits.is_late(row.timestamp_ms).then(|| present.iter()).into_iter().flatten();
        for slot in timed.map(|(slot, _)| *slot as usize).filter(|slot| present.contains(*slot)).chain(of_late_row) {
            if let Some(member) = layout.slots.get(slot).filter(|member| **member != NONE) {
                self.tenant.quota.late.note(self.target.members.series[*member as usize], limits);
            }
        }
    }

    fn admit(&mut self, labels: &Labels, answer: &mut RecordResult) -> Result<(), Arc<str>> {
        // Like a pushed sample, a reservation is not sent again after a refusal.
        let candidate = Candidate { labels: labels.borrowed(), is_scraped: self.row.kind != ScrapeKind::Reservation };
        self.tenant.quota.admit(candidate, &self.row.limits, answer)
    }
}

fn refuse(why: Arc<str>, answer: &mut RecordResult) {
    answer.refused_series += 1;
    answer.reason = Some(why);
}
