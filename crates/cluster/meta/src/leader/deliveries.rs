//! Tells rulers which samples have not arrived yet.

use std::time::Duration;

use cluster_state::ScraperId;
use prost::Message;
use proto::meta::{AllRingLabels, LateRing, LeaseReply, RingLabels, RingReport};
use xxhash_rust::xxh3::xxh3_64;

use super::ring_reports::is_named;
use super::{LEASE, Leader, Lease};
use crate::machine::MetaView;

/// A ring is late if what it has delivered is older than this, in ms: longer than an election and the period of leases.
const LATE_AFTER_MS: i64 = 5_000;
/// For so long after an election, a backlog from before it may follow from an outage of the cluster.
const AFTERMATH: Duration = Duration::from_secs(60);

impl Leader {
    /// The fields of the reply to a worker that asks for backlogs, and knows the labels of rings with this digest.
    pub(crate) fn deliveries(&self, view: &MetaView, known_digest: u64) -> LeaseReply {
        let now_ms = self.time_for_shared_state();
        let mut reports = self.ring_reports(view).rings;
        reports.retain(|name, report| is_named(name) && report.contact_ms.is_some());
        let now = self.clock.now();
        let observed = self.observed.lock();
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
        let labels = ring_labels(reports.iter());
        LeaseReply {
            backlog_is_pending: pending().next().is_some(),
            backlog_is_of_sites: pending().all(is_of_site),
            late_rings,
            ring_labels: Some(labels).filter(|labels| labels.digest != known_digest),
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
