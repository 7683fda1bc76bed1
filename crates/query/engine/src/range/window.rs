//! Windows of samples that move with the steps.

use std::ops::Range;
use std::sync::Arc;

use model::Histogram;
use series::{QueryError, Samples};

use super::RangeCall;
use super::frame::{Frame, Frames};
use crate::grid::Grid;
use crate::table::NewRow;
use crate::tally::{MemoryUse, Reads, Uniformity, histogram_weight};

/// The samples that a function reads for one step.
#[derive(Clone, Copy, Debug)]
pub(super) struct Window<'a> {
    pub(super) floats: Points<'a, f64>,
    pub(super) histograms: Points<'a, Arc<Histogram>>,
    /// The range, without the extensions of `anchored` and `smoothed`: it excludes `start` and includes `end`.
    pub(super) start: i64,
    pub(super) end: i64,
    pub(super) step: usize,
    /// The time of the step.
    pub(super) time: i64,
}

/// Samples of one type.
#[derive(Debug)]
pub(super) struct Points<'a, T> {
    pub(super) times: &'a [i64],
    pub(super) values: &'a [T],
    /// Their start timestamps, 0 where unknown; may be shorter than `times`.
    starts: &'a [i64],
    /// The position of the first one within the series.
    pub(super) first: usize,
}

// Derived implementations would require `T: Copy`.
impl<T> Clone for Points<'_, T> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<T> Copy for Points<'_, T> {}

/// The result of a function for a window.
#[derive(Debug)]
pub(super) enum Outcome {
    Nothing,
    Float(f64),
    Histogram(Arc<Histogram>),
}

impl<'a, T> Points<'a, T> {
    fn new(times: &'a [i64], values: &'a [T], starts: &'a [i64], from: usize, to: usize) -> Self {
        let starts = starts.get(from..to.min(starts.len())).unwrap_or_default();
        Self { times: &times[from..to], values: &values[from..to], starts, first: from }
    }

    /// Samples without start timestamps.
    pub(super) fn without_starts(times: &'a [i64], values: &'a [T]) -> Self {
        Self { times, values, starts: &[], first: 0 }
    }

    pub(super) fn len(&self) -> usize {
        self.values.len()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.values.is_empty()
    }

    /// The start timestamp of a sample; 0 if it is unknown.
    pub(super) fn start(&self, at: usize) -> i64 {
        self.starts.get(at).copied().unwrap_or_default()
    }

    /// The samples up to a time.
    pub(super) fn until(&self, time: i64) -> Self {
        let count = self.times.partition_point(|own| *own <= time);
        Self { times: &self.times[..count], values: &self.values[..count], ..*self }
    }

    /// The samples from a position on.
    pub(super) fn skip(&self, count: usize) -> Self {
        let starts = self.starts.get(count..).unwrap_or_default();
        Self { times: &self.times[count..], values: &self.values[count..], starts, first: self.first + count }
    }
}

impl Outcome {
    pub(super) fn histogram(histogram: Histogram) -> Self {
        Self::Histogram(Arc::new(histogram))
    }
}

/// The counters that are updated while windows move.
pub(super) struct Counters<'a> {
    pub(super) memory_use: &'a mut MemoryUse,
    pub(super) alike: &'a mut Uniformity,
    pub(super) transient: &'a mut u64,
    /// Counts samples read from storage. The samples of subqueries are counted by the subquery.
    pub(super) reads: Option<&'a mut Reads>,
}

