//! Deletions of series, and which retention policy a tenant has.

use std::sync::Arc;

use model::{Labels, Matcher, Selector, TenantId, TimeRange};
use stdx::ByteSize;

use crate::{FOREVER_MS, Limits, PauseKind, Policies, Policy, RetentionState};

/// A deletion of samples. Queriers hide them from its request on, and it is kept until no shard and no object has them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Deletion {
    /// A random number, which the requester chooses.
    pub id: u64,
    /// The tenant.
    pub tenant: TenantId,
    /// It applies to the series that pass one of these.
    pub selectors: Vec<Selector>,
    /// The times of the samples.
    pub range: TimeRange,
    /// When it was requested, in ms. 0 in a request: meta then sets both times, and ends the range now at the latest.
    pub requested_ms: i64,
    /// When it begins by itself, in ms.
    pub due_ms: i64,
    /// Whether jobs apply it. Until then it can be canceled.
    pub has_begun: bool,
}

impl Deletion {
    /// How long a deletion waits before it begins, in ms.
    pub const DELAY_MS: i64 = 24 * 3_600_000;
    /// The most deletions of a tenant that are not completed. Each query checks each of its series against all of them.
    pub const MOST_OF_TENANT: usize = 250;

    /// A request for a deletion.
    pub fn request(id: u64, tenant: TenantId, selectors: Vec<Selector>, range: TimeRange) -> Self {
        Self { id, tenant, selectors, range, requested_ms: 0, due_ms: 0, has_begun: false }
    }

    /// The first time of its samples in ms; `None` if it reaches back before the year 0, as a range without a start does.
    pub fn first_ms(&self) -> Option<i64> {
        Some(self.range.start().as_ms()).filter(|start_ms| *start_ms >= -62_167_219_200_000)
    }

    /// Whether it applies to a series.
    pub fn matches(&self, labels: &Labels) -> bool {
        self.selectors.iter().any(|selector| selector.matches(labels))
    }

    /// Whether it may apply to the samples of a selection.
    pub fn may_apply(&self, matchers: &[Matcher], range: TimeRange) -> bool {
        self.range.overlaps(range) && self.selectors.iter().any(|selector| selector.may_overlap(matchers))
    }
}

/// The deletions and the retention policies of all tenants.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Lifecycle {
    /// In the order of their requests.
    pub deletions: Vec<Arc<Deletion>>,
    /// The policies that operators have set by command.
    pub policies: Policies,
    /// The rest of the retention. `None` until the leader of meta has stored it, and nothing is removed until then.
    pub retention: Option<RetentionState>,
    /// The version of the state that has last added or canceled a deletion.
    pub deletions_version: u64,
    /// The id of the deletion that was completed last; 0: none.
    pub last_completed: u64,
}

impl Lifecycle {
    /// The deletions of a tenant.
    pub fn deletions_of<'a>(&'a self, tenant: &'a TenantId) -> impl Iterator<Item = &'a Arc<Deletion>> {
        self.deletions.iter().filter(move |deletion| deletion.tenant == *tenant)
    }

    /// The policy that applies to a tenant, as it was written.
    pub fn policy_of(&self, tenant: &TenantId) -> Option<&Arc<Policy>> {
        self.policy_for(&Some(tenant.clone()))
    }

    /// The same, and for `None` that of all tenants without their own. A command's policy replaces that of the file.
    pub fn policy_for(&self, tenant: &Option<TenantId>) -> Option<&Arc<Policy>> {
        let of_file = |tenant| self.retention.as_ref()?.configured.policies.get(tenant);
        [tenant, &None].into_iter().find_map(|tenant| self.policies.get(tenant).or_else(|| of_file(tenant)))
    }

    /// The limits that are in effect; `None` until the leader of meta has stored them.
    pub fn limits(&self) -> Option<Limits> {
        self.retention.as_ref().map(|retention| retention.configured.limits)
    }

    /// The default size limit, if it is in effect. Any policy turns it off, also one that a command only previews.
    pub fn default_limit(&self) -> Option<ByteSize> {
        self.limits()?.total.filter(|_| self.policies.is_empty())
    }

    /// The periods that are in effect for a tenant: its policy with the default. `None` if it has neither.
    pub fn retention_of(&self, tenant: &TenantId) -> Option<Arc<Policy>> {
        let default_ms = self.limits().unwrap_or_default().time_ms();
        match self.policy_of(tenant) {
            Some(policy) if !policy.inherits_raw => Some(policy.clone()),
            Some(policy) => Some(Arc::new(policy.with_default(default_ms))),
            None => (default_ms != FOREVER_MS).then(|| Arc::new(Policy::empty().with_default(default_ms))),
        }
    }
}

/// A change of the [`Lifecycle`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LifecycleChange {
    /// Adds a deletion, unless there is one with its id.
    Delete(Deletion),
    /// Takes back the deletion with this id. Refused once it has begun.
    Cancel(u64),
    /// Lets jobs apply the deletions with these ids.
    Begin(Vec<u64>),
    /// Removes a deletion whose samples are gone. Only the leader of meta decides that.
    Complete(u64),
    /// Sets or removes a policy. Refused unless the current one is the expected or the new one.
    SetPolicy {
        /// The tenant; `None`: all tenants without a policy.
        tenant: Option<TenantId>,
        /// The policy that it had when the change was planned.
        expected: Option<Policy>,
        /// Its new policy.
        new: Option<Policy>,
    },
    /// Replaces the state of retention, except for its pauses. Refused unless it has the next revision.
    SetRetention {
        /// The new state.
        new: RetentionState,
        /// These replace the policies of their tenants.
        policies: Policies,
    },
    /// Begins or renews the pause with this id.
    Pause(u64, PauseKind),
    /// Ends the pause with this id.
    Resume(u64),
}
