//! Scopes: the series of a tenant, or those that share a site, a job, a metric family or several of these.

use model::{Labels, TenantId};
use proto::pressure::Culprit;
use ring::SiteLabel;
use simd::xxhash::xxh3_64;

/// The series of a histogram or a summary explode together, so these endings of their names are ignored.
const FAMILY_SUFFIXES: [&str; 4] = ["_bucket", "_sum", "_count", "_created"];

/// Which fields a scope has, beside its tenant.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Shape {
    pub(super) has_site: bool,
    pub(super) has_job: bool,
    pub(super) has_metric: bool,
}

/// A scope by the hashes of its names. An absent field matches any value. A *leaf* is a scope with all fields.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Scope {
    pub(super) tenant: u64,
    pub(super) site: Option<u64>,
    pub(super) job: Option<u64>,
    pub(super) metric: Option<u64>,
}

/// The name of the metric family that a metric belongs to.
pub(super) fn family_name(metric: &str) -> &str {
    FAMILY_SUFFIXES.iter().find_map(|suffix| metric.strip_suffix(suffix)).unwrap_or(metric)
}

fn hash(name: &str) -> u64 {
    xxh3_64(name.as_bytes())
}

impl Scope {
    pub(super) fn leaf(tenant: &str, site: &str, job: &str, metric: &str) -> Self {
        Self {
            tenant: hash(tenant),
            site: Some(hash(site)),
            job: Some(hash(job)),
            metric: Some(hash(family_name(metric))),
        }
    }

    /// The leaf of a series.
    pub(super) fn from_series(tenant: &TenantId, labels: &Labels, site_label: &SiteLabel) -> Self {
        Self::leaf(tenant.as_str(), labels.value(site_label.as_str()), labels.value("job"), labels.metric())
    }

    pub(super) fn from_culprit(culprit: &Culprit) -> Self {
        let [site, job, metric] = [&culprit.site, &culprit.job, &culprit.metric].map(|name| name.as_deref().map(hash));
        Self { tenant: hash(&culprit.tenant), site, job, metric }
    }

    pub(super) fn shape(self) -> Shape {
        Shape { has_site: self.site.is_some(), has_job: self.job.is_some(), has_metric: self.metric.is_some() }
    }

    /// The scope that has only the fields of a shape.
    pub(super) fn widened_to(self, shape: Shape) -> Self {
        let kept = |field: Option<u64>, is_kept: bool| if is_kept { field } else { None };
        Self {
            tenant: self.tenant,
            site: kept(self.site, shape.has_site),
            job: kept(self.job, shape.has_job),
            metric: kept(self.metric, shape.has_metric),
        }
    }

    /// Whether all series of another scope are in this one.
    pub(super) fn contains(self, other: Self) -> bool {
        other.widened_to(self.shape()) == self
    }
}
