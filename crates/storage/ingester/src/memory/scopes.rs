//! Assigns series to their scopes, and writes scopes into messages.

use std::collections::{HashMap, HashSet};

use capacity::{Growth, NameHash, Scope};
use head::HeadView;
use model::{Labels, METRIC_NAME, TenantId};
use proto::pressure::ScopeGrowth;
use ring::SiteLabel;
use simd::xxhash::{xxh3_64, xxh3_64_with_seed};

/// The series of a histogram or a summary explode together, so these endings of their names are ignored.
const FAMILY_SUFFIXES: [&str; 4] = ["_bucket", "_sum", "_count", "_created"];
/// A name is old if a series among the oldest of this part of a head has it.
const OLD_PART: u64 = 8;
/// A job is small if it has less than this part of its tenant's series in a head.
const SMALL_PART: u64 = 100;
/// The leaf that the series of all new tenants share.
const NEW_TENANTS: Scope =
    Scope { tenant: NameHash::NEW, site: Some(NameHash::NEW), job: Some(NameHash::NEW), metric: Some(NameHash::NEW) };

/// The name of the metric family that a metric belongs to.
pub(super) fn family_name(metric: &str) -> &str {
    FAMILY_SUFFIXES.iter().find_map(|suffix| metric.strip_suffix(suffix)).unwrap_or(metric)
}

/// The leaf of the series that have these names.
pub(super) fn leaf(tenant: &TenantId, site: &str, job: &str, metric: &str) -> Scope {
    let [tenant, site, job, metric] =
        [tenant.as_str(), site, job, family_name(metric)].map(|name| NameHash(xxh3_64(name.as_bytes())));
    Scope { tenant, site: Some(site), job: Some(job), metric: Some(metric) }
}

/// The names that have first appeared in the reserve, by their keys. They count as new until the
/// heads leave the reserve. Otherwise the job `backup-4711` would get a scope of its own as soon as one of its series is stored.
#[derive(Default)]
pub(crate) struct NewNames(HashSet<u64>);

/// Finds the leaves of the new series of one record.
pub(crate) struct Leaves<'a> {
    pub(crate) tenant: &'a TenantId,
    pub(crate) site_label: &'a SiteLabel,
    /// The head that the record is for, and all heads of the node.
    pub(crate) own_head: &'a HeadView,
    pub(crate) heads: Vec<&'a HeadView>,
}

impl Leaves<'_> {
    /// The leaf of each series, in which new names are replaced by those that stand for them.
    pub(crate) fn of<'a>(&self, series: impl Iterator<Item = &'a Labels>, new_names: &NewNames) -> Vec<Scope> {
        let is_known_tenant = self.heads.iter().any(|view| view.series_count_of(self.tenant) > 0);
        if !is_known_tenant || new_names.0.contains(&self.key("", "")) {
            return series.map(|_| NEW_TENANTS).collect();
        }
        let mut stand_ins = HashMap::<u64, Option<NameHash>>::new();
        let mut leaf_of = |values: [&str; 3]| {
            let named = leaf(self.tenant, values[0], values[1], values[2]);
            let [site, job, metric] = std::array::from_fn(|at| {
                let (label, value) = (self.scope_labels()[at], values[at]);
                let key = self.key(label, value);
                let find =
                    || if new_names.0.contains(&key) { Some(NameHash::NEW) } else { self.stand_in(label, value) };
                *stand_ins.entry(key).or_insert_with(find)
            });
            Scope { site: site.or(named.site), job: job.or(named.job), metric: metric.or(named.metric), ..named }
        };
        // The series of a metric usually follow each other.
        let values = Vec::from_iter(series.map(|labels| self.scope_labels().map(|label| labels.value(label))));
        values.chunk_by(PartialEq::eq).flat_map(|run| std::iter::repeat_n(leaf_of(run[0]), run.len())).collect()
    }

    /// The name that stands for a site, a job or a metric; `None` if the value has a scope of its own.
    fn stand_in(&self, label: &str, value: &str) -> Option<NameHash> {
        let first_series = |view: &HeadView| view.first_series_with(self.tenant, label, value).map(u64::from);
        let is_old =
            |view: &HeadView| first_series(view).is_some_and(|id| id <= view.series_count_of(self.tenant) / OLD_PART);
        let mut views = self.heads.iter().copied();
        let own_series = self.own_head.series_count_with(self.tenant, label, value);
        let is_small_job = label == "job" && own_series < self.own_head.series_count_of(self.tenant) / SMALL_PART;
        if value.is_empty() || own_series > 0 && !is_small_job || views.clone().any(is_old) {
            return None;
        }
        Some(if views.any(|view| first_series(view).is_some()) { NameHash::MINOR } else { NameHash::NEW })
    }

    /// Remembers the new names of an admitted series.
    pub(crate) fn remember(&self, labels: &Labels, leaf: Scope, new_names: &mut NewNames) {
        if leaf == NEW_TENANTS {
            new_names.0.insert(self.key("", ""));
            return;
        }
        for (label, name) in self.scope_labels().into_iter().zip([leaf.site, leaf.job, leaf.metric]) {
            if name == Some(NameHash::NEW) {
                new_names.0.insert(self.key(label, labels.value(label)));
            }
        }
    }

    fn scope_labels(&self) -> [&str; 3] {
        [self.site_label.as_str(), "job", METRIC_NAME]
    }

    /// The hash of the tenant and a label pair. The empty pair stands for the tenant itself.
    fn key(&self, label: &str, value: &str) -> u64 {
        [self.tenant.as_str(), label, value].iter().fold(0, |seed, text| xxh3_64_with_seed(text.as_bytes(), seed))
    }
}

pub(super) fn growth_to_proto(growth: &Growth) -> Vec<ScopeGrowth> {
    let to_proto = |(scope, bytes): (Scope, u64)| {
        let [site, job, metric] = [scope.site, scope.job, scope.metric].map(|name| name.map(|hash| hash.0));
        ScopeGrowth { tenant: scope.tenant.0, site, job, metric, bytes }
    };
    growth.iter().map(to_proto).collect()
}

pub(super) fn growth_from_proto(scopes: &[ScopeGrowth]) -> Growth {
    let from_proto = |message: &ScopeGrowth| {
        let [site, job, metric] = [message.site, message.job, message.metric].map(|name| name.map(NameHash));
        (Scope { tenant: NameHash(message.tenant), site, job, metric }, message.bytes)
    };
    scopes.iter().map(from_proto).collect()
}
