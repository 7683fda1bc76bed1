//! The keys of values.

use std::fmt;

use cluster_state::{JOIN_TOKENS, PROTECTED_HISTORY, SHARED_STATE};
use model::TenantId;
use proto::state;
pub use proto::state::Space;
use transport::{QUERIERS, RECEIVERS, RULERS, SENDERS};

/// All spaces.
pub(crate) const SPACES: [Space; 10] = [
    Space::BatchJobs,
    Space::RemoteWrite,
    Space::RingRules,
    Space::Schedules,
    Space::Alerts,
    Space::MetricUsage,
    Space::TenantSettings,
    Space::RuleGroups,
    Space::EdgeClusters,
    Space::Events,
];
/// The spaces with what users have set. They are also saved in the bucket, and outlive the cluster.
pub(crate) const SETTINGS: [Space; 4] =
    [Space::Schedules, Space::TenantSettings, Space::RuleGroups, Space::EdgeClusters];
/// The maximum length of a name.
const MAX_NAME_BYTES: usize = 256;

/// Names a value.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Key {
    /// What the value is for.
    pub space: Space,
    /// The tenant that it belongs to.
    pub tenant: TenantId,
    /// Its name, unique in the space and the tenant.
    pub name: String,
}

impl Key {
    /// The message.
    pub fn to_proto(&self) -> state::Key {
        state::Key { space: self.space.into(), tenant: self.tenant.as_str().to_owned(), name: self.name.clone() }
    }

    /// `None` if the key is missing or invalid.
    pub fn from_proto(key: Option<&state::Key>) -> Option<Self> {
        let key = key.filter(|key| (1..=MAX_NAME_BYTES).contains(&key.name.len()))?;
        Some(Self { space: key.space.try_into().ok()?, tenant: TenantId::new(&key.tenant)?, name: key.name.clone() })
    }
}

impl fmt::Display for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} of the {} of tenant {}", self.name, purpose(self.space), self.tenant)
    }
}

/// What a space has, for messages.
pub fn purpose(space: Space) -> &'static str {
    match space {
        Space::BatchJobs => "groups of batch jobs",
        Space::RemoteWrite => "checkpoints of remote write",
        Space::RingRules => "rules of rings",
        Space::Schedules => "schedules of silences",
        Space::Alerts => "states of alerts",
        Space::MetricUsage => "counts of queried metrics",
        Space::TenantSettings => "settings of tenants",
        Space::RuleGroups => "rule groups of tenants",
        Space::EdgeClusters => "lists of edge clusters",
        Space::Events => "events",
    }
}

/// The name of a space in metrics.
pub fn label_of(space: Space) -> &'static str {
    match space {
        Space::BatchJobs => "batch_jobs",
        Space::RemoteWrite => "remote_write",
        Space::RingRules => "ring_rules",
        Space::Schedules => "schedules",
        Space::Alerts => "alerts",
        Space::MetricUsage => "metric_usage",
        Space::TenantSettings => "tenant_settings",
        Space::RuleGroups => "rule_groups",
        Space::EdgeClusters => "edge_clusters",
        Space::Events => "events",
    }
}

/// The ring whose members use a space. A certificate for that ring allows it. `None`: only ingesters and operators change it.
pub fn ring_of(space: Space) -> Option<&'static str> {
    match space {
        Space::BatchJobs => Some(RECEIVERS),
        Space::RemoteWrite => Some(SENDERS),
        Space::RingRules | Space::Schedules | Space::Alerts | Space::RuleGroups => Some(RULERS),
        Space::MetricUsage => Some(QUERIERS),
        Space::TenantSettings | Space::EdgeClusters | Space::Events => None,
    }
}

/// The feature level from which meta has a space.
pub(crate) fn first_level_of(space: Space) -> u32 {
    match space {
        Space::EdgeClusters => JOIN_TOKENS,
        Space::Events => PROTECTED_HISTORY,
        _ => SHARED_STATE,
    }
}
