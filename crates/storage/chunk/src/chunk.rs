//! Chunks, the unit of storage in head, segments and blocks: a column of samples and their positions among the rows.
//!
//! ```text
//! kind      u8       bits 0–5: 1 floats, 2 histograms; bit 6: starts are known; bit 7: some rows are not present
//! rows      varint   number of rows − 1
//! presence           only if announced, see `presence`
//! starts             only if announced, see `starts`
//! values             a column of that kind: the rows that are present
//! ```

use std::borrow::Borrow;
use std::fmt;
use std::iter::repeat_n;
use std::ops::Range;

use model::{Histogram, STALE_NAN, TimeRange, Timestamp};

use crate::presence::{Presence, State};
use crate::starts::Starts;
use crate::value::Value;
use crate::wire::{Reader, flag, put_varint};
use crate::{DecodeError, EncodeError, floats, histograms};

/// The maximum number of rows of a timestamp column or a chunk, which bounds allocations for corrupt input.
pub const MAX_ROWS: usize = 1 << 16;

const WHAT: &str = "chunk";
const SOME_ABSENT: u8 = 0x80;
const SOME_STARTS: u8 = 0x40;

/// The type of a chunk's samples.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Kind {
    /// Floats.
    Floats = 1,
    /// Native histograms.
    Histograms = 2,
}

impl fmt::Display for Kind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Floats => "floats",
            Self::Histograms => "histograms",
        })
    }
}

/// Whether staleness markers are returned.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Markers {
    /// They are skipped, as for range vectors.
    Skip,
    /// They are returned as [`STALE_NAN`]: an instant selector must detect that the series ended.
    Keep,
}

/// Appends a chunk of floats without start timestamps.
///
/// # Panics
/// As [`encode_started_floats`].
pub fn encode_floats(presence: &Presence, values: &[f64], out: &mut Vec<u8>) {
    encode_started_floats(presence, &Starts::default(), values, out);
}

/// Appends a chunk of floats. `starts` is empty or has the start timestamps of all values.
///
/// # Panics
/// If there are no rows or more than [`MAX_ROWS`], or the numbers of values, present rows and starts differ.
pub fn encode_started_floats(presence: &Presence, starts: &Starts, values: &[f64], out: &mut Vec<u8>) {
    encode_head(Kind::Floats, presence, starts, values.len(), out);
    floats::encode(values, out);
}

/// Appends a chunk of histograms without start timestamps.
///
/// # Errors
/// As [`encode_started_histograms`].
///
/// # Panics
/// As [`encode_started_histograms`].
pub fn encode_histograms<H: Borrow<Histogram>>(
    presence: &Presence,
    values: &[H],
    out: &mut Vec<u8>,
) -> Result<(), EncodeError> {
    encode_started_histograms(presence, &Starts::default(), values, out)
}

/// Appends a chunk of histograms. `starts` is empty or has the start timestamps of all values.
///
/// # Errors
/// If [`histograms::encode`] fails. Nothing is appended then.
///
/// # Panics
/// If there are no rows or more than [`MAX_ROWS`], or the numbers of values, present rows and starts differ.
pub fn encode_started_histograms<H: Borrow<Histogram>>(
    presence: &Presence,
    starts: &Starts,
    values: &[H],
    out: &mut Vec<u8>,
) -> Result<(), EncodeError> {
    let start = out.len();
    encode_head(Kind::Histograms, presence, starts, values.len(), out);
    histograms::encode(values, out).inspect_err(|_| out.truncate(start))
}

fn encode_head(kind: Kind, presence: &Presence, starts: &Starts, values: usize, out: &mut Vec<u8>) {
    let rows = presence.rows();
    assert!((1..=MAX_ROWS).contains(&rows), "{rows} rows in one chunk");
    assert_eq!(presence.values(), values, "number of values");
    let all = presence.is_all();
    let known = !starts.are_unknown();
    out.push(kind as u8 | flag(!all, SOME_ABSENT) | flag(known, SOME_STARTS));
    put_varint(rows as u64 - 1, out);
    if !all {
        presence.encode(out);
    }
    if known {
        assert_eq!(starts.values(), values, "number of starts");
        starts.encode(out);
    }
}

/// A parsed chunk, whose values are not decoded.
///
/// The timestamps of its rows are in a separate column, which all series of a target share. A series that changes
/// between floats and histograms has two chunks for the same rows, each with values where the other has none.
#[derive(Clone, Debug)]
pub struct Chunk<'a> {
    kind: Kind,
    presence: Presence,
    starts: Starts,
    values: &'a [u8],
}

impl<'a> Chunk<'a> {
    /// Parses all but the values, which are the rest of the bytes. Allocates only if rows are missing or there are
    /// start timestamps.
    ///
    /// # Errors
    /// If the bytes do not start with a valid chunk header.
    pub fn parse(bytes: &'a [u8]) -> Result<Self, DecodeError> {
        let mut reader = Reader::new(WHAT, bytes);
        let tag = reader.byte()?;
        let kind =
            [Kind::Floats, Kind::Histograms].into_iter().find(|kind| *kind as u8 == tag & !(SOME_ABSENT | SOME_STARTS));
        let kind = kind.ok_or(DecodeError::UnknownTag { what: WHAT, tag })?;
        let rows = reader.count("a chunk's number of rows", MAX_ROWS - 1)? + 1;
        let (presence, rest) = if tag & SOME_ABSENT == 0 {
            (Presence::all(rows), reader.rest())
        } else {
            Presence::decode(reader.rest(), rows)?
        };
        let (starts, values) =
            if tag & SOME_STARTS == 0 { (Starts::default(), rest) } else { Starts::decode(rest, presence.values())? };
        Ok(Self { kind, presence, starts, values })
    }

