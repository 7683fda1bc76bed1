//! Aggregates as chunks of floats: `docs/formats/runs.md`.
//!
//! Each field is a chunk with a row for each hour, whose timestamp is the first ms of the hour plus the number of the field. A field
//! that has its default is absent. Samples at midnight are a further chunk, as they are.

use std::ops::BitOr;

use chunk::Markers;
use model::{STALE_NAN, TimeRange};

use super::{DAY_MS, HOUR_MS, Hour};
use crate::{Chunk, QueryError, Samples};

/// A field is stored in all rows if more than one in this many differs from its default: gaps take room too.
const SPARSE: usize = 5;

/// How a field is read and written. Its default depends only on earlier fields.
struct Field {
    get: fn(&Hour) -> f64,
    set: fn(&mut Hour, f64),
    default: fn(&Hour) -> f64,
}

/// The distance of a time from the start of its hour, plus one; 0 for none.
fn offset(hour: &Hour, time_ms: Option<i64>) -> f64 {
    time_ms.map_or(0.0, |time_ms| (time_ms - hour.start_ms + 1) as f64)
}

fn time_of(hour: &Hour, offset: f64) -> Option<i64> {
    (offset != 0.0).then(|| hour.start_ms.saturating_add(offset as i64).saturating_sub(1))
}

const FIELDS: [Field; 13] = [
    // It decides which rows exist, so no value is its default.
    Field { get: |it| it.count.into(), set: |it, to| it.count = to as u32, default: |_| -1.0 },
    Field { get: |it| it.last.value, set: |it, to| it.last.value = to, default: |_| 0.0 },
    Field {
        get: |it| offset(it, (it.count > 0).then_some(it.last.time_ms)),
        set: |it, to| it.last.time_ms = time_of(it, to).unwrap_or(0),
        default: |_| 0.0,
    },
    Field { get: |it| it.first.value, set: |it, to| it.first.value = to, default: |it| it.last.value },
    Field {
        get: |it| offset(it, (it.count > 0).then_some(it.first.time_ms)),
        set: |it, to| it.first.time_ms = time_of(it, to).unwrap_or(0),
        default: |_| 0.0,
    },
    Field { get: |it| it.min, set: |it, to| it.min = to, default: |it| it.first.value },
    Field { get: |it| it.max, set: |it, to| it.max = to, default: |it| it.last.value },
    Field {
        get: |it| it.sum,
        set: |it, to| it.sum = to,
        // The bits of a computed NaN differ between processors.
        default: |it| if it.last.value.is_finite() { it.last.value * f64::from(it.count) } else { 0.0 },
    },
    Field { get: |it| it.resets, set: |it, to| it.resets = to, default: |_| 0.0 },
    Field { get: |it| offset(it, it.stale_ms), set: |it, to| it.stale_ms = time_of(it, to), default: |_| 0.0 },
    Field { get: |it| it.restarts, set: |it, to| it.restarts = to, default: |_| 0.0 },
    Field { get: |it| it.first.start_ms as f64, set: |it, to| it.first.start_ms = to as i64, default: |_| 0.0 },
    Field {
        get: |it| it.last.start_ms as f64,
        set: |it, to| it.last.start_ms = to as i64,
        default: |it| it.first.start_ms as f64,
    },
];

/// Some fields of an [`Hour`]. Each set has those from which their defaults are computed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HourFields(u16);

/// The fields whose default is not that of a new [`Hour`].
const COMPUTED_DEFAULTS: HourFields = HourFields::at(&[3, 5, 6, 7, 12]);

impl HourFields {
    /// The count, the last value, the staleness marker and the start timestamps.
    pub const LAST: Self = Self::at(&[0, 1, 2, 9, 11, 12]);
    /// Also the first value.
    pub const FIRST: Self = Self::LAST.with(&[3, 4]);
    /// Also the first value, and the corrections for resets.
    pub const RESETS: Self = Self::FIRST.with(&[8, 10]);
    /// Also the smallest value.
    pub const MIN: Self = Self::LAST.with(&[3, 5]);
    /// Also the largest value.
    pub const MAX: Self = Self::LAST.with(&[6]);
    /// Also the sum.
    pub const SUM: Self = Self::LAST.with(&[7]);
    /// All fields.
    pub const ALL: Self = Self(u16::MAX);

