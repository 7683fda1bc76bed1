//! Series with several samples in one result, each with its own timestamp.
//!
//! A row has one sample for each series. Such series are stored as pushed samples instead, with all samples of a series in one
//! record, so that queries return all or none of them.

use std::collections::BTreeMap;

use distributor::PushedSeries;
use model::{Labels, Sample, Timestamp, Value};
use series::Samples;

use crate::numbers::{MAX_AHEAD_MS, Numbers, Stamp};

/// A series with several samples. All but the first have their own timestamps.
#[derive(Debug)]
pub struct Several {
    labels: Labels,
    /// The numbers of the samples after the first one, in the order of the result.
    pub(crate) further: Vec<u32>,
}

impl Several {
    /// A series that has only its first sample so far.
    pub fn new(labels: Labels) -> Self {
        Self { labels, further: Vec::new() }
    }

    /// Adds the number of a further sample.
    pub fn push(&mut self, sample: u32) {
        self.further.push(sample);
    }
}

impl Numbers<'_> {
    /// A series with several samples of which one is far in the future.
    pub(crate) fn several_in_future(&self, stamp: Stamp) -> Option<&Labels> {
        let latest_ms = stamp.wall_ms.saturating_add(MAX_AHEAD_MS);
        let is_in_future = |number: &u32| self.time(*number).is_some_and(|time| time.as_ms() > latest_ms);
        let mut all = self.several?.values();
        all.find(|several| several.further.iter().any(is_in_future)).map(|several| &several.labels)
    }

    /// The samples of series that have several, as pushed samples, and how many were dropped because they are far in the future.
    pub fn separate(&self, stamp: Stamp) -> (Vec<PushedSeries>, u32) {
        let mut pushed = Vec::new();
        let mut out_of_bounds = 0;
        for (first, several) in self.several.into_iter().flat_map(BTreeMap::iter) {
            let all = std::iter::once(*first).chain(several.further.iter().copied());
            // A first sample without a timestamp is in the row.
            let timed = all.filter_map(|number| Some((number, self.time(number)?)));
            let mut last: Option<Sample> = None;
            for (number, timestamp) in timed {
                if timestamp.as_ms() > stamp.wall_ms.saturating_add(MAX_AHEAD_MS) {
                    out_of_bounds += 1;
                    continue;
                }
                let sample = Sample { timestamp, value: self.value(number) };
                // `Samples` must be in order of time. Others are sent in the order of the result, and the shard decides about them.
                if !last.as_ref().is_some_and(|last| follows(&sample, last)) {
                    pushed.push(PushedSeries {
                        labels: several.labels.clone(),
                        samples: Samples::new(),
                        exemplars: Vec::new(),
                    });
                }
                let run = pushed.last_mut().expect("a series begins before its samples");
                run.samples.push(&sample, self.start(number, timestamp));
                last = Some(sample);
            }
        }
        (pushed, out_of_bounds)
    }

    fn time(&self, number: u32) -> Option<Timestamp> {
        self.timestamps.get(number as usize).copied().flatten()
    }

    fn value(&self, number: u32) -> Value {
        match self.histograms.get(number as usize) {
            Some(Some(histogram)) => Value::Histogram(histogram.clone()),
            _ => Value::Float(self.values[number as usize]),
        }
    }

    /// The start timestamp of a sample, in ms; 0: unknown, or later than the sample.
    fn start(&self, number: u32, timestamp: Timestamp) -> i64 {
        let start = self.starts.and_then(|starts| starts.get(number as usize).copied().flatten());
        start.filter(|start| *start <= timestamp).map_or(0, Timestamp::as_ms)
    }
}

/// Whether a sample is later than another one of the same kind.
fn follows(sample: &Sample, last: &Sample) -> bool {
    let is_histogram = |sample: &Sample| matches!(sample.value, Value::Histogram(_));
    sample.timestamp > last.timestamp && is_histogram(sample) == is_histogram(last)
}
