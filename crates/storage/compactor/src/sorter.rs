//! Sorts series that come in any order into the files of runs, in bounded memory.

use std::collections::BTreeMap;
use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;

use bucket::Bucket;
use cluster_state::{day_of, day_range};
use model::{Labels, TimeRange, Timestamp};
use runs::RunFile;
use series::{Chunk, Samples, Series};
use stdx::{CpuPool, Disk};

use crate::merge::{Convert, Inputs, MergeError, Output, Source};
use crate::{Checksum, Workspace};

/// The size of the decoded samples at which a sorter is full.
const BUFFER_BYTES: usize = 128 << 20;
/// So many spills of one size are merged into one of the next size. Each needs up to 4 MB while it is read.
const MERGED_SPILLS: usize = 32;

/// Collects samples, and writes those of each day as the files of one run. Of two with the same timestamp, the first one is kept.
pub struct Sorter {
    scratch: Bucket,
    workspace: Workspace,
    days: BTreeMap<i64, Day>,
    spill_count: u64,
    pub(crate) buffer_bytes: usize,
}

#[derive(Default)]
struct Day {
    /// In the order in which they were added.
    buffered: Vec<Series>,
    buffered_bytes: usize,
    /// Oldest first, each with the number of times that its samples were merged.
    spills: Vec<(u32, Vec<Arc<RunFile>>)>,
    source: Checksum,
    duplicates: Checksum,
}

/// The files of a day. `source` is the sum of the other two checksums.
#[derive(Clone, Debug, Default)]
pub struct Sorted {
    /// In the order of their series; none if the day has no samples.
    pub files: Vec<Arc<RunFile>>,
    /// What was added.
    pub source: Checksum,
    /// What the files have. They were read back from the bucket.
    pub stored: Checksum,
    /// The samples that were left out, because their series had one with the same timestamp.
    pub duplicates: Checksum,
}

impl Sorter {
    /// A sorter that keeps spills in `scratch`, which nothing else may use, and the file that it is writing in `scratch_file`.
    pub fn new(scratch: Bucket, cpu: CpuPool, disk: Arc<dyn Disk>, scratch_file: PathBuf) -> Self {
        let workspace = Workspace { cpu, disk, scratch_file };
        Self { scratch, workspace, days: BTreeMap::new(), spill_count: 0, buffer_bytes: BUFFER_BYTES }
    }

    /// Adds samples of a series. The timestamps of its floats must ascend, and those of its histograms too.
    pub fn add(&mut self, labels: &Labels, samples: &Samples) {
        let starts = |starts: &[i64], rows: Range<usize>| starts.get(rows).unwrap_or_default().to_vec();
        for (day, rows) in rows_by_day(&samples.float_times) {
            let float_times = samples.float_times[rows.clone()].into();
            let floats = samples.floats[rows.clone()].into();
            let float_starts = starts(&samples.float_starts, rows);
            self.buffer(day, labels, Samples { float_times, floats, float_starts, ..Samples::new() });
        }
        for (day, rows) in rows_by_day(&samples.histogram_times) {
            let histogram_times = samples.histogram_times[rows.clone()].into();
            let histograms = samples.histograms[rows.clone()].into();
            let histogram_starts = starts(&samples.histogram_starts, rows);
            self.buffer(day, labels, Samples { histogram_times, histograms, histogram_starts, ..Samples::new() });
        }
    }

    fn buffer(&mut self, day: i64, labels: &Labels, samples: Samples) {
        let day = self.days.entry(day).or_default();
        day.source += Checksum::of(labels, &samples);
        let buckets = samples.histograms.iter().map(|it| it.positive_buckets.len() + it.negative_buckets.len());
        let words = buckets.sum::<usize>() + samples.float_starts.len();
        let series = Series { labels: labels.clone(), chunks: vec![Chunk::Samples(Arc::new(samples))] };
        day.buffered_bytes += series.size_bytes() + size_of::<Samples>() + 8 * words;
        day.buffered.push(series);
    }

    /// Whether it should [spill](Self::spill) before more is added.
    pub fn is_full(&self) -> bool {
        self.days.values().map(|day| day.buffered_bytes).sum::<usize>() >= self.buffer_bytes
    }

