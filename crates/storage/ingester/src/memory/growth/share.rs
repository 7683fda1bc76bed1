//! Divides the memory for series that are not applied yet among the senders that are no culprits.
//!
//! For example, a backlog brings the first series of an explosion. Until the search has found the culprit, its series are admitted
//! like any others, and they take the whole twentieth of the limit that a leader may give away at once. The new pod of another job must
//! get its series all the same. So the series of *large jobs* do not count against the twentieth of the small jobs, and neither do the
//! series that a culprit got before it was found.
//!
//! A job is large if it would take more than a twentieth of the limit, supposing that it wants as much from each other leader. All large
//! jobs share one twentieth, so two explosions get no more memory than one.

use std::collections::{BTreeMap, BTreeSet};

use super::scope::Scope;
use crate::memory::budget::{Line, Room};

/// The memory that one record may get for series that belong to no culprit.
pub(super) struct ShareOfOthers {
    /// Empty if the whole record fits.
    large_jobs: BTreeSet<Scope>,
    large_jobs_bytes: u64,
    small_jobs_bytes: u64,
}

impl ShareOfOthers {
    /// `unapplied` are the series that this leader has admitted and not applied yet, and `offered` are the series of the record. Each
    /// series is given by its leaf and its memory, and belongs to no culprit.
    pub(super) fn new(
        room: Room,
        unapplied: impl Iterator<Item = (Scope, u64)>,
        offered: impl Iterator<Item = (Scope, u64)> + Clone,
    ) -> Self {
        let usable_bytes = room.usable_bytes(Line::Limit);
        if offered.clone().map(|(_, bytes)| bytes).sum::<u64>() <= usable_bytes {
            return Self {
                large_jobs: BTreeSet::new(),
                large_jobs_bytes: usable_bytes,
                small_jobs_bytes: usable_bytes,
            };
        }
        let unapplied = sum_by_job(unapplied);
        let wanted = sum_by_job(unapplied.iter().map(|(job, bytes)| (*job, *bytes)).chain(offered));
        let large = wanted.into_iter().filter(|(_, bytes)| bytes * room.copies > room.fill.limit_bytes / 20);
        let large_jobs: BTreeSet<Scope> = large.map(|(job, _)| job).collect();
        let of_small_jobs = unapplied.iter().filter(|(job, _)| !large_jobs.contains(job)).map(|(_, bytes)| bytes);
        Self {
            large_jobs_bytes: room.usable_bytes_after(unapplied.values().sum(), Line::Limit),
            small_jobs_bytes: room.usable_bytes_after(of_small_jobs.sum(), Line::Limit),
            large_jobs,
        }
    }

    /// Whether the series of a leaf belong to a large job. Within a record, these series get their memory last.
    pub(super) fn is_of_large_job(&self, leaf: Scope) -> bool {
        self.large_jobs.contains(&job_of(leaf))
    }

    /// A series of a leaf is admitted if the record then has at most this much memory.
    pub(super) fn bytes_for(&self, leaf: Scope) -> u64 {
        if self.is_of_large_job(leaf) { self.large_jobs_bytes } else { self.small_jobs_bytes }
    }
}

fn job_of(leaf: Scope) -> Scope {
    Scope { metric: None, ..leaf }
}

fn sum_by_job(series: impl Iterator<Item = (Scope, u64)>) -> BTreeMap<Scope, u64> {
    let mut sums = BTreeMap::new();
    for (scope, bytes) in series {
        *sums.entry(job_of(scope)).or_default() += bytes;
    }
    sums
}
