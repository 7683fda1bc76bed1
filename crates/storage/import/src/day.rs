//! Adds to a cluster what it lacks of a sorted day, and reads the result back.

use std::sync::Arc;

use cluster_state::day_range;
use compactor::Verdict;
use model::TenantId;
use read_back::{Comparison, ReadBackError, Tally};
use runs::RunFile;
use series::QueryError;
use stdx::CpuPool;

use crate::error::failed;
use crate::scratch::Scratch;
use crate::{ImportError, Target};

/// A day of a tenant on its way into a cluster.
pub(crate) struct Day<'a> {
    pub(crate) target: &'a Target,
    pub(crate) scratch: &'a Scratch,
    pub(crate) cpu: &'a CpuPool,
    pub(crate) tenant: &'a TenantId,
    pub(crate) day: i64,
    /// The key of its blocks, if it has one.
    pub(crate) key: Option<u128>,
}

/// What has become of the samples of a day.
pub(crate) struct Stored {
    /// What a query returns of them.
    pub(crate) comparison: Comparison,
    /// Those of the present ones that it did not return before.
    pub(crate) added: Tally,
    /// Whether an earlier import had stored these too.
    pub(crate) is_revived: bool,
}

/// Why a day is not confirmed.
pub(crate) enum DayError {
    /// A query of this day fails, because a file of the cluster is damaged. The import goes on.
    Unreadable(QueryError),
    /// The import ends.
    Failed(ImportError),
}

impl From<ImportError> for DayError {
    fn from(error: ImportError) -> Self {
        Self::Failed(error)
    }
}

impl From<ReadBackError> for DayError {
    fn from(error: ReadBackError) -> Self {
        match error {
            ReadBackError::Query(error @ QueryError::Corrupt(_)) => Self::Unreadable(error),
            error => Self::Failed(failed("compare a day with the cluster")(error)),
        }
    }
}

impl Day<'_> {
    /// Whether the day is as it was when a query returned all samples of its key, and can still be read.
    pub(crate) async fn is_confirmed(&self) -> Result<bool, ImportError> {
        let Some(key) = self.key else { return Ok(false) };
        let state = self.target.day(self.tenant, self.day).await?;
        if !state.receipt(key).is_some_and(|receipt| state.has(receipt)) {
            return Ok(false);
        }
        let read_back = self.target.read_back(self.tenant, self.cpu).await?;
        match read_back.check_readable(day_range(self.day)).await.map_err(DayError::from) {
            Ok(()) => Ok(true),
            // The comparison of the day reports that, if the damage affects its samples.
            Err(DayError::Unreadable(_)) => Ok(false),
            Err(DayError::Failed(error)) => Err(error),
        }
    }

    /// Adds those samples of some files in the scratch folder that a query does not return.
    pub(crate) async fn store(&self, files: &[Arc<RunFile>]) -> Result<Stored, DayError> {
        let key = self.key.unwrap_or_else(|| files.iter().map(|file| file.hash).fold(0, u128::wrapping_add));
        let expected = self.scratch.expected(files);
        let is_shipped = self.target.shipped_before_ms(self.tenant).await? >= day_range(self.day).end().as_ms();
        let mut state = self.target.day(self.tenant, self.day).await?;
        let was_imported = state.has(key);
        let before = self.target.read_back(self.tenant, self.cpu).await?.compare(&expected).await?;
        let is_in_runs = before.present == 0 || is_shipped && !state.has_blocks();
        let mut comparison = before.clone();
        if before.missing.samples > 0 && self.add_missing(files, &before).await? {
            state = self.target.day(self.tenant, self.day).await?;
            comparison = self.target.read_back(self.tenant, self.cpu).await?.compare(&expected).await?;
            // An aggregate that begins or ends with an added sample seems to include the samples that it covers.
            let covered =
                before.conflicting.samples.saturating_sub(comparison.conflicting.samples).min(comparison.present);
            comparison.present -= covered;
            comparison.conflicting += Tally { samples: covered, ..before.conflicting.clone() };
        }
        if comparison.present == comparison.total()
            && let Some(receipt) = state.receipt(key)
        {
            let receipt = self.key.filter(|_| is_in_runs).map(|_| receipt);
            let keys = [key].into_iter().chain(receipt).filter(|key| !state.has(*key)).collect();
            let recorded = self.target.destination.record(self.tenant, self.day, keys).await;
            recorded.map_err(failed("record the import of a day"))?;
        }
        let added = Tally { samples: comparison.present.saturating_sub(before.present), ..before.missing };
        Ok(Stored { comparison, is_revived: was_imported && added.samples > 0, added })
    }

    /// Returns whether the cluster takes samples of this day.
    async fn add_missing(&self, files: &[Arc<RunFile>], before: &Comparison) -> Result<bool, DayError> {
        let destination = &self.target.destination;
        if destination.verdict(self.tenant, self.day).await.map_err(failed("ask the cluster"))? != Verdict::Wanted {
            return Ok(false);
        }
        let folder = destination.new_folder(self.tenant);
        let uploaded = match before.missing.samples == before.total() {
            true => self.scratch.upload(files, destination.bucket(), &folder).await?,
            false => self.write_missing(files, &folder).await?,
        };
        let added = destination.add_files(self.tenant, self.day, uploaded).await;
        added.map_err(failed("add a day to the cluster"))?;
        Ok(true)
    }

    /// Writes the missing samples to a folder of the cluster's bucket.
    async fn write_missing(&self, files: &[Arc<RunFile>], folder: &str) -> Result<Vec<Arc<RunFile>>, DayError> {
        let read_back = self.target.read_back(self.tenant, self.cpu).await?;
        let mut differences = read_back.differences(&self.scratch.expected(files)).await?;
        let mut sorter = self.scratch.sorter()?;
        while let Some(batch) = differences.next_missing().await? {
            let add = move || {
                batch.iter().for_each(|missing| sorter.add(&missing.labels, &missing.samples));
                sorter
            };
            sorter = self.cpu.run(add).await;
            if sorter.is_full() {
                self.scratch.spill(&mut sorter).await?;
            }
        }
        let sorted = sorter.finish_day(self.day, self.target.destination.bucket(), folder).await;
        Ok(sorted.map_err(failed("write a day to the bucket"))?.files)
    }
}
