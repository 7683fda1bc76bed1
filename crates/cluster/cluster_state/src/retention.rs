//! The retention that is in effect beside the policies of operators, and what keeps it from removing anything.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use model::TenantId;
use stdx::ByteSize;

use crate::{FOREVER_MS, Policy};

/// Policies by tenant. That of `None` applies to all tenants without one.
pub type Policies = BTreeMap<Option<TenantId>, Arc<Policy>>;

/// The retention of the flags and of `prometheus.yml`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Limits {
    /// The period of raw samples where no policy names one; `None`: for ever.
    pub time: Option<Duration>,
    /// The size of all blocks and runs of a tenant; `None`: no limit.
    pub size: Option<ByteSize>,
    /// The default size limit, which applies to all tenants together. Only a new cluster without any setting of retention has it.
    pub total: Option<ByteSize>,
}

/// What flags and files say about retention.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Configured {
    /// The limits.
    pub limits: Limits,
    /// The policies of the tenants' file.
    pub policies: Policies,
}

/// Why nothing is removed until an operator confirms it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Hold {
    /// The cluster was recovered, or has adopted history.
    Recovery,
    /// The clock has jumped.
    Clock,
    /// Removed data were brought back, and would be removed again.
    Undo,
    /// History was imported or restored into a cluster that has the default size limit.
    Import,
}

/// The commands during which nothing is removed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PauseKind {
    /// The restore of a backup.
    Restore,
    /// Removed data are brought back. This also begins [`Hold::Undo`].
    Undo,
}

/// The lease of a command during which nothing is removed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Pause {
    /// The command.
    pub kind: PauseKind,
    /// The leader of meta ends a pause whose number has stopped rising.
    pub renewals: u64,
}

/// The retention that is in effect beside the policies of operators.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RetentionState {
    /// Rises with each change of this state or of a policy, except for renewals and ends of pauses.
    pub revision: u64,
    /// What is in effect of flags and files.
    pub configured: Configured,
    /// What the leader of meta is configured with, if that waits for a confirmation.
    pub waiting: Option<Configured>,
    /// The holds.
    pub holds: BTreeSet<Hold>,
    /// The pauses, by the random numbers that their commands have chosen.
    pub pauses: BTreeMap<u64, Pause>,
    /// The policies that the upgrade has shortened to the limit, as they were before. Each stays until its policy is set again.
    pub before_upgrade: Policies,
}

impl Limits {
    /// Whether the operator has set a limit.
    pub fn is_set(&self) -> bool {
        self.time.is_some() || self.size.is_some()
    }

    /// The limit by time as a period of a policy.
    pub fn time_ms(&self) -> i64 {
        self.time.map_or(FOREVER_MS, |time| i64::try_from(time.as_millis()).unwrap_or(FOREVER_MS))
    }

    /// The limit by size; the largest number if there is none.
    pub fn size_bytes(&self) -> u64 {
        self.size.map_or(u64::MAX, ByteSize::bytes)
    }
}

impl fmt::Display for Limits {
    /// Writes `15d or 512MB`, as Prometheus' status page does.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let time = self.time.map(|_| model::format_duration(self.time_ms()));
        let total = self.total.map(|total| format!("{} for all tenants together", total.rounded()));
        let limits: Vec<String> = time.into_iter().chain(self.size.map(|size| size.to_string())).chain(total).collect();
        f.write_str(if limits.is_empty() { "unlimited" } else { "" })?;
        f.write_str(&limits.join(" or "))
    }
}

impl Hold {
    /// Its name for scripts.
    pub fn name(self) -> &'static str {
        match self {
            Self::Recovery => "recovery",
            Self::Clock => "clock",
            Self::Undo => "undo",
            Self::Import => "import",
        }
    }
}

impl fmt::Display for Hold {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Recovery => "the cluster was recovered",
            Self::Clock => "the clock has jumped",
            Self::Undo => "data that were brought back would be removed again",
            Self::Import => "the default size limit may remove history that was imported or restored",
        })
    }
}

impl RetentionState {
    /// Whether there is a hold or a pause.
    pub fn is_held(&self) -> bool {
        !self.holds.is_empty() || !self.pauses.is_empty()
    }

    /// Turns the default size limit off, with the hold that only this limit has.
    pub fn end_default_limit(&mut self) {
        self.configured.limits.total = None;
        if let Some(waiting) = &mut self.waiting {
            waiting.limits.total = None;
        }
        self.waiting.take_if(|waiting| *waiting == self.configured);
        self.holds.remove(&Hold::Import);
    }

    /// A copy with the next revision, from which a change is made.
    #[must_use]
    pub fn next(&self) -> Self {
        Self { revision: self.revision + 1, ..self.clone() }
    }

    /// The next revision, in which what waits is in effect and nothing is on hold.
    #[must_use]
    pub fn confirmed(&self) -> Self {
        let configured = self.waiting.as_ref().unwrap_or(&self.configured).clone();
        Self { configured, waiting: None, holds: BTreeSet::new(), ..self.next() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn limits_are_shown_as_in_prometheus() {
        let time = Some(Duration::from_secs(15 * 86_400));
        let size = Some(ByteSize::mib(512));
        assert_eq!(Limits { time, size, total: None }.to_string(), "15d or 512MB");
        assert_eq!(Limits { time, ..Limits::default() }.to_string(), "15d");
        assert_eq!(Limits::default().to_string(), "unlimited");
    }
}