    /// The fields at these positions of [`FIELDS`].
    const fn at(positions: &[usize]) -> Self {
        Self(0).with(positions)
    }

    const fn with(self, positions: &[usize]) -> Self {
        match positions {
            [] => self,
            [first, rest @ ..] => Self(self.0 | 1 << *first).with(rest),
        }
    }

    fn has(self, position: usize) -> bool {
        self.0 >> position & 1 == 1
    }
}

impl BitOr for HourFields {
    type Output = Self;

    fn bitor(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }
}

/// A chunk of aggregates.
#[derive(Clone, Copy, Debug)]
pub struct HourColumn<'a> {
    /// Its timestamps, encoded. All series have the same ones for a field.
    pub times: &'a [u8],
    /// The chunk.
    pub bytes: &'a [u8],
}

/// Encodes the aggregates of some days, for one series after another.
#[derive(Debug)]
pub struct HourEncoder {
    start_ms: i64,
    day_count: usize,
    /// The timestamps of each field, and then those of the midnights.
    times: Vec<Vec<u8>>,
    chunks: Vec<Vec<u8>>,
    rows: chunk::Samples<f64>,
}

impl HourEncoder {
    /// An encoder for at most a year of whole days from a midnight on.
    pub fn new(start_ms: i64, day_count: usize) -> Self {
        let column = |first_ms: i64, step_ms: i64, count: usize| {
            let mut bytes = Vec::new();
            chunk::times::encode(
                &(0..count as i64).map(|row| first_ms + row * step_ms).collect::<Vec<_>>(),
                &mut bytes,
            );
            bytes
        };
        let fields = (1..=FIELDS.len() as i64).map(|field| column(start_ms + field, HOUR_MS, 24 * day_count));
        let times: Vec<_> = fields.chain([column(start_ms, DAY_MS, day_count)]).collect();
        Self { start_ms, day_count, chunks: vec![Vec::new(); times.len()], times, rows: chunk::Samples::default() }
    }

    /// The chunks for ascending aggregates of its days.
    pub fn encode(&mut self, hours: &[Hour]) -> impl Iterator<Item = HourColumn<'_>> {
        self.chunks.iter_mut().for_each(Vec::clear);
        let (midnights, hours): (Vec<&Hour>, Vec<&Hour>) = hours.iter().partition(|it| it.start_ms % DAY_MS == 0);
        for (at, field) in FIELDS.iter().enumerate() {
            let differs = |hour: &&&Hour| (field.get)(hour).to_bits() != (field.default)(hour).to_bits();
            let differing = hours.iter().filter(differs).count();
            let stored = hours.iter().filter(|hour| differing * SPARSE > hours.len() || differs(hour));
            if differing > 0 {
                self.column(at, HOUR_MS, stored.map(|hour| (hour.start_ms, (field.get)(hour), 0)));
            }
        }
        let sample =
            |it: &&Hour| (it.start_ms, if it.count == 0 { STALE_NAN } else { it.last.value }, it.last.start_ms);
        if !midnights.is_empty() {
            self.column(FIELDS.len(), DAY_MS, midnights.iter().map(sample));
        }
        let columns = self.times.iter().zip(&self.chunks).filter(|(_, bytes)| !bytes.is_empty());
        columns.map(|(times, bytes)| HourColumn { times, bytes })
    }

    fn column(&mut self, at: usize, step_ms: i64, samples: impl Iterator<Item = (i64, f64, i64)>) {
        self.rows.clear();
        for (time_ms, value, start_ms) in samples {
            (self.rows.rows() as i64..(time_ms - self.start_ms) / step_ms).for_each(|_| self.rows.push(None));
            self.rows.push_started(Some(value), start_ms);
        }
        (self.rows.rows() as i64..self.day_count as i64 * DAY_MS / step_ms).for_each(|_| self.rows.push(None));
        self.rows.encode(&mut self.chunks[at]);
    }
}

