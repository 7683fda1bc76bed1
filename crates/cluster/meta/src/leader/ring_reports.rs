//! What each ring has reported last. Operators need it most when the ring is silent, so it outlives leases and leaders.

use std::collections::BTreeMap;
use std::time::Duration;

use cluster_state::JOIN_TOKENS;
use proto::meta::command::Command;
use proto::meta::{LeaseRequest, RingReport, RingReports};
use tokio::time::Instant;

use super::{LEASE, Leader};
use crate::machine::MetaView;

/// How often the reports are saved while no ring falls silent.
const SAVE_INTERVAL: Duration = Duration::from_secs(30);
/// How many characters of a scraper's version are kept. The text comes from other networks, and reaches terminals.
const VERSION_LENGTH: usize = 64;

/// The reports since this node became the leader.
#[derive(Default)]
pub(super) struct Observed {
    /// Each with the time of its newest lease.
    rings: BTreeMap<String, (Instant, RingReport)>,
    summed_at: Option<Instant>,
    saved_at: Option<Instant>,
}

impl Leader {
    /// The last report of each ring, and an empty one for each ring that has joined and has none.
    pub(crate) fn ring_reports(&self, view: &MetaView) -> RingReports {
        let edges = &view.state().edge_rings;
        let joined = edges.joined.keys().filter(|name| !edges.revoked.contains(name));
        let mut rings: BTreeMap<_, _> = joined.map(|name| (name.clone(), RingReport::default())).collect();
        let saved = view.ring_reports();
        let observed = &self.observed.lock().ring_reports;
        for (name, _) in view.state().scrapers.rings() {
            let name = name.as_str();
            let report = observed.rings.get(name).map(|(_, report)| report).or_else(|| saved.rings.get(name));
            rings.extend(report.map(|report| (name.to_owned(), report.clone())));
        }
        RingReports { rings }
    }

    /// Sums up the leases of each ring before they expire, and saves the sums from time to time.
    pub(super) async fn keep_ring_reports(&self) {
        let now = self.clock.now();
        if !is_due(&mut self.observed.lock().ring_reports.summed_at, now, LEASE / 4) {
            return;
        }
        let view = self.group.view().await.1;
        self.sum_leases(&view);
        if self.has_unsaved_silence(&view) {
            self.observed.lock().ring_reports.saved_at = None;
        }
        if view.state().feature_level < JOIN_TOKENS
            || !is_due(&mut self.observed.lock().ring_reports.saved_at, now, SAVE_INTERVAL)
        {
            return;
        }
        let mut reports = self.ring_reports(&view);
        reports.rings.retain(|name, _| is_saved(name));
        if reports != *view.ring_reports() {
            self.try_propose(Command::RingReports(reports)).await;
        }
    }

    /// Whether a ring is about to lose its last lease, or has lost it, and its last report is not saved.
    fn has_unsaved_silence(&self, view: &MetaView) -> bool {
        let now = self.clock.now();
        let saved = view.ring_reports();
        self.observed.lock().ring_reports.rings.iter().any(|(name, (at, report))| {
            is_saved(name) && now.duration_since(*at) > LEASE / 2 && saved.rings.get(name) != Some(report)
        })
    }

    fn sum_leases(&self, view: &MetaView) {
        let now_ms = self.time_for_shared_state();
        let now = self.clock.now();
        let observed = &mut *self.observed.lock();
        let mut sums: BTreeMap<&str, (Instant, RingReport)> = BTreeMap::new();
        for (id, lease) in &observed.leases {
            let empty = RingReport { series_count: Some(0), ..RingReport::default() };
            let (newest, sum) = sums.entry(id.ring.as_str()).or_insert((lease.at, empty));
            *newest = lease.at.max(*newest);
            sum.contact_ms = Some(now_ms - now.duration_since(*newest).as_millis() as i64);
            add(sum, &lease.request);
        }
        let mut before = std::mem::take(&mut observed.ring_reports.rings);
        for (name, _) in view.state().scrapers.rings() {
            // The leases of a silent ring expire one by one. Without a newer lease, the sum of all of them stays.
            let candidates = sums.remove(name.as_str()).into_iter().chain(before.remove(name.as_str()));
            let newest = candidates.max_by_key(|(at, _)| *at);
            observed.ring_reports.rings.extend(newest.map(|report| (name.as_str().to_owned(), report)));
        }
    }
}

/// Only named rings of scrapers are saved, so that a cluster without them writes nothing.
fn is_saved(ring: &str) -> bool {
    !ring.is_empty() && !ring.starts_with('_')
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
    sum.has_backlog |= lease.has_backlog;
    sum.backlog_bytes = sum.backlog_bytes.saturating_add(lease.backlog_bytes);
    sum.certificate_expires_ms = sum.certificate_expires_ms.into_iter().chain(lease.certificate_expires_ms).min();
    let version: String = lease.version.chars().take(VERSION_LENGTH).filter(char::is_ascii_graphic).collect();
    if !version.is_empty() && !sum.versions.contains(&version) {
        sum.versions.push(version);
    }
}
