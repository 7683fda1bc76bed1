//! Hourly aggregates of floats.

mod columns;
mod overlap;
#[cfg(test)]
mod tests;

use std::ops::Range;
use std::sync::Arc;

use model::{CompensatedSum, Labels, TimeRange, Timestamp, is_stale};

pub use self::columns::{HourColumn, HourEncoder, HourFields};
pub use self::overlap::Covered;
use crate::series::within;
use crate::start_time::{SampleStart, is_reset};
use crate::{Chunk, QueryError, Samples, Series};

/// The length of an hour.
pub const HOUR_MS: i64 = 3_600_000;
const DAY_MS: i64 = 24 * HOUR_MS;

/// Whether storage has hourly aggregates in a range. Later variants say more.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Aggregated {
    /// It has none.
    #[default]
    No,
    /// It may have some, beside their raw samples.
    Yes,
    /// Retention has removed the raw floats of some days.
    Only,
}

/// The aggregate of the floats of one series in an hour, which excludes its start and includes its end, as the windows of PromQL do.
///
/// Days include their start instead. So a sample at midnight is an aggregate by itself, and no aggregate has samples of two days.
#[derive(Clone, Copy, Debug, Default)]
pub struct Hour {
    /// The first ms that it may have a sample of.
    pub start_ms: i64,
    /// The number of values. With 0 there is only a staleness marker, and the next fields mean nothing.
    pub count: u32,
    /// Their sum.
    pub sum: f64,
    /// The smallest one; NaN only if all are.
    pub min: f64,
    /// The largest one, likewise.
    pub max: f64,
    /// The first one.
    pub first: Edge,
    /// The last one.
    pub last: Edge,
    /// The sum of the values that are followed by a smaller one: the correction of a counter for its resets.
    pub resets: f64,
    /// The same for the further resets that start timestamps show.
    pub restarts: f64,
    /// The time of a staleness marker after the last value.
    pub stale_ms: Option<i64>,
}

/// The first or the last value of an [`Hour`].
#[derive(Clone, Copy, Debug, Default)]
pub struct Edge {
    /// The value.
    pub value: f64,
    /// Its timestamp, in ms.
    pub time_ms: i64,
    /// Its start timestamp, in ms; 0 if it is unknown.
    pub start_ms: i64,
}

impl Edge {
    /// Whether start timestamps show a counter reset between this value and the next one.
    pub fn restarts_before(self, next: Self) -> bool {
        let began = |edge: Self| SampleStart { time: edge.time_ms, start: edge.start_ms };
        is_reset(began(self), began(next))
    }
}

/// The aggregates of a series from one file, as they are stored.
#[derive(Clone, Debug)]
pub struct Hourly {
    /// The chunks.
    pub chunks: Vec<Chunk>,
    /// The days that are read from these chunks. Raw floats of these days count only where no aggregate covers them.
    pub days: Arc<[TimeRange]>,
    /// Aggregates that have a sample in one of these ranges are deleted.
    pub deleted: Vec<TimeRange>,
}

impl Hour {
    /// The times that it covers: from its first sample to just after its last one, markers included.
    pub fn range(&self) -> TimeRange {
        let last_ms = self.stale_ms.unwrap_or(self.last.time_ms);
        TimeRange::inclusive(Timestamp(if self.count == 0 { last_ms } else { self.first.time_ms }), Timestamp(last_ms))
    }

    /// The smallest range of whole aggregates that contains a range.
    pub fn around(range: TimeRange) -> TimeRange {
        let end_ms = hour_start_ms(range.end().as_ms().saturating_sub(1)).saturating_add(HOUR_MS);
        TimeRange::new(Timestamp(hour_start_ms(range.start().as_ms())), Timestamp(end_ms))
    }

