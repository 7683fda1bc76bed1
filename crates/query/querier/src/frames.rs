//! The frames of a shard's response: from a request of its own, or from one for all shards of a node.
//!
//! Most selectors of rules find a few series in each of many shards, and a request costs more than reading them.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use futures::future::join_all;
use model::{NodeId, ShardId};
use prost::Message;
use proto::select as wire;
use proto::select::select_client::SelectClient;
use proto::select::select_frame::Frame;
use series::{Budget, Charge};
use stdx::Clock;
use tonic::Streaming;

use crate::shard_stream::ShardSelection;
use crate::shards::{GROUPED_TIMEOUT, ReplicaError, Shards};

/// The timeout for the next message of a response.
const MESSAGE_TIMEOUT: Duration = Duration::from_secs(10);
/// The maximum size of a frame.
const FRAME_BYTES: usize = 64 << 20;
/// The largest response with series that is read ahead. Larger ones are streamed.
const PREFETCH_BYTES: u64 = 1 << 20;

/// The first frame of a response, and the others.
pub(crate) type Begun = (wire::Header, Frames);

/// The rest of a response.
pub(crate) enum Frames {
    Streamed(Box<Streaming<wire::SelectFrame>>),
    Prefetched(VecDeque<(Frame, Charge)>),
}

impl Frames {
    /// Tries the replicas of a shard until one responds.
    pub(crate) async fn begin(
        shards: &Shards,
        selection: &ShardSelection,
        request: &wire::SelectRequest,
    ) -> Result<Begun, series::QueryError> {
        let ask = |_, connection| async move {
            let mut frames = send(connection, request.clone()).await?;
            match frames.message().await?.and_then(|message| message.frame) {
                Some(Frame::Header(header)) => Ok((header, Self::Streamed(Box::new(frames)))),
                Some(Frame::Error(error)) => {
                    Err(ReplicaError::of_shard(&error, request.limit_bytes, || selection.to_string()))
                }
                _ => Err(ended_early()),
            }
        };
        shards.ask(selection.shard, selection.consistency, ask).await
    }

    pub(crate) async fn next(&mut self, clock: &Clock) -> Result<Frame, ReplicaError> {
        let frame = match self {
            Self::Prefetched(frames) => frames.pop_front().map(|(frame, _)| frame),
            Self::Streamed(frames) => {
                let message = clock.timeout(MESSAGE_TIMEOUT, frames.message()).await;
                let message = message.ok_or_else(|| ReplicaError::Replica("the response timed out".to_owned()))??;
                message.and_then(|message| message.frame)
            }
        };
        frame.ok_or_else(ended_early)
    }
}

fn ended_early() -> ReplicaError {
    ReplicaError::Replica("the response ended early".to_owned())
}

async fn send(
    connection: transport::Client,
    request: wire::SelectRequest,
) -> Result<Streaming<wire::SelectFrame>, tonic::Status> {
    Ok(SelectClient::new(connection).max_decoding_message_size(FRAME_BYTES).select(request).await?.into_inner())
}

/// Reads whole responses with one request per node. The selections differ only in their shards.
///
/// Shards whose response fails or is large are left out. They are then asked by themselves, which tries other replicas and reports
/// errors.
pub(crate) async fn prefetch(
    shards: &Shards,
    selections: &[ShardSelection],
    push_down: Option<&wire::PushDownQuery>,
) -> BTreeMap<ShardId, Begun> {
    let [first @ ShardSelection { is_grouped: true, .. }, _, ..] = selections else { return BTreeMap::new() };
    let ids: Vec<ShardId> = selections.iter().map(|selection| selection.shard).collect();
    let nodes = shards.by_node(&ids, first.consistency).into_iter().map(|(node, ids)| async move {
        let mut request = first.to_wire(push_down);
        request.shards = ids.iter().map(|id| id.0).collect();
        if push_down.is_none() {
            request.limit_bytes = PREFETCH_BYTES;
        }
        let mut complete = Vec::new();
        read_node(shards, node, request, &first.budget, &mut complete).await;
        complete
    });
    join_all(nodes).await.into_iter().flatten().collect()
}

/// Adds responses to `complete` as they end. `None` if it stops early.
async fn read_node(
    shards: &Shards,
    node: NodeId,
    request: wire::SelectRequest,
    budget: &Budget,
    complete: &mut Vec<(ShardId, Begun)>,
) -> Option<()> {
    let mut messages =
        shards.clock.timeout(GROUPED_TIMEOUT, send(shards.nodes.short_client(node)?, request)).await?.ok()?;
    let mut open = BTreeMap::new();
    while let Some(message) = shards.clock.timeout(MESSAGE_TIMEOUT, messages.message()).await?.ok()? {
        let (shard, bytes) = (ShardId(message.shard), message.encoded_len() as u64);
        // Reading ahead must leave the query the memory that it needs.
        if budget.used() + bytes > budget.limit() / 8 {
            return None;
        }
        match message.frame? {
            Frame::Header(header) => drop(open.insert(shard, (header, VecDeque::new()))),
            Frame::Error(_) => drop(open.remove(&shard)),
            frame => {
                let is_last = matches!(frame, Frame::End(_) | Frame::Partial(_) | Frame::Declined(_));
                open.get_mut(&shard)?.1.push_back((frame, budget.charge(bytes, String::new).ok()?));
                if is_last {
                    let (header, frames) = open.remove(&shard)?;
                    complete.push((shard, (header, Frames::Prefetched(frames))));
                }
            }
        }
    }
    Some(())
}
