//! Divides the memory for series that are not applied yet among the senders that are no culprits.
//!
//! For example, a backlog brings the first series of an explosion. Until the search has found the culprit, its series are admitted
//! like any others, and they take the whole twentieth of the limit that a leader may give away at once. The new pod of another job must
//! get its series all the same. So the series of the *largest job* do not count against the twentieth of the other jobs, and neither do
//! the series that a culprit got before it was found.

use std::collections::BTreeMap;

use super::scope::Scope;
use crate::memory::budget::{Line, Room};

/// The memory that one record may get for series that belong to no culprit.
pub(super) struct ShareOfOthers {
    /// The job that wants most memory. `None` if the whole record fits.
    largest_job: Option<Scope>,
    largest_job_bytes: u64,
    rest_bytes: u64,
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
            return Self { largest_job: None, largest_job_bytes: usable_bytes, rest_bytes: usable_bytes };
        }
        let unapplied = sum_by_job(unapplied);
        let wanted = sum_by_job(unapplied.iter().map(|(job, bytes)| (*job, *bytes)).chain(offered));
        let largest_job = wanted.into_iter().max_by_key(|(_, bytes)| *bytes).map(|(job, _)| job);
        let of_rest = unapplied.iter().filter(|(job, _)| Some(**job) != largest_job).map(|(_, bytes)| bytes);
        Self {
            largest_job,
            largest_job_bytes: room.usable_bytes_after(unapplied.values().sum(), Line::Limit),
            rest_bytes: room.usable_bytes_after(of_rest.sum(), Line::Limit),
        }
    }

    /// Whether the series of a leaf belong to the largest job. Within a record, these series get their memory last.
    pub(super) fn is_of_largest_job(&self, leaf: Scope) -> bool {
        self.largest_job.is_some_and(|job| job.contains(leaf))
    }

    /// A series of a leaf is admitted if the record then has at most this much memory.
    pub(super) fn bytes_for(&self, leaf: Scope) -> u64 {
        if self.is_of_largest_job(leaf) { self.largest_job_bytes } else { self.rest_bytes }
    }
}

fn sum_by_job(series: impl Iterator<Item = (Scope, u64)>) -> BTreeMap<Scope, u64> {
    let mut sums = BTreeMap::new();
    for (scope, bytes) in series {
        *sums.entry(Scope { metric: None, ..scope }).or_default() += bytes;
    }
    sums
}
