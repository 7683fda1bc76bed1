//! Passes records on to the leaders of their shards.

use std::pin::Pin;
use std::time::Duration;

use distributor::{RECEIPTS, Relay, backlog_ring};
use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;
use futures::{Stream, StreamExt};
use model::ShardId;
use proto::entry::{Answer, Outcome, RecordAnswer};
use proto::ingest::append_reply::Reply;
use proto::ingest::ingest_server::Ingest;
use proto::ingest::{self, AppendReply, AppendRequest};
use stdx::{Clock, Tasks};
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Extensions, Request, Response, Status, Streaming};
use transport::{Forbidden, Uplink};

use crate::refused;
use crate::streams::Streams;
use crate::windows::{Window, Windows};

/// The most replies that are queued for the connection.
const REPLIES: usize = 64;
/// While a large batch is on a slow link, only heartbeats tell its sender that the connection is alive.
const HEARTBEAT: Duration = Duration::from_secs(1);

pub(crate) struct AppendService {
    pub(crate) relay: Relay,
    pub(crate) windows: Windows,
    pub(crate) streams: Streams,
    pub(crate) clock: Clock,
    pub(crate) tasks: Tasks,
}

type Replies = Pin<Box<dyn Stream<Item = Result<AppendReply, Status>> + Send>>;

impl Ingest for AppendService {
    type AppendStream = Replies;

    fn append<'life, 'future>(
        &'life self,
        request: Request<Streaming<AppendRequest>>,
    ) -> BoxFuture<'future, Result<Response<Replies>, Status>>
    where
        'life: 'future,
        Self: 'future,
    {
        let (sender, replies) = mpsc::channel(REPLIES);
        let passing = pass_on(self.relay.clone(), self.windows.open(), request, self.clock.clone(), sender);
        self.tasks.spawn_until_stopped("gateway-append", self.streams.clone().counting(passing));
        Box::pin(async { Ok(Response::new(Box::pin(ReceiverStream::new(replies)) as Replies)) })
    }

    refused! {
        read_index: ingest::ReadIndexRequest => ingest::ReadIndexReply;
        change_replicas: ingest::ChangeReplicasRequest => ingest::ChangeReplicasReply;
        transfer_leader: ingest::TransferLeaderRequest => ingest::TransferLeaderReply;
        give_slot: ingest::GiveSlotRequest => ingest::GiveSlotReply;
        adopt_slot: ingest::AdoptSlotRequest => ingest::AdoptSlotReply;
        give_tenant: ingest::GiveTenantRequest => ingest::GiveTenantReply;
        adopt_tenant: ingest::AdoptTenantRequest => ingest::AdoptTenantReply;
    }
}

/// Passes the batches of a stream on at the same time, and returns each answer when it arrives.
async fn pass_on(
    relay: Relay,
    mut window: Window,
    stream: Request<Streaming<AppendRequest>>,
    clock: Clock,
    replies: mpsc::Sender<Result<AppendReply, Status>>,
) {
    let (metadata, writer, mut requests) = stream.into_parts();
    let sends_receipts = metadata.contains_key(RECEIPTS);
    let mut under_way = FuturesUnordered::new();
    let mut is_open = true;
    let mut heartbeat = HEARTBEAT;
    while is_open || !under_way.is_empty() {
        let (sequence, reply) = tokio::select! {
            request = requests.message(), if is_open => match request {
                Ok(Some(mut request)) => match admit(&mut request, &writer) {
                    Ok(forbidden) => {
                        let sequence = request.sequence;
                        let extension = Duration::from_millis(request.heartbeat_extension_ms.into());
                        heartbeat = HEARTBEAT + extension.min(Uplink::LONGEST_EXTENSION);
                        window.set_backlog(backlog_ring(&request.records, clock.wall_ms()).is_some());
                        under_way.push(pass_on_one(&relay, request, forbidden));
                        (sequence, None)
                    }
                    Err(refused) => {
                        drop(replies.send(Err(refused)).await);
                        return;
                    }
                },
                Ok(None) => {
                    is_open = false;
                    continue;
                }
                // The scraper repeats what has no answer, on another stream.
                Err(_) => return,
            },
            Some((sequence, reply)) = under_way.next() => (sequence, Some(reply)),
            () = clock.sleep_about(heartbeat), if sends_receipts => (0, None),
        };
        if reply.is_none() && !sends_receipts {
            continue;
        }
        let window_bytes = window.take_change();
        let reply = AppendReply { sequence, reply, window_bytes, takes_compressed: window_bytes > 0 };
        if replies.send(Ok(reply)).await.is_err() {
            return;
        }
    }
}

/// Decompresses a request, and takes out the records that its writer may not send.
fn admit(request: &mut AppendRequest, writer: &Extensions) -> Result<Forbidden, Status> {
    record::decompress(request).map_err(|error| Status::invalid_argument(error.to_string()))?;
    Forbidden::take(&mut request.records, writer, |it| (&it.ring, &it.tenant))
}

/// The sequence number of a batch, and the reply to it.
async fn pass_on_one(relay: &Relay, request: AppendRequest, forbidden: Forbidden) -> (u64, Reply) {
    let AppendRequest { sequence, shard, map_epoch, records, .. } = request;
    let refusal = |reason| RecordAnswer { outcome: Outcome::Malformed.into(), reason, ..RecordAnswer::default() };
    let allowed = match records.is_empty() {
        true => Reply::Answer(Answer::default()),
        false => relay.append(ShardId(shard), map_epoch, records).await,
    };
    match allowed {
        Reply::Answer(answer) => {
            (sequence, Reply::Answer(Answer { records: forbidden.among(answer.records, refusal) }))
        }
        other => (sequence, other),
    }
}
