//! What each ring has reported last. Operators need it most when the ring is silent, so it outlives leases and leaders.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use proto::health::Problem;
use proto::meta::command::Command;
use proto::meta::{LeaseRequest, RingReport, RingReports};
use tokio::time::Instant;

use super::ring_progress::{RingProgress, ScraperProgress};
use super::{Extension, LEASE, Leader};
use crate::machine::MetaView;
use crate::removed_rings::{REMOVED_RINGS, with_removed};

/// How often the reports are saved while no ring falls silent.
const SAVE_INTERVAL: Duration = Duration::from_secs(30);
/// How many characters of a scraper's version are kept. The text comes from other networks, and reaches terminals.
const VERSION_LENGTH: usize = 64;
/// The same for the problems of a ring with the same check, and for the characters of each.
const PROBLEMS_OF_CHECK: usize = 10;
const PROBLEM_LENGTH: usize = 300;
/// Longer external labels are not kept, so that one ring can't fill the log of meta.
const LABELS_BYTES: usize = 4 << 10;
/// The most entries of `drop_series` for which the dropped series of a ring are summed.
const MOST_COUNTED_ENTRIES: usize = 10_000;
/// A ring that has joined renews its certificate each hour. One of this age, or of half its lifetime, is overdue.
const OVERDUE_AGE: Duration = Duration::from_secs(6 * 3600);
/// The certificate of another ring is overdue this long before its end.
const OVERDUE_REST: Duration = Duration::from_secs(14 * 86_400);

/// The reports since this node became the leader.
#[derive(Default)]
pub(super) struct Observed {
    rings: BTreeMap<String, Sum>,
    pub(super) progress: BTreeMap<String, RingProgress>,
    summed_at: Option<Instant>,
    saved_at: Option<Instant>,
}

/// The sum of the leases of a ring.
struct Sum {
    /// The time of the newest one.
    newest: Instant,
    /// When the last one ends.
    end: Instant,
    report: RingReport,
}

impl Leader {
    /// The reports of all rings, if this node is the leader.
    pub async fn leading_ring_reports(&self) -> Option<RingReports> {
        self.observed.lock().led_since?;
        Some(self.shown_ring_reports(&self.group.view().await.1))
    }

    /// The reports for operators. A ring without a backlog whose leases have not been renewed with this leader yet counts as on time
    /// until they expire, because its saved times may be much older than its last contact.
    pub(crate) fn shown_ring_reports(&self, view: &MetaView) -> RingReports {
        let mut reports = self.ring_reports(view);
        let now_ms = self.time_for_shared_state();
        let observed = &self.observed.lock().ring_reports.rings;
        let leased = view.state().scrapers.rings().filter(|(_, ring)| !ring.members.is_empty());
        for (name, _) in leased.filter(|(name, _)| !observed.contains_key(name.as_str())) {
            if let Some(report) = reports.rings.get_mut(name.as_str()).filter(|report| !report.has_backlog) {
                report.contact_ms = report.contact_ms.map(|_| now_ms);
                report.delivered_ms = report.delivered_ms.map(|_| now_ms);
            }
        }
        reports
    }

    /// The last report of each ring, and an empty one for each ring that has joined and has none.
    pub(crate) fn ring_reports(&self, view: &MetaView) -> RingReports {
        let state = view.state();
        let edges = &state.edge_rings;
        let unseen = |name: &String| {
            let is_awaited = !edges.retired.contains(name);
            (name.clone(), RingReport { is_awaited, ..RingReport::default() })
        };
        let mut rings: BTreeMap<_, _> =
            edges.joined.keys().filter(|name| !edges.revoked.contains(name)).map(unseen).collect();
        let saved = view.ring_reports();
        let now_ms = self.time_for_shared_state();
        let observed = &self.observed.lock().ring_reports;
        for (name, ring) in state.scrapers.rings() {
            let name = name.as_str();
            let seen = observed.rings.get(name).map(|sum| &sum.report);
            let Some(mut report) = seen.or_else(|| saved.rings.get(name)).cloned() else {
                rings.entry(name.to_owned()).and_modify(|report| report.is_awaited = false);
                continue;
            };
            if ring.members.is_empty() {
                report.shortfall = None;
                report.problems.clear();
                report.refused_series = 0;
                report.dropped_series.clear();
            } else if is_named(name) && seen.is_some() {
                report.is_renewal_overdue = self.is_overdue(&report, edges.joined.contains_key(name), now_ms);
            }
            rings.insert(name.to_owned(), report);
        }
        RingReports { rings }
    }

    fn is_overdue(&self, report: &RingReport, has_joined: bool, now_ms: i64) -> bool {
        let least_rest = match self.delays.certificate_lifetime {
            Some(lifetime) if has_joined => lifetime - OVERDUE_AGE.min(lifetime / 2),
            Some(lifetime) => OVERDUE_REST.min(lifetime / 2),
            None => OVERDUE_REST,
        };
        report
            .certificate_expires_ms
            .is_some_and(|end_ms| end_ms.saturating_sub(now_ms) < least_rest.as_millis() as i64)
    }

