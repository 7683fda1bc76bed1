//! The status of the cluster, also while meta has no leader.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures::future::join_all;
use model::NodeId;
use proto::meta::meta_client::MetaClient;
use proto::meta::{self, StatusReply};
use transport::{ErrorKind, RpcError, deadline};

use super::{Client, MESSAGE_BYTES};
use crate::state::ClusterState;
use crate::{level_of, wire};

/// How long a node may take to answer when all are asked.
const NODE_LIMIT: Duration = Duration::from_secs(1);
/// How long a node is asked again whose connection fails, and the pause in between.
const RETRY_LIMIT: Duration = Duration::from_millis(200);
const RETRY_PAUSE: Duration = Duration::from_millis(20);
/// A watch sends a message every second while meta has a leader. After this silence, no time is spent on waiting for one.
const LEADERLESS_AFTER: Duration = Duration::from_secs(2);

/// What is known about the cluster.
#[derive(Clone, Debug)]
pub enum KnownStatus {
    /// The report of meta's leader.
    Current(StatusReply),
    /// No leader of meta has answered.
    WithoutLeader {
        /// The newest state that this process or a node has, without what nodes report to the leader; `None` if there is none.
        newest: Option<StatusReply>,
        /// Whether each ingester answers or why not, by address. Empty behind a gateway, where they can't be asked.
        answers: BTreeMap<String, Result<(), RpcError>>,
    },
}

/// The result of asking all nodes for their status.
pub(super) struct Survey {
    status: KnownStatus,
    /// The version of the state and the address of each node that has answered.
    pub(super) versions: BTreeSet<(u64, String)>,
}

/// The status that follows from the replicated state alone. `age` is the time since it was known to be current.
pub fn status_without_leader(state: &ClusterState, age: Option<Duration>) -> StatusReply {
    let nodes = state.nodes.iter().map(|(id, node)| meta::NodeStatus {
        node: Some(wire::node_to_proto(*id, node)),
        silent_ms: -1,
        ..meta::NodeStatus::default()
    });
    let cluster = state.params.map(|params| meta::Cluster {
        cluster_id: wire::id_to_proto(state.cluster_id),
        params: Some(wire::params_to_proto(params)),
        founders: state.founders.iter().map(|node| node.0).collect(),
    });
    StatusReply {
        version: state.version,
        cluster,
        nodes: nodes.collect(),
        shard_map: state.shard_map.as_deref().map(wire::shard_map_to_proto),
        scrapers: Some(wire::scrapers_to_proto(&state.scrapers)),
        block_count: state.blocks.len() as u64 + state.runs.file_count(),
        block_bytes: state.blocks.size_bytes() + state.runs.size_bytes(),
        feature_level: level_of(state.feature_level),
        age_ms: age.map(|age| age.as_millis() as i64),
        ..StatusReply::default()
    }
}

impl Client {
    /// Whether the cluster has removed a node for good.
    ///
    /// # Errors
    /// When no leader answered within `limit`.
    pub async fn is_removed(&self, node: NodeId, limit: Duration) -> Result<bool, RpcError> {
        let mut nodes = self.status(limit).await?.nodes.into_iter().filter_map(|status| status.node);
        Ok(nodes.any(|known| known.node_id == node.0 && known.state() == meta::NodeState::Gone))
    }

    /// The status from the leader of meta. If that does not answer within `limit`, all nodes are asked for what they have, which
    /// can take some more seconds.
    ///
    /// # Errors
    /// If the request is rejected.
    pub async fn known_status(&self, limit: Duration) -> Result<KnownStatus, RpcError> {
        let is_direct = self.config.gateway.is_none();
        if !is_direct || self.age().is_none_or(|age| age < LEADERLESS_AFTER) {
            match self.status(limit).await {
                Ok(status) => return Ok(KnownStatus::Current(status)),
                Err(error) if error.kind == ErrorKind::Rejected => return Err(error),
                Err(_) => {}
            }
        }
        if !is_direct {
            return Ok(KnownStatus::WithoutLeader { newest: self.own_status(), answers: BTreeMap::new() });
        }
        Ok(self.survey().await.status)
    }