/// Applies a function to each non-empty window and writes the results.
///
/// # Errors
/// Those of the function.
pub(super) fn for_each_window(
    call: &RangeCall,
    samples: &Samples,
    grid: Grid,
    frames: &mut Frames,
    counters: Counters<'_>,
    row: &mut NewRow<'_>,
    mut function: impl FnMut(Window<'_>) -> Result<Outcome, QueryError>,
) -> Result<(), QueryError> {
    over_windows(call, samples, grid, frames, counters, |windows| windows.evaluate(row, &mut function))
}

/// Passes the windows of all steps to `evaluate`, which writes the results and returns their size in samples.
///
/// # Errors
/// The errors of `evaluate`.
pub(super) fn over_windows(
    call: &RangeCall,
    samples: &Samples,
    grid: Grid,
    frames: &mut Frames,
    counters: Counters<'_>,
    write: impl FnOnce(&Windows<'_>) -> Result<u64, QueryError>,
) -> Result<(), QueryError> {
    let floats = frames.of(call, grid, &samples.float_times);
    let histograms = (!samples.histograms.is_empty()).then(|| Frame::new(call, grid, &samples.histogram_times));
    let windows = Windows { call, samples, grid, floats, histograms };
    let mut own = windows.count(counters.reads);
    let written = write(&windows)?;
    // The last window stays in memory until the next series, the results until the end.
    own.peak = own.peak.max(own.rest + written);
    own.rest = written;
    counters.memory_use.then(own);
    counters.alike.see(own);
    *counters.transient = (*counters.transient).max(own.peak - own.rest);
    Ok(())
}

/// The windows of a series.
pub(super) struct Windows<'a> {
    call: &'a RangeCall,
    samples: &'a Samples,
    grid: Grid,
    pub(super) floats: &'a Frame,
    /// Those of histograms, if there are any.
    histograms: Option<Frame>,
}

impl Windows<'_> {
    /// The steps whose windows may have samples.
    fn steps(&self) -> Range<usize> {
        if self.histograms.is_some() { 0..self.grid.len() } else { self.floats.steps.clone() }
    }

    /// Counts the samples of all windows as read, if there is a counter. Returns the size of the largest window and of
    /// the last one.
    fn count(&self, reads: Option<&mut Reads>) -> MemoryUse {
        let steps = self.steps();
        let Frame { from, to, fresh, .. } = self.floats;
        let [from, to, fresh] = [from, to, fresh].map(|column| &column[steps.clone()]);
        let weights = self.histograms.as_ref().map(|frame| (frame, Weights::new(self.samples)));
        if let Some(reads) = reads {
            if reads.queryable.is_empty() {
                *reads = Reads::none(self.grid);
            }
            for ((queryable, from), to) in reads.queryable[steps.clone()].iter_mut().zip(from).zip(to) {
                *queryable += (to - from) as u64;
            }
            for ((new, fresh), to) in reads.new[steps.clone()].iter_mut().zip(fresh).zip(to) {
                *new += (to - fresh) as u64;
            }
            if let Some((frame, weights)) = &weights {
                for step in 0..self.grid.len() {
                    reads.queryable[step] += weights.of(frame.from[step], frame.to[step]);
                    reads.new[step] += weights.of(frame.fresh[step], frame.to[step]);
                }
            }
        }
        let floats = from.iter().zip(to).map(|(from, to)| (to - from) as u64);
        let see = |own: MemoryUse, size: u64| MemoryUse { peak: own.peak.max(size), rest: size };
        match weights {
            None => floats.chain((steps.end < self.grid.len()).then_some(0)).fold(MemoryUse::default(), see),
            Some((frame, weights)) => {
                let histograms = frame.from.iter().zip(&frame.to).map(|(from, to)| weights.of(*from, *to));
                floats.zip(histograms).map(|(floats, histograms)| floats + histograms).fold(MemoryUse::default(), see)
            }
        }
    }

    /// Writes the result of a function for each window. Returns the size of the results in samples.
    fn evaluate(
        &self,
        row: &mut NewRow<'_>,
        function: &mut impl FnMut(Window<'_>) -> Result<Outcome, QueryError>,
    ) -> Result<u64, QueryError> {
        let Self { samples, .. } = self;
        let mut written = 0;
        let steps = self.steps();
        let bounds = self.floats.from[steps.clone()].iter().zip(&self.floats.to[steps.clone()]);
        for (step, (from, to)) in steps.zip(bounds) {
            if from == to && self.histograms.is_none() {
                continue;
            }
            let floats = Points::new(&samples.float_times, &samples.floats, &samples.float_starts, *from, *to);
            let histograms = match &self.histograms {
                Some(frame) => Points::new(
                    &samples.histogram_times,
                    &samples.histograms,
                    &samples.histogram_starts,
                    frame.from[step],
                    frame.to[step],
                ),
                None => Points::new(&[], &[], &[], 0, 0),
            };
            if floats.is_empty() && histograms.is_empty() {
                continue;
            }
            let time = self.grid.time(step);
            let end = self.call.reference.time(time);
            let start = end.saturating_sub(self.call.range);
            match function(Window { floats, histograms, start, end, step, time })? {
                Outcome::Nothing => {}
                Outcome::Float(value) => {
                    row.set(step, value);
                    written += 1;
                }
                Outcome::Histogram(value) => {
                    written += histogram_weight(value.size_bytes());
                    row.push_histogram(step, value);
                }
            }
        }
        Ok(written)
    }
}

/// Prefix sums of the histograms' sizes, in samples.
struct Weights(Vec<u64>);

impl Weights {
    fn new(samples: &Samples) -> Self {
        let mut sum = 0;
        let weights = samples.histograms.iter().map(|histogram| {
            sum += histogram_weight(histogram.size_bytes());
            sum
        });
        Self(std::iter::once(0).chain(weights).collect())
    }

    fn of(&self, from: usize, to: usize) -> u64 {
        if from >= to { 0 } else { self.0[to] - self.0[from] }
    }
}
