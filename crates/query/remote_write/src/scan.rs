//! Compares stored series with the progress, and collects what is to be sent.

use std::collections::{BTreeSet, HashMap, HashSet};

use model::{Exemplar, Labels, TimeRange};
use series::{QueryError, Samples, Series};

use crate::batch::Outgoing;
use crate::census::{CLASSES, Classes, Counts, class_of};
use crate::progress::{Progress, Tally, metric_of, slice_of};
use crate::selection::SeriesSet;

/// Which samples a scan collects.
pub(crate) enum Wanted {
    /// Those that are not sent, of series that can't have such samples before the range. Other series are deferred.
    Unsent,
    /// Those that are not sent, of the series with these hashes.
    UnsentOf(HashSet<u64>),
    /// Those that count as sent, of the metrics with these hashes.
    SentOf(BTreeSet<u32>),
    /// All samples of these classes, in a range before the late window. The samples of all classes count as seen.
    AllOf(Classes),
}

/// One pass over the series of a time range.
pub(crate) struct Scan {
    pub(crate) range: TimeRange,
    pub(crate) wanted: Wanted,
    /// The exemplars that may be sent with the samples, by the hash of their series.
    pub(crate) exemplars: HashMap<u64, Vec<Exemplar>>,
    /// Deferred series of which nothing was sent.
    pub(crate) new: SeriesSet,
    /// Deferred series whose newest sent sample is before the range.
    pub(crate) resumed: SeriesSet,
    /// The oldest of these samples.
    pub(crate) resumed_from_ms: i64,
    /// The samples that counted as sent when they were seen.
    pub(crate) seen: Tally,
    /// The same by class.
    pub(crate) seen_classes: Counts,
    /// The size of what was collected.
    pub(crate) bytes: usize,
    collected: Vec<Outgoing>,
    /// The last series that was seen. A pass that is interrupted continues after it.
    last: Option<Labels>,
}

impl Scan {
    pub(crate) fn new(range: TimeRange, wanted: Wanted) -> Self {
        Self {
            range,
            wanted,
            exemplars: HashMap::new(),
            new: SeriesSet::default(),
            resumed: SeriesSet::default(),
            resumed_from_ms: range.start().as_ms(),
            seen: Tally::new(),
            seen_classes: [0; CLASSES],
            bytes: 0,
            collected: Vec::new(),
            last: None,
        }
    }

    /// Looks at the next series. What is collected counts as sent at once, so it must be sent before the progress is saved.
    pub(crate) fn add(&mut self, batch: Vec<Series>, progress: &mut Progress) -> Result<(), QueryError> {
        let mut samples = Samples::new();
        for series in batch {
            if self.last.as_ref().is_none_or(|last| series.labels > *last) {
                self.add_series(&series, &mut samples, progress)?;
                self.last = Some(series.labels);
            }
        }
        Ok(())
    }

    /// Removes what was collected.
    pub(crate) fn take(&mut self) -> Vec<Outgoing> {
        self.bytes = 0;
        std::mem::take(&mut self.collected)
    }

    fn add_series(
        &mut self,
        series: &Series,
        samples: &mut Samples,
        progress: &mut Progress,
    ) -> Result<(), QueryError> {
        let labels = &series.labels;
        let hash = labels.series_hash().0;
        let metric = metric_of(labels);
        match &self.wanted {
            Wanted::UnsentOf(hashes) if !hashes.contains(&hash) => return Ok(()),
            Wanted::SentOf(metrics) if !metrics.contains(&metric) => return Ok(()),
            _ => series.read(self.range, samples)?,
        }
        let class = class_of(labels);
        if let Wanted::AllOf(classes) = &self.wanted {
            self.seen_classes[class] += (samples.float_times.len() + samples.histogram_times.len()) as u64;
            if classes[class] && !samples.is_empty() {
                self.collect(Outgoing::new(labels.clone(), samples.iter_with_starts().collect()));
            }
            return Ok(());
        }
        let newest_ms = progress.samples.get(&hash).copied();
        let columns = [&samples.float_times, &samples.histogram_times];
        let columns = columns.map(|times| times.split_at(times.partition_point(|time| Some(*time) <= newest_ms)));
        let sent_count = columns.iter().map(|(sent, _)| sent.len()).sum();
        self.seen_classes[class] += sent_count as u64;
        columns.iter().for_each(|(sent, _)| count(&mut self.seen, metric, sent));
        if let Wanted::SentOf(_) = self.wanted {
            self.collect(Outgoing::new(labels.clone(), samples.iter_with_starts().take(sent_count).collect()));
            return Ok(());
        }
        let Some(last_ms) = columns.iter().filter_map(|(_, unsent)| unsent.last()).max() else { return Ok(()) };
        if matches!(self.wanted, Wanted::Unsent) && newest_ms.unwrap_or(progress.floor_ms) < self.range.start().as_ms()
        {
            self.defer(labels, newest_ms);
            return Ok(());
        }
        for (_, unsent) in columns {
            count(&mut progress.tally, metric, unsent);
            progress.census.add(class, unsent);
        }
        progress.samples.insert(hash, *last_ms);
        let mut exemplars = self.exemplars.remove(&hash).unwrap_or_default();
        // The progress forgets sent exemplars that are older than its floor, and does not know those of former owners.
        let assumed_ms = newest_ms.map(|newest_ms| newest_ms.min(progress.inherited_ms).max(progress.floor_ms - 1));
        let sent_ms = progress.exemplars.get(&hash).copied().or(assumed_ms);
        exemplars.retain(|exemplar| Some(exemplar.timestamp.as_ms()) > sent_ms);
        progress.exemplars.extend(exemplars.last().map(|exemplar| (hash, exemplar.timestamp.as_ms())));
        let mut all = samples.iter_with_starts();
        let previous = all.by_ref().take(sent_count).last().map(|(sample, _)| sample.value);
        self.collect(Outgoing { exemplars, previous, ..Outgoing::new(labels.clone(), all.collect()) });
        Ok(())
    }

    fn defer(&mut self, labels: &Labels, newest_ms: Option<i64>) {
        let Some(newest_ms) = newest_ms else { return self.new.insert(labels) };
        self.resumed.insert(labels);
        self.resumed_from_ms = self.resumed_from_ms.min(newest_ms);
    }

    fn collect(&mut self, series: Outgoing) {
        self.bytes += series.size_bytes();
        self.collected.push(series);
    }
}

/// Adds samples with these ascending times.
fn count(tally: &mut Tally, metric: u32, times: &[i64]) {
    for run in times.chunk_by(|a, b| slice_of(*a) == slice_of(*b)) {
        *tally.entry((slice_of(run[0]), metric)).or_default() += run.len() as u64;
    }
}