    /// All fields as bits, for hashes and comparisons.
    pub fn to_bits(&self) -> [u64; 14] {
        let Self { start_ms, count, sum, min, max, first, last, resets, restarts, stale_ms } = *self;
        let [a, b, c, d, e, f, g] = [sum, min, max, first.value, last.value, resets, restarts].map(f64::to_bits);
        let times =
            [start_ms, first.time_ms, first.start_ms, last.time_ms, last.start_ms, stale_ms.unwrap_or(i64::MIN)];
        let [h, i, j, k, l, m] = times.map(i64::cast_unsigned);
        [a, b, c, d, e, f, g, h, i, j, k, l, m, count.into()]
    }

    /// The aggregate with these [bits](Self::to_bits).
    pub fn from_bits(bits: [u64; 14]) -> Self {
        let [a, b, c, d, e, f, g, h, i, j, k, l, m, count] = bits;
        let [sum, min, max, first_value, last_value, resets, restarts] = [a, b, c, d, e, f, g].map(f64::from_bits);
        let [start_ms, first_ms, first_start_ms, last_ms, last_start_ms, stale_ms] =
            [h, i, j, k, l, m].map(u64::cast_signed);
        let first = Edge { value: first_value, time_ms: first_ms, start_ms: first_start_ms };
        let last = Edge { value: last_value, time_ms: last_ms, start_ms: last_start_ms };
        let stale_ms = (stale_ms != i64::MIN).then_some(stale_ms);
        Self { start_ms, count: count as u32, sum, min, max, first, last, resets, restarts, stale_ms }
    }

    /// The aggregate of some rows of floats, which are within the hour that begins at `start_ms`.
    fn of_rows(start_ms: i64, samples: &Samples, rows: Range<usize>) -> Self {
        let starts = samples.float_starts.get(rows.clone()).unwrap_or_default();
        Self::of(start_ms, &samples.float_times[rows.clone()], &samples.floats[rows], starts)
    }

    /// The aggregate of some floats of one hour. `starts` may be empty.
    fn of(start_ms: i64, times: &[i64], values: &[f64], starts: &[i64]) -> Self {
        let mut hour = Self { start_ms, ..Self::default() };
        let mut sum = CompensatedSum::default();
        for (at, (&time_ms, &value)) in times.iter().zip(values).enumerate() {
            if is_stale(value) {
                hour.stale_ms = Some(time_ms);
                continue;
            }
            // Columns are floats, which hold every plausible start timestamp.
            let edge = Edge { value, time_ms, start_ms: starts.get(at).map_or(0, |start| *start as f64 as i64) };
            if hour.count == 0 {
                hour.first = edge;
                hour.min = value;
                hour.max = value;
            } else if value < hour.last.value {
                hour.resets += hour.last.value;
            } else if edge.start_ms != 0 && hour.last.restarts_before(edge) {
                hour.restarts += hour.last.value;
            }
            if value < hour.min || hour.min.is_nan() {
                hour.min = value;
            }
            if value > hour.max || hour.max.is_nan() {
                hour.max = value;
            }
            sum.add(value);
            hour.count += 1;
            hour.last = edge;
            hour.stale_ms = None;
        }
        hour.sum = if sum.sum.is_infinite() { sum.sum } else { sum.total() };
        hour
    }
}

/// The first ms of the hour that has a time.
fn hour_start_ms(time_ms: i64) -> i64 {
    time_ms.saturating_sub(1).div_euclid(HOUR_MS).saturating_mul(HOUR_MS).saturating_add(1)
}

/// Adds floats to ascending aggregates, except those that these cover. New hours are appended.
fn aggregate(samples: &Samples, hours: &mut Vec<Hour>) {
    let stored_count = hours.len();
    let times = &samples.float_times;
    let mut from = 0;
    while let Some(&time_ms) = times.get(from) {
        let in_day_ms = time_ms.rem_euclid(DAY_MS);
        let start_ms = if in_day_ms == 0 { time_ms } else { hour_start_ms(time_ms) };
        let length_ms = if in_day_ms == 0 { 1 } else { HOUR_MS.min(DAY_MS - start_ms.rem_euclid(DAY_MS)) };
        let to = from + times[from..].partition_point(|time| time.saturating_sub(start_ms) < length_ms).max(1);
        match hours[..stored_count].binary_search_by_key(&start_ms, |hour| hour.start_ms) {
            Ok(at) => hours[at] = hours[at].extended(samples, from..to),
            Err(_) => hours.push(Hour::of_rows(start_ms, samples, from..to)),
        }
        from = to;
    }
}

