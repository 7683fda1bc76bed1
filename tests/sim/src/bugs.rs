//! Bugs that are injected on purpose, into the simulated hardware and the code, to prove that each is detected.

use raftlog::Write;

/// A bug. Bugs of the code are only available in a build with the feature `bug-injection`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Bug(&'static str);

/// Bugs of a log device.
const HARDWARE: [&str; 5] = [
    "report writes before they are synced",
    "report votes before they are synced",
    "report entries before they are synced",
    "forget truncations",
    "forget votes",
];

/// Bugs of the code: the names in its calls of [`stdx::bug_injected`].
#[cfg(feature = "bug-injection")]
const CODE: &[&str] = &[
    "acknowledge before the commit",
    "adopt without ticks",
    "apply in another order",
    "apply twice",
    "believe in the last leader",
    "call what a former leader committed all",
    "close on hearsay",
    "delete inputs at once",
    "drop before the catalog knows",
    "drop by an old catalog",
    "drop early by an old catalog",
    "forget removed shards",
    "forget what was promised",
    "forget who was to join",
    "found again",
    "give a new share to each record",
    "give before the adoption",
    "give without a fence",
    "hide no deletions",
    "ignore fingerprints",
    "keep a lease on sites",
    "lead on after a restart",
    "leave changes of members half done",
    "list blocks without a condition",
    "merge runs in reverse order",
    "merge without the filter",
    "mistake a tick for the one before",
    "purge before the snapshot is there",
    "read no blocks",
    "read without a quorum",
    "read without the index",
    "refuse before the bootstrap",
    "register no sites",
    "remove a shard before it has shipped",
    "resize without a fence",
    "save all files but the last",
    "skip entries on followers",
    "take a late heartbeat for a young one",
    "take a tick twice",
    "take unknown for stored",
    "take what was given away",
];
#[cfg(not(feature = "bug-injection"))]
const CODE: &[&str] = &[];

impl Bug {
    /// No bug.
    pub const NONE: Self = Self("");

    /// All bugs that this build can inject.
    pub fn all() -> impl Iterator<Item = Self> {
        HARDWARE.iter().chain(CODE).copied().map(Self)
    }

    /// The bug with this name.
    pub fn find(name: &str) -> Option<Self> {
        Self::all().find(|bug| bug.0 == name)
    }

    /// Its name.
    pub fn name(self) -> &'static str {
        self.0
    }

    /// Activates it for the code on this thread.
    pub(crate) fn begin(self) {
        #[cfg(feature = "bug-injection")]
        stdx::inject_bug(self.0);
    }

    pub(crate) fn reports_before_sync(self, write: &Write) -> bool {
        match self.0 {
            "report writes before they are synced" => true,
            "report votes before they are synced" => matches!(write, Write::Vote { .. }),
            "report entries before they are synced" => matches!(write, Write::Append { .. }),
            _ => false,
        }
    }

    pub(crate) fn forgets(self, write: &Write) -> bool {
        match self.0 {
            "forget truncations" => matches!(write, Write::Truncate { .. }),
            "forget votes" => matches!(write, Write::Vote { .. }),
            _ => false,
        }
    }
}
