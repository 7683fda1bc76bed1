//! Aggregates beside other samples of their series and hour.
//!
//! An aggregate can't tell which samples it has between its first and its last one, so it covers that time: no other sample counts
//! there. Samples before and after it are added exactly. Thus adding the same samples again changes nothing.

use std::ops::Range;
use std::sync::Arc;

use model::{STALE_NAN, Sample, TimeRange, Timestamp, Value};

use super::{Edge, Hour, HourFields};
use crate::series::within;
use crate::{Chunk, QueryError, Samples, Series};

/// Sums of the same values differ by less than this fraction, in whatever order they were added.
const SUM_TOLERANCE: f64 = 1e-12;

/// Raw floats that a stored aggregate covers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Covered {
    /// The times that the aggregate covers.
    pub range: TimeRange,
    /// The number of floats.
    pub count: u64,
    /// Whether the aggregate has them: it is their aggregate, or they are its first or its last sample.
    pub is_known: bool,
}

impl Edge {
    fn is_same(self, other: Self) -> bool {
        self.time_ms == other.time_ms && self.value.to_bits() == other.value.to_bits()
    }
}

impl Hour {
    /// The aggregate of the samples of two aggregates of one hour; `None` if these overlap.
    pub fn joined(self, other: Self) -> Option<Self> {
        match self.range().start() < other.range().start() {
            _ if self.range().overlaps(other.range()) => None,
            true => Some(self.followed_by(other)),
            false => Some(other.followed_by(self)),
        }
    }

    /// Whether it has the values of another aggregate: they are equal, or it continues the other one at one of its ends.
    pub fn includes(&self, other: &Self) -> bool {
        let has_first = self.first.is_same(other.first);
        let has_last = self.last.is_same(other.last);
        let begins_earlier = self.first.time_ms < other.first.time_ms;
        let ends_later = self.last.time_ms > other.last.time_ms;
        self.has_values_of(other) || self.count > other.count && (has_first && ends_later || has_last && begins_earlier)
    }

    fn has_values_of(&self, other: &Self) -> bool {
        let extremes = |hour: &Self| [hour.min, hour.max].map(f64::to_bits);
        let tolerance = SUM_TOLERANCE * f64::from(self.count) * self.min.abs().max(self.max.abs());
        let sums_differ = (self.sum - other.sum).abs() > tolerance;
        other.count == 0
            || self.count == other.count
                && self.first.is_same(other.first)
                && self.last.is_same(other.last)
                && extremes(self) == extremes(other)
                && !sums_differ
    }

    /// With those of some rows of its hour that it does not cover.
    pub(super) fn extended(self, samples: &Samples, rows: Range<usize>) -> Self {
        let covered = within(&samples.float_times[rows.clone()], self.range());
        let before = rows.start..rows.start + covered.start;
        let after = rows.start + covered.end..rows.end;
        let mut hour = self;
        if !before.is_empty() {
            hour = Self::of_rows(self.start_ms, samples, before).followed_by(hour);
        }
        if !after.is_empty() {
            hour = hour.followed_by(Self::of_rows(self.start_ms, samples, after));
        }
        hour
    }

    fn followed_by(self, next: Self) -> Self {
        if self.count == 0 {
            return next;
        }
        if next.count == 0 {
            return Self { stale_ms: next.stale_ms, ..self };
        }
        let is_reset = next.first.value < self.last.value;
        let is_restart = !is_reset && next.first.start_ms != 0 && self.last.restarts_before(next.first);
        let correction = |applies: bool| if applies { self.last.value } else { 0.0 };
        Self {
            count: self.count.saturating_add(next.count),
            sum: self.sum + next.sum,
            min: if next.min < self.min || self.min.is_nan() { next.min } else { self.min },
            max: if next.max > self.max || self.max.is_nan() { next.max } else { self.max },
            last: next.last,
            resets: self.resets + correction(is_reset) + next.resets,
            restarts: self.restarts + correction(is_restart) + next.restarts,
            stale_ms: next.stale_ms,
            ..self
        }
    }

    /// Which floats it covers; `None` if there are none.
    fn covered(&self, samples: &Samples) -> Option<Covered> {
        let rows = within(&samples.float_times, self.range());
        if rows.is_empty() {
            return None;
        }
        let raw = Self::of_rows(self.start_ms, samples, rows.clone());
        let is_edge = |edge: Edge| self.first.is_same(edge) || self.last.is_same(edge);
        let is_known = self.has_values_of(&raw) || raw.count <= 2 && is_edge(raw.first) && is_edge(raw.last);
        Some(Covered { range: self.range(), count: rows.len() as u64, is_known })
    }

    /// Appends the samples that it has as they were: the first value, the last one, and the staleness marker.
    fn append_edges(&self, samples: &mut Samples) {
        let marker = self.stale_ms.map(|time_ms| Edge { value: STALE_NAN, time_ms, start_ms: 0 });
        for edge in [self.first, self.last].into_iter().take(self.count as usize).chain(marker) {
            samples
                .push(&Sample { timestamp: Timestamp(edge.time_ms), value: Value::Float(edge.value) }, edge.start_ms);
        }
    }
}

impl Series {
    /// Which of its raw floats its stored aggregates cover, ascending. `samples` gets all its raw samples.
    ///
    /// # Errors
    /// As [`Self::read`].
    pub fn read_covered(&self, samples: &mut Samples) -> Result<Vec<Covered>, QueryError> {
        self.read(TimeRange::ALL, samples)?;
        let ([first, .., last] | [first @ last]) = &samples.float_times[..] else { return Ok(Vec::new()) };
        let range = TimeRange::inclusive(Timestamp(*first), Timestamp(*last));
        let mut hours = Vec::new();
        self.read_stored_hours(Hour::around(range), HourFields::ALL, &mut hours)?;
        Ok(hours.iter().filter_map(|hour| hour.covered(samples)).collect())
    }

    /// Like [`Self::read`], with the first and the last sample of each stored aggregate. Returns how many further values the
    /// aggregates have that overlap the range.
    ///
    /// # Errors
    /// As [`Self::read`].
    pub fn read_with_edges(&self, range: TimeRange, samples: &mut Samples) -> Result<u64, QueryError> {
        let mut hours = Vec::new();
        self.read_stored_hours(Hour::around(range), HourFields::FIRST, &mut hours)?;
        hours.retain(|hour| hour.range().overlaps(range));
        if hours.is_empty() {
            return self.read(range, samples).map(|()| 0);
        }
        let mut edges = Samples::new();
        hours.iter().for_each(|hour| hour.append_edges(&mut edges));
        let mut all = self.clone();
        all.chunks.insert(0, Chunk::Samples(Arc::new(edges)));
        all.read(range, samples)?;
        let lacking = |hour: &Hour| {
            let found = Hour::of_rows(hour.start_ms, samples, within(&samples.float_times, hour.range()));
            u64::from(hour.count.saturating_sub(found.count.max(2)))
        };
        Ok(hours.iter().map(lacking).sum())
    }
}
