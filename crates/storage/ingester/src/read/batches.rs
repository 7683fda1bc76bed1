//! The merged series of some shards, in messages of a moderate size.

use std::cmp::{Ordering, Reverse};
use std::collections::{BTreeMap, BinaryHeap};
use std::sync::Arc;

use bytes::Bytes;
use head::{IsWanted, SegmentError, Selected, SelectedChunk, Selection};
use model::Labels;
use proto::select;
use proto::select::select_frame::Frame;
use proto::select::shard_error::Kind;

use super::cancel_guard::CancelGuard;
use super::frames::Frames;
use super::request::{ReadScope, Viewed};
use crate::replica::Replica;
use crate::replicas::Replicas;

/// The most series in a message.
const BATCH_SERIES: usize = 512;
/// A message of this size is sent.
const BATCH_BYTES: usize = 1 << 20;
/// A dictionary does not pay for fewer series.
const DICTIONARY_SERIES: usize = 8;
/// The small selections of this many shards are read in the task of their request.
const SHORT_SHARDS: usize = 4;

/// The selected series, which are read as they are sent: one message and one series of each shard are in memory at a time.
pub(super) struct Batches {
    sources: Vec<Source>,
    /// The next series of each source that is not in `taken`.
    ready: BinaryHeap<Reverse<Next>>,
    /// The sources whose next series must be read before the merge can continue.
    taken: Vec<usize>,
    /// How many timestamp columns were sent.
    times: u32,
    form: ReplyFormat,
}

/// The series of one shard.
struct Source {
    replica: Arc<Replica>,
    found: Found,
    /// The number of each timestamp column in the whole reply, by its id.
    times: BTreeMap<u64, u32>,
    left_bytes: usize,
}

/// The next series of a source. Of equal labels, that of the first source comes first.
struct Next {
    series: Selected,
    source: usize,
}

/// A message that is being filled.
#[derive(Default)]
struct Filling {
    times: Vec<Bytes>,
    labels: Vec<Labels>,
    chunks: Vec<Vec<select::Chunk>>,
    bytes: usize,
}

/// The format of a reply.
#[derive(Clone, Copy, Debug)]
pub(super) struct ReplyFormat {
    what: What,
    /// The most bytes for each shard.
    pub(super) limit_bytes: usize,
}

/// Which data of the series are requested.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum What {
    Labels,
    /// The newest sample of each, at least.
    Newest,
    /// The samples of the series that no scraper has written.
    Pushed,
    Samples,
}

enum Found {
    Labels(std::vec::IntoIter<Labels>),
    Series(Box<Selection>),
}

impl ReplyFormat {
    pub(super) fn for_request(request: &select::SelectRequest) -> Self {
        let what = match (request.labels_only, request.newest_only) {
            (true, _) => What::Labels,
            (false, _) if request.pushed_only => What::Pushed,
            (false, true) => What::Newest,
            (false, false) => What::Samples,
        };
        let limit_bytes = usize::try_from(request.limit_bytes).ok().filter(|limit| *limit > 0).unwrap_or(usize::MAX);
        Self { what, limit_bytes }
    }
}

impl Batches {
    /// Finds the requested series. `None` if the request was cancelled.
    pub(super) fn find(
        views: Vec<Viewed>,
        scope: &ReadScope,
        form: ReplyFormat,
        is_wanted: IsWanted<'_>,
    ) -> Option<Self> {
        let ReadScope { tenant, matchers, range, keys, .. } = scope;
        let source = |Viewed { replica, view, .. }| {
            let series = || Some(view.select_while(tenant, matchers, *range, is_wanted)?.within(keys.clone()));
            let found = match form.what {
                What::Labels => Found::Labels(view.select_labels(tenant, matchers, *range, is_wanted)?.into_iter()),
                What::Newest => Found::Series(Box::new(series()?.newest_only())),
                What::Pushed => Found::Series(Box::new(series()?.pushed_only())),
                What::Samples => Found::Series(Box::new(series()?)),
            };
            Some(Source { replica, found, times: BTreeMap::new(), left_bytes: form.limit_bytes })
        };
        let sources: Vec<Source> = views.into_iter().map(source).collect::<Option<_>>()?;
        Some(Self { taken: (0..sources.len()).collect(), sources, ready: BinaryHeap::new(), times: 0, form })
    }

    /// About the memory of the series that are found and not sent yet.
    pub(super) fn size_bytes(&self) -> usize {
        let size = |source: &Source| match &source.found {
            Found::Labels(labels) => labels.as_slice().iter().map(Labels::size_bytes).sum(),
            Found::Series(selection) => selection.size_bytes(),
        };
        self.sources.iter().map(size).sum()
    }

