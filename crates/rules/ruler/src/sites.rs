//! The sites of a tenant, and which of them are late: docs/adr/0023-rules-by-site.md.

mod label_history;
mod lateness;
mod other_senders;
mod pushed;
mod ring_tenants;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use cluster_state::{ClusterState, SITES};
use futures::future::OptionFuture;
use membership::Rings;
use model::{Labels, LabelsBuilder, TenantId};
use parking_lot::Mutex;
use promql::ParseOptions;
use proto::meta::{AllRingLabels, LatePeriod};
use rules::Group;
use tokio::sync::{Notify, watch};

use self::label_history::LabelHistory;
use self::lateness::Tracker;
pub(crate) use self::lateness::{Lateness, Pace};
pub(crate) use self::other_senders::{Findings, Senders};
pub use self::ring_tenants::RingTenants;
use crate::division::{Division, Part};
use crate::group_loop::Shared;

/// Longer values of the label name no site.
const SITE_BYTES: usize = 128;

/// What a ruler knows about the sites of a tenant.
#[derive(Default)]
pub(crate) struct SiteWatch {
    /// `None` until they are known.
    known: watch::Sender<Option<Arc<Sites>>>,
    other_senders: Mutex<BTreeMap<Arc<str>, Findings>>,
    /// The shortest interval of the divisible groups; `None`: there are none.
    pub(crate) interval: watch::Sender<Option<Duration>>,
    /// The metrics of rules that have failed for the series of no known site.
    suspects: Mutex<BTreeSet<String>>,
}

/// The sites at one time.
#[derive(Debug, Default, PartialEq)]
pub(crate) struct Sites {
    /// How divisible groups are divided.
    pub(crate) division: Arc<Division>,
    /// The external labels of each site that has a ring.
    labels: Arc<BTreeMap<String, Labels>>,
    /// Those that recorded series get, ...
    pub(crate) recorded_labels: Arc<LabelHistory>,
    /// ... and their names, apart from the one that names the site.
    pub(crate) label_names: Arc<BTreeSet<String>>,
    late: BTreeMap<Arc<str>, Lateness>,
    /// The late rings by their external labels, which are the scope of their own rules.
    late_rings: BTreeMap<Labels, Lateness>,
    /// When rings were late a short time ago, by the same labels.
    late_periods: BTreeMap<Labels, LatePeriod>,
}

impl SiteWatch {
    /// `None` until they are known.
    pub(crate) fn get(&self) -> Option<Arc<Sites>> {
        self.known.borrow().clone()
    }

    /// Follows what [`Self::get`] returns.
    pub(crate) fn subscribe(&self) -> watch::Receiver<Option<Arc<Sites>>> {
        self.known.subscribe()
    }

    /// The series of a late site that do not come from its ring.
    pub(crate) fn other_senders(&self, site: &str) -> Findings {
        self.other_senders.lock().get(site).cloned().unwrap_or_default()
    }

    /// Asks for a search for further sites among the series of these metrics.
    pub(crate) fn suspect(&self, metrics: BTreeSet<String>) {
        self.suspects.lock().extend(metrics);
    }
}

impl Sites {
    /// How late the samples are that a part of a group reads.
    pub(crate) fn lateness(&self, group: &Group, part: &Part) -> Option<Lateness> {
        match part {
            Part::Site(site) => self.late.get(site).copied(),
            Part::Rest => self.late_rings.get(&group.scope).copied(),
        }
    }

    /// When these samples were last late, if that was a short time ago.
    pub(crate) fn late_period(&self, group: &Group, part: &Part) -> Option<LatePeriod> {
        let is_of_part = |labels: &Labels| {
            part.site().map_or(*labels == group.scope, |site| labels.value(&self.division.label) == site)
        };
        let periods = self.late_periods.iter().filter(|(labels, _)| is_of_part(labels));
        periods.map(|(_, period)| *period).max_by_key(|period| period.until_ms)
    }

    /// The external labels of a site.
    pub(crate) fn labels_of(&self, site: &str) -> Option<&Labels> {
        self.labels.get(site)
    }

    /// Adds to an alert those external labels of its site that it lacks, as the site's own Prometheus would.
    pub(crate) fn complete(&self, alert: Labels) -> Labels {
        let Some(external) = self.labels_of(alert.value(&self.division.label)) else { return alert };
        let mut all = LabelsBuilder::from(external.clone());
        for (name, value) in alert.iter() {
            all.set(name, value);
        }
        all.build()
    }
}

/// The sources of [`Sites`].
#[derive(Clone)]
pub(crate) struct Sources {
    pub(crate) rings: watch::Receiver<Option<Rings>>,
    pub(crate) states: watch::Receiver<Arc<ClusterState>>,
    /// Is notified when groups have other parts.
    pub(crate) changed: Arc<Notify>,
}

