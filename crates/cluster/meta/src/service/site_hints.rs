//! The gRPC service for the sites that each shard may hold.

use model::ShardId;
use proto::meta::command::Command;
use proto::site::hints_server::{Hints, HintsServer};
use proto::site::{LeaseReply, LeaseRequest, RegisterReply, RegisterRequest};
use shared_state::MESSAGE_BYTES;
use tonic::{Request, Response, Status};
use transport::RpcError;

use super::MetaService;
use crate::leader::HINTS_LEASE;

impl MetaService {
    /// The service for the sites of shards, to be added to a server.
    pub(super) fn site_hints_server(&self) -> HintsServer<Self> {
        HintsServer::new(self.clone()).max_decoding_message_size(MESSAGE_BYTES)
    }
}

#[tonic::async_trait]
impl Hints for MetaService {
    async fn register(&self, request: Request<RegisterRequest>) -> Result<Response<RegisterReply>, Status> {
        let request = request.into_inner();
        let shard = ShardId(request.shard);
        let replica = self.leading().await?;
        replica.group.view().await.1.state().check_live().map_err(RpcError::from)?;
        if request.sites.is_some() {
            replica.leader.propose(Command::RegisterSites(request)).await?;
        }
        let hints = replica.group.view().await.1.into_site_hints();
        let wait_ms = if hints.is_usable() { replica.leader.hints_leased_for().as_millis() as u64 + 1 } else { 0 };
        Ok(Response::new(RegisterReply { sites: Some(hints.of(shard)), wait_ms }))
    }

    async fn lease(&self, request: Request<LeaseRequest>) -> Result<Response<LeaseReply>, Status> {
        // The lease is noted before the table is read: a registration either waits for it, or is in the reply.
        self.replica()?.leader.lease_hints();
        let replica = self.leading().await?;
        let view = replica.group.view().await.1;
        view.state().check_live().map_err(RpcError::from)?;
        let last_move = view.state().shard_map.as_ref().map_or(0, |map| map.last_move);
        let hints = view.into_site_hints();
        Ok(Response::new(LeaseReply {
            table: (hints.version != request.get_ref().known_version).then(|| hints.to_proto()),
            lease_ms: HINTS_LEASE.as_millis() as u64,
            last_move,
            leaderless_shards: replica.leader.leaderless_shards().into_iter().map(|shard| shard.0).collect(),
        }))
    }
}
