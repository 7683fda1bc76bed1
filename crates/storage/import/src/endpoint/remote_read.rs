//! The request and the response of remote read.

use std::io::Read;

use bytes::Bytes;
use model::{Labels, Matcher, TimeRange};
use prompb::{ChunkedSeries, Label, LabelMatcher, Operator, Query, ReadRequest, ResponseError, ResponseType};
use prost::Message;
use series::Samples;

use super::body::Body;
use crate::error::{BoxError, SourceError};
use crate::unit::{ReadError, Reader, Select};

/// The headers of a request.
pub(super) const HEADERS: [(&str, &str); 4] = [
    ("accept-encoding", "snappy"),
    ("content-encoding", "snappy"),
    ("content-type", "application/x-protobuf"),
    ("x-prometheus-remote-read-version", "0.1.0"),
];
/// The largest frame. Prometheus sends frames of 1 MB.
const MOST_FRAME_BYTES: u64 = 64 << 20;
/// The largest response of a server that does not stream, before and after decompression.
const MOST_MESSAGE_BYTES: u64 = 1 << 30;

/// The body of the request for a selector and a time range.
pub(super) fn query(selector: &[Matcher], range: TimeRange) -> Bytes {
    let matchers = selector.iter().map(|matcher| LabelMatcher {
        op: Operator::from(matcher.op()).into(),
        name: matcher.name().to_owned(),
        value: matcher.value().to_owned(),
    });
    let query = Query {
        start_ms: range.start().as_ms(),
        end_ms: range.end().as_ms() - 1,
        matchers: matchers.collect(),
        hints: None,
    };
    let accepted_response_types = vec![ResponseType::StreamedXorChunks.into(), ResponseType::Samples.into()];
    let request = ReadRequest { queries: vec![query], accepted_response_types };
    snap::raw::Encoder::new().compress_vec(&request.encode_to_vec()).expect("a selector has far less than 4 GiB").into()
}

type Decoded = Result<(Vec<Label>, Samples), BoxError>;

#[derive(Debug, thiserror::Error)]
#[error("it is not streamed, and has more than 1 GiB")]
pub(super) struct TooLarge;

/// Reads a response.
pub(super) struct RemoteRead {
    name: String,
    body: Body,
    is_streamed: bool,
    /// The series of the last frame, or of the only message.
    series: Box<dyn Iterator<Item = Decoded> + Send>,
}

impl RemoteRead {
    pub(super) fn new(name: String, body: Body) -> Result<Self, SourceError> {
        let is_streamed = match body.content_type.as_str() {
            "application/x-streamed-protobuf" => true,
            "application/x-protobuf" => false,
            _ => return Err(SourceError::NotRemoteRead { name, content_type: body.content_type }),
        };
        Ok(Self { name, body, is_streamed, series: Box::new(std::iter::empty()) })
    }

    /// Reads the next frame. Returns false at the end.
    fn read_frame(&mut self) -> Result<bool, BoxError> {
        let mut frame = Vec::new();
        let size = loop {
            if self.body.by_ref().take(1).read_to_end(&mut frame)? == 0 {
                return if frame.is_empty() { Ok(false) } else { Err(ResponseError::Truncated.into()) };
            }
            if let Some(size) = prompb::frame_size(&frame, MOST_FRAME_BYTES)? {
                break size;
            }
        };
        self.body.by_ref().take((size - frame.len()) as u64).read_to_end(&mut frame)?;
        if frame.len() < size {
            return Err(ResponseError::Truncated.into());
        }
        self.series =
            Box::new(prompb::series_of_frame(frame.into())?.into_iter().map(|ChunkedSeries { labels, chunks }| {
                let mut samples = Samples::new();
                chunks.iter().try_for_each(|chunk| tsdb::append_chunk(chunk.encoding, &chunk.bytes, &mut samples))?;
                Ok((labels, samples))
            }));
        Ok(true)
    }

    /// Reads the only message. Returns false if it was read before.
    fn read_message(&mut self) -> Result<bool, BoxError> {
        let mut compressed = Vec::new();
        let size = self.body.by_ref().take(MOST_MESSAGE_BYTES).read_to_end(&mut compressed)? as u64;
        if size == 0 {
            return Ok(false);
        }
        if size.max(snap::raw::decompress_len(&compressed)? as u64) >= MOST_MESSAGE_BYTES {
            return Err(TooLarge.into());
        }
        let message = snap::raw::Decoder::new().decompress_vec(&compressed)?;
        self.series = Box::new(prompb::series_of_message(message.into())?.map(|series| {
            let (labels, all) = series?;
            let mut samples = Samples::new();
            all.iter().for_each(|sample| samples.push(sample, 0));
            Ok((labels, samples))
        }));
        Ok(true)
    }

    fn read(&mut self, select: &Select<'_>, samples: &mut Samples) -> Result<Option<Labels>, BoxError> {
        loop {
            for series in &mut self.series {
                let (labels, own) = series?;
                if let Some(labels) = select(labels.iter().map(|label| (&*label.name, &*label.value)).collect()) {
                    *samples = own;
                    return Ok(Some(labels));
                }
            }
            let has_more = if self.is_streamed { self.read_frame()? } else { self.read_message()? };
            if !has_more {
                return Ok(None);
            }
        }
    }
}

impl Reader for RemoteRead {
    fn next(&mut self, select: &Select<'_>, samples: &mut Samples) -> Result<Option<Labels>, ReadError> {
        self.read(select, samples)
            .map_err(|source| ReadError::Failed(SourceError::Response { name: self.name.clone(), source }))
    }

    fn progress(&self) -> f64 {
        0.0
    }
}