    /// The next message; `None` at the end.
    ///
    /// # Errors
    /// If data are damaged, which is reported to meta, or if the series of a shard get too large.
    pub(super) fn next(&mut self) -> Result<Option<select::SeriesBatch>, select::ShardError> {
        let mut message = Filling::default();
        self.refill()?;
        while message.labels.len() < BATCH_SERIES
            && message.bytes < BATCH_BYTES
            && let Some(Reverse(Next { series, source })) = self.ready.pop()
        {
            let Selected { labels, chunks: own } = series;
            let mut chunks = Vec::with_capacity(own.len());
            self.add_chunks(source, &labels, own, &mut chunks, &mut message)?;
            // A series whose slot has moved is in two shards.
            while self.ready.peek().is_some_and(|next| next.0.series.labels == labels)
                && let Some(Reverse(same)) = self.ready.pop()
            {
                self.add_chunks(same.source, &labels, same.series.chunks, &mut chunks, &mut message)?;
            }
            message.labels.push(labels);
            message.chunks.push(chunks);
            self.refill()?;
        }
        Ok((!message.labels.is_empty()).then(|| message.finish(self.form)))
    }

    /// Whether all series were returned.
    pub(super) fn are_over(&self) -> bool {
        self.ready.is_empty() && self.taken.is_empty()
    }

    fn refill(&mut self) -> Result<(), select::ShardError> {
        while let Some(source) = self.taken.pop() {
            let Source { replica, found, .. } = &mut self.sources[source];
            let series = found.next().transpose().map_err(|error| {
                let message = format!("shard {}: {error}", replica.shard);
                replica.damage.report(&message);
                select::ShardError { kind: Kind::Corrupt.into(), message }
            })?;
            self.ready.extend(series.map(|series| Reverse(Next { series, source })));
        }
        Ok(())
    }

    /// Adds the chunks that a source has of a series to `chunks`, and their new timestamp columns to the message.
    fn add_chunks(
        &mut self,
        source: usize,
        labels: &Labels,
        own: Vec<SelectedChunk>,
        chunks: &mut Vec<select::Chunk>,
        message: &mut Filling,
    ) -> Result<(), select::ShardError> {
        self.taken.push(source);
        let source = &mut self.sources[source];
        let mut bytes = labels.canonical_bytes().len();
        for chunk in own {
            bytes += chunk.chunk.len() + 8;
            let times = *source.times.entry(chunk.times_id).or_insert_with(|| {
                bytes += chunk.times.len();
                message.times.push(chunk.times);
                self.times += 1;
                self.times - 1
            });
            chunks.push(select::Chunk { times, chunk: chunk.chunk });
        }
        message.bytes += bytes;
        source.left_bytes = source.left_bytes.checked_sub(bytes).ok_or_else(|| select::ShardError {
            kind: Kind::TooLarge.into(),
            message: "the response exceeds the size limit".to_owned(),
        })?;
        Ok(())
    }
}

impl Filling {
    fn finish(self, form: ReplyFormat) -> select::SeriesBatch {
        let Self { times, labels, chunks, .. } = self;
        let series = chunks.into_iter().map(|chunks| select::Series { labels: Bytes::new(), chunks });
        let mut batch = select::SeriesBatch { times, ..select::SeriesBatch::default() };
        if labels.len() >= DICTIONARY_SERIES {
            batch.dictionary = Some(select_wire::dictionary_of(&labels));
        } else {
            let all: Vec<&[u8]> = labels.iter().map(Labels::canonical_bytes).collect();
            batch.label_lengths = all.iter().map(|bytes| bytes.len() as u32).collect();
            batch.joined_labels = all.concat().into();
        }
        if form.what != What::Labels {
            batch.series = series.collect();
        }
        batch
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

impl Ord for Next {
    fn cmp(&self, other: &Self) -> Ordering {
        self.series.labels.cmp(&other.series.labels).then(self.source.cmp(&other.source))
    }
}

impl PartialOrd for Next {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Next {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other).is_eq()
    }
}

impl Eq for Next {}

/// Sends the merged series of some shards in frames for the shard `id`, and returns the last frame.
pub(super) async fn send_series(
    replicas: &Arc<Replicas>,
    views: Vec<Viewed>,
    scope: &Arc<ReadScope>,
    form: ReplyFormat,
    frames: &Frames,
    id: u32,
) -> Frame {
    let end = Frame::End(select::End {});
    let started = replicas.clock().now();
    let scope = scope.clone();
    let guard = CancelGuard::default();
    let is_wanted = guard.is_wanted();
    let is_small = |it: &Viewed| it.view.is_small_selection(&scope.tenant, &scope.matchers, scope.range);
    let is_short = views.len() <= SHORT_SHARDS && views.iter().all(is_small);
    let beginning = move || {
        let mut batches = Batches::find(views, &scope, form, &is_wanted)?;
        Some((batches.next(), batches))
    };
    let Some((mut batch, mut batches)) = replicas.reading().run_unless(is_short, beginning).await else { return end };
    let _charge = match frames.charge(batches.size_bytes()) {
        Ok(charge) => charge,
        Err(error) => return Frame::Error(error),
    };
    let mut reading = replicas.clock().now() - started;
    loop {
        let series = match batch {
            Ok(Some(series)) => series,
            Ok(None) => break,
            Err(error) => return Frame::Error(error),
        };
        if !frames.send(id, Frame::Series(series)).await || batches.are_over() {
            break;
        }
        let resumed = replicas.clock().now();
        (batch, batches) = replicas.reading().run(move || (batches.next(), batches)).await;
        reading += replicas.clock().now() - resumed;
    }
    replicas.metrics().select_seconds.observe(reading.as_secs_f64());
    end
}
