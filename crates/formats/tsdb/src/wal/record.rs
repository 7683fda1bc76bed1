//! Decodes the records of a write-ahead log. The first byte of each is its type.

use std::ops::RangeInclusive;
use std::sync::Arc;

use model::{CUSTOM_BUCKETS_SCHEMA, CounterReset, Histogram, Labels, Sample, Span, Timestamp, Value};

use crate::cursor::Cursor;
use crate::error::Invalid;
use crate::samples::check_histogram;

/// An item of a record. `reference` is the number of a series in the log.
pub(crate) enum Item {
    Series {
        reference: u64,
        labels: Labels,
    },
    Sample {
        reference: u64,
        sample: Sample,
        start_ms: i64,
    },
    Tombstone {
        reference: u64,
        deleted: RangeInclusive<i64>,
    },
    /// Older samples are in blocks, or were in blocks that are deleted.
    MinValidTime(i64),
}

/// The type of the values of a record.
#[derive(Clone, Copy, PartialEq)]
enum Values {
    Floats,
    IntegerHistograms,
    FloatHistograms,
}

/// Passes each item of a record to `visit`.
pub(crate) fn decode(record: &[u8], mut visit: impl FnMut(Item)) -> Result<(), Invalid> {
    let Some((kind, rest)) = record.split_first() else { return Ok(()) };
    let mut cursor = Cursor(rest);
    while !cursor.is_empty() {
        match kind {
            1 => {
                let reference = cursor.u64()?;
                let pairs = cursor.list(|cursor| Ok((cursor.text()?, cursor.text()?)))?;
                visit(Item::Series {
                    reference,
                    labels: pairs.iter().map(|(name, value)| (&**name, &**value)).collect(),
                });
            }
            2 => samples(&mut cursor, Values::Floats, &mut visit)?,
            3 => visit(Item::Tombstone { reference: cursor.u64()?, deleted: cursor.varint()?..=cursor.varint()? }),
            // Exemplars, the markers of chunks that were written to files, and metadata.
            4..=6 => break,
            7 | 9 => samples(&mut cursor, Values::IntegerHistograms, &mut visit)?,
            8 | 10 => samples(&mut cursor, Values::FloatHistograms, &mut visit)?,
            11 => samples_with_starts(&mut cursor, Values::Floats, &mut visit)?,
            12 => samples_with_starts(&mut cursor, Values::IntegerHistograms, &mut visit)?,
            13 => samples_with_starts(&mut cursor, Values::FloatHistograms, &mut visit)?,
            14 => visit(Item::MinValidTime(cursor.u64()? as i64)),
            _ => return Err(Invalid::RecordType(*kind)),
        }
    }
    Ok(())
}

/// A reference and a time, and then samples with their differences from these.
fn samples(cursor: &mut Cursor<'_>, values: Values, visit: &mut impl FnMut(Item)) -> Result<(), Invalid> {
    let base_reference = cursor.u64()?;
    let base_ms = cursor.u64()? as i64;
    while !cursor.is_empty() {
        let reference = base_reference.wrapping_add_signed(cursor.varint()?);
        let timestamp = Timestamp(base_ms.wrapping_add(cursor.varint()?));
        visit(Item::Sample { reference, sample: Sample { timestamp, value: value(cursor, values)? }, start_ms: 0 });
    }
    Ok(())
}

/// Samples whose reference is relative to the previous one, and whose time and start are relative to the first ones.
fn samples_with_starts(cursor: &mut Cursor<'_>, values: Values, visit: &mut impl FnMut(Item)) -> Result<(), Invalid> {
    let mut reference = cursor.varint()? as u64;
    let first_ms = cursor.varint()?;
    let first_start_ms = cursor.varint()?;
    let mut time_ms = first_ms;
    let mut start_ms = first_start_ms;
    loop {
        let sample = Sample { timestamp: Timestamp(time_ms), value: value(cursor, values)? };
        visit(Item::Sample { reference, sample, start_ms });
        if cursor.is_empty() {
            return Ok(());
        }
        reference = reference.wrapping_add_signed(cursor.varint()?);
        time_ms = first_ms.wrapping_add(cursor.varint()?);
        start_ms = match cursor.byte()? {
            0 => 0,
            1 => start_ms,
            _ => first_start_ms.wrapping_add(cursor.varint()?),
        };
    }
}

#[inline]
fn value(cursor: &mut Cursor<'_>, values: Values) -> Result<Value, Invalid> {
    match values {
        Values::Floats => cursor.f64().map(Value::Float),
        _ => histogram(cursor, values == Values::IntegerHistograms).map(Value::Histogram),
    }
}

fn histogram(cursor: &mut Cursor<'_>, is_integer: bool) -> Result<Arc<Histogram>, Invalid> {
    let out_of_range = |_| Invalid::HistogramLayout;
    let count =
        |cursor: &mut Cursor<'_>| if is_integer { cursor.uvarint().map(|count| count as f64) } else { cursor.f64() };
    let spans = |cursor: &mut Cursor<'_>| {
        cursor.list(|cursor| {
            let offset = cursor.varint()?.try_into().map_err(out_of_range)?;
            Ok(Span { offset, length: cursor.uvarint()?.try_into().map_err(out_of_range)? })
        })
    };
    let buckets = |cursor: &mut Cursor<'_>| {
        let mut count = 0i64;
        cursor.list(|cursor| {
            if !is_integer {
                return cursor.f64();
            }
            count = count.wrapping_add(cursor.varint()?);
            Ok(count as f64)
        })
    };
    let counter_reset = match cursor.byte()? {
        1 => CounterReset::Reset,
        3 => CounterReset::Gauge,
        // As Prometheus does, a reader checks a histogram that claims not to be reset.
        _ => CounterReset::Unknown,
    };
    let schema = cursor.varint()?.try_into().map_err(out_of_range)?;
    // The fields are in the order of the record.
    let histogram = Histogram {
        counter_reset,
        schema,
        zero_threshold: cursor.f64()?,
        zero_count: count(cursor)?,
        count: count(cursor)?,
        sum: cursor.f64()?,
        positive_spans: spans(cursor)?,
        negative_spans: spans(cursor)?,
        positive_buckets: buckets(cursor)?,
        negative_buckets: buckets(cursor)?,
        custom_values: if schema == CUSTOM_BUCKETS_SCHEMA { cursor.list(Cursor::f64)? } else { Vec::new() },
    };
    let mut histogram = Arc::new(if histogram.is_stale() { Histogram::stale() } else { histogram });
    check_histogram(&mut histogram)?;
    Ok(histogram)
}
