//! The receiving side of shared appends.

use std::collections::BTreeMap;
use std::sync::Arc;

use futures::stream::{self, BoxStream};
use futures::{Stream, StreamExt, future};
use parking_lot::Mutex;
use proto::raft::{AppendBatch, AppendFrame, AppendPart, AppendReplies, AppendReply, ReplyPart};
use tokio::sync::mpsc;
use tokio_stream::wrappers::UnboundedReceiverStream;

use super::compression::Decompressor;

/// The most replies of one message.
const BATCH: usize = 1024;

type Frames = BoxStream<'static, AppendFrame>;

/// The queues of the append streams that have not ended, by number. The leader's windows bound them.
#[derive(Default)]
struct Queues(Mutex<BTreeMap<u64, mpsc::UnboundedSender<AppendFrame>>>);

/// Calls `append` for each append stream in the batches, and returns the replies of all.
pub(crate) fn answer(
    batches: impl Stream<Item = AppendBatch> + Send + 'static,
    append: impl Fn(Frames) -> BoxStream<'static, AppendReply> + Send + 'static,
) -> impl Stream<Item = AppendReplies> + Send {
    let queues = Arc::new(Queues::default());
    let of_leader = queues.clone();
    // After the last part, all streams end.
    let parts = parts_of(batches).map(Some).chain(stream::iter([None]));
    let new_streams = parts.filter_map(move |part| future::ready(of_leader.take(part)));
    let replies_of = move |(number, frames): (u64, Frames)| {
        let queues = queues.clone();
        let replies = append(frames).map(Some).chain(stream::iter([None]));
        replies.map(move |reply| {
            if reply.is_none() {
                queues.0.lock().remove(&number);
            }
            ReplyPart { stream: number, reply }
        })
    };
    new_streams.map(replies_of).flatten_unordered(None).ready_chunks(BATCH).map(|parts| AppendReplies { parts })
}

impl Queues {
    /// Passes a part on to its stream. Returns the stream that it opens.
    fn take(&self, part: Option<AppendPart>) -> Option<(u64, Frames)> {
        let mut queues = self.0.lock();
        match part {
            None => queues.clear(),
            Some(AppendPart { stream, opens: true, .. }) => {
                let (queue, frames) = mpsc::unbounded_channel();
                queues.insert(stream, queue);
                return Some((stream, UnboundedReceiverStream::new(frames).boxed()));
            }
            Some(AppendPart { stream, frame: None, .. }) => drop(queues.remove(&stream)),
            // If the group has stopped reading, the end of its replies tells the leader.
            Some(AppendPart { stream, frame: Some(frame), .. }) => drop(queues.get(&stream)?.send(frame)),
        }
        None
    }
}

/// The parts of the batches, up to one that can't be read. The leader then opens another stream.
fn parts_of(batches: impl Stream<Item = AppendBatch>) -> impl Stream<Item = AppendPart> {
    let read = |decompressor: &mut Decompressor, batch| {
        let parts = decompressor.parts(batch);
        let parts = parts.inspect_err(|error| tracing::warn!(%error, "ending the append streams of a node"));
        future::ready(parts.ok())
    };
    batches.scan(Decompressor::new(), read).flat_map(stream::iter)
}
