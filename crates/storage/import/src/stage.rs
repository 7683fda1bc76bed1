//! Reads a unit into a sorter, in steps.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;

use compactor::Sorter;
use model::{Histogram, Labels, TimeRange, is_stale};
use series::Samples;

use crate::unit::{DAY_MS, Open, ReadError, Reader, days_of};
use crate::{ImportError, Options};

/// A step ends after this much work, so that progress is reported and the import can be cancelled. A sample counts 1.
const STEP_WORK: usize = 1 << 21;
/// The work for a piece, apart from its samples.
const PIECE_WORK: usize = 100;

/// Takes the samples of a unit.
pub(crate) enum Sink {
    Sorter(Box<Sorter>),
    /// The number of samples of each day, in a dry run.
    Counts(BTreeMap<i64, u64>),
}

/// The reading of one unit.
pub(crate) struct Stage {
    open: Option<Open>,
    reader: Option<Box<dyn Reader>>,
    options: Arc<Options>,
    external_labels: Labels,
    range: TimeRange,
    /// The days in `range` that are not wanted.
    skipped_days: BTreeSet<i64>,
    samples: Samples,
    pub(crate) read_samples: u64,
    pub(crate) repeated_samples: u64,
    pub(crate) damage: Option<Damage>,
}

/// The places of a unit where samples are lost.
pub(crate) struct Damage {
    /// The description of the first one.
    first: String,
    count: u64,
}

impl Damage {
    pub(crate) fn note(damage: &mut Option<Self>, description: String) {
        damage.get_or_insert(Self { first: description, count: 0 }).count += 1;
    }
}

impl fmt::Display for Damage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.first)?;
        if self.count > 1 { write!(f, ", and {} more parts", self.count - 1) } else { Ok(()) }
    }
}

impl Stage {
    pub(crate) fn new(
        open: Open,
        options: Arc<Options>,
        external_labels: Labels,
        range: TimeRange,
        mut skipped_days: BTreeSet<i64>,
    ) -> Self {
        skipped_days.retain(|day| days_of(range).contains(day));
        Self {
            open: Some(open),
            reader: None,
            options,
            external_labels,
            range,
            skipped_days,
            samples: Samples::new(),
            read_samples: 0,
            repeated_samples: 0,
            damage: None,
        }
    }

    pub(crate) fn is_done(&self) -> bool {
        self.open.is_none() && self.reader.is_none()
    }

    /// The part that is read, from 0 to 1.
    pub(crate) fn progress(&self) -> f64 {
        self.reader.as_ref().map_or(f64::from(self.is_done()), |reader| reader.progress())
    }

    /// Reads some samples, at most until the sorter is full. Blocks the thread.
    pub(crate) fn step(&mut self, sink: &mut Sink) -> Result<(), ImportError> {
        if let Some(open) = self.open.take() {
            match open(self.range) {
                Ok(reader) => self.reader = Some(reader),
                Err(error) => self.note(error)?,
            }
        }
        let mut work = 0;
        while let Some(reader) = &mut self.reader
            && work < STEP_WORK
            && !matches!(sink, Sink::Sorter(sorter) if sorter.is_full())
        {
            match reader.next(&|own| self.options.labels_of(own, &self.external_labels), &mut self.samples) {
                Ok(Some(labels)) => self.add(&labels, sink),
                Ok(None) => self.reader = None,
                Err(error) => self.note(error)?,
            }
            work += PIECE_WORK + self.samples.len();
        }
        Ok(())
    }

    fn note(&mut self, error: ReadError) -> Result<(), ImportError> {
        match error {
            ReadError::Damaged(error) => Damage::note(&mut self.damage, error.to_string()),
            ReadError::Failed(error) => return Err(error.into()),
        }
        Ok(())
    }

    fn add(&mut self, labels: &Labels, sink: &mut Sink) {
        let wanted = self.range.start().as_ms()..self.range.end().as_ms();
        tsdb::retain(&mut self.samples, |time| wanted.contains(&time));
        if !self.skipped_days.is_empty() {
            tsdb::retain(&mut self.samples, |time| !self.skipped_days.contains(&time.div_euclid(DAY_MS)));
        }
        if self.samples.is_empty() {
            return;
        }
        if let Some(fault) = fault_of(labels) {
            return Damage::note(&mut self.damage, fault);
        }
        simplify_markers(&mut self.samples);
        self.repeated_samples += tsdb::sort(&mut self.samples) as u64;
        self.read_samples += self.samples.len() as u64;
        match sink {
            Sink::Sorter(sorter) => sorter.add(labels, &self.samples),
            Sink::Counts(counts) => {
                let times = self.samples.float_times.iter().chain(&self.samples.histogram_times);
                times.for_each(|time| *counts.entry(time.div_euclid(DAY_MS)).or_default() += 1);
            }
        }
    }
}

/// Why a series can't be stored. No receiver stores such series either, and exports would not find those without a metric name.
pub(crate) fn fault_of(labels: &Labels) -> Option<String> {
    if labels.metric().is_empty() {
        return Some(format!("the series {labels} has no metric name"));
    }
    labels.iter().any(|(name, _)| name.is_empty()).then(|| format!("the series {labels} has a label without a name"))
}

/// Reduces staleness markers to what a chunk keeps of them, which is their timestamp. Otherwise the checksums would differ.
fn simplify_markers(samples: &mut Samples) {
    for (start, value) in samples.float_starts.iter_mut().zip(&samples.floats) {
        if is_stale(*value) {
            *start = 0;
        }
    }
    for (at, histogram) in samples.histograms.iter_mut().enumerate() {
        if histogram.is_stale() {
            *histogram = Arc::new(Histogram::stale());
            if let Some(start) = samples.histogram_starts.get_mut(at) {
                *start = 0;
            }
        }
    }
}
