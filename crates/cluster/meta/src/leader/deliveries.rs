//! Tells rulers which samples have not arrived yet.

use std::collections::BTreeMap;
use std::time::Duration;

use cluster_state::ScraperId;
use prost::Message;
use proto::meta::{AllRingLabels, LatePeriod, LateRing, LeaseReply, RingLabels, RingReport};
use xxhash_rust::xxh3::xxh3_64;

use super::ring_reports::is_named;
use super::{LEASE, Leader, Lease};
use crate::machine::MetaView;

/// A ring is late if what it has delivered is older than this, in ms: longer than an election and the period of leases.
const LATE_AFTER_MS: i64 = 5_000;
/// For so long after an election, a backlog from before it may follow from an outage of the cluster.
const AFTERMATH: Duration = Duration::from_secs(60);
/// How long the end of a late period is remembered, in ms: as long as rulers wait for its gap.
const REMEMBERED_MS: i64 = 600_000;

/// The last late period of each ring, for rulers that have not seen it.
#[derive(Default)]
pub(super) struct LatePeriods(BTreeMap<String, LatePeriod>);

impl LatePeriods {
    fn note(&mut self, late: &[LateRing], now_ms: i64) {
        self.0.retain(|_, period| now_ms - period.until_ms < REMEMBERED_MS);
        for LateRing { ring, delivered_ms, .. } in late {
            let lasting = self.0.get(ring).filter(|period| now_ms - period.until_ms <= LATE_AFTER_MS);
            let since_ms = lasting.map_or(*delivered_ms, |period| period.since_ms.min(*delivered_ms));
            self.0.insert(ring.clone(), LatePeriod { since_ms, until_ms: now_ms });
        }
    }

    /// The rings that are late, or have just been. The lease of one that returns is known before its backlog.
    fn recent(&self, now_ms: i64) -> Vec<String> {
        let recent = self.0.iter().filter(|(_, period)| now_ms - period.until_ms <= 2 * LATE_AFTER_MS);
        recent.map(|(ring, _)| ring.clone()).collect()
    }
}

impl Leader {
    /// See [`LatePeriods::recent`].
    pub(super) fn lately_late_rings(&self, view: &MetaView) -> Vec<String> {
        // This brings the periods up to date.
        self.deliveries(view, 0);
        let now_ms = self.time_for_shared_state();
        self.observed.lock().late_periods.recent(now_ms)
    }

    /// The fields of the reply to a worker that asks for backlogs, and knows the labels of rings with this digest.
    pub(crate) fn deliveries(&self, view: &MetaView, known_digest: u64) -> LeaseReply {
        let now_ms = self.time_for_shared_state();
        let mut reports = self.ring_reports(view).rings;
        reports.retain(|name, report| is_named(name) && report.contact_ms.is_some());
        let now = self.clock.now();
        let mut observed = self.observed.lock();
        let led_for = observed.led_since.map_or(Duration::ZERO, |since| now.duration_since(since));
        let elected_ms = now_ms - led_for.as_millis() as i64;
        let scrapers = &view.state().scrapers;
        let has_none = |lease: &Lease| !lease.request.has_backlog && now.duration_since(lease.at) <= LEASE;
        let pending = || scrapers.iter().map(|(id, _)| id).filter(|id| !observed.leases.get(id).is_some_and(has_none));
        let is_of_site = |id: ScraperId| {
            let delivered_ms = reports.get(id.ring.as_str()).and_then(|report| report.delivered_ms);
            is_named(id.ring.as_str()) && (led_for > AFTERMATH || delivered_ms.is_some_and(|ms| ms > elected_ms))
        };
        let mut late_rings = Vec::new();
        for (name, ring) in scrapers.rings() {
            let Some(report) = reports.get(name.as_str()) else { continue };
            let is_silent = ring.members.is_empty();
            // A new leader has the saved report at first, which is older than the leases.
            let delivered_ms = delivered_ms(report).filter(|_| is_silent || report.has_backlog);
            if let Some(delivered_ms) = delivered_ms.filter(|ms| now_ms - ms > LATE_AFTER_MS) {
                late_rings.push(LateRing { ring: name.as_str().to_owned(), delivered_ms, is_silent });
            }
        }
        let backlog_is_pending = pending().next().is_some();
        let backlog_is_of_sites = pending().all(is_of_site);
        observed.late_periods.note(&late_rings, now_ms);
        let ring_labels = Some(ring_labels(reports.iter())).filter(|labels| labels.digest != known_digest);
        let late_periods = ring_labels.iter().flat_map(|_| observed.late_periods.0.clone()).collect();
        LeaseReply {
            backlog_is_pending,
            backlog_is_of_sites,
            late_rings,
            ring_labels,
            late_periods,
            ..LeaseReply::default()
        }
    }
}

/// Below feature level 7, a saved report has only the time of the last contact.
fn delivered_ms(report: &RingReport) -> Option<i64> {
    report.delivered_ms.or(report.contact_ms)
}

fn ring_labels<'a>(reports: impl Iterator<Item = (&'a String, &'a RingReport)>) -> AllRingLabels {
    let rings = reports.map(|(ring, report)| RingLabels {
        ring: ring.clone(),
        tenant: report.tenant.clone(),
        external_labels: report.external_labels.clone(),
    });
    let all = AllRingLabels { digest: 0, rings: rings.collect() };
    AllRingLabels { digest: xxh3_64(&all.encode_to_vec()), ..all }
}
