//! Scopes: the series of a tenant, or those of its series that share a site, a job, a metric family or several of these.

/// The hash of the name of a tenant, a site, a job or a metric family.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct NameHash(pub u64);

impl NameHash {
    /// Stands for all names that are new to the heads. So the jobs `backup-4711` and `backup-4712` share one scope.
    pub const NEW: Self = Self(0);
    /// Stands for the recent names that a shard lacks, and for recent small jobs. The first series of `backup-4711` may have arrived
    /// just before the others. A new pod of a small job looks the same, so it must not share the scope of [`Self::NEW`].
    pub const MINOR: Self = Self(1);
}

/// Some series of a tenant. An absent field matches any value. A *leaf* is a scope that has all fields.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Scope {
    /// The tenant.
    pub tenant: NameHash,
    /// The value of the label that names sites.
    pub site: Option<NameHash>,
    /// The value of the label `job`.
    pub job: Option<NameHash>,
    /// The metric family.
    pub metric: Option<NameHash>,
}

/// Which fields a scope has, beside its tenant.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Kind {
    pub(crate) has_site: bool,
    pub(crate) has_job: bool,
    pub(crate) has_metric: bool,
}

impl Kind {
    pub(crate) const LEAF: Self = Self { has_site: true, has_job: true, has_metric: true };
    pub(crate) const METRIC_OF_JOB: Self = Self { has_site: false, ..Self::LEAF };
    pub(crate) const JOB_AT_SITE: Self = Self { has_metric: false, ..Self::LEAF };
    pub(crate) const METRIC: Self = Self { has_metric: true, ..Self::TENANT };
    pub(crate) const JOB: Self = Self { has_job: true, ..Self::TENANT };
    pub(crate) const SITE: Self = Self { has_site: true, ..Self::TENANT };
    pub(crate) const TENANT: Self = Self { has_site: false, has_job: false, has_metric: false };
}

impl Scope {
    pub(crate) fn kind(self) -> Kind {
        Kind { has_site: self.site.is_some(), has_job: self.job.is_some(), has_metric: self.metric.is_some() }
    }

    /// The scope of a kind that contains this scope; `None` if this scope lacks a field of that kind.
    pub(crate) fn widened_to(self, kind: Kind) -> Option<Self> {
        let kept = |field: Option<NameHash>, is_kept: bool| if is_kept { field } else { None };
        let widened = Self {
            tenant: self.tenant,
            site: kept(self.site, kind.has_site),
            job: kept(self.job, kind.has_job),
            metric: kept(self.metric, kind.has_metric),
        };
        (widened.kind() == kind).then_some(widened)
    }
}