type SetField = fn(&mut [Hour], &[i64], &[f64]);

/// A function for each field, into which the compiler inlines those of the field.
const SET_FIELD: [SetField; FIELDS.len()] = [
    set_field::<0>,
    set_field::<1>,
    set_field::<2>,
    set_field::<3>,
    set_field::<4>,
    set_field::<5>,
    set_field::<6>,
    set_field::<7>,
    set_field::<8>,
    set_field::<9>,
    set_field::<10>,
    set_field::<11>,
    set_field::<12>,
];

/// Sets a field of all hours to its stored value, or else to its default.
fn set_field<const AT: usize>(hours: &mut [Hour], times: &[i64], values: &[f64]) {
    let (set, default) = const { (FIELDS[AT].set, FIELDS[AT].default) };
    let mut next = 0;
    for hour in hours {
        let is_stored = times.get(next).is_some_and(|time_ms| *time_ms - AT as i64 == hour.start_ms);
        let value = if is_stored { values[next] } else { default(hour) };
        set(hour, value);
        next += usize::from(is_stored);
    }
}

/// Appends the aggregates of a range of whole hours, in order.
pub(super) fn decode(
    chunks: &[Chunk],
    range: TimeRange,
    wanted: HourFields,
    hours: &mut Vec<Hour>,
) -> Result<(), QueryError> {
    let corrupt = |error: chunk::DecodeError| QueryError::Corrupt(error.to_string());
    let mut fields = [None; FIELDS.len()];
    let mut midnights = Samples::new();
    for chunk in chunks {
        let Chunk::Encoded { times, bytes } = chunk else { continue };
        let times = times.get()?;
        match times.first().map_or(0, |first| first.rem_euclid(HOUR_MS)) as usize {
            0 => chunk.append_stored(range, &mut midnights)?,
            // Later versions may have more fields.
            number => fields.get_mut(number - 1).into_iter().for_each(|field| *field = Some((times, bytes))),
        }
    }
    let before = hours.len();
    let mut times = Vec::new();
    let mut values = Vec::<f64>::new();
    for (at, stored) in fields.into_iter().enumerate() {
        if !wanted.has(at) || stored.is_none() && !COMPUTED_DEFAULTS.has(at) {
            continue;
        }
        times.clear();
        values.clear();
        if let Some((rows, bytes)) = stored {
            let chunk = chunk::Chunk::parse(bytes).map_err(corrupt)?;
            chunk.read_into(rows, range, Markers::Keep, &mut times, &mut values).map_err(corrupt)?;
        }
        if at == 0 {
            hours.reserve(times.len() + midnights.len());
            hours.extend(times.iter().map(|start_ms| Hour { start_ms: *start_ms, ..Hour::default() }));
        }
        SET_FIELD[at](&mut hours[before..], &times, &values);
    }
    insert_midnights(&midnights, hours, before);
    Ok(())
}

/// Merges the samples at midnight into the ascending aggregates from a position on. Each of these is moved once at most.
fn insert_midnights(midnights: &Samples, hours: &mut Vec<Hour>, from: usize) {
    let mut end = hours.len();
    hours.resize(end + midnights.floats.len(), Hour::default());
    for (at, time_ms) in midnights.float_times.iter().enumerate().rev() {
        let place = from + hours[from..end].partition_point(|hour| hour.start_ms < *time_ms);
        hours.copy_within(place..end, place + at + 1);
        let starts = midnights.float_starts.get(at..=at).unwrap_or_default();
        hours[place + at] = Hour::of(*time_ms, &[*time_ms], &midnights.floats[at..=at], starts);
        end = place;
    }
}
