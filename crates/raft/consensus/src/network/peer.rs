//! One peer of a group, as openraft sees it.

use std::future::Future;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::task::Poll;
use std::time::Duration;

use futures::{FutureExt, Stream, StreamExt, TryStreamExt};
use model::{NodeId, ShardId};
use openraft::OptionalSend;
use openraft::alias::SnapshotOf;
use openraft::base::{BoxFuture, BoxStream};
use openraft::errors::{NetworkError, RPCError, ReplicationClosed, StreamingError};
use openraft::network::{RPCOption, RaftNetworkV2, stream_append_sequential};
use openraft::raft::{
    AppendEntriesRequest, AppendResult, SnapshotResponse, TransferLeaderRequest, TransferLeaderResponse, VoteRequest,
    VoteResponse,
};
use proto::raft::{self, call::Call as Ask, reply::Reply as Told};
use raftlog::{TypeConfig, Vote, WireError};
use stdx::Clock;

use super::{AppendStream, Network, Unreachable, send_snapshot};
use crate::SnapshotFolder;
use crate::campaign::LONGEST_ELECTION;
use crate::retention::Retention;
use crate::snapshot::SnapshotData;
use crate::status::count_of;
use crate::wire;

type RpcError = RPCError<TypeConfig>;

/// How appends are sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Appends {
    /// For entries: on a stream per group, many at a time.
    Streamed,
    /// For heartbeats: as calls, which all groups of a node send over one stream, several in a message. openraft asks for a
    /// stream for each heartbeat, and opening one would cost far more than the heartbeat itself.
    Called,
}

pub(crate) struct Peer {
    pub(super) group: ShardId,
    pub(super) appends: Appends,
    pub(super) to: NodeId,
    pub(super) network: Arc<dyn Network>,
    pub(super) folder: SnapshotFolder,
    pub(super) retention: Arc<Retention>,
    pub(super) clock: Clock,
    /// How long a heartbeat or the opening of a stream may take. openraft suggests the interval of heartbeats, but a later reply
    /// still renews the leader's lease. Without that reply, the leader would refuse proposals while its heartbeats prevent elections.
    pub(super) lease: Duration,
}

impl Peer {
    async fn call(&self, ask: Ask, limit: Duration) -> Result<Told, RpcError> {
        let call = raft::Call { id: 0, group: self.group.0, call: Some(ask) };
        let reply = self.network.call(self.to, call, limit).await.map_err(unreachable)?;
        match reply.reply {
            Some(Told::Refused(why)) => Err(unreachable(Unreachable(why))),
            Some(reply) => Ok(reply),
            None => Err(malformed(WireError("a reply is empty".to_owned()))),
        }
    }

    async fn ask_for_vote(&self, ask: Ask) -> Result<VoteResponse<TypeConfig>, RpcError> {
        // openraft suggests a limit below the election timeout. But a voter syncs its vote before it replies, and a late reply counts.
        match self.call(ask, LONGEST_ELECTION).await? {
            Told::Vote(reply) => wire::vote_reply_from_proto(&reply).map_err(malformed),
            _ => Err(malformed(WireError("the reply to a vote request has another type".to_owned()))),
        }
    }
}

