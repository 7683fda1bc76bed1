//! Sorts aggregates that come in any order, in bounded memory.
//!
//! A [`Sorter`] does the work: each aggregate passes it as one float for each of its [words](Hour::to_bits).

use std::collections::BTreeSet;
use std::sync::Arc;

use bucket::Bucket;
use cluster_state::PERIOD_DAYS;
use model::{Labels, TenantId, TimeRange};
use runs::{Aggregates, RunFile};
use series::{HOUR_MS, Hour, Samples, Series};

use crate::merge::{Convert, HourWriter, Inputs, MergeError, Output, Source};
use crate::{Destination, DestinationError, Incoming, Overlap, Sorter, Workspace};

/// The number of words of an aggregate.
const WORDS: usize = 14;

/// Collects hourly aggregates, and adds those of each period to a cluster. Of two for one series and hour, the first one is kept.
pub struct HourSorter {
    sorter: Sorter,
    scratch: Bucket,
    workspace: Workspace,
}

impl HourSorter {
    /// A sorter that keeps its files in `scratch`, which nothing else may use.
    pub fn new(scratch: Bucket, workspace: Workspace) -> Self {
        let Workspace { cpu, disk, scratch_file } = workspace.clone();
        Self { sorter: Sorter::new(scratch.clone(), cpu, disk, scratch_file), scratch, workspace }
    }

    /// Adds ascending aggregates of a series.
    pub fn add(&mut self, labels: &Labels, hours: &[Hour]) {
        let mut words = Samples::new();
        for hour in hours {
            // The aggregate of midnight begins one ms before that of the first hour.
            let first_ms = hour.start_ms + hour.start_ms.rem_euclid(HOUR_MS) * WORDS as i64;
            words.float_times.extend(first_ms..first_ms + WORDS as i64);
            words.floats.extend(hour.to_bits().map(f64::from_bits));
        }
        self.sorter.add(labels, &words);
    }

    /// Whether it should [spill](Self::spill) before more is added.
    pub fn is_full(&self) -> bool {
        self.sorter.is_full()
    }

    /// Moves the aggregates from memory to the scratch bucket.
    ///
    /// # Errors
    /// If that can't be written. The sorter has then lost aggregates.
    pub async fn spill(&mut self) -> Result<(), MergeError> {
        self.sorter.spill().await
    }

    /// The periods that have aggregates, ascending.
    pub fn periods(&self) -> Vec<i64> {
        let periods: BTreeSet<i64> = self.sorter.days().into_iter().map(|day| day.div_euclid(PERIOD_DAYS)).collect();
        periods.into_iter().collect()
    }

    /// Adds the aggregates of a period to a cluster, and forgets them.
    ///
    /// # Errors
    /// As [`Destination::add_aggregates`].
    pub async fn finish_period(
        &mut self,
        period: i64,
        destination: &Destination,
        tenant: &TenantId,
    ) -> Result<Overlap, DestinationError> {
        let aggregates = Arc::new(self.write_period(period).await?);
        let sets = [aggregates.clone()];
        let incoming = Incoming { tenant, period, bucket: &self.scratch, sets: &sets, removes_files: false };
        let overlap = destination.add_aggregates(&incoming, &self.workspace).await?;
        self.delete(&aggregates.files).await?;
        Ok(overlap)
    }

    /// Writes the aggregates of a period to the scratch bucket, and forgets them.
    ///
    /// # Errors
    /// If that can't be read or written.
    pub async fn write_period(&mut self, period: i64) -> Result<Aggregates, MergeError> {
        let mut days = self.sorter.days();
        days.retain(|day| day.div_euclid(PERIOD_DAYS) == period);
        let mut sources = Vec::new();
        let mut sorted_files = Vec::new();
        for day in &days {
            let sorted = self.sorter.finish_day(*day, &self.scratch, &format!("day-{day}")).await?;
            sources.push(Source::of_run(self.scratch.clone(), &sorted.files));
            sorted_files.extend(sorted.files);
        }
        let folder = format!("period-{period}");
        let unpack = Unpack { writer: HourWriter::new(period), words: Samples::new() };
        let mut files = Vec::new();
        let target = self.workspace.target(&self.scratch, &folder);
        target.write(Inputs::new(sources), unpack, |file| files.push(Arc::new(file))).await?;
        self.delete(&sorted_files).await?;
        let mut aggregates = Aggregates::of_files(period, files);
        aggregates.days.retain(|day, _| days.contains(day));
        Ok(aggregates)
    }

    async fn delete(&self, files: &[Arc<RunFile>]) -> Result<(), MergeError> {
        for file in files {
            self.scratch.delete(&file.key).await?;
        }
        Ok(())
    }
}

/// Writes the aggregates whose words a series has.
struct Unpack {
    writer: HourWriter,
    words: Samples,
}

impl Convert for Unpack {
    fn add(&mut self, series: &Series, output: &mut Output) -> Result<usize, MergeError> {
        let read = series.read_stored(TimeRange::ALL, &mut self.words)?;
        let (words, _) = self.words.floats.as_chunks::<WORDS>();
        let hours: Vec<Hour> = words.iter().map(|words| Hour::from_bits(words.map(f64::to_bits))).collect();
        self.writer.add(&series.labels, &hours, output)?;
        Ok(read)
    }
}