    /// Whether any known ingester answers a large request in time, if only with an error of its own.
    pub async fn reaches_an_ingester(&self) -> bool {
        let state = self.state();
        let replies = state.nodes.keys().filter_map(|node| self.config.nodes.client(*node)).map(|node| async move {
            let mut client = MetaClient::new(node).max_decoding_message_size(MESSAGE_BYTES);
            let request = transport::padded(meta::StatusRequest { stale_ok: true });
            deadline(&self.config.clock, NODE_LIMIT, client.status(request)).await.err()
        });
        join_all(replies).await.into_iter().any(|error| error.is_none_or(|error| error.kind != ErrorKind::Unknown))
    }

    fn own_status(&self) -> Option<StatusReply> {
        let state = self.state();
        state.shard_map.is_some().then(|| status_without_leader(&state, self.age()))
    }

    /// Asks the known nodes, or else the seeds, and then the further nodes that their answers name. Ends early if one of them leads.
    pub(super) async fn survey(&self) -> Survey {
        let mut newest = self.own_status();
        let mut answers = BTreeMap::new();
        let mut versions = BTreeSet::new();
        loop {
            let mut addresses = newest.as_ref().map_or_else(|| self.config.seeds.clone(), addresses_of);
            addresses.retain(|address| !answers.contains_key(address));
            if addresses.is_empty() {
                return Survey { status: KnownStatus::WithoutLeader { newest, answers }, versions };
            }
            let replies = join_all(addresses.iter().map(|address| self.status_at(address))).await;
            for (address, reply) in addresses.into_iter().zip(replies) {
                // A node that has no replica of meta yet answers with an error of its own.
                let failure =
                    reply.as_ref().err().filter(|error| error.kind == ErrorKind::Unknown || error.is_mismatch());
                answers.insert(address.clone(), failure.cloned().map_or(Ok(()), Err));
                let Ok(reply) = reply else { continue };
                versions.insert((reply.version, address));
                if reply.leader != 0 {
                    return Survey { status: KnownStatus::Current(reply), versions };
                }
                if reply.shard_map.is_some() && is_preferred(&reply, newest.as_ref()) {
                    newest = Some(reply);
                }
            }
        }
    }

    /// The time since the state of this client was known to be current. Behind a gateway, the reply to a lease also counts.
    pub fn age(&self) -> Option<Duration> {
        self.received_at.read().map(|at| self.config.clock.now().saturating_duration_since(at))
    }

    async fn status_at(&self, address: &str) -> Result<StatusReply, RpcError> {
        let mut client = MetaClient::new(self.config.nodes.client_at(address)).max_decoding_message_size(MESSAGE_BYTES);
        let clock = &self.config.clock;
        let until = clock.now() + RETRY_LIMIT;
        let mut backoff = stdx::Backoff::up_to(RETRY_PAUSE);
        loop {
            match deadline(clock, NODE_LIMIT, client.status(meta::StatusRequest { stale_ok: true })).await {
                // A node that refuses a connection may close it before the request is sent, and its reason is then lost.
                Err(error) if error.kind == ErrorKind::Unknown && !error.is_mismatch() && clock.now() < until => {
                    clock.sleep(backoff.next_pause()).await
                }
                reply => return reply,
            }
        }
    }
}

/// The addresses of the nodes that are not removed.
fn addresses_of(status: &StatusReply) -> Vec<String> {
    let nodes = status.nodes.iter().filter_map(|status| status.node.as_ref());
    nodes.filter(|node| node.state() != meta::NodeState::Gone).map(|node| node.address.clone()).collect()
}

/// Of equal versions, the more complete one is preferred, and then the reply: a node has the catalog, which a client may lack.
fn is_preferred(reply: &StatusReply, known: Option<&StatusReply>) -> bool {
    let rank = |status: &StatusReply| (status.version, status.age_ms.is_some(), status.findings.is_some());
    known.is_none_or(|known| rank(reply) >= rank(known))
}
