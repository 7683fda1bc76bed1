//! The input series of a test.

use std::collections::BTreeMap;
use std::iter::Peekable;
use std::vec::IntoIter;

use model::{Labels, Sample, Timestamp, Value};
use promql::series_notation::{Point, Series, parse_series, parse_start_times};

use crate::error::{SeriesError, TestError};
use crate::file::Test;
use crate::storage::Storage;

/// More points than any test needs. Without a limit, a typing error in a time could use up all memory.
pub(crate) const MAX_POINTS: usize = 10_000_000;

/// The samples that are not yet stored.
#[derive(Debug)]
pub(crate) struct Input {
    series: Vec<(Labels, Peekable<IntoIter<Sample>>)>,
}

impl Input {
    /// Reads the input series of a test, whose last evaluation is `duration_ms` after its start. Also returns a warning if some
    /// of them are ignored.
    ///
    /// # Errors
    /// The first invalid series.
    pub(crate) fn parse(test: &Test, duration_ms: i64) -> Result<(Self, Option<String>), TestError> {
        let interval_ms = test.interval.as_millis() as i64;
        let count = duration_ms / interval_ms + 1;
        let times = |at: i64| Timestamp(test.start_timestamp.0 + at * interval_ms);
        // A map, since the last one of equal series counts.
        let mut all = BTreeMap::new();
        let mut warning = None;
        'all: for (index, input) in test.input_series.iter().enumerate() {
            let text = format!("{} {}", input.series, input.values);
            for line in text.split('\n').map(str::trim) {
                if line.is_empty() || line.starts_with('#') {
                    warning = ignored(index, test);
                    break 'all;
                }
                let fail = |error: SeriesError| TestError::Input {
                    number: index + 1,
                    series: input.series.trim().to_owned(),
                    source: Box::new(error),
                };
                // Start timestamps have no effect: rates ignore them.
                if parse_start_times(line).map_err(|error| fail(error.into()))?.is_some() {
                    continue;
                }
                let series = parse_series(line).map_err(|error| fail(error.into()))?;
                let samples = samples(&series, (0..count).map(times)).map_err(fail)?;
                all.insert(series.labels, samples.into_iter().peekable());
            }
        }
        Ok((Self { series: all.into_iter().collect() }, warning))
    }

    /// Stores the samples up to a time.
    pub(crate) fn store(&mut self, storage: &mut Storage, until_ms: i64) -> Result<(), TestError> {
        for (labels, samples) in &mut self.series {
            while let Some(Sample { timestamp, value }) = samples.next_if(|sample| sample.timestamp.as_ms() <= until_ms)
            {
                storage
                    .append(labels, timestamp.as_ms(), value)
                    .map_err(|source| TestError::InputRefused { labels: labels.clone(), source })?;
            }
        }
        Ok(())
    }
}

/// A warning about the series after one that ends with an empty line. All of them are one block of a test script, which an empty
/// line ends.
fn ignored(index: usize, test: &Test) -> Option<String> {
    let left = test.input_series.len() - index - 1;
    let series = test.input_series[index].series.trim();
    let cause = format!("the values of input_series {}, {series}, end with an empty line or a comment", index + 1);
    (left > 0)
        .then(|| format!("{cause}: as in promtool, the {left} series after it are ignored. Write `|-` instead of `|`"))
}

/// The samples of a series whose points have these times.
fn samples(series: &Series, times: impl Iterator<Item = Timestamp>) -> Result<Vec<Sample>, SeriesError> {
    let points = series.items.iter().flat_map(|item| item.points());
    let mut samples = Vec::new();
    for (at, (timestamp, point)) in times.zip(points).enumerate() {
        if at == MAX_POINTS {
            return Err(SeriesError::TooManyPoints);
        }
        let value = match point.map_err(|_| SeriesError::IncompatibleHistograms)? {
            Point::Missing => continue,
            Point::Float(value) => Value::Float(value),
            Point::Histogram { histogram, .. } => Value::Histogram((*histogram).into()),
        };
        samples.push(Sample { timestamp, value });
    }
    Ok(samples)
}