impl Series {
    /// A series of a file of aggregates, of which some days are read.
    pub fn of_aggregates(labels: Labels, chunks: Vec<Chunk>, days: Arc<[TimeRange]>) -> Self {
        Self { labels, chunks: vec![Chunk::Hourly(Box::new(Hourly { chunks, days, deleted: Vec::new() }))] }
    }

    /// Reads the floats of a range of whole hours as aggregates, whether they are stored so or raw, and its histograms as samples.
    /// Both are cleared first.
    ///
    /// # Errors
    /// [`QueryError::Corrupt`] if a chunk does not decode.
    pub fn read_hours(&self, range: TimeRange, hours: &mut Vec<Hour>, samples: &mut Samples) -> Result<(), QueryError> {
        self.read_hour_fields(range, HourFields::ALL, hours, samples)
    }

    /// Like [`Self::read_hours`], for a reader that uses only some fields. The others mean nothing.
    ///
    /// # Errors
    /// As [`Self::read_hours`].
    pub fn read_hour_fields(
        &self,
        range: TimeRange,
        fields: HourFields,
        hours: &mut Vec<Hour>,
        samples: &mut Samples,
    ) -> Result<(), QueryError> {
        self.read(range, samples)?;
        let has_floats = |days: &TimeRange| !within(&samples.float_times, *days).is_empty();
        let has_both = self.hourly().any(|hourly| hourly.days.iter().any(has_floats));
        self.read_stored_hours(range, if has_both { HourFields::ALL } else { fields }, hours)?;
        aggregate(samples, hours);
        samples.float_times.clear();
        samples.floats.clear();
        samples.float_starts.clear();
        sort(hours);
        Ok(())
    }

    /// Reads only the stored aggregates, ascending. `hours` is cleared first.
    fn read_stored_hours(&self, range: TimeRange, fields: HourFields, hours: &mut Vec<Hour>) -> Result<(), QueryError> {
        hours.clear();
        self.hourly().try_for_each(|hourly| hourly.append_to(range, fields, hours))?;
        sort(hours);
        Ok(())
    }

    fn hourly(&self) -> impl Iterator<Item = &Hourly> {
        self.chunks.iter().filter_map(|chunk| if let Chunk::Hourly(hourly) = chunk { Some(&**hourly) } else { None })
    }
}

fn sort(hours: &mut [Hour]) {
    if !hours.is_sorted_by_key(|hour| hour.start_ms) {
        hours.sort_by_key(|hour| hour.start_ms);
    }
}

impl Hourly {
    fn has(&self, time: Timestamp) -> bool {
        self.days.iter().any(|days| days.contains(time))
    }

    fn append_to(&self, range: TimeRange, fields: HourFields, hours: &mut Vec<Hour>) -> Result<(), QueryError> {
        let before = hours.len();
        let fields = if self.deleted.is_empty() { fields } else { fields | HourFields::FIRST };
        columns::decode(&self.chunks, range, fields, hours)?;
        let ([first, .., last] | [first @ last]) = &hours[before..] else { return Ok(()) };
        let has_all = |days: &TimeRange| [first, last].iter().all(|hour| days.contains(Timestamp(hour.start_ms)));
        if self.deleted.is_empty() && self.days.iter().any(has_all) {
            return Ok(());
        }
        let is_deleted = |hour: &Hour| self.deleted.iter().any(|deleted| deleted.overlaps(hour.range()));
        hours.extract_if(before.., |hour| !self.has(Timestamp(hour.start_ms)) || is_deleted(hour)).for_each(drop);
        Ok(())
    }
}
