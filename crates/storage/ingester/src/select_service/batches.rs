//! The series of a shard, in messages of a moderate size.

use std::collections::BTreeMap;

use bytes::Bytes;
use head::{IsWanted, SegmentError, Selected, Selection};
use model::{Labels, ShardId};
use proto::select;
use proto::select::shard_error::Kind;
use shard::ShardView;

use super::ReadScope;

/// The most series in a message.
const BATCH_SERIES: usize = 512;
/// A message of this size is sent.
const BATCH_BYTES: usize = 1 << 20;

/// The selected series, which are read as they are sent: at most one message is in memory at a time.
pub(super) struct Batches {
    found: Found,
    /// The number of each timestamp column in the whole reply, by its id.
    times: BTreeMap<u64, u32>,
    left_bytes: usize,
    joins_labels: bool,
}

/// The format of a reply.
#[derive(Clone, Copy, Debug)]
pub(super) struct ReplyFormat {
    what: What,
    /// Whether the labels of all series of a message are in one buffer.
    joins_labels: bool,
    /// The most bytes of a reply.
    pub(super) limit_bytes: usize,
}

/// Which data of the series are requested.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum What {
    Labels,
    /// The newest sample of each, at least.
    Newest,
    Samples,
}

enum Found {
    Labels(std::vec::IntoIter<Labels>),
    Series(Box<Selection>),
}

/// Why a reply ends early.
pub(super) enum ReplyError {
    Damaged(SegmentError),
    TooLarge,
}

impl ReplyError {
    pub(super) fn to_wire(&self, shard: ShardId) -> select::ShardError {
        let (kind, message) = match self {
            Self::Damaged(error) => (Kind::Corrupt, format!("shard {shard}: {error}")),
            Self::TooLarge => (Kind::TooLarge, "the response exceeds the size limit".to_owned()),
        };
        select::ShardError { kind: kind.into(), message }
    }
}

impl ReplyFormat {
    pub(super) fn of(request: &select::SelectRequest) -> Self {
        let what = match (request.labels_only, request.newest_only) {
            (true, _) => What::Labels,
            (false, true) => What::Newest,
            (false, false) => What::Samples,
        };
        let limit_bytes = usize::try_from(request.limit_bytes).ok().filter(|limit| *limit > 0).unwrap_or(usize::MAX);
        Self { what, joins_labels: request.takes_joined, limit_bytes }
    }
}

impl Batches {
    /// Finds the requested series. `None` if the request was cancelled.
    pub(super) fn find(
        view: &ShardView,
        scope: &ReadScope,
        form: ReplyFormat,
        is_wanted: IsWanted<'_>,
    ) -> Option<Self> {
        let ReadScope { tenant, matchers, range, keys, .. } = scope;
        let series = || Some(view.select_while(tenant, matchers, *range, is_wanted)?.within(keys.clone()));
        let found = match form.what {
            What::Labels => Found::Labels(view.select_labels(tenant, matchers, *range, is_wanted)?.into_iter()),
            What::Newest => Found::Series(Box::new(series()?.newest_only())),
            What::Samples => Found::Series(Box::new(series()?)),
        };
        let ReplyFormat { joins_labels, limit_bytes, .. } = form;
        Some(Self { found, times: BTreeMap::new(), left_bytes: limit_bytes, joins_labels })
    }

    /// The next message; `None` at the end.
    ///
    /// # Errors
    /// If data are damaged, or the reply gets too large.
    pub(super) fn next(&mut self) -> Result<Option<select::SeriesBatch>, ReplyError> {
        let mut batch = select::SeriesBatch::default();
        let mut labels = Vec::new();
        let (mut count, mut bytes) = (0, 0);
        while count < BATCH_SERIES && bytes < BATCH_BYTES {
            let Some(series) = self.found.next() else { break };
            bytes += self.add(series.map_err(ReplyError::Damaged)?, &mut batch, &mut labels);
            count += 1;
        }
        self.left_bytes = self.left_bytes.checked_sub(bytes).ok_or(ReplyError::TooLarge)?;
        batch.joined_labels = labels.into();
        Ok((count > 0).then_some(batch))
    }

    /// Whether all series were returned.
    pub(super) fn are_over(&self) -> bool {
        match &self.found {
            Found::Labels(labels) => labels.len() == 0,
            Found::Series(selection) => selection.is_over(),
        }
    }

    /// Adds a series to a message, and returns by how many bytes the message grew.
    fn add(&mut self, series: Selected, batch: &mut select::SeriesBatch, joined: &mut Vec<u8>) -> usize {
        let labels = series.labels.canonical_bytes();
        let mut bytes = labels.len() + series.chunks.iter().map(|chunk| chunk.chunk.len() + 8).sum::<usize>();
        let mut chunks = Vec::with_capacity(series.chunks.len());
        for chunk in series.chunks {
            let next = self.times.len() as u32;
            let times = *self.times.entry(chunk.times_id).or_insert_with(|| {
                bytes += chunk.times.len();
                batch.times.push(chunk.times);
                next
            });
            chunks.push(select::Chunk { times, chunk: chunk.chunk });
        }
        if !self.joins_labels {
            batch.series.push(select::Series { labels: Bytes::copy_from_slice(labels), chunks });
            return bytes;
        }
        joined.extend_from_slice(labels);
        batch.label_lengths.push(labels.len() as u32);
        if !matches!(self.found, Found::Labels(_)) {
            batch.series.push(select::Series { labels: Bytes::new(), chunks });
        }
        bytes
    }
}

impl Found {
    fn next(&mut self) -> Option<Result<Selected, SegmentError>> {
        match self {
            Self::Labels(labels) => labels.next().map(|labels| Ok(Selected { labels, chunks: Vec::new() })),
            Self::Series(selection) => selection.next(),
        }
    }
}
