//! The sending side of shared appends.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use futures::stream::{self, BoxStream};
use futures::{FutureExt, Stream, StreamExt};
use parking_lot::Mutex;
use prost::Message;
use proto::raft::{AppendBatch, AppendFrame, AppendPart, AppendReplies, AppendReply, ReplyPart};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};
use tokio_stream::wrappers::{ReceiverStream, UnboundedReceiverStream};

use super::compression::{Compressor, MAX_BYTES};
use crate::{AppendStream, Duplex, Unreachable};

/// The size of the frames of one append stream that may be without a reply. The follower queues them.
pub(super) const WINDOW_BYTES: usize = 4 << 20;
/// What a frame takes of the window at least.
const LEAST_FRAME_BYTES: usize = 4 << 10;
/// A batch ends when it has this size, so that most stay small enough for compression.
const BATCH_BYTES: usize = MAX_BYTES / 2;

/// The append streams to one node.
pub(crate) struct SharedAppends {
    /// `None` once the gRPC stream has ended.
    open: Mutex<Option<Open>>,
}

struct Open {
    new_streams: mpsc::UnboundedSender<BoxStream<'static, AppendPart>>,
    next_number: u64,
    /// The streams that the follower has not ended, by number.
    receivers: BTreeMap<u64, Receiver>,
}

/// Takes the replies of one append stream.
struct Receiver {
    answers: mpsc::UnboundedSender<Result<AppendReply, Unreachable>>,
    window: Arc<Window>,
}

struct Window {
    room: Arc<Semaphore>,
    /// The room of each frame without a reply, oldest first.
    taken: Mutex<VecDeque<OwnedSemaphorePermit>>,
}

impl SharedAppends {
    /// No append streams, and the messages for the node. These end after [`Self::receive`].
    pub(crate) fn new() -> (Self, impl Stream<Item = AppendBatch> + Send + use<>) {
        let (new_streams, streams) = mpsc::unbounded_channel();
        let open = Open { new_streams, next_number: 1, receivers: BTreeMap::new() };
        let parts = UnboundedReceiverStream::new(streams).flatten_unordered(None);
        let mut compressor = Compressor::new();
        (Self { open: Mutex::new(Some(open)) }, batches(parts).map(move |parts| compressor.batch(parts)))
    }

    /// Opens an append stream; `None` if the gRPC stream has ended.
    pub(crate) fn open(&self) -> Option<AppendStream> {
        let mut open = self.open.lock();
        let open = open.as_mut()?;
        let number = open.next_number;
        open.next_number += 1;
        let (requests, frames) = mpsc::channel(1);
        let (answers, received) = mpsc::unbounded_channel();
        let window = Arc::new(Window { room: Arc::new(Semaphore::new(WINDOW_BYTES)), taken: Mutex::default() });
        open.new_streams.send(parts_of(number, frames, window.clone()).boxed()).ok()?;
        open.receivers.insert(number, Receiver { answers, window });
        Some(Duplex { requests, answers: UnboundedReceiverStream::new(received).boxed() })
    }

    /// Hands out the replies of the node. When they end, all append streams fail.
    pub(crate) async fn receive(&self, mut replies: BoxStream<'static, Result<AppendReplies, Unreachable>>) {
        let error = loop {
            match replies.next().await {
                Some(Ok(batch)) => self.hand_out(batch),
                Some(Err(error)) => break error,
                None => break Unreachable("the peer ended the stream".to_owned()),
            }
        };
        let open = self.open.lock().take();
        open.iter().flat_map(|open| open.receivers.values()).for_each(|receiver| receiver.send(Err(error.clone())));
    }

    fn hand_out(&self, batch: AppendReplies) {
        let mut open = self.open.lock();
        let Some(Open { receivers, .. }) = open.as_mut() else { return };
        for ReplyPart { stream, reply } in batch.parts {
            match (reply, receivers.get(&stream)) {
                (Some(reply), Some(receiver)) => receiver.send(Ok(reply)),
                _ => drop(receivers.remove(&stream)),
            }
        }
    }
}

impl Receiver {
    fn send(&self, answer: Result<AppendReply, Unreachable>) {
        self.window.taken.lock().pop_front();
        // A leader that has given up the stream continues on another one.
        drop(self.answers.send(answer));
    }
}

impl Drop for Receiver {
    fn drop(&mut self) {
        self.window.room.close();
    }
}

impl Window {
    /// Waits for room for a frame; `None` if the stream has ended.
    async fn admit(self: Arc<Self>, frame: AppendFrame) -> Option<AppendFrame> {
        let bytes = frame.encoded_len().clamp(LEAST_FRAME_BYTES, WINDOW_BYTES);
        let room = self.room.clone().acquire_many_owned(bytes as u32).await.ok()?;
        self.taken.lock().push_back(room);
        Some(frame)
    }
}

/// The parts of one append stream, from its beginning to its end.
fn parts_of(number: u64, frames: mpsc::Receiver<AppendFrame>, window: Arc<Window>) -> impl Stream<Item = AppendPart> {
    let part = move |opens, frame| AppendPart { stream: number, opens, frame };
    let admitted = ReceiverStream::new(frames).scan((), move |(), frame| window.clone().admit(frame));
    let middle = admitted.map(move |frame| part(false, Some(frame)));
    stream::iter([part(true, None)]).chain(middle).chain(stream::iter([part(false, None)]))
}

/// The parts that are ready together.
fn batches(parts: impl Stream<Item = AppendPart> + Unpin) -> impl Stream<Item = Vec<AppendPart>> {
    stream::unfold(parts.fuse(), |mut parts| async move {
        let first = parts.next().await?;
        let mut bytes = first.encoded_len();
        let mut batch = vec![first];
        while bytes < BATCH_BYTES
            && let Some(Some(part)) = parts.next().now_or_never()
        {
            bytes += part.encoded_len();
            batch.push(part);
        }
        Some((batch, parts))
    })
}
