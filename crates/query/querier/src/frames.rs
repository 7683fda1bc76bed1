//! The frames of a response to a selection.

use std::time::Duration;

use model::{NodeId, ShardId};
use proto::select as wire;
use proto::select::select_client::SelectClient;
use proto::select::select_frame::Frame;
use series::{QueryError, Trace};
use stdx::Clock;
use tonic::Streaming;

use crate::shard_stream::ShardSelection;
use crate::shards::{Fault, ReplicaError, Shards};

/// The timeout for the next message of a response.
const MESSAGE_TIMEOUT: Duration = Duration::from_secs(10);
/// The maximum size of a frame.
const FRAME_BYTES: usize = 64 << 20;

/// The rest of a response.
pub(crate) struct Frames {
    messages: Box<Streaming<wire::SelectFrame>>,
    node: NodeId,
    trace: Trace,
}

impl Frames {
    /// Sends a request to a node, unless its query may be what ends nodes.
    pub(crate) async fn request(
        node: NodeId,
        connection: transport::Client,
        request: wire::SelectRequest,
        trace: &Trace,
    ) -> Result<Self, ReplicaError> {
        // A node may be lost for any reason, and the query must then go on. A second one is hardly a coincidence.
        if let [first, second, ..] = trace.lost_nodes()[..] {
            return Err(ReplicaError::Query(QueryError::Unavailable(format!(
                "nodes {first} and {second} were lost while they worked for this query, so it is sent to no further one"
            ))));
        }
        let mut client = SelectClient::new(connection).max_decoding_message_size(FRAME_BYTES);
        Ok(Self { messages: Box::new(client.select(request).await?.into_inner()), node, trace: trace.clone() })
    }

    /// A node reports its own errors as frames, so a status means that the connection has broken.
    async fn message(&mut self) -> Result<Option<wire::SelectFrame>, tonic::Status> {
        self.messages.message().await.inspect_err(|_| self.trace.note_lost(self.node))
    }

    /// Tries the replicas of a shard until one responds with a header.
    pub(crate) async fn begin(
        shards: &Shards,
        selection: &ShardSelection,
        request: &wire::SelectRequest,
    ) -> Result<(wire::Header, Self), QueryError> {
        let ask = |node, connection| async move {
            let mut frames = Self::request(node, connection, request.clone(), selection.budget.trace()).await?;
            match frames.message().await?.and_then(|message| message.frame) {
                Some(Frame::Header(header)) => Ok((header, frames)),
                Some(Frame::Error(error)) => {
                    Err(ReplicaError::of_shard(&error, request.limit_bytes, || selection.to_string()))
                }
                _ => Err(Fault::EndedEarly.into()),
            }
        };
        shards.ask(selection.shard, selection.consistency, ask).await
    }

    pub(crate) async fn next(&mut self, clock: &Clock) -> Result<Frame, ReplicaError> {
        Ok(self.next_with_shard(clock).await?.1)
    }

    pub(crate) async fn next_with_shard(&mut self, clock: &Clock) -> Result<(ShardId, Frame), ReplicaError> {
        let message = clock.timeout(MESSAGE_TIMEOUT, self.message()).await;
        let message = message.ok_or(Fault::ResponseTimeout)??;
        message
            .and_then(|message| Some((ShardId(message.shard), message.frame?)))
            .ok_or_else(|| Fault::EndedEarly.into())
    }
}
