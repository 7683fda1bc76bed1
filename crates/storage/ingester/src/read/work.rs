//! Answers requests for work on the series of shards.

use std::pin::pin;
use std::time::Duration;

use futures::future::{Either, select};
use futures::{StreamExt, TryStreamExt, stream};
use model::ShardId;
use proto::select as wire;
use proto::select::select_frame::Frame;
use proto::select::shard_error::Kind;
use select_wire::part_to_wire;
use series::{Hints, Select, ShardWork};
use stdx::Clock;
use tokio::sync::Mutex;

use super::batches::ReplyFormat;
use super::frames::Frames;
use super::job::{Job, NoPart};
use super::request::{ReadScope, Viewed};
use crate::replicas::Replicas;

/// How often the client gets a keep-alive frame while a shard works.
const KEEP_ALIVE_INTERVAL: Duration = Duration::from_secs(2);
/// How many shards count at once. Each holds all its counted series until they are sent.
const COUNTING_SHARDS: usize = 8;

/// Sends the parts of some shards, and returns the last frame.
pub(super) async fn send_parts(
    replicas: &Replicas,
    views: Vec<Viewed>,
    scope: &ReadScope,
    work: &ShardWork,
    request: &wire::SelectRequest,
    frames: &Frames,
) -> Frame {
    let job = &Job {
        tenant: &scope.tenant,
        select: &Select { matchers: scope.matchers.as_slice().into(), range: scope.range, hints: Hints::default() },
        work,
        limit_bytes: ReplyFormat::for_request(request).limit_bytes as u64,
        memory: replicas.query_memory(),
        clock: replicas.clock(),
        reading: replicas.reading(),
    };
    let counts = !work.is_query();
    // Counts end where those of the next shard begin, so the frames of two parts must not interleave.
    let sending = &Mutex::new(());
    let answer = |Viewed { replica, view, .. }| async move {
        let running = Box::pin(job.run(&replica, view));
        let mut part = with_keep_alives(job.clock, replica.shard, frames, running).await?;
        let _charge = frames.charge(part.size_bytes()).map_err(|_| NoPart::Declined)?;
        let _turn = sending.lock().await;
        for frame in part_to_wire(&mut part) {
            if !frames.send(replica.shard.0, frame).await {
                return Err(NoPart::Declined);
            }
        }
        Ok(())
    };
    match stream::iter(views).map(Ok).try_for_each_concurrent(counts.then_some(COUNTING_SHARDS), answer).await {
        Ok(()) => Frame::End(wire::End {}),
        Err(NoPart::Declined) => Frame::Declined(wire::Declined {}),
        Err(NoPart::Damaged(error)) => {
            Frame::Error(wire::ShardError { kind: Kind::Corrupt.into(), message: error.to_string() })
        }
    }
}

/// Sends keep-alive frames to the client until `work` is done.
async fn with_keep_alives<T>(clock: &Clock, shard: ShardId, frames: &Frames, work: impl Future<Output = T>) -> T {
    let mut work = pin!(work);
    loop {
        match select(work.as_mut(), pin!(clock.sleep(KEEP_ALIVE_INTERVAL))).await {
            Either::Left((done, _)) => return done,
            Either::Right(_) => drop(frames.send(shard.0, Frame::Working(wire::Working {})).await),
        }
    }
}
