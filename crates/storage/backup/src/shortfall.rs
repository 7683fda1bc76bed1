//! Why a query does not return all samples of a backup after a restore.

use std::collections::BTreeSet;

use read_back::{Tally, advice_on_deletions};
use stdx::ByteSize;

use crate::date_of;

/// What a query does not return of the backup of a tenant, or soon will not, by its reason.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Shortfalls {
    /// The deletions of the cluster that hide samples.
    pub deletions: BTreeSet<u64>,
    /// The days from which the retention removes samples.
    pub expired_days: BTreeSet<i64>,
    /// The days of which the retention keeps only aggregates.
    pub downsampled_days: BTreeSet<i64>,
    /// The limit by size, if the tenant is above it.
    pub exceeded_size: Option<ByteSize>,
    /// The days whose raw samples can't replace the cluster's aggregates, which have further samples.
    pub aggregated_days: BTreeSet<i64>,
    /// The days whose aggregates have the samples of a deletion that is not added.
    pub inseparable_days: BTreeSet<i64>,
    /// The days whose samples were restored before, and were deleted or removed since.
    pub withheld_days: BTreeSet<i64>,
    /// The samples in whose place the cluster has other values.
    pub conflicting: Tally,
    /// The faults of the files of the cluster that the backup can't replace.
    pub lost_files: BTreeSet<String>,
    /// The faults of the files of the backup.
    pub backup_files: BTreeSet<String>,
    /// Why the cluster has refused samples.
    pub refusals: BTreeSet<String>,
    /// The days with samples that a query does not return after the restore, for no other known reason.
    pub missing_days: BTreeSet<i64>,
}

impl Shortfalls {
    /// Whether a query returns everything.
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// Each reason, with what a person can do about it.
    pub fn messages(&self) -> Vec<String> {
        const LONGER: &str =
            "If you need them, set a longer retention with `ringwood ctl retention set`, and restore again";
        let mut messages = Vec::new();
        if !self.deletions.is_empty() {
            let advice = advice_on_deletions(&self.deletions);
            messages.push(format!("a deletion that is not completed hides samples of the backup. {advice}"));
        }
        let by_days = [
            (&self.expired_days, "the retention removes samples", LONGER),
            (&self.downsampled_days, "the retention keeps only hourly aggregates", LONGER),
            (
                &self.aggregated_days,
                "the cluster has only hourly aggregates",
                "They have samples that the backup lacks, so they are kept. Restore into a new cluster to get the raw samples",
            ),
            (
                &self.inseparable_days,
                "the restore leaves out the aggregates",
                "They have samples of a deletion that would also apply to the cluster's own ones. Restore into a new cluster",
            ),
            (
                &self.withheld_days,
                "the restore leaves out samples",
                "They were restored before, and deleted or removed since. --again brings them back",
            ),
            (
                &self.missing_days,
                "a query does not return all samples",
                "Restore again once the other errors, if any, are repaired",
            ),
        ];
        for (days, what, advice) in by_days {
            messages.extend(text_of(days).map(|days| format!("{what} of {days}. {advice}")));
        }
        if let Some(limit) = self.exceeded_size {
            messages.push(format!(
                "its samples exceed the retention by size of {}, which removes the oldest. Raise that limit, and restore again",
                limit.rounded()
            ));
        }
        if let Tally { samples, example: Some(example) } = &self.conflicting {
            messages.push(format!(
                "the cluster keeps its other values for {samples} samples, such as those of {example}. To get those of the backup, \
                 delete them with `ringwood ctl delete-series`, and restore again"
            ));
        }
        messages.extend(self.lost_files.iter().map(|fault| {
            format!(
                "{fault}, and it may have samples that the backup lacks. Queries that need it fail. Put a copy in its place, or \
                 delete it and run `ringwood ctl catalog rebuild`; then restore again"
            )
        }));
        messages.extend(
            self.backup_files.iter().map(|fault| format!("{fault}, so its day or its aggregates are left out")),
        );
        messages.extend(self.refusals.iter().cloned());
        messages
    }
}

fn text_of(days: &BTreeSet<i64>) -> Option<String> {
    let first = date_of(*days.first()?);
    let last = date_of(*days.last()?);
    Some(if days.len() == 1 { first } else { format!("{} days from {first} to {last}", days.len()) })
}
