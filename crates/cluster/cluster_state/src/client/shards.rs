//! Requests to the leaders of data shards.

use std::future::Future;
use std::time::Duration;

use model::{NodeId, ShardId};
use proto::quota::quotas_client::QuotasClient;
use tonic::{Response, Status};
use transport::{Client as Connection, ErrorKind, RpcError, deadline};

use super::{Client, MESSAGE_BYTES};

impl Client {
    /// Sends a request to the leader of a data shard, also while meta is away: to the last known one, and then to each replica
    /// once. `limit` is the timeout of each attempt. The request must be idempotent.
    ///
    /// # Errors
    /// If the request is rejected, or if no replica answers it. The answer of a follower does not hide why the leader has failed.
    pub async fn ask_shard<T, F>(
        &self,
        shard: ShardId,
        limit: Duration,
        call: impl Fn(Connection) -> F,
    ) -> Result<T, RpcError>
    where
        F: Future<Output = Result<Response<T>, Status>>,
    {
        let hint = self.leader_hint(shard);
        let map = self.state().shard_map.clone();
        let replicas: Vec<NodeId> = map.iter().flat_map(|map| map.replicas(shard)).copied().collect();
        let mut failed = None;
        let nodes: Vec<NodeId> =
            hint.into_iter().chain(replicas.into_iter().filter(|node| Some(*node) != hint)).collect();
        for node in nodes {
            let Some(connection) = self.config.nodes.client(node) else { continue };
            match deadline(&self.config.clock, limit, call(connection)).await {
                Ok(reply) => {
                    if hint != Some(node) {
                        self.set_leader_hint(shard, Some(node));
                    }
                    return Ok(reply);
                }
                Err(error) if error.kind == ErrorKind::Rejected => return Err(error),
                Err(RpcError { kind: ErrorKind::NotLeader(_), .. }) if failed.is_some() => {}
                Err(error) => failed = Some(error),
            }
        }
        let unknown = || RpcError::new(ErrorKind::Unavailable, format!("no replica of shard {shard} is known"));
        Err(failed.unwrap_or_else(unknown))
    }

    /// Like [`Self::ask_shard`], for the limits of tenants.
    ///
    /// # Errors
    /// As there.
    pub async fn ask_quotas<T, F>(
        &self,
        shard: ShardId,
        limit: Duration,
        call: impl Fn(QuotasClient<Connection>) -> F,
    ) -> Result<T, RpcError>
    where
        F: Future<Output = Result<Response<T>, Status>>,
    {
        self.ask_shard(shard, limit, |leader| call(QuotasClient::new(leader).max_decoding_message_size(MESSAGE_BYTES)))
            .await
    }
}
