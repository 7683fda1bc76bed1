//! Tells rulers which samples have not arrived yet.

use std::collections::BTreeMap;
use std::time::Duration;

use cluster_state::{EXCESSIVE_SKEW_MS, LATE_AFTER_MS, LONGEST_REPLAY_MS, Ring, ScraperId};
use model::RingName;
use prost::Message;
use proto::meta::{AllRingLabels, LatePeriod, LateRing, LeaseReply, RingLabels, RingReport};
use simd::xxhash::{xxh3_64, xxh3_64_with_seed};

use super::ring_progress::RingProgress;
use super::ring_reports::is_named;
use super::{Leader, Lease};
use crate::machine::MetaView;

/// For so long after an election, a backlog from before it may follow from an outage of the cluster.
const AFTERMATH: Duration = Duration::from_secs(60);

/// The last late period of each ring, for rulers that have not seen it.
#[derive(Default)]
pub(super) struct LatePeriods(BTreeMap<String, LatePeriod>);

impl LatePeriods {
    fn note(&mut self, late: &[LateRing], now_ms: i64) {
        self.0.retain(|_, period| now_ms - period.until_ms < LONGEST_REPLAY_MS);
        for LateRing { ring, delivered_ms, .. } in late {
            let lasting = self.0.get(ring).filter(|period| now_ms - period.until_ms <= LATE_AFTER_MS);
            let since_ms = lasting.map_or(*delivered_ms, |period| period.since_ms.min(*delivered_ms));
            self.0.insert(ring.clone(), LatePeriod { since_ms, until_ms: now_ms });
        }
    }

    /// Whether a ring is late, or has just been. The lease of one that returns is known before its backlog.
    pub(super) fn is_recent(&self, ring: &str, now_ms: i64) -> bool {
        self.0.get(ring).is_some_and(|period| now_ms - period.until_ms <= 2 * LATE_AFTER_MS)
    }
}

impl Leader {
    /// See [`LatePeriods::is_recent`].
    pub(super) fn lately_late_rings(&self, view: &MetaView) -> Vec<String> {
        // This brings the periods up to date.
        self.deliveries(view, 0);
        let now_ms = self.time_for_shared_state();
        let periods = &self.observed.lock().late_periods;
        periods.0.keys().filter(|ring| periods.is_recent(ring, now_ms)).cloned().collect()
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
        let has_none = |lease: &Lease| !lease.request.has_backlog && lease.is_held(now);
        let pending = || scrapers.iter().map(|(id, _)| id).filter(|id| !observed.leases.get(id).is_some_and(has_none));
        let is_of_site = |id: ScraperId| {
            let delivered_ms = reports.get(id.ring.as_str()).and_then(|report| report.delivered_ms);
            is_named(id.ring.as_str()) && (led_for > AFTERMATH || delivered_ms.is_some_and(|ms| ms > elected_ms))
        };
        let mut late_rings = Vec::new();
        let mut rings = Vec::new();
        for (name, ring) in scrapers.rings() {
            let Some(report) = reports.get(name.as_str()) else { continue };
            rings.push(RingLabels {
                ring: name.as_str().to_owned(),
                tenant: report.tenant.clone(),
                external_labels: report.external_labels.clone(),
                rules_digest: rules_digest(name, ring, &observed.leases).unwrap_or(0),
            });
            let is_silent = ring.members.is_empty();
            let progress = observed.ring_reports.progress.get(name.as_str());
            let is_held_up = progress.is_some_and(|it| Some(it.delivered_ms + LATE_AFTER_MS) < report.contact_ms);
            // The age of a report alone means nothing: a new leader has the saved one at first, and a busy one sums up late.
            if is_held_up || is_silent || report.has_backlog {
                let ring = describe(name.as_str(), report, progress, is_silent);
                late_rings.extend(ring.filter(|ring| now_ms - ring.delivered_ms > LATE_AFTER_MS));
            }
        }
        let backlog_is_pending = pending().next().is_some();
        let backlog_is_of_sites = pending().all(is_of_site);
        observed.late_periods.note(&late_rings, now_ms);
        let ring_labels = Some(with_digest(rings)).filter(|labels| labels.digest != known_digest);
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

/// Without `progress`, the report is a saved one, and the clocks of the ring are not known.
fn describe(ring: &str, report: &RingReport, progress: Option<&RingProgress>, is_silent: bool) -> Option<LateRing> {
    let contact_ms = report.contact_ms?;
    // Below feature level 7, a saved report has only the time of the last contact.
    let delivered_ms = progress.map(|it| it.delivered_ms).or(report.delivered_ms).unwrap_or(contact_ms);
    let newest_ms = match progress {
        Some(progress) if is_silent => progress.contact_ms,
        Some(progress) => progress.newest_ms,
        None => contact_ms + EXCESSIVE_SKEW_MS,
    };
    Some(LateRing { ring: ring.to_owned(), delivered_ms, is_silent, newest_ms: Some(newest_ms) })
}

/// See [`RingLabels::rules_digest`].
fn rules_digest(name: &RingName, ring: &Ring, leases: &BTreeMap<ScraperId, Lease>) -> Option<u64> {
    ring.members.iter().try_fold(0, |digest, (scraper, member)| {
        let lease = leases.get(&ScraperId { ring: name.clone(), name: scraper.clone() })?;
        let version = lease.request.rules_version.filter(|_| lease.request.incarnation == member.incarnation)?;
        Some(xxh3_64_with_seed([member.incarnation, version].map(u64::to_le_bytes).as_flattened(), digest))
    })
}

fn with_digest(rings: Vec<RingLabels>) -> AllRingLabels {
    let all = AllRingLabels { digest: 0, rings };
    AllRingLabels { digest: xxh3_64(&all.encode_to_vec()), ..all }
}
