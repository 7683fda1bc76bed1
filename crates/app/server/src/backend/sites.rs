//! The senders of sites, as the leader of meta knows them. No site is asked.

use std::collections::BTreeSet;
use std::time::Duration;

use api::{BackendError, SenderState, SiteRing, SiteSender, SitesBackend};
use cluster_state::LATE_AFTER_MS;
use futures::FutureExt;
use futures::future::BoxFuture;
use membership::WorkerRing;
use model::{Labels, TenantId};
use promql::ParseOptions;
use proto::health::{Activity, ActivityKind};
use proto::meta::RingReport;
use ring::{SITE_LABEL, SiteLabel};

use super::ProcessBackend;
use super::status::LEADER_LIMIT;

impl SitesBackend for ProcessBackend {
    fn site_label(&self) -> &str {
        match self.flags.rules.site_label.as_str() {
            // That only stops the division of rule groups.
            "" => SITE_LABEL,
            label => label,
        }
    }

    fn site_senders(&self) -> BoxFuture<'_, Result<Vec<SiteSender>, BackendError>> {
        async {
            let status = self.client.status(LEADER_LIMIT).await.map_err(BackendError::of)?;
            let now_ms = self.clock.wall_ms();
            let state = self.client.state();
            let leased = state.scrapers.rings().filter(|(_, ring)| !ring.members.is_empty());
            let leased: BTreeSet<&str> = leased.map(|(name, _)| name.as_str()).collect();
            let reports = status.ring_reports.unwrap_or_default().rings.into_iter();
            let rings = reports.filter_map(|(name, report)| of_ring(&name, report, leased.contains(&*name), now_ms));
            let missing = status.findings.unwrap_or_default().missing;
            let label = state.site_label();
            Ok(rings.chain(missing.iter().filter_map(|activity| of_missing(activity, &label))).collect())
        }
        .boxed()
    }
}

/// `None` for a ring that is retired, or is not a named ring of scrapers.
fn of_ring(name: &str, report: RingReport, has_lease: bool, now_ms: i64) -> Option<SiteSender> {
    let is_retired = report.contact_ms.is_none() && !report.is_awaited;
    if is_retired || name.is_empty() || WorkerRing::of(name).is_some() {
        return None;
    }
    let lateness_ms = report.delivered_ms.or(report.contact_ms).map(|ms| now_ms.saturating_sub(ms).max(0));
    let state = match lateness_ms {
        _ if !has_lease => SenderState::Silent,
        Some(..=LATE_AFTER_MS) => SenderState::OnTime,
        _ => SenderState::Late,
    };
    let labels = match promql::parse_selector(&report.external_labels, &ParseOptions::default()) {
        Ok(pairs) => pairs.iter().map(|pair| (pair.name(), pair.value())).collect(),
        // A ring reports no labels before it has jobs. This is their default.
        Err(_) => Labels::from_pairs([(SITE_LABEL, name)]),
    };
    Some(SiteSender {
        tenant: TenantId::new(&report.tenant),
        labels,
        state,
        lateness: lateness_ms.map(|ms| Duration::from_millis(ms.unsigned_abs())),
        ring: Some(SiteRing {
            name: name.to_owned(),
            targets: report.targets.into(),
            series: report.series_count,
            versions: report.versions,
        }),
    })
}

/// `None` unless it is a site that has stopped pushing.
fn of_missing(activity: &Activity, label: &SiteLabel) -> Option<SiteSender> {
    (activity.kind() == ActivityKind::Site && !activity.name.is_empty()).then(|| SiteSender {
        tenant: TenantId::new(&activity.scope),
        labels: Labels::from_pairs([(label.as_str(), activity.name.as_str())]),
        state: SenderState::Silent,
        lateness: Some(Duration::from_secs(activity.idle_seconds)),
        ring: None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_ring_is_late_by_its_delivery_and_silent_without_a_lease() {
        let report = RingReport { contact_ms: Some(5000), delivered_ms: Some(1000), ..RingReport::default() };
        let state = |has_lease, now_ms| of_ring("east", report.clone(), has_lease, now_ms).unwrap().state;
        assert_eq!(state(true, 6000), SenderState::OnTime);
        assert_eq!(state(true, 6001), SenderState::Late);
        assert_eq!(state(false, 6000), SenderState::Silent);
        assert_eq!(of_ring("", report, true, 0), None);
    }

    #[test]
    fn a_ring_without_contact_is_listed_until_it_is_retired() {
        let sender = |is_awaited| of_ring("east", RingReport { is_awaited, ..RingReport::default() }, false, 0);
        let SiteSender { tenant, labels, lateness, .. } = sender(true).unwrap();
        assert_eq!((tenant, labels.get("cluster"), lateness), (None, Some("east"), None));
        assert_eq!(sender(false), None);
    }

    #[test]
    fn only_missing_pushes_are_a_sender() {
        let tenant = |kind: ActivityKind| {
            let (scope, name) = ("team".to_owned(), "east".to_owned());
            of_missing(&Activity { kind: kind.into(), scope, name, ..Activity::default() }, &SiteLabel::default())
                .map(|it| it.tenant)
        };
        assert_eq!(tenant(ActivityKind::Site), Some(TenantId::new("team")));
        assert_eq!(tenant(ActivityKind::Job), None);
    }
}
