//! Reads the series of remote write 1.0 in place, and describes the memory that the messages of both versions take.
//!
//! Texts are slices of the request, and are checked series by series: one that is not UTF-8 makes its own series invalid only.

use prompb::{
    BucketSpan, FloatSample, HistogramSample, PlainExemplar, PlainLabel, PlainMetadata, SymbolExemplar, SymbolSeries,
};
use prost::Message;

use crate::footprint::{GROWTH, Part, Shape};
use crate::wire::{InvalidMessage, read_fields, take_short_field};

/// The fields of a request of version 1. It is read series by series, because most of it are the texts of labels.
pub(super) const SERIES_FIELD: u32 = 1;
pub(super) const METADATA_FIELD: u32 = 3;

#[derive(Default)]
pub(super) struct PlainSeries<'a> {
    /// Names and values.
    pub(super) labels: Vec<[&'a [u8]; 2]>,
    pub(super) samples: Vec<FloatSample>,
    pub(super) exemplars: Vec<PlainExemplar>,
    pub(super) histograms: Vec<HistogramSample>,
}

impl<'a> PlainSeries<'a> {
    /// Replaces the contents by those of a message, and keeps the allocations.
    pub(super) fn read(&mut self, message: &'a [u8]) -> Result<(), InvalidMessage> {
        self.labels.clear();
        self.samples.clear();
        self.exemplars.clear();
        self.histograms.clear();
        read_fields(message, |number, content| {
            match number {
                1 => self.labels.push(read_label(content)?),
                2 => self.samples.push(decode(content)?),
                3 => self.exemplars.push(decode(content)?),
                4 => self.histograms.push(decode(content)?),
                _ => {}
            }
            Ok(())
        })
    }
}

/// Reads a series that has labels and then one float, as nearly all have. `None`: it is another one, or invalid.
#[inline]
pub(super) fn read_usual<'a>(mut message: &'a [u8], labels: &mut Vec<[&'a [u8]; 2]>) -> Option<FloatSample> {
    labels.clear();
    while let Some(label) = take_short_field(&mut message, 1) {
        labels.push(read_usual_label(label)?);
    }
    let sample = take_short_field(&mut message, 2).filter(|_| message.is_empty())?;
    FloatSample::decode(sample).ok()
}

/// What [`PLAIN`] counts for such a series.
pub(super) fn usual_footprint(labels: usize) -> u64 {
    GROWTH * (size_of::<PlainSeries<'_>>() + labels * size_of::<PlainLabel>() + size_of::<FloatSample>()) as u64
}

#[inline(always)]
fn read_usual_label(mut message: &[u8]) -> Option<[&[u8]; 2]> {
    let name = take_short_field(&mut message, 1)?;
    let value = take_short_field(&mut message, 2)?;
    message.is_empty().then_some([name, value])
}

#[inline]
fn read_label(message: &[u8]) -> Result<[&[u8]; 2], InvalidMessage> {
    if let Some(label) = read_usual_label(message) {
        return Ok(label);
    }
    let mut label: [&[u8]; 2] = Default::default();
    read_fields(message, |number, content| {
        if let Some(text) = label.get_mut(number as usize - 1) {
            *text = content;
        }
        Ok(())
    })?;
    Ok(label)
}

pub(super) fn decode<M: Message + Default>(message: &[u8]) -> Result<M, InvalidMessage> {
    M::decode(message).map_err(InvalidMessage::Content)
}

/// The memory of a request of version 1.
pub(super) const PLAIN: Shape = Shape(&[
    (1, Part::Messages(size_of::<PlainSeries<'_>>(), &PLAIN_SERIES)),
    (3, Part::Messages(size_of::<PlainMetadata>(), &NOTHING)),
]);
const PLAIN_SERIES: Shape = Shape(&[
    (1, Part::Messages(size_of::<PlainLabel>(), &NOTHING)),
    (2, Part::Messages(size_of::<FloatSample>(), &NOTHING)),
    (3, Part::Messages(size_of::<PlainExemplar>(), &PLAIN_EXEMPLAR)),
    (4, Part::Messages(size_of::<HistogramSample>(), &HISTOGRAM)),
]);
const PLAIN_EXEMPLAR: Shape = Shape(&[(1, Part::Messages(size_of::<PlainLabel>(), &NOTHING))]);

/// The memory of a request of version 2.
pub(super) const SYMBOLS: Shape =
    Shape(&[(4, Part::Texts), (5, Part::Messages(size_of::<SymbolSeries>(), &SYMBOL_SERIES))]);
const SYMBOL_SERIES: Shape = Shape(&[
    (1, Part::Numbers),
    (2, Part::Messages(size_of::<FloatSample>(), &NOTHING)),
    (3, Part::Messages(size_of::<HistogramSample>(), &HISTOGRAM)),
    (4, Part::Messages(size_of::<SymbolExemplar>(), &SYMBOL_EXEMPLAR)),
]);
const SYMBOL_EXEMPLAR: Shape = Shape(&[(1, Part::Numbers)]);

/// The parts of a histogram that take more memory than their encoding.
const HISTOGRAM: Shape = Shape(&[
    (8, Part::Messages(size_of::<BucketSpan>(), &NOTHING)),
    (9, Part::Numbers),
    (10, Part::Numbers),
    (11, Part::Messages(size_of::<BucketSpan>(), &NOTHING)),
    (12, Part::Numbers),
    (13, Part::Numbers),
    (16, Part::Numbers),
]);

const NOTHING: Shape = Shape(&[]);
