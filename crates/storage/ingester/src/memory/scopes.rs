//! Assigns series to their scopes, and writes scopes into messages.

use std::collections::{HashMap, HashSet};

use capacity::{Growth, NameHash, Scope};
use model::{Labels, METRIC_NAME, TenantId};
use proto::pressure::ScopeGrowth;
use ring::SiteLabel;
use simd::xxhash::{xxh3_64, xxh3_64_with_seed};

use super::survey::ShardHead;

/// The series of a histogram or a summary explode together, so these endings of their names are ignored.
const FAMILY_SUFFIXES: [&str; 4] = ["_bucket", "_sum", "_count", "_created"];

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

/// The sites, jobs and metrics that have first appeared in the reserve, by hash. They count as new until the heads leave the reserve.
/// Otherwise the job `backup-4711` would get a scope of its own as soon as one of its series is stored.
#[derive(Default)]
pub(crate) struct NewNames(HashSet<u64>);

/// Finds the leaves of the new series of one record.
pub(crate) struct Leaves<'a> {
    pub(crate) tenant: &'a TenantId,
    pub(crate) site_label: &'a SiteLabel,
    pub(crate) heads: &'a [ShardHead],
}

impl Leaves<'_> {
    /// The leaf of each series. Names that no head has, and those among `new_names`, become [`NameHash::NEW`].
    pub(crate) fn of<'a>(&self, series: impl Iterator<Item = &'a Labels>, new_names: &NewNames) -> Vec<Scope> {
        let mut are_new = HashMap::<u64, bool>::new();
        let leaf_of = |labels: &Labels| {
            let mut scope = self.named_leaf(labels);
            for (label, field) in
                self.scope_labels().into_iter().zip([&mut scope.site, &mut scope.job, &mut scope.metric])
            {
                let (value, key) = (labels.value(label), self.key(label, labels));
                let is_missing = |head: &ShardHead| head.view.first_series_with(self.tenant, label, value).is_none();
                let is_new = || new_names.0.contains(&key) || !value.is_empty() && self.heads.iter().all(is_missing);
                if *are_new.entry(key).or_insert_with(is_new) {
                    *field = Some(NameHash::NEW);
                }
            }
            scope
        };
        series.map(leaf_of).collect()
    }

    /// Remembers the new names of an admitted series.
    pub(crate) fn remember(&self, labels: &Labels, leaf: Scope, new_names: &mut NewNames) {
        let fields = self.scope_labels().into_iter().zip([leaf.site, leaf.job, leaf.metric]);
        let new = fields.filter(|(_, field)| *field == Some(NameHash::NEW));
        new_names.0.extend(new.map(|(label, _)| self.key(label, labels)));
    }

    fn scope_labels(&self) -> [&str; 3] {
        [self.site_label.as_str(), "job", METRIC_NAME]
    }

    fn named_leaf(&self, labels: &Labels) -> Scope {
        let [site, job, metric] = self.scope_labels().map(|label| labels.value(label));
        leaf(self.tenant, site, job, metric)
    }

    /// The hash of the tenant and one label pair of a series.
    fn key(&self, label: &str, labels: &Labels) -> u64 {
        [self.tenant.as_str(), label, labels.value(label)]
            .iter()
            .fold(0, |seed, text| xxh3_64_with_seed(text.as_bytes(), seed))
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
