//! Decodes responses: samples in one message, or chunks in frames.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use futures::StreamExt;
use model::{Labels, Sample};
use prompb::{ChunkedSeries, Label, ResponseError};
use series::{Charge, Chunk, Samples, Select, Series, SeriesStream};

use crate::error::ReadError;

/// How many series are passed on at once.
const BATCH_SERIES: usize = 512;

fn invalid(error: impl std::error::Error + Send + Sync + 'static) -> ReadError {
    ReadError::Invalid(Box::new(error))
}

/// The series of a response. They are sorted here: servers need not sort them, and the removal of labels changes their order.
pub(crate) struct Found {
    select: Select,
    /// The external labels that were added to the request.
    removed: Labels,
    series: BTreeMap<Labels, Vec<Chunk>>,
    charge: Charge,
}

impl Found {
    pub(crate) fn new(select: Select, removed: Labels, charge: Charge) -> Self {
        Self { select, removed, series: BTreeMap::new(), charge }
    }

    pub(crate) fn len(&self) -> usize {
        self.series.len()
    }

    /// Charges memory to the query.
    pub(crate) fn charge(&mut self, bytes: usize) -> Result<(), ReadError> {
        self.charge.grow(bytes as u64, || "the response of a remote read".to_owned()).map_err(ReadError::Query)
    }

    /// Reads a compressed `ReadResponse`.
    pub(crate) fn read_samples(&mut self, body: &[u8]) -> Result<(), ReadError> {
        let size = snap::raw::decompress_len(body).map_err(invalid)?;
        self.charge(size)?;
        let message = Bytes::from(snap::raw::Decoder::new().decompress_vec(body).map_err(invalid)?);
        for series in prompb::series_of_message(message).map_err(invalid)? {
            let (labels, samples) = series.map_err(invalid)?;
            self.add(&labels, samples)?;
        }
        self.charge.shrink(size as u64);
        Ok(())
    }

    /// Reads the frames of a streamed response.
    pub(crate) fn read_frames(&mut self, mut body: Bytes, max_frame_bytes: u64) -> Result<(), ReadError> {
        while !body.is_empty() {
            let size = prompb::frame_size(&body, max_frame_bytes).map_err(|error| match error {
                ResponseError::LargeFrame(size) => ReadError::LargeFrame(size),
                error => invalid(error),
            })?;
            let size = size.filter(|size| *size <= body.len()).ok_or_else(|| invalid(ResponseError::Truncated))?;
            for ChunkedSeries { labels, chunks } in prompb::series_of_frame(body.split_to(size)).map_err(invalid)? {
                for chunk in chunks {
                    let encoding = chunk.known_encoding().map_err(invalid)?;
                    self.add(&labels, promchunk::decode(encoding, &chunk.bytes).map_err(invalid)?)?;
                }
            }
        }
        Ok(())
    }

    fn add(&mut self, labels: &[Label], mut all: Vec<Sample>) -> Result<(), ReadError> {
        all.retain(|sample| self.select.range.contains(sample.timestamp));
        if all.is_empty() {
            return Ok(());
        }
        let kept = labels.iter().filter(|label| self.removed.get(&label.name).is_none());
        let labels = Labels::from_pairs(kept.map(|label| (label.name.as_str(), label.value.as_str())));
        if !self.series.contains_key(&labels) {
            self.charge(labels.size_bytes() + size_of::<Series>())?;
        }
        let chunks = self.series.entry(labels).or_default();
        if self.select.hints.labels_only {
            return Ok(());
        }
        all.sort_by_key(|sample| sample.timestamp);
        all.dedup_by_key(|sample| sample.timestamp);
        let mut samples = Samples::new();
        all.iter().for_each(|sample| samples.push(sample, 0));
        let size = samples.size_bytes() + size_of::<Samples>();
        chunks.push(Chunk::Samples(Arc::new(samples)));
        self.charge(size)
    }

    /// The series. Their memory is charged until the stream ends.
    pub(crate) fn into_stream(self) -> SeriesStream {
        futures::stream::unfold((self.series.into_iter(), self.charge), |(mut rest, charge)| async move {
            let batch: Vec<Series> =
                rest.by_ref().take(BATCH_SERIES).map(|(labels, chunks)| Series { labels, chunks }).collect();
            (!batch.is_empty()).then_some((Ok(batch), (rest, charge)))
        })
        .fuse()
        .boxed()
    }
}
