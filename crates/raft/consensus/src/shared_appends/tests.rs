//! Both sides of shared appends, with groups that answer as the tests need.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use bytes::Bytes;
use futures::stream::{self, BoxStream};
use futures::{StreamExt, future};
use prost::Message;
use proto::raft::{
    AppendBatch, AppendFrame, AppendPart, AppendReply, AppendRequest, Entry, LogId, append_reply, entry,
};
use stdx::Tasks;
use tokio::sync::oneshot;
use tokio::time::timeout;

use super::compression::{Compressor, Decompressor, MAX_BYTES};
use super::leader::WINDOW_BYTES;
use super::{SharedAppends, answer};
use crate::AppendStream;

/// The group that reads no frame after the first, and never answers.
const STALLED: u32 = 100;
/// The group that ends its stream after one reply.
const BRIEF: u32 = 101;
const LONG: Duration = Duration::from_secs(60);

fn frame(group: u32, log_index: u64, command: Vec<u8>) -> AppendFrame {
    let entry = Entry { term: 1, log_index, payload: Some(entry::Payload::Command(command.into())) };
    AppendFrame { group, request: Some(AppendRequest { entries: vec![entry], ..AppendRequest::default() }) }
}

/// A reply that names the group and the entry of a frame.
fn reply(group: u32, log_index: u64) -> AppendReply {
    AppendReply { result: Some(append_reply::Result::Conflict(LogId { term: group.into(), log_index })) }
}

fn group(frames: BoxStream<'static, AppendFrame>) -> BoxStream<'static, AppendReply> {
    let replies = stream::unfold(Some(frames), |frames| async move {
        let mut frames = frames?;
        let frame = frames.next().await?;
        if frame.group == STALLED {
            future::pending::<()>().await;
        }
        let reply = reply(frame.group, frame.request.unwrap().entries[0].log_index);
        Some((reply, (frame.group != BRIEF).then_some(frames)))
    });
    replies.boxed()
}

struct Link {
    appends: Arc<SharedAppends>,
    messages: Arc<AtomicUsize>,
    /// Dropping it breaks the connection.
    connection: oneshot::Sender<()>,
}

fn link() -> Link {
    let (appends, batches) = SharedAppends::new();
    let appends = Arc::new(appends);
    let messages = Arc::new(AtomicUsize::new(0));
    let counter = messages.clone();
    let batches = batches.inspect(move |_| _ = counter.fetch_add(1, Ordering::Relaxed));
    let (connection, broken) = oneshot::channel();
    let replies = answer(batches, group).take_until(broken).map(Ok).boxed();
    let receiving = appends.clone();
    Tasks::new().spawn_until_stopped("replies", async move { receiving.receive(replies).await });
    Link { appends, messages, connection }
}

async fn round_trip(stream: &mut AppendStream, group: u32, log_index: u64, bytes: usize) {
    stream.requests.send(frame(group, log_index, vec![7; bytes])).await.unwrap();
    assert_eq!(stream.answers.next().await, Some(Ok(reply(group, log_index))));
}

#[tokio::test(start_paused = true)]
async fn groups_share_messages_and_get_their_own_replies() {
    let link = link();
    let mut streams: Vec<_> = (0..20).map(|_| link.appends.open().unwrap()).collect();
    for log_index in 0..5 {
        future::join_all(streams.iter_mut().zip(0..).map(|(it, group)| round_trip(it, group, log_index, 100))).await;
    }
    assert!(link.messages.load(Ordering::Relaxed) <= 10, "{:?} messages for 100 frames", link.messages);
}

#[tokio::test(start_paused = true)]
async fn a_stalled_group_gets_one_window_and_holds_up_no_other() {
    let link = link();
    let stalled = link.appends.open().unwrap();
    let mut sent = 0;
    while timeout(LONG, stalled.requests.send(frame(STALLED, 0, vec![7; WINDOW_BYTES / 8]))).await.is_ok() {
        sent += 1;
        assert!(sent < 12);
    }
    let mut other = link.appends.open().unwrap();
    for (log_index, bytes) in (0..).zip([0, MAX_BYTES, WINDOW_BYTES + 1, 10, WINDOW_BYTES]) {
        round_trip(&mut other, 1, log_index, bytes).await;
    }
}

#[tokio::test(start_paused = true)]
async fn either_side_ends_one_stream() {
    let link = link();
    let [mut brief, mut closed, unused, mut other] = [(); 4].map(|()| link.appends.open().unwrap());
    round_trip(&mut brief, BRIEF, 1, 10).await;
    assert_eq!(brief.answers.next().await, None);
    brief.requests.send(frame(BRIEF, 2, Vec::new())).await.unwrap();
    brief.requests.closed().await;
    closed.requests.send(frame(2, 1, Vec::new())).await.unwrap();
    drop(closed.requests);
    assert_eq!(closed.answers.by_ref().collect::<Vec<_>>().await, [Ok(reply(2, 1))]);
    drop(unused.requests);
    assert_eq!(unused.answers.count().await, 0);
    round_trip(&mut other, 3, 1, 10).await;
}

#[tokio::test(start_paused = true)]
async fn a_broken_connection_fails_all_streams() {
    let link = link();
    let mut streams = [(); 2].map(|()| link.appends.open().unwrap());
    round_trip(&mut streams[0], 1, 1, 10).await;
    drop(link.connection);
    for stream in streams {
        assert!(matches!(stream.answers.collect::<Vec<_>>().await[..], [Err(_)]));
    }
    assert!(link.appends.open().is_none());
}

fn parts(command: Vec<u8>) -> Vec<AppendPart> {
    vec![AppendPart { stream: 1, opens: false, frame: Some(frame(1, 1, command)) }]
}

fn noise(bytes: usize) -> Vec<u8> {
    (0..bytes).map(|at| simd::xxhash::xxh3_64(&at.to_le_bytes()) as u8).collect()
}

#[test]
fn batches_of_any_size_arrive_unchanged_and_repeated_bytes_are_sent_once() {
    let (mut compressor, mut decompressor) = (Compressor::new(), Decompressor::new());
    let mut sent_bytes = |command: Vec<u8>| {
        let batch = compressor.batch(parts(command.clone()));
        let bytes = batch.encoded_len();
        assert!(decompressor.parts(batch).unwrap() == parts(command));
        bytes
    };
    assert!(sent_bytes(noise(1000)) > 1000);
    assert!(sent_bytes(noise(1000)) < 50);
    for bytes in (MAX_BYTES - 40..MAX_BYTES).chain([0, 1 << 17, 3 * MAX_BYTES, 5]) {
        sent_bytes(noise(bytes));
        sent_bytes(vec![0; bytes]);
    }
}

#[test]
fn damaged_and_oversized_batches_are_refused() {
    let plain = AppendBatch { parts: parts(vec![0; MAX_BYTES]), compressed: Bytes::new() };
    let compressed = |bytes: &[u8]| zstd::bulk::compress(bytes, 1).unwrap();
    for frame in [compressed(&plain.encode_to_vec()), compressed(&[0xff; 9]), b"no frame".to_vec()] {
        assert!(Decompressor::new().parts(AppendBatch { parts: Vec::new(), compressed: frame.into() }).is_err());
    }
}
