//! The data of a result that change from tick to tick.

use std::collections::BTreeMap;
use std::sync::Arc;

use model::{Histogram, Labels, Timestamp};
use record::StartUse;

use crate::several::Several;

/// Samples that are further in the future than this are dropped.
pub(crate) const MAX_AHEAD_MS: i64 = 10 * 60 * 1000;

/// The planned and actual times of a result.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Stamp {
    /// The planned time in ms, which identifies the result.
    pub tick_ms: i64,
    /// The time of its samples, in ms.
    pub timestamp_ms: i64,
    /// This node's clock, in ms.
    pub wall_ms: i64,
}

/// The numeric data of a result, by sample number. Slices are empty if no sample has such data.
#[derive(Clone, Copy, Debug, Default)]
pub struct Numbers<'a> {
    /// The float values; arbitrary for histograms.
    pub values: &'a [f64],
    /// The timestamps of samples that have their own.
    pub timestamps: &'a [Option<Timestamp>],
    /// Whether series with timestamps of their own get staleness markers when they disappear.
    pub track_timestamps_staleness: bool,
    /// How far their samples, and exemplars, may be out of order, in ms.
    pub out_of_order_ms: i64,
    /// The histograms. They must be valid, and together have at most [`chunk::histograms::MAX_CELLS`] cells.
    pub histograms: &'a [Option<Arc<Histogram>>],
    /// The start timestamps; `None`: as in the previous result.
    pub starts: Option<&'a [Option<Timestamp>]>,
    /// What shards do with them.
    pub start_use: StartUse,
    /// The exemplars. One that was sent before is left out.
    pub exemplars: &'a [NumberedExemplar],
    /// Series with several samples, by the number of the first one.
    pub several: Option<&'a BTreeMap<u32, Several>>,
    /// The samples that are increases.
    pub increases: Option<IncreaseSamples>,
    /// The values of the [report series](crate::ResultSeries::report), in their order.
    pub report: &'a [f64],
}

/// The samples at the end of a result that are increases, of which shards store running totals.
#[derive(Clone, Copy, Debug)]
pub struct IncreaseSamples {
    /// The number of the first of these samples.
    pub first_sample: u32,
    /// The tick in ms since which the increases have accrued.
    pub since_tick_ms: i64,
}

/// An exemplar and the number of its sample.
#[derive(Clone, Debug)]
pub struct NumberedExemplar {
    /// The number of its sample.
    pub sample: u32,
    /// Its labels.
    pub labels: Labels,
    /// Its value.
    pub value: f64,
    /// Its time; `None`: that of its sample.
    pub timestamp: Option<Timestamp>,
}
