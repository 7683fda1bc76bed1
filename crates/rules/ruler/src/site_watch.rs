//! Keeps the [`Sites`] of a tenant current.

mod findings;
mod listing;
mod other_senders;
mod pushing;
mod recording_search;
mod report;
mod sender_search;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use cluster_state::ClusterState;
use futures::future::OptionFuture;
use membership::Rings;
use model::{Labels, TenantId};
use promql::ParseOptions;
use proto::meta::AllRingLabels;
use tokio::sync::{Notify, watch};

use self::findings::Findings;
use self::listing::Listed;
use self::pushing::site_of_ring;
use self::report::Pushing;
use crate::groups::configured::Configured;
use crate::groups::division::{Division, Subgroup};
use crate::services::Services;
use crate::sites::{LabelHistory, Sites, Tracker, is_site};
use crate::time::{between, wall_time};

/// The sources of [`Sites`].
#[derive(Clone)]
pub(crate) struct Sources {
    pub(crate) rings: watch::Receiver<Option<Rings>>,
    pub(crate) states: watch::Receiver<Arc<ClusterState>>,
    /// Is notified when groups have other subgroups.
    pub(crate) changed: Arc<Notify>,
}

/// The external labels in a report.
#[derive(Default)]
struct RingLabels {
    reported: Arc<AllRingLabels>,
    of_rings: Arc<BTreeMap<String, Labels>>,
    of_sites: Arc<BTreeMap<String, Labels>>,
}

/// Never returns.
pub(crate) async fn follow(services: Arc<Services>, sources: Sources, configured: watch::Receiver<Arc<Configured>>) {
    if services.sites.label.is_empty() {
        services.sites.current.send_replace(Some(Arc::default()));
        sources.changed.notify_one();
        return std::future::pending().await;
    }
    services.sites.reports.get_or_init(|| sources.rings.clone());
    let (list, listed) = watch::channel(None);
    let (reports, pushing) = watch::channel(None);
    let listing = listing::follow(&services, sources.states.clone(), pushing.clone(), list);
    let watching = Box::pin(pushing::follow(&services, sources.states.clone(), listed.clone(), reports));
    let following = async {
        let (findings, found) = watch::channel(first_findings(&services, sources.states.clone()).await);
        let searching = other_senders::follow(&services, configured, findings);
        tokio::join!(combine(&services, sources, listed, pushing, found), searching);
    };
    tokio::join!(listing, watching, following, recording_search::follow(&services));
}

async fn first_findings(services: &Services, mut states: watch::Receiver<Arc<ClusterState>>) -> Findings {
    drop(states.wait_for(|state| state.version > 0).await);
    Findings::load(&services.alert_store).await
}

async fn combine(
    services: &Services,
    sources: Sources,
    mut listed: watch::Receiver<Option<Listed>>,
    mut pushing: watch::Receiver<Option<Pushing>>,
    mut findings: watch::Receiver<Findings>,
) {
    let Sources { mut rings, changed, .. } = sources;
    let mut tracker: Option<Tracker> = None;
    let mut parsed = RingLabels::default();
    loop {
        let of_pushes = listed.borrow_and_update().clone().zip(pushing.borrow_and_update().clone());
        let known = rings.borrow_and_update().clone().zip(of_pushes);
        if let Some((Rings { labels, mut late, late_before }, (listed, pushing))) = known {
            if !Arc::ptr_eq(&parsed.reported, &labels) {
                let of_rings = Arc::new(labels_of_rings(&labels, &services.storage.tenant));
                let of_sites = Arc::new(labels_of_sites(&of_rings, &services.sites.label));
                parsed = RingLabels { reported: labels, of_rings, of_sites };
            }
            let found = findings.borrow_and_update();
            let reported_late = late.clone();
            late.retain(|ring| !found.is_replaced(ring));
            late.extend(pushing.late);
            let tracker = tracker.get_or_insert_with(|| {
                let mut periods = pushing.periods;
                periods.extend(BTreeMap::clone(&late_before));
                Tracker::new(&periods, services.sites.late_limit)
            });
            tracker.update(&late, wall_time(&services.clock));
            let mut sites = named_sites(services, &parsed.of_sites, listed.into_names());
            sites.reported_late = reported_late;
            sites.pushing = pushing.waited_for;
            sites.rings = parsed.of_rings.clone();
            add_late_rings(&mut sites, tracker);
            sites.senders = found.senders_of(&sites);
            let division = sites.division.clone();
            let before = services.sites.current.send_replace(Some(Arc::new(sites)));
            if before.is_none_or(|before| !Arc::ptr_eq(&before.division, &division)) {
                changed.notify_one();
            }
        }
        let next_change = tracker.as_ref().and_then(Tracker::next_change);
        let pause = next_change.map(|time| between(wall_time(&services.clock), time).max(Duration::from_millis(1)));
        tokio::select! {
            biased;
            Ok(()) = rings.changed() => {}
            Ok(()) = listed.changed() => {}
            Ok(()) = pushing.changed() => {}
            Ok(()) = findings.changed() => {}
            Some(()) = OptionFuture::from(pause.map(|pause| services.clock.sleep(pause))) => {}
            else => return std::future::pending().await,
        }
    }
}

