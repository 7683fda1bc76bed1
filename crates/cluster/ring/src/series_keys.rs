//! The keys of pushed series, from which their slots follow.

use model::{BUCKET_LABEL, LabelsRef, METRIC_NAME, Slot, TenantId};

use crate::slot_hash::slot_of_pairs;
use crate::{Key, SITE_LABEL, SiteId, SiteSlots, Sites};

/// The values of the labels that tell where a series comes from. Those of missing labels are empty.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Origin<'a> {
    /// That of the [label of sites](crate::SiteLabel).
    pub site: &'a str,
    /// That of `instance`.
    pub instance: &'a str,
    /// That of `job`.
    pub job: &'a str,
}

impl<'a> Origin<'a> {
    /// That of a series.
    #[inline]
    pub fn of(labels: LabelsRef<'a>, site_label: &str) -> Self {
        let mut origin = Self::default();
        let initial = |name: &str| name.as_bytes().first().copied();
        let last_initial = initial(site_label).max(initial("job"));
        for (name, value) in labels.iter().take_while(|(name, _)| initial(name) <= last_initial) {
            if initial(name) == initial(site_label) && name == site_label {
                origin.site = value;
            }
            match name {
                "instance" => origin.instance = value,
                "job" => origin.job = value,
                _ => {}
            }
        }
        origin
    }

    /// Whether it names a target.
    pub fn is_target(self) -> bool {
        !self.job.is_empty() && !self.instance.is_empty()
    }

    fn key(self, tenant: &TenantId, buffer: &mut Vec<u8>) -> Slot {
        slot_of_pairs(tenant, [("instance", self.instance), ("job", self.job)].into_iter(), buffer)
    }
}

/// The key that a series has if its site keeps targets whole.
pub fn key_of_target(tenant: &TenantId, labels: LabelsRef<'_>) -> Slot {
    match Origin::of(labels, SITE_LABEL) {
        origin if origin.is_target() => origin.key(tenant, &mut Vec::new()),
        _ => key_of_one(tenant, labels, true, &mut Vec::new()),
    }
}

/// The key of a series by itself. It does not depend on the metric name, so that the metrics of one source share a slot. Once sites are
/// placed, it does not depend on `le` either, so that a histogram is written and read as a whole.
fn key_of_one(tenant: &TenantId, labels: LabelsRef<'_>, is_by_site: bool, buffer: &mut Vec<u8>) -> Slot {
    let counts = |(name, _): &(&str, &str)| *name != METRIC_NAME && !(is_by_site && *name == BUCKET_LABEL);
    slot_of_pairs(tenant, labels.iter().filter(counts), buffer)
}

/// Finds the keys of a tenant's series for one version of the sites' slots. That is cheapest for runs of series of one target.
pub struct SeriesKeys<'a> {
    sites: &'a Sites,
    tenant: &'a TenantId,
    buffer: Vec<u8>,
    last: Option<Run<'a>>,
}

/// Consecutive series with one origin.
#[derive(Clone, Copy)]
struct Run<'a> {
    origin: Origin<'a>,
    site: Option<SiteId>,
    /// `None` if each series has its own.
    key: Option<Slot>,
}

impl<'a> SeriesKeys<'a> {
    /// For the series of a tenant.
    pub fn new(sites: &'a Sites, tenant: &'a TenantId) -> Self {
        Self { sites, tenant, buffer: Vec::new(), last: None }
    }

    /// The key of a series.
    #[inline]
    pub fn of(&mut self, labels: LabelsRef<'a>) -> Key {
        let is_by_site = self.sites.version.is_some();
        let origin = if is_by_site { Origin::of(labels, self.sites.label.as_str()) } else { Origin::default() };
        let run = self.last.filter(|last| last.origin == origin).unwrap_or_else(|| self.begin_run(origin));
        let slot = run.key.unwrap_or_else(|| key_of_one(self.tenant, labels, is_by_site, &mut self.buffer));
        Key { site: run.site, slot, election: None }
    }

    fn begin_run(&mut self, origin: Origin<'a>) -> Run<'a> {
        let site = SiteId::of(self.tenant.as_str(), origin.site);
        let key = match site.map_or(SiteSlots::ALL, |site| self.sites.slots_of(site)) {
            // All keys give the same slot.
            slots if slots.count() == 1 => Some(Slot(0)),
            slots if slots.has_whole_targets() && origin.is_target() => Some(origin.key(self.tenant, &mut self.buffer)),
            _ => None,
        };
        *self.last.insert(Run { origin, site, key })
    }
}
