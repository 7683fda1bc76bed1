//! Samples that a script loads.

use std::collections::BTreeMap;

use model::{Labels, Sample, Timestamp, Value};
use promql::series_notation::{Item, Point, Series, StartItem, StartTimes};
use series::Samples;

use super::LineError;
use crate::LoadedSeries;

/// Samples to load.
#[derive(Clone, Debug)]
pub(crate) struct Load {
    /// The samples of each series.
    pub(crate) series: Vec<LoadedSeries>,
    /// Whether classic histograms are also converted to native ones.
    pub(crate) with_native: bool,
}

/// More points than any test needs: a short item can represent billions.
pub(super) const MAX_POINTS: usize = 10_000_000;

/// Expands the points of a series.
pub(super) fn expand(items: &[Item]) -> Result<Vec<Point>, LineError> {
    let mut points = Vec::new();
    for item in items {
        if item.count() > (MAX_POINTS - points.len()) as u64 {
            return Err(LineError::TooManyPoints);
        }
        for point in item.points() {
            points.push(point.map_err(|_| LineError::IncompatibleHistograms)?);
        }
    }
    Ok(points)
}

/// The samples of a series whose points are `interval` ms apart.
pub(super) fn samples(series: &Series, starts: Option<&StartTimes>, interval: i64) -> Result<Samples, LineError> {
    let points = expand(&series.items)?;
    let starts = match starts {
        Some(starts) => expand_starts(&starts.items, points.len())?,
        None => vec![None; points.len()],
    };
    let mut samples = Samples::new();
    for (at, (point, start)) in points.into_iter().zip(starts).enumerate() {
        let time = at as i64 * interval;
        let value = match point {
            Point::Missing => continue,
            Point::Float(value) => Value::Float(value),
            Point::Histogram { histogram, .. } => Value::Histogram((*histogram).into()),
        };
        let start = start.map_or(0, |start| time + start);
        samples.push(&Sample { timestamp: Timestamp(time), value }, start);
    }
    Ok(samples)
}

/// The start timestamp of each point, relative to its timestamp.
fn expand_starts(items: &[StartItem], count: usize) -> Result<Vec<Option<i64>>, LineError> {
    let mut starts = Vec::with_capacity(count);
    for item in items {
        match *item {
            StartItem::Missing { count } => starts.extend((0..count.min(MAX_POINTS as u64)).map(|_| None)),
            StartItem::Relative { first_ms, change_ms, count } => {
                let count = count.min(MAX_POINTS as u64) as i64;
                starts.extend((0..count).map(|at| Some(first_ms + at * change_ms)));
            }
        }
    }
    if starts.len() != count {
        return Err(LineError::StartCount { starts: starts.len(), points: count });
    }
    Ok(starts)
}

/// One series per label set: the last one of duplicates.
pub(super) fn deduplicate(series: Vec<LoadedSeries>) -> Vec<LoadedSeries> {
    let mut last: BTreeMap<Labels, LoadedSeries> = BTreeMap::new();
    for series in series {
        last.insert(series.labels.clone(), series);
    }
    last.into_values().collect()
}