/// The sites with their labels. The division stays the same object while they are the same.
fn named_sites(services: &Services, of_sites: &Arc<BTreeMap<String, Labels>>, pushed: BTreeSet<Arc<str>>) -> Sites {
    let recorded_labels = recorded_labels(services, of_sites);
    // Rulers hide these labels before any ruler adds them.
    let present_names = of_sites.values().flat_map(|labels| labels.iter().map(|(name, _)| name));
    let label_names = present_names.chain(recorded_labels.names()).filter(|name| *name != services.sites.label);
    let label_names = Arc::new(label_names.collect::<BTreeSet<_>>().into_iter().map(str::to_owned).collect());
    let sites = of_sites.keys().map(|site| Arc::from(site.as_str())).chain(pushed).collect();
    let division = Arc::new(Division { label: services.sites.label.clone(), sites });
    let before = services.sites.get().map(|sites| sites.division.clone()).filter(|before| *before == division);
    Sites {
        division: before.unwrap_or(division),
        labels: of_sites.clone(),
        label_names,
        recorded_labels: Arc::new(recorded_labels),
        ..Sites::default()
    }
}

fn add_late_rings(sites: &mut Sites, tracker: &Tracker) {
    for ring in tracker.rings() {
        if let Some(site) = site_of_ring(ring) {
            // A ring of scrapers that has replaced the pushes of a site speaks for it.
            if let (Subgroup::Site(site), None) = (sites.division.subgroup_named(site), sites.labels_of(site)) {
                tracker.add_to(sites.late.entry(site).or_default(), ring);
            }
            continue;
        }
        let Some(labels) = sites.rings.get(ring).filter(|labels| !labels.is_empty()) else { continue };
        tracker.add_to(sites.late_scopes.entry(labels.clone()).or_default(), ring);
        if let Subgroup::Site(site) = sites.division.subgroup_of(labels) {
            tracker.add_to(sites.late.entry(site).or_default(), ring);
        }
    }
}

/// The history with the present labels of sites.
fn recorded_labels(services: &Services, of_sites: &BTreeMap<String, Labels>) -> LabelHistory {
    match services.sites.get() {
        Some(before) => before.recorded_labels.followed_by(of_sites, services.clock.wall_ms()),
        None => LabelHistory::new(of_sites),
    }
}

/// The external labels of the rings of a tenant, by ring. Those that can't be parsed count as none.
fn labels_of_rings(all: &AllRingLabels, tenant: &TenantId) -> BTreeMap<String, Labels> {
    let parse = |text: &str| {
        let matchers = promql::parse_selector(text, &ParseOptions::default()).unwrap_or_default();
        Labels::from_pairs(matchers.iter().map(|matcher| (matcher.name(), matcher.value())))
    };
    let own = all.rings.iter().filter(|ring| ring.tenant == tenant.as_str());
    own.map(|ring| (ring.ring.clone(), parse(&ring.external_labels))).collect()
}

/// A site with several rings has the labels on which these agree. A ring can't set reserved labels, such as that of the tenant.
fn labels_of_sites(of_rings: &BTreeMap<String, Labels>, label: &str) -> BTreeMap<String, Labels> {
    let mut sites: BTreeMap<String, Labels> = BTreeMap::new();
    for labels in of_rings.values().filter(|labels| is_site(labels.value(label))) {
        let common = sites.entry(labels.value(label).to_owned()).or_insert_with(|| labels.clone());
        let agreed = common.iter().filter(|(name, value)| labels.value(name) == *value && !name.starts_with("__"));
        *common = Labels::from_sorted(agreed);
    }
    sites
}
