//! Decodes the responses of remote read: samples in one message, or chunks in frames.
//!
//! A frame is a length as a varint, a CRC-32C in big endian, and a `ChunkedReadResponse` of that length.

use std::sync::Arc;

use model::{Sample, Timestamp, Value};
use promchunk::Encoding;
use prost::Message;
use prost::bytes::{Buf, Bytes};
use prost::encoding::decode_varint;

use crate::{
    Chunk, ChunkedReadResponse, ChunkedSeries, InvalidHistogram, Label, QueryResult, ReadResponse, TimeSeries,
};

/// The most bytes of a varint.
const VARINT_BYTES: usize = 10;
const CHECKSUM_BYTES: usize = 4;

/// Why a response is invalid.
#[derive(Debug, thiserror::Error)]
pub enum ResponseError {
    /// A frame has this many bytes, which exceeds the limit.
    #[error("a frame of {0} bytes is too large")]
    LargeFrame(u64),
    /// The response ends early.
    #[error("it ends within a frame")]
    Truncated,
    /// A message is not valid protobuf.
    #[error(transparent)]
    Protobuf(#[from] prost::DecodeError),
    /// A frame is damaged.
    #[error("the checksum of a frame is wrong")]
    Checksum,
    /// The response has this many results instead of one.
    #[error("{0} results for one query")]
    ResultCount(usize),
    /// A chunk has an encoding with this number.
    #[error("unknown chunk encoding {0}")]
    UnknownEncoding(i32),
    /// A histogram is invalid.
    #[error(transparent)]
    Histogram(#[from] InvalidHistogram),
}

/// The size of the frame at the start of `bytes`, with its length and checksum; `None` if more bytes are needed to tell.
///
/// # Errors
/// If the length is invalid, or the message has more than `max_bytes`.
pub fn frame_size(bytes: &[u8], max_bytes: u64) -> Result<Option<usize>, ResponseError> {
    if bytes.len() < VARINT_BYTES && bytes.iter().all(|byte| *byte >= 0x80) {
        return Ok(None);
    }
    let mut rest = bytes;
    let length = decode_varint(&mut rest)?;
    let size =
        usize::try_from(length).ok().and_then(|length| length.checked_add(bytes.len() - rest.len() + CHECKSUM_BYTES));
    size.filter(|_| length <= max_bytes).map(Some).ok_or(ResponseError::LargeFrame(length))
}

/// The series of a frame, whose size is that of [`frame_size`].
///
/// # Errors
/// If its checksum or its message is invalid.
pub fn series_of_frame(mut frame: Bytes) -> Result<Vec<ChunkedSeries>, ResponseError> {
    decode_varint(&mut frame)?;
    if frame.try_get_u32().map_err(|_| ResponseError::Truncated)? != crc32c::crc32c(&frame) {
        return Err(ResponseError::Checksum);
    }
    ChunkedReadResponse::decode(frame)?.series.into_iter().map(|series| Ok(ChunkedSeries::decode(series)?)).collect()
}

/// The labels and the samples of a series: its floats, and then its histograms.
type SampledSeries = (Vec<Label>, Vec<Sample>);

/// The series of a decompressed `ReadResponse` to one query. Each is decoded when the iterator returns it.
///
/// # Errors
/// If the message is invalid, or has another number of results than one.
pub fn series_of_message(
    message: Bytes,
) -> Result<impl Iterator<Item = Result<SampledSeries, ResponseError>>, ResponseError> {
    let [result] = <[Bytes; 1]>::try_from(ReadResponse::decode(message)?.results)
        .map_err(|results| ResponseError::ResultCount(results.len()))?;
    Ok(QueryResult::decode(result)?.series.into_iter().map(|series| {
        let TimeSeries { labels, samples, histograms } = TimeSeries::decode(series)?;
        let sample = |time_ms, value| Sample { timestamp: Timestamp(time_ms), value };
        let mut all: Vec<Sample> =
            samples.iter().map(|float| sample(float.timestamp, Value::Float(float.value))).collect();
        for histogram in histograms {
            let value = Value::Histogram(Arc::new(histogram.to_histogram()?));
            all.push(sample(histogram.timestamp, value));
        }
        Ok((labels, all))
    }))
}

impl Chunk {
    /// The encoding of the chunk.
    ///
    /// # Errors
    /// If it is unknown.
    pub fn known_encoding(&self) -> Result<Encoding, ResponseError> {
        Encoding::from_number(self.encoding).ok_or(ResponseError::UnknownEncoding(self.encoding))
    }
}
