//! The frames of a response to a selection.

use std::time::Duration;

use model::ShardId;
use proto::select as wire;
use proto::select::select_client::SelectClient;
use proto::select::select_frame::Frame;
use stdx::Clock;
use tonic::Streaming;

use crate::shard_stream::ShardSelection;
use crate::shards::{Fault, ReplicaError, Shards};

/// The timeout for the next message of a response.
const MESSAGE_TIMEOUT: Duration = Duration::from_secs(10);
/// The maximum size of a frame.
const FRAME_BYTES: usize = 64 << 20;

/// The rest of a response.
pub(crate) struct Frames(Box<Streaming<wire::SelectFrame>>);

impl Frames {
    pub(crate) async fn request(
        connection: transport::Client,
        request: wire::SelectRequest,
    ) -> Result<Self, tonic::Status> {
        let mut client = SelectClient::new(connection).max_decoding_message_size(FRAME_BYTES);
        Ok(Self(Box::new(client.select(request).await?.into_inner())))
    }

    /// Tries the replicas of a shard until one responds with a header.
    pub(crate) async fn begin(
        shards: &Shards,
        selection: &ShardSelection,
        request: &wire::SelectRequest,
    ) -> Result<(wire::Header, Self), series::QueryError> {
        let ask = |_, connection| async move {
            let mut frames = Self::request(connection, request.clone()).await?;
            match frames.0.message().await?.and_then(|message| message.frame) {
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
        let message = clock.timeout(MESSAGE_TIMEOUT, self.0.message()).await;
        let message = message.ok_or(Fault::ResponseTimeout)??;
        message
            .and_then(|message| Some((ShardId(message.shard), message.frame?)))
            .ok_or_else(|| Fault::EndedEarly.into())
    }
}
