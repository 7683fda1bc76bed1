//! The senders and the refused series of sites, as the leader of meta and the rulers know them. No site is asked.

use std::collections::BTreeSet;
use std::time::Duration;

use api::{BackendError, SenderState, SiteRefusal, SiteReports, SiteRing, SiteSender, SitesBackend};
use cluster_state::LATE_AFTER_MS;
use cluster_status::{ClusterStatus, PUSHING_SITES, PushOutage, PushingSites};
use futures::FutureExt;
use futures::future::{BoxFuture, join_all};
use membership::WorkerRing;
use model::{Labels, TenantId};
use promql::ParseOptions;
use proto::health::{Activity, ActivityKind};
use proto::meta::RingReport;
use proto::pressure::RefusedSeries;
use ring::{SITE_LABEL, SiteLabel};
use shared_state::{Key, Space};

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

    fn site_reports(&self, tenants: Vec<TenantId>) -> BoxFuture<'_, Result<SiteReports, BackendError>> {
        async move {
            let status = self.client.status(LEADER_LIMIT).await.map_err(BackendError::of)?;
            let now_ms = self.clock.wall_ms();
            let state = self.client.state();
            let label = state.site_label();
            let refused_by_ingesters = ClusterStatus::from(&status)
                .refused_series()
                .filter_map(|it| refusal_of_ingester(it, &label))
                .collect();
            let leased = state.scrapers.rings().filter(|(_, ring)| !ring.members.is_empty());
            let leased: BTreeSet<&str> = leased.map(|(name, _)| name.as_str()).collect();
            let reports = status.ring_reports.unwrap_or_default().rings;
            let refused_in_rings = reports.iter().filter_map(|(name, report)| refusal_of_ring(name, report)).collect();
            let rings = reports
                .into_iter()
                .filter_map(|(name, report)| of_ring(&name, report, leased.contains(&*name), now_ms));
            let missing = status.findings.unwrap_or_default().missing;
            let mut senders: Vec<SiteSender> = rings.collect();
            let late_pushes = join_all(tenants.into_iter().map(|tenant| self.late_pushing_sites(tenant))).await;
            senders.extend(late_pushes.into_iter().flatten());
            // Rulers know up to when a site has delivered, and the doctor only when it last pushed.
            for stopped in missing.iter().filter_map(|activity| of_missing(activity, &label)) {
                let is_same = |it: &SiteSender| it.tenant == stopped.tenant && it.labels == stopped.labels;
                if !senders.iter().any(|sender| sender.ring.is_none() && is_same(sender)) {
                    senders.push(stopped);
                }
            }
            Ok(SiteReports { senders, refused_by_ingesters, refused_in_rings, removed: self.removed_rings().await })
        }
        .boxed()
    }
}

impl ProcessBackend {
    /// The pushing sites of a tenant that its rulers have found late. If these are unknown, the other reports are still of use.
    async fn late_pushing_sites(&self, tenant: TenantId) -> Vec<SiteSender> {
        let key = Key { space: Space::Alerts, tenant, name: PUSHING_SITES.to_owned() };
        let read = async {
            let entry = self.shared_state.with_limit(LEADER_LIMIT).get(&key).await?;
            anyhow::Ok(entry.map(|entry| serde_json::from_slice(&entry.value)).transpose()?.unwrap_or_default())
        };
        match read.await {
            Ok(saved) => of_pushing_sites(&saved, &key.tenant, self.site_label(), self.clock.wall_ms()),
            Err(error) => {
                tracing::warn!(tenant = %key.tenant, %error, "can't read which pushing sites are late");
                Vec::new()
            }
        }
    }
}

/// The late ones among the pushing sites of a tenant.
fn of_pushing_sites(saved: &PushingSites, tenant: &TenantId, label: &str, now_ms: i64) -> Vec<SiteSender> {
    if !saved.is_maintained(now_ms) {
        return Vec::new();
    }
    let sender = |(name, outage): (&String, &Option<PushOutage>)| {
        let Some(PushOutage::Late { delivered_ms, is_silent, .. }) = *outage else { return None };
        Some(SiteSender {
            tenant: Some(tenant.clone()),
            labels: Labels::from_pairs([(label, name.as_str())]),
            state: if is_silent { SenderState::Silent } else { SenderState::Late },
            lateness: Some(Duration::from_millis(now_ms.saturating_sub(delivered_ms).max(0).unsigned_abs())),
            ring: None,
        })
    };
    saved.sites.iter().filter_map(sender).collect()
}