/// Keeps the sites of a tenant current. Never returns.
pub(crate) async fn follow(shared: Arc<Shared>, sources: Sources) {
    if shared.site_label.is_empty() {
        shared.sites.known.send_replace(Some(Arc::default()));
        sources.changed.notify_one();
        return std::future::pending().await;
    }
    let (pushed, listed) = watch::channel(None);
    let listing = pushed::follow(&shared, sources.states.clone(), pushed);
    tokio::join!(listing, combine(&shared, sources, listed), other_senders::follow(&shared));
}

async fn combine(shared: &Shared, sources: Sources, mut pushed: watch::Receiver<Option<BTreeSet<Arc<str>>>>) {
    let Sources { mut rings, mut states, changed } = sources;
    let mut tracker: Option<Tracker> = None;
    let mut parsed = (Arc::<AllRingLabels>::default(), BTreeMap::new(), Arc::default());
    loop {
        let can_divide = states.borrow_and_update().feature_level >= SITES;
        let known = rings.borrow_and_update().clone().zip(pushed.borrow_and_update().clone());
        if let Some((Rings { labels, late, late_before }, pushed)) = known {
            let tracker = tracker.get_or_insert_with(|| Tracker::new(BTreeMap::clone(&late_before)));
            if !Arc::ptr_eq(&parsed.0, &labels) {
                let of_rings = labels_of_rings(&labels, &shared.tenant);
                let of_sites = Arc::new(labels_of_sites(&of_rings, &shared.site_label));
                parsed = (labels, of_rings, of_sites);
            }
            let (_, of_rings, of_sites) = &parsed;
            let recorded_labels = recorded_labels(shared, of_sites, can_divide);
            // Rulers hide these labels before any ruler adds them.
            let present_names = of_sites.values().flat_map(|labels| labels.iter().map(|(name, _)| name));
            let label_names = present_names.chain(recorded_labels.names()).filter(|name| *name != shared.site_label);
            let label_names = Arc::new(label_names.collect::<BTreeSet<_>>().into_iter().map(str::to_owned).collect());
            let names = of_sites.keys().map(|site| Arc::from(site.as_str())).chain(pushed).filter(|_| can_divide);
            let division = Arc::new(Division { label: shared.site_label.clone(), sites: names.collect() });
            let before = shared.sites.get().map(|sites| sites.division.clone()).filter(|before| *before == division);
            let has_changed = before.is_none();
            let mut sites = Sites {
                division: before.unwrap_or(division),
                labels: of_sites.clone(),
                label_names,
                recorded_labels: Arc::new(recorded_labels),
                ..Sites::default()
            };
            for (ring, lateness) in tracker.update(&late, shared.clock.wall_ms()) {
                let Some(labels) = of_rings.get(ring).filter(|labels| !labels.is_empty()) else { continue };
                sites.late_rings.insert(labels.clone(), lateness);
                if let Part::Site(site) = sites.division.part_of(labels) {
                    let latest = sites.late.entry(site).or_insert(lateness);
                    *latest = std::cmp::min_by_key(*latest, lateness, |it| it.delivered_ms);
                }
            }
            let with_labels = |(ring, period): (&String, &LatePeriod)| {
                Some((of_rings.get(ring).filter(|it| !it.is_empty())?.clone(), *period))
            };
            sites.late_periods = tracker.periods().iter().filter_map(with_labels).collect();
            shared.sites.known.send_replace(Some(Arc::new(sites)));
            if has_changed {
                changed.notify_one();
            }
        }
        let next_change_ms = tracker.as_ref().and_then(Tracker::next_change_ms);
        let pause_ms = next_change_ms.map(|time_ms| (time_ms - shared.clock.wall_ms()).max(1).unsigned_abs());
        tokio::select! {
            biased;
            Ok(()) = rings.changed() => {}
            Ok(()) = pushed.changed() => {}
            true = async { states.wait_for(|it| (it.feature_level >= SITES) != can_divide).await.is_ok() } => {}
            Some(()) = OptionFuture::from(pause_ms.map(|ms| shared.clock.sleep(Duration::from_millis(ms)))) => {}
            else => return std::future::pending().await,
        }
    }
}

/// The history with the present labels of sites. None is added below the feature level at which all rulers hide them.
fn recorded_labels(shared: &Shared, of_sites: &BTreeMap<String, Labels>, can_divide: bool) -> LabelHistory {
    let present = if can_divide { of_sites } else { &BTreeMap::new() };
    match shared.sites.get() {
        Some(before) => before.recorded_labels.followed_by(present, shared.clock.wall_ms()),
        None => LabelHistory::new(present),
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

fn is_site(value: &str) -> bool {
    (1..=SITE_BYTES).contains(&value.len()) && !value.contains('\n')
}