    /// The number of rows, if the bytes begin as a chunk of floats.
    pub fn float_rows(bytes: &[u8]) -> Option<usize> {
        let mut reader = Reader::new(WHAT, bytes);
        reader.byte().ok().filter(|tag| tag & !(SOME_ABSENT | SOME_STARTS) == Kind::Floats as u8)?;
        Some(reader.count("a chunk's number of rows", MAX_ROWS - 1).ok()? + 1)
    }

    /// The type of its samples.
    pub fn kind(&self) -> Kind {
        self.kind
    }

    /// The rows that have a sample.
    pub fn presence(&self) -> &Presence {
        &self.presence
    }

    /// The start timestamps of the values; empty if all are unknown.
    pub fn starts(&self) -> &Starts {
        &self.starts
    }

    /// Appends the values of the present rows, in order, without staleness markers.
    ///
    /// # Errors
    /// If the chunk is corrupt or of another kind. Nothing is appended then.
    pub fn values<V: Value>(&self, out: &mut Vec<V>) -> Result<(), DecodeError> {
        self.check_kind(V::KIND)?;
        let start = out.len();
        let decoded = V::decode(self.values, self.presence.values(), out);
        let ended = decoded.and_then(|rest| Reader::new(WHAT, rest).end());
        ended.inspect_err(|_| out.truncate(start))
    }

    /// Appends the samples within a time range. `times` are the timestamps of all rows, ascending.
    ///
    /// Decodes all values once, whatever the range: columns have no index.
    ///
    /// # Errors
    /// If the chunk is corrupt, of another kind, or has another number of rows. Nothing is appended then.
    pub fn read_into<V: Value>(
        &self,
        times: &[i64],
        range: TimeRange,
        markers: Markers,
        out_times: &mut Vec<i64>,
        out_values: &mut Vec<V>,
    ) -> Result<(), DecodeError> {
        let rows = self.rows_within(times, range)?;
        if rows.is_empty() {
            return Ok(());
        }
        let mut at = out_values.len();
        self.values(out_values)?;
        if rows.len() < times.len() {
            out_values.truncate(at + self.presence.values_before(rows.end));
            out_values.drain(at..at + self.presence.values_before(rows.start));
        }
        for (state, run) in self.presence.runs_within(rows) {
            match (state, markers) {
                (State::Present, _) => {}
                (State::Stale, Markers::Keep) => {
                    out_values.splice(at..at, repeat_n(V::marker(), run.len()));
                }
                _ => continue,
            }
            at += run.len();
            out_times.extend_from_slice(&times[run]);
        }
        Ok(())
    }

    /// Appends the start timestamp, in ms, of each sample that [`read_into`](Self::read_into) appends: 0 if it is
    /// unknown, as for staleness markers. Appends nothing, at no cost, if all are unknown.
    ///
    /// # Errors
    /// If the chunk has another number of rows. Nothing is appended then.
    pub fn read_starts_into(
        &self,
        times: &[i64],
        range: TimeRange,
        markers: Markers,
        out: &mut Vec<i64>,
    ) -> Result<(), DecodeError> {
        if self.starts.are_unknown() {
            return Ok(());
        }
        let rows = self.rows_within(times, range)?;
        let mut at = self.presence.values_before(rows.start);
        for (state, run) in self.presence.runs_within(rows) {
            match (state, markers) {
                (State::Present, _) => {
                    self.starts.append_to(at..at + run.len(), out);
                    at += run.len();
                }
                (State::Stale, Markers::Keep) => out.extend(repeat_n(0, run.len())),
                _ => {}
            }
        }
        Ok(())
    }

    /// The rows within a time range.
    fn rows_within(&self, times: &[i64], range: TimeRange) -> Result<Range<usize>, DecodeError> {
        let rows = self.presence.rows();
        if times.len() != rows {
            return Err(DecodeError::Mismatch { what: "a chunk's number of rows", found: rows, expected: times.len() });
        }
        if [times.first(), times.last()].into_iter().flatten().all(|time| range.contains(Timestamp(*time))) {
            return Ok(0..rows);
        }
        let first_not_before = |time: Timestamp| times.partition_point(|t| *t < time.as_ms());
        Ok(first_not_before(range.start())..first_not_before(range.end()))
    }

    /// The last row that is not absent, with its value, which may be [`STALE_NAN`]; `None` if all are absent.
    ///
    /// Does not decode the other values.
    ///
    /// # Errors
    /// If the chunk is not one of floats, or is found to be corrupt.
    pub fn last_float(&self) -> Result<Option<(usize, f64)>, DecodeError> {
        self.check_kind(Kind::Floats)?;
        match self.presence.runs().filter(|(state, _)| *state != State::Absent).last() {
            None => Ok(None),
            Some((State::Stale, rows)) => Ok(Some((rows.end - 1, STALE_NAN))),
            Some((_, rows)) => {
                let value = floats::last(self.values, self.presence.values())?;
                Ok(value.map(|value| (rows.end - 1, value)))
            }
        }
    }

    fn check_kind(&self, wanted: Kind) -> Result<(), DecodeError> {
        if self.kind != wanted {
            return Err(DecodeError::WrongKind { found: self.kind, wanted });
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests;