/// `None` if the series belong to no site.
fn refusal_of_ingester(refused: &RefusedSeries, label: &SiteLabel) -> Option<SiteRefusal> {
    (!refused.site.is_empty()).then(|| SiteRefusal {
        tenant: TenantId::new(&refused.tenant),
        labels: Labels::from_pairs([(label.as_str(), refused.site.as_str())]),
        series: refused.series_count,
    })
}

/// `None` if no series of the ring are refused. The ring without a name counts too, because its external labels may name a site.
fn refusal_of_ring(name: &str, report: &RingReport) -> Option<SiteRefusal> {
    (report.refused_series > 0).then(|| SiteRefusal {
        tenant: TenantId::new(&report.tenant),
        labels: external_labels(name, report),
        series: report.refused_series,
    })
}

/// The labels that a ring adds to its series.
pub(super) fn external_labels(name: &str, report: &RingReport) -> Labels {
    match promql::parse_selector(&report.external_labels, &ParseOptions::default()) {
        Ok(pairs) => pairs.iter().map(|pair| (pair.name(), pair.value())).collect(),
        Err(_) if name.is_empty() => Labels::empty(),
        // A ring reports no labels before it has jobs. This is their default.
        Err(_) => Labels::from_pairs([(SITE_LABEL, name)]),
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
    Some(SiteSender {
        tenant: TenantId::new(&report.tenant),
        labels: external_labels(name, &report),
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
    fn refused_series_of_a_ring_have_its_external_labels() {
        let labels = |name, external_labels: &str, refused_series| {
            let report =
                RingReport { external_labels: external_labels.to_owned(), refused_series, ..Default::default() };
            refusal_of_ring(name, &report).map(|refusal| refusal.labels)
        };
        assert_eq!(labels("east", r#"{cluster="eu"}"#, 0), None);
        assert_eq!(labels("east", r#"{cluster="eu"}"#, 7), Some(Labels::from_pairs([("cluster", "eu")])));
        assert_eq!(labels("", r#"{cluster="home"}"#, 7), Some(Labels::from_pairs([("cluster", "home")])));
        assert_eq!(labels("", "", 7), Some(Labels::empty()));
    }

    #[test]
    fn refused_series_of_an_ingester_have_the_label_of_sites() {
        let refusal = |site: &str| {
            let refused = RefusedSeries { tenant: "team".into(), site: site.into(), series_count: 7, culprit: None };
            refusal_of_ingester(&refused, &SiteLabel::new("dc"))
        };
        let labels = Labels::from_pairs([("dc", "eu")]);
        assert_eq!(refusal("eu"), Some(SiteRefusal { tenant: TenantId::new("team"), labels, series: 7 }));
        assert_eq!(refusal(""), None);
    }

    #[test]
    fn a_late_pushing_site_is_a_sender_while_rulers_maintain_its_state() {
        let late = |is_silent| Some(PushOutage::Late { since_ms: 0, delivered_ms: 5_000, is_silent });
        let ended = Some(PushOutage::Ended { since_ms: 0, until_ms: 5_000 });
        let sites = [("back", ended), ("behind", late(false)), ("cut", late(true)), ("well", None)];
        let sites = sites.map(|(name, outage)| (name.to_owned(), outage)).into();
        let saved = PushingSites { saved_ms: 20_000, sites, ..PushingSites::default() };
        let senders = |now_ms| of_pushing_sites(&saved, &TenantId::default(), "dc", now_ms);
        let shown = senders(30_000).into_iter().map(|it| (it.labels.value("dc").to_owned(), it.state, it.lateness));
        let lateness = Some(Duration::from_secs(25));
        assert_eq!(
            Vec::from_iter(shown),
            [("behind".to_owned(), SenderState::Late, lateness), ("cut".to_owned(), SenderState::Silent, lateness)]
        );
        assert_eq!(senders(300_000), []);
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