    /// Sums up the leases of each ring before they expire, and saves the sums from time to time.
    pub(super) async fn keep_ring_reports(&self) {
        let now = self.clock.now();
        if !is_due(&mut self.observed.lock().ring_reports.summed_at, now, LEASE / 4) {
            return;
        }
        let view = self.group.view().await.1;
        self.sum_leases(&view);
        let saved = view.ring_reports();
        let removed = removed_rings(&saved, &view);
        if !removed.is_empty() {
            self.save_removal(&removed).await;
        }
        if !removed.is_empty() || self.has_unsaved_silence(&view) {
            self.observed.lock().ring_reports.saved_at = None;
        }
        if !is_due(&mut self.observed.lock().ring_reports.saved_at, now, SAVE_INTERVAL) {
            return;
        }
        let named = self.ring_reports(&view).rings.into_iter().filter(|(name, _)| is_named(name));
        let reports = RingReports { rings: named.map(|(name, report)| (name, to_save(report))).collect() };
        if reports != *saved {
            self.try_propose(Command::RingReports(reports)).await;
        }
    }

    /// Adds rings to the list of the removed ones, before their last reports are dropped.
    async fn save_removal(&self, removed: &[(&String, &RingReport)]) {
        let (version, list) = self.saved::<RingReports>(REMOVED_RINGS).await;
        let list = with_removed(list, removed, self.time_for_shared_state());
        if let Err(error) = self.save(REMOVED_RINGS, version, &list).await {
            tracing::warn!(%error, "can't record the removal of a ring, so the web pages may show its site as silent");
        }
    }

    /// Whether a ring is about to lose its last lease, or has lost it, and its last report is not saved.
    fn has_unsaved_silence(&self, view: &MetaView) -> bool {
        let now = self.clock.now();
        let saved = view.ring_reports();
        self.observed.lock().ring_reports.rings.iter().any(|(name, Sum { end, report, .. })| {
            let saved_contact = || saved.rings.get(name).and_then(|saved| saved.contact_ms);
            is_named(name) && now + LEASE / 2 > *end && saved_contact() != report.contact_ms
        })
    }

    fn sum_leases(&self, view: &MetaView) {
        let now_ms = self.time_for_shared_state();
        let now = self.clock.now();
        let time_of = |at: Instant| now_ms - now.duration_since(at).as_millis() as i64;
        let saved = view.ring_reports();
        let observed = &mut *self.observed.lock();
        let mut sums: BTreeMap<&str, Sum> = BTreeMap::new();
        let mut scrapers: BTreeMap<&str, Vec<ScraperProgress<'_>>> = BTreeMap::new();
        for (id, lease) in &observed.leases {
            let name = id.ring.as_str();
            let before = observed.ring_reports.rings.get(name).map(|sum| &sum.report);
            let before = before.or_else(|| saved.rings.get(name));
            // A scraper that has just started has no jobs, and reports no labels.
            let external_labels = before.map(|report| report.external_labels.clone()).unwrap_or_default();
            let empty =
                RingReport { series_count: Some(0), applies_filters: true, external_labels, ..RingReport::default() };
            let first = Sum { newest: lease.at, end: lease.at, report: empty };
            let Sum { newest, end, report: sum } = sums.entry(name).or_insert(first);
            let extension = Extension::of(&lease.request);
            *newest = lease.at.max(*newest);
            *end = (lease.at + LEASE + extension.length).max(*end);
            let contact_ms = time_of(lease.at) - i64::from(lease.request.waited_ms);
            sum.contact_ms = sum.contact_ms.max(Some(contact_ms));
            let delivered_ms = match (lease.request.has_backlog, lease.request.backlog_age_ms) {
                (false, _) => Some(contact_ms),
                (true, Some(age_ms)) => Some(contact_ms.saturating_sub_unsigned(age_ms).max(0)),
                // Rulers and other workers do not report the age of their backlog.
                (true, None) => before.and_then(|report| report.delivered_ms),
            };
            let with_idle_ms = delivered_ms.map(|time_ms| time_ms + extension.idle.as_millis() as i64);
            sum.delivered_ms = sum.delivered_ms.into_iter().chain(with_idle_ms).min();
            add(sum, &lease.request);
            scrapers.entry(name).or_default().push(ScraperProgress {
                name: &id.name,
                joined_ms: time_of(lease.since).min(contact_ms),
                contact_ms,
                delivered_ms: delivered_ms.unwrap_or(contact_ms),
                extension,
                sent_ms: lease.request.sent_ms,
                clock_ahead_ms: lease.request.clock_ahead_ms,
            });
        }
        let Observed { rings, progress, .. } = &mut observed.ring_reports;
        for (name, sum) in sums {
            // The leases of a silent ring expire one by one. Without a newer lease, the sum of all of them stays.
            if rings.get(name).is_some_and(|known| known.newest >= sum.newest) {
                continue;
            }
            let was_late = observed.late_periods.is_recent(name, now_ms);
            let next = RingProgress::next(progress.get(name), &scrapers[name], was_late);
            progress.extend(next.map(|next| (name.to_owned(), next)));
            rings.insert(name.to_owned(), sum);
        }
        let names: BTreeSet<&str> = view.state().scrapers.rings().map(|(name, _)| name.as_str()).collect();
        rings.retain(|name, _| names.contains(name.as_str()));
        progress.retain(|name, _| names.contains(name.as_str()));
    }
}