impl RaftNetworkV2<TypeConfig> for Peer {
    type SnapshotData = SnapshotData;

    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<TypeConfig>,
        _: RPCOption,
    ) -> Result<AppendResult<TypeConfig>, RpcError> {
        match self.call(Ask::Heartbeat(wire::append_to_proto(&request)), self.lease).await? {
            Told::Append(reply) => wire::heartbeat_reply_from_proto(reply, request.last_log_id()).map_err(malformed),
            _ => Err(malformed(WireError("the reply to a heartbeat has another type".to_owned()))),
        }
    }

    fn stream_append<'s, S>(
        &'s mut self,
        requests: S,
        option: RPCOption,
    ) -> BoxFuture<'s, Result<BoxStream<'s, Result<AppendResult<TypeConfig>, RpcError>>, RpcError>>
    where
        S: Stream<Item = AppendEntriesRequest<TypeConfig>> + OptionalSend + Unpin + 'static,
    {
        if self.appends == Appends::Called {
            return stream_append_sequential(self, requests, option);
        }
        // The stream is opened with the first request: openraft delays that request after a failure, and a failure that came
        // earlier would be retried at once, in a loop.
        let opening =
            open_append_stream(self.group, self.to, self.network.clone(), self.clock.clone(), self.lease, requests);
        let replies = futures::stream::once(opening).try_flatten();
        Box::pin(async move { Ok(Box::pin(replies) as BoxStream<'s, _>) })
    }

    async fn vote(
        &mut self,
        request: VoteRequest<TypeConfig>,
        _: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, RpcError> {
        self.ask_for_vote(Ask::Vote(wire::vote_request_to_proto(&request))).await
    }

    async fn pre_vote(
        &mut self,
        request: VoteRequest<TypeConfig>,
        _: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, RpcError> {
        self.ask_for_vote(Ask::PreVote(wire::vote_request_to_proto(&request))).await
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: SnapshotOf<TypeConfig, SnapshotData>,
        cancel: impl Future<Output = ReplicationClosed> + OptionalSend + 'static,
        option: RPCOption,
    ) -> Result<SnapshotResponse<TypeConfig>, StreamingError<TypeConfig>> {
        let transfer = self.retention.begin(count_of(snapshot.meta.last_log_id));
        let stream = self.network.install(self.to).await.map_err(unreachable)?;
        let sending = send_snapshot::send(self.group, vote, &snapshot.snapshot, &self.folder, stream);
        tokio::select! {
            closed = cancel => Err(StreamingError::Closed(closed)),
            sent = self.clock.timeout(option.hard_ttl(), sending) => {
                let timed_out = || Err(Unreachable("transferring a snapshot took too long".to_owned()));
                let response = sent.unwrap_or_else(timed_out).map_err(unreachable)?;
                self.retention.finish(transfer);
                Ok(response)
            }
        }
    }

    async fn transfer_leader(
        &mut self,
        request: TransferLeaderRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<TransferLeaderResponse<TypeConfig>, RpcError> {
        match self.call(Ask::Transfer(wire::transfer_to_proto(&request)), option.soft_ttl()).await? {
            Told::Accepted(_) => Ok(Ok(())),
            _ => Err(malformed(WireError("the reply to a leader transfer has another type".to_owned()))),
        }
    }
}

/// Waits for the first request, opens a stream to the peer, and forwards this and all later requests to it.
///
/// Requests are read from the log and forwarded only while the returned stream is polled: openraft purges the log once it has
/// dropped that stream, and a read of purged entries would count as a failure of the log.
async fn open_append_stream(
    group: ShardId,
    to: NodeId,
    network: Arc<dyn Network>,
    clock: Clock,
    limit: Duration,
    requests: impl Stream<Item = AppendEntriesRequest<TypeConfig>> + Send + Unpin + 'static,
) -> Result<impl Stream<Item = Result<AppendResult<TypeConfig>, RpcError>> + Send + 'static, RpcError> {
    // openraft may end the stream without any request.
    let mut requests = requests.fuse();
    let first = requests.next().await;
    let opened = clock.timeout(limit, network.append(to)).await;
    let timed_out = || Err(Unreachable("opening the append stream took too long".to_owned()));
    let AppendStream { requests: sender, answers } = opened.unwrap_or_else(timed_out).map_err(unreachable)?;
    let sent = Arc::new(AtomicU64::new(0));
    let sending = sent.clone();
    let forwarding = async move {
        let mut requests = futures::stream::iter(first).chain(requests);
        while let Some(request) = requests.next().await {
            let frame = raft::AppendFrame { group: group.0, request: Some(wire::append_to_proto(&request)) };
            sending.fetch_add(1, Ordering::Relaxed);
            if sender.send(frame).await.is_err() {
                // The connection is closed; the stream of answers reports that to openraft.
                return;
            }
        }
    };
    let mut forwarding = Box::pin(forwarding.fuse());
    let mut answers = Box::pin(until_all_are_answered(answers, sent));
    Ok(futures::stream::poll_fn(move |context| {
        // The result is ignored: the stream ends with the answers.
        let _: Poll<()> = forwarding.poll_unpin(context);
        answers.poll_next_unpin(context)
    })
    .map(|answer| {
        answer.map_err(unreachable).and_then(|reply| wire::append_reply_from_proto(reply).map_err(malformed))
    }))
}

/// The answers, and an error if they end before everything that was `sent` has one: openraft takes requests on a stream that
/// ends without an error for stored, and would not send them again.
fn until_all_are_answered<A>(
    answers: impl Stream<Item = Result<A, Unreachable>> + Send + Unpin,
    sent: Arc<AtomicU64>,
) -> impl Stream<Item = Result<A, Unreachable>> + Send
where
    A: Send,
{
    futures::stream::unfold(Some((answers, 0)), move |state| {
        let sent = sent.clone();
        async move {
            let (mut answers, answered) = state?;
            match answers.next().await {
                Some(Ok(answer)) => Some((Ok(answer), Some((answers, answered + 1)))),
                Some(Err(error)) => Some((Err(error), None)),
                None if sent.load(Ordering::Relaxed) > answered => {
                    let message = "the append stream ended before everything was answered".to_owned();
                    Some((Err(Unreachable(message)), None))
                }
                None => None,
            }
        }
    })
}

fn unreachable(error: Unreachable) -> RpcError {
    RPCError::Unreachable(openraft::errors::Unreachable::new(&error))
}

fn malformed(error: WireError) -> RpcError {
    RPCError::Network(NetworkError::new(&error))
}

#[cfg(test)]
mod tests {
    use futures::stream;

    use super::*;

    async fn collect(answers: Vec<Result<u8, Unreachable>>, sent: u64) -> Vec<Result<u8, Unreachable>> {
        let answers = until_all_are_answered(stream::iter(answers), Arc::new(AtomicU64::new(sent)));
        answers.collect().await
    }

    #[tokio::test]
    async fn a_stream_that_ends_before_all_answers_is_an_error() {
        assert_eq!(collect(vec![Ok(1), Ok(2)], 2).await, [Ok(1), Ok(2)]);
        let broken = collect(vec![Ok(1)], 2).await;
        assert!(broken.len() == 2 && broken[1].as_ref().is_err_and(|why| why.0.contains("ended before")), "{broken:?}");
        let failed = collect(vec![Err(Unreachable("gone".to_owned())), Ok(2)], 2).await;
        assert_eq!(failed, [Err(Unreachable("gone".to_owned()))]);
    }
}
