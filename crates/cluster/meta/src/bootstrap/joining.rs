//! Registers a new node with the leader of the metadata group, which need not be one of its peers.

use cluster_state::{ClusterState, FEATURE_LEVEL, wire};
use proto::meta;
use proto::meta::meta_client::MetaClient;
use transport::{ErrorKind, RpcError, deadline};

use super::{ANSWER_LIMIT, Bootstrap, identity_of};
use crate::identity::Identity;

/// The largest state that is read.
const STATE_BYTES: usize = 256 << 20;

impl Bootstrap {
    /// Registers as a new node of the cluster that a peer belongs to.
    pub(super) async fn join(&self, nonce: u64) -> Result<Identity, RpcError> {
        let peers: Vec<&String> = self.peers.iter().filter(|peer| **peer != self.address).collect();
        let failed = match self.register_at(&peers, nonce).await {
            Ok(identity) => return Ok(identity),
            Err(error) if error.kind == ErrorKind::Rejected => return Err(error),
            Err(error) => error,
        };
        let Some(state) = self.state_at_any(&peers).await else { return Err(failed) };
        let is_untried = |address: &&String| **address != self.address && !peers.contains(address);
        let untried: Vec<&String> = state.meta_addresses().filter(is_untried).collect();
        if untried.is_empty() { Err(failed) } else { self.register_at(&untried, nonce).await }
    }

    /// Asks one node after another. A rejection is reported in preference to other errors.
    async fn register_at(&self, addresses: &[&String], nonce: u64) -> Result<Identity, RpcError> {
        let request = meta::RegisterRequest {
            node_id: 0,
            address: self.address.clone(),
            zone: self.zone.clone(),
            incarnation: self.incarnation,
            nonce,
            feature_level: FEATURE_LEVEL,
        };
        let mut failed = RpcError::new(ErrorKind::Unavailable, "no peer is the leader of the metadata group");
        for address in addresses {
            let mut client = MetaClient::new(self.nodes.client_at(address));
            match deadline(&self.clock, ANSWER_LIMIT, client.register(request.clone())).await {
                Ok(reply) => return identity_of(reply.identity.as_ref()),
                Err(_) if failed.kind == ErrorKind::Rejected => {}
                Err(error) => failed = error,
            }
        }
        Err(failed)
    }

    async fn state_at_any(&self, peers: &[&String]) -> Option<ClusterState> {
        for peer in peers {
            match self.state_at(peer).await {
                Ok(state) => return Some(state),
                Err(error) => tracing::debug!(%error, %peer, "can't read the cluster's state"),
            }
        }
        None
    }

    /// The cluster's state without the catalog, from the first message of a watch.
    async fn state_at(&self, peer: &str) -> Result<ClusterState, RpcError> {
        let mut client = MetaClient::new(self.nodes.client_at(peer)).max_decoding_message_size(STATE_BYTES);
        let route = meta::WatchRoute::Replica.into();
        let request = meta::WatchRequest { route, feature_level: FEATURE_LEVEL, ..meta::WatchRequest::default() };
        let mut replies = deadline(&self.clock, ANSWER_LIMIT, client.watch(request)).await?;
        let first = self.clock.timeout(ANSWER_LIMIT, replies.message()).await.transpose()?.flatten();
        let first = first.ok_or_else(|| RpcError::new(ErrorKind::Unavailable, "the watch sent no message in time"))?;
        let changes: Result<Vec<_>, _> = first.changes.into_iter().map(wire::change_from_proto).collect();
        let mut state = ClusterState::default();
        state.apply(first.version, changes.map_err(|error| RpcError::new(ErrorKind::Bug, error.to_string()))?);
        Ok(state)
    }
}