/// Whether a ring is one of scrapers with a name. Only these are saved, so that a cluster without them writes nothing.
pub(super) fn is_named(ring: &str) -> bool {
    !ring.is_empty() && !ring.starts_with('_')
}

/// The saved reports of the rings that had contact, and that the cluster no longer has.
fn removed_rings<'a>(saved: &'a RingReports, view: &MetaView) -> Vec<(&'a String, &'a RingReport)> {
    let present: BTreeSet<&str> = view.state().scrapers.rings().map(|(name, _)| name.as_str()).collect();
    saved
        .rings
        .iter()
        .filter(|(name, report)| report.contact_ms.is_some() && !present.contains(name.as_str()))
        .collect()
}

/// The fields of a report that are saved for the next leader.
fn to_save(report: RingReport) -> RingReport {
    RingReport {
        is_renewal_overdue: false,
        is_awaited: false,
        problems: Vec::new(),
        refused_series: 0,
        dropped_series: BTreeMap::new(),
        ..report
    }
}

/// Whether an interval has passed since `last`, which then becomes `now`.
fn is_due(last: &mut Option<Instant>, now: Instant, interval: Duration) -> bool {
    let is_due = last.is_none_or(|last| now.duration_since(last) >= interval);
    if is_due {
        *last = Some(now);
    }
    is_due
}

fn add(sum: &mut RingReport, lease: &LeaseRequest) {
    sum.targets = sum.targets.saturating_add(lease.targets);
    sum.series_count = sum.series_count.zip(lease.series_count).map(|(sum, own)| sum.saturating_add(own));
    sum.refused_series = sum.refused_series.saturating_add(lease.refused_series);
    sum.applies_filters &= lease.feature_level >= cluster_state::SUM_OPERATIONS;
    for (entry, series) in lease.dropped_series.iter().take(MOST_COUNTED_ENTRIES) {
        let count = sum.dropped_series.entry(*entry).or_default();
        *count = count.saturating_add(*series);
    }
    sum.has_backlog |= lease.has_backlog;
    sum.backlog_bytes = sum.backlog_bytes.saturating_add(lease.backlog_bytes);
    sum.certificate_expires_ms = sum.certificate_expires_ms.into_iter().chain(lease.certificate_expires_ms).min();
    sum.tenant = lease.tenant.chars().take(LABELS_BYTES).collect();
    if (1..=LABELS_BYTES).contains(&lease.external_labels.len()) {
        sum.external_labels.clone_from(&lease.external_labels);
    }
    if let Some(own) = lease.shortfall {
        let sum = sum.shortfall.get_or_insert_default();
        sum.delivered = sum.delivered.saturating_add(own.delivered);
        sum.needed = sum.needed.saturating_add(own.needed);
    }
    for Problem { check, text } in &lease.problems {
        let text = text.chars().take(PROBLEM_LENGTH).filter(|it| !it.is_control()).collect();
        let problem = Problem { check: *check, text };
        let alike = sum.problems.iter().filter(|known| known.check() == problem.check());
        if alike.count() < PROBLEMS_OF_CHECK && !sum.problems.contains(&problem) {
            sum.problems.push(problem);
        }
    }
    let version: String = lease.version.chars().take(VERSION_LENGTH).filter(char::is_ascii_graphic).collect();
    if !version.is_empty() && !sum.versions.contains(&version) {
        sum.versions.push(version);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_ring_has_each_problem_of_its_scrapers_once_and_no_check_displaces_another() {
        let problems =
            |check, count| (0..count).map(move |number| Problem { check, text: format!("problem {number}") });
        let all = problems(1, 50).chain((2..8).flat_map(|check| problems(check, 2)));
        let lease = LeaseRequest { problems: all.collect(), ..LeaseRequest::default() };
        let mut sum = RingReport::default();
        add(&mut sum, &lease);
        add(&mut sum, &lease);
        assert_eq!(sum.problems.len(), PROBLEMS_OF_CHECK + 12);
    }

    #[test]
    fn the_refused_series_of_scrapers_are_summed_and_not_saved() {
        let mut sum = RingReport::default();
        for refused_series in [30, 12] {
            add(&mut sum, &LeaseRequest { refused_series, ..LeaseRequest::default() });
        }
        assert_eq!(sum.refused_series, 42);
        assert_eq!(to_save(sum).refused_series, 0);
    }
}