    /// The days that have samples, ascending.
    pub fn days(&self) -> Vec<i64> {
        self.days.keys().copied().collect()
    }

    /// Moves the samples from memory to the scratch bucket.
    ///
    /// # Errors
    /// If that can't be written. The sorter has then lost samples.
    pub async fn spill(&mut self) -> Result<(), MergeError> {
        for (number, mut day) in std::mem::take(&mut self.days) {
            let mut level = 0;
            let mut from = day.spills.len();
            while !day.buffered.is_empty() || day.spills.len() - from >= MERGED_SPILLS {
                self.spill_count += 1;
                let folder = format!("spill-{}", self.spill_count);
                let (files, _) = self.merge(&mut day, from, &self.scratch, &folder).await?;
                day.spills.push((level, files));
                from = day.spills.partition_point(|(other, _)| *other > level);
                level += 1;
            }
            self.days.insert(number, day);
        }
        Ok(())
    }

    /// Writes the samples of a day below `folder`, reads them back, and forgets them.
    ///
    /// # Errors
    /// If a request fails, or the files have other samples than were added.
    pub async fn finish_day(&mut self, day: i64, bucket: &Bucket, folder: &str) -> Result<Sorted, MergeError> {
        let mut day = self.days.remove(&day).unwrap_or_default();
        let (files, stored) = self.merge(&mut day, 0, bucket, folder).await?;
        if day.source != stored + day.duplicates {
            return Err(MergeError::Differs(folder.to_owned()));
        }
        Ok(Sorted { files, source: day.source, stored, duplicates: day.duplicates })
    }

    /// Takes the spills from a place on, and the buffered series, and writes them as files.
    async fn merge(
        &self,
        day: &mut Day,
        from: usize,
        bucket: &Bucket,
        folder: &str,
    ) -> Result<(Vec<Arc<RunFile>>, Checksum), MergeError> {
        let spills = day.spills.split_off(from);
        let mut buffered = std::mem::take(&mut day.buffered);
        day.buffered_bytes = 0;
        let sort = move || {
            buffered.sort_by(|a, b| (a.labels.metric(), &a.labels).cmp(&(b.labels.metric(), &b.labels)));
            buffered
        };
        let mut sources: Vec<_> = spills.iter().map(|(_, files)| Source::of_run(self.scratch.clone(), files)).collect();
        sources.push(Source::Memory(self.workspace.cpu.run(sort).await.into_iter()));
        let target = self.workspace.target(bucket, folder);
        let mut files = Vec::new();
        let counted = target.write(Inputs::new(sources), Counted::default(), |file| files.push(Arc::new(file))).await?;
        day.duplicates += counted.duplicates;
        for file in spills.into_iter().flat_map(|(_, files)| files) {
            self.scratch.delete(&file.key).await?;
        }
        Ok((files, counted.stored))
    }
}

/// The days of ascending timestamps, with their places.
fn rows_by_day(times: &[i64]) -> impl Iterator<Item = (i64, Range<usize>)> {
    let mut from = 0;
    std::iter::from_fn(move || {
        let day = day_of(Timestamp(*times.get(from)?));
        let length = times[from..].partition_point(|time| *time < day_range(day).end().as_ms()).max(1);
        from += length;
        Some((day, from - length..from))
    })
}

/// Writes all samples, and adds up what it keeps and what it leaves out.
#[derive(Default)]
struct Counted {
    samples: Samples,
    stored: Checksum,
    duplicates: Checksum,
}

impl Convert for Counted {
    fn add(&mut self, series: &Series, output: &mut Output) -> Result<usize, MergeError> {
        let read = series.read_stored(TimeRange::ALL, &mut self.samples)?;
        let stored = Checksum::of(&series.labels, &self.samples);
        output.add(&series.labels, &self.samples)?;
        self.stored += stored;
        if read > self.samples.len() {
            for chunk in &series.chunks {
                let part = Series { labels: series.labels.clone(), chunks: vec![chunk.clone()] };
                part.read_stored(TimeRange::ALL, &mut self.samples)?;
                self.duplicates += Checksum::of(&series.labels, &self.samples);
            }
            self.duplicates = self.duplicates - stored;
        }
        Ok(read)
    }
}
