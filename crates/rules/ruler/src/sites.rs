//! The sites of a tenant, and which of them are late: docs/adr/0023-rules-by-site.md.

mod label_history;
mod lateness;
mod pushed_recordings;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use membership::Rings;
use model::{Labels, LabelsBuilder, Selector};
use parking_lot::Mutex;
use proto::meta::LateRing;
use rules::{Group, Senders};
use tokio::sync::watch;

pub(crate) use self::label_history::LabelHistory;
pub(crate) use self::lateness::{LONGEST_BACKLOG, LateRings, Lateness, Pace, Tracker};
pub(crate) use self::pushed_recordings::{PushedRecordings, Recordings, SiteRecordings};
use crate::groups::division::{Division, Subgroup};

/// Longer values of the label name no site.
const SITE_BYTES: usize = 128;
/// The most sites without a ring that rulers tell apart. The series of others are evaluated and stored together.
pub(crate) const MOST_SITES: usize = 1000;

/// What was known about the senders of a site, from each of some times in ms on.
pub(crate) type SenderHistory = BTreeMap<i64, Senders>;

/// What a ruler knows about the sites of a tenant.
#[derive(Default)]
pub(crate) struct KnownSites {
    /// See [`crate::Config::site_label`].
    pub(crate) label: String,
    /// See [`crate::Config::late_site_limit`].
    pub(crate) late_limit: Duration,
    /// See [`crate::Config::never_waited_for`].
    pub(crate) never_waited_for: Vec<Selector>,
    /// The sites at present; `None` until they are known.
    pub(crate) current: watch::Sender<Option<Arc<Sites>>>,
    /// The reports of meta from which `current` is derived; not set if no site can be late.
    pub(crate) reports: OnceLock<watch::Receiver<Option<Rings>>>,
    /// The shortest interval of the divisible groups; `None`: there are none.
    pub(crate) interval: watch::Sender<Option<Duration>>,
    /// The shortest interval of all groups; `None`: there are none.
    pub(crate) interval_of_any_group: watch::Sender<Option<Duration>>,
    /// The metrics of rules that have failed for the series of no known site.
    pub(crate) suspects: Mutex<BTreeSet<String>>,
    /// What the present rules record.
    pub(crate) recordings: watch::Sender<Arc<Recordings>>,
    /// Which sites push series of the recorded metrics, as of the last search.
    pub(crate) pushed_recordings: watch::Sender<Arc<PushedRecordings>>,
}

/// The sites at one time.
#[derive(Debug, Default)]
pub(crate) struct Sites {
    /// How divisible groups are divided.
    pub(crate) division: Arc<Division>,
    /// The external labels of each ring.
    pub(crate) rings: Arc<BTreeMap<String, Labels>>,
    /// The external labels of each site that has a ring.
    pub(crate) labels: Arc<BTreeMap<String, Labels>>,
    /// The external labels that the recorded series of each site get.
    pub(crate) recorded_labels: Arc<LabelHistory>,
    /// The names of the labels that recorded series get, apart from the label that names the site.
    pub(crate) label_names: Arc<BTreeSet<String>>,
    /// The pushing sites that are waited for. The senders of each count as one ring.
    pub(crate) pushing: Arc<BTreeSet<Arc<str>>>,
    /// The rings that are late or were a short time ago, by their site.
    pub(crate) late: BTreeMap<Arc<str>, LateRings>,
    /// The rings that are late or were a short time ago, by their external labels, which are the scope of their own rules.
    pub(crate) late_scopes: BTreeMap<Labels, LateRings>,
    /// The late rings in the report of meta from which these sites were derived.
    pub(crate) reported_late: Vec<LateRing>,
    /// Who has delivered the series of these sites during their last outage.
    pub(crate) senders: BTreeMap<Arc<str>, Arc<SenderHistory>>,
}

impl KnownSites {
    pub(crate) fn new(label: &str, late_limit: Duration, never_waited_for: &[Selector]) -> Self {
        Self { label: label.to_owned(), late_limit, never_waited_for: never_waited_for.to_vec(), ..Self::default() }
    }

    /// The sites at present; `None` until they are known.
    pub(crate) fn get(&self) -> Option<Arc<Sites>> {
        self.current.borrow().clone()
    }

    /// The sites at present. Until they are known, there are none.
    pub(crate) fn now(&self) -> Arc<Sites> {
        self.get().unwrap_or_default()
    }

    /// Waits until the sites show the late rings of meta's last report, which another task takes over.
    pub(crate) async fn wait_for_last_report(&self) {
        let Some(reports) = self.reports.get() else { return };
        let is_current = |sites: &Option<Arc<Sites>>| match (sites, &*reports.borrow()) {
            (Some(sites), Some(report)) => sites.reported_late == report.late,
            _ => true,
        };
        drop(self.current.subscribe().wait_for(is_current).await);
    }

    /// Whether `pushed_recordings` covers the present rules.
    pub(crate) fn has_searched_recordings(&self) -> bool {
        let present = self.recordings.borrow().clone();
        present.metrics.is_empty() || Arc::ptr_eq(&self.pushed_recordings.borrow().recordings, &present)
    }

    /// Waits until `pushed_recordings` covers the present rules.
    pub(crate) async fn wait_for_searched_recordings(&self) {
        let mut searches = self.pushed_recordings.subscribe();
        while !self.has_searched_recordings() && searches.changed().await.is_ok() {}
    }

    /// Asks for a search for further sites among the series of these metrics.
    pub(crate) fn suspect(&self, metrics: BTreeSet<String>) {
        self.suspects.lock().extend(metrics);
    }
}

impl Sites {
    /// The late rings whose samples a subgroup of a group reads.
    pub(crate) fn late_rings(&self, group: &Group, subgroup: &Subgroup) -> &LateRings {
        static NONE: LateRings = LateRings { awaited: BTreeMap::new(), expired: BTreeMap::new(), ended: None };
        let found = match subgroup {
            Subgroup::Site(site) => self.late.get(site),
            Subgroup::Rest => self.late_scopes.get(&group.scope),
        };
        found.unwrap_or(&NONE)
    }

    /// Whether a subgroup of a group reads the samples of a ring or of a pushing site that is waited for, and so can be late.
    pub(crate) fn has_ring(&self, group: &Group, subgroup: &Subgroup) -> bool {
        match subgroup {
            Subgroup::Site(site) => self.labels_of(site).is_some() || self.pushing.contains(site),
            Subgroup::Rest => !group.scope.is_empty() && self.rings.values().any(|labels| *labels == group.scope),
        }
    }

    /// Whether rules of a subgroup wait for samples.
    pub(crate) fn is_late(&self, group: &Group, subgroup: &Subgroup) -> bool {
        !self.late_rings(group, subgroup).awaited.is_empty()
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

/// Whether a value of the label can name a site.
pub(crate) fn is_site(value: &str) -> bool {
    (1..=SITE_BYTES).contains(&value.len()) && !value.contains('\n')
}
