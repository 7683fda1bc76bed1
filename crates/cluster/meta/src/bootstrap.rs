//! Lets a new node form or join a cluster.

mod forming;
mod joining;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cluster_state::{ClusterParams, wire};
use futures::future::join_all;
use model::NodeId;
use proto::meta;
use proto::meta::meta_client::MetaClient;
use stdx::{Classified, Clock, ErrorClass, Rng};
use tokio::sync::{mpsc, oneshot};
use transport::{ErrorKind, Nodes, RpcError, deadline};

use crate::identity::{Founding, Identity, IdentityError, IdentityFile, Stored};

/// The timeout of a request to another node.
const ANSWER_LIMIT: Duration = Duration::from_secs(2);
/// The pause between two rounds of discovery.
const PAUSE: Duration = Duration::from_millis(200);
/// How many rounds pass between two log lines about missing nodes. Each cause is logged once.
const LOG_EVERY: u32 = 25;

/// The configuration for finding or forming a cluster.
#[derive(Clone)]
pub struct Bootstrap {
    /// The address of this node, for other nodes.
    pub address: String,
    /// The failure domain of this node.
    pub zone: String,
    /// The addresses of the nodes to ask. May include this node's own.
    pub peers: Vec<String>,
    /// How many new nodes form a cluster, including this one; 0: this node only joins an existing one.
    pub expect: u32,
    /// The parameters of the cluster if this node forms it.
    pub params: ClusterParams,
    /// The same for the label that names sites.
    pub site_label: ring::SiteLabel,
    /// The highest feature level that this binary supports: [`cluster_state::FEATURE_LEVEL`], except in tests.
    pub feature_level: u32,
    /// The id of this process.
    pub incarnation: u64,
    /// The connections of this process.
    pub nodes: Nodes,
    /// The file with the identity.
    pub file: IdentityFile,
    /// The clock.
    pub clock: Clock,
    /// The random number generator.
    pub rng: Rng,
}

/// Why a node could not form or join a cluster.
#[derive(Debug, thiserror::Error)]
pub enum BootstrapError {
    /// The identity could not be stored.
    #[error(transparent)]
    Identity(#[from] IdentityError),
    /// A peer belongs to another cluster.
    #[error("{peer} refused to join the new cluster {cluster_id:032x}: {why}")]
    Elsewhere {
        /// The peer.
        peer: String,
        /// The new cluster.
        cluster_id: u128,
        /// The answer of the peer.
        why: String,
    },
    /// The process is stopping.
    #[error("stopped before a cluster was found or formed")]
    Stopped,
}

impl Classified for BootstrapError {
    fn class(&self) -> ErrorClass {
        match self {
            Self::Identity(error) => error.class(),
            Self::Elsewhere { .. } => ErrorClass::Setup,
            Self::Stopped => ErrorClass::Unavailable,
        }
    }
}

/// A request of a founder, and the channel for the answer.
pub(crate) struct Formation {
    pub(crate) request: meta::FormRequest,
    pub(crate) answer: oneshot::Sender<Result<(), RpcError>>,
}

/// The identity of this node, and the founders if it is one of them.
#[derive(Clone, Debug)]
pub(crate) struct Belonging {
    pub(crate) identity: Identity,
    pub(crate) founding: Option<Founding>,
}

impl Bootstrap {
    /// Loads the identity of this node, or finds or forms a cluster. Retries until it succeeds. A cluster is formed once, by
    /// exactly `expect` new nodes that reach each other.
    pub(crate) async fn run(&self, formations: &mut mpsc::Receiver<Formation>) -> Result<Belonging, BootstrapError> {
        loop {
            let belonging = match self.file.load_stored()? {
                Some(stored) => self.remember(stored)?,
                None => self.find_or_form(formations).await?,
            };
            if let Some(belonging) = self.send_identities(belonging, formations).await? {
                self.nodes.identity().set(belonging.identity.cluster_id, Some(belonging.identity.node));
                return Ok(belonging);
            }
        }
    }

    fn remember(&self, stored: Stored) -> Result<Belonging, BootstrapError> {
        let identity = self.file.load()?.ok_or(BootstrapError::Stopped)?;
        Ok(Belonging { identity, founding: stored.founding })
    }

    async fn find_or_form(&self, formations: &mut mpsc::Receiver<Formation>) -> Result<Belonging, BootstrapError> {
        let nonce = self.rng.u64();
        let mut logged = BTreeSet::new();
        for round in 0u32.. {
            let replies = self.discover_peers().await;
            let missing = match self.next_step(&replies) {
                Next::Join => match self.join(nonce).await {
                    Ok(identity) => {
                        self.file.save(&Stored::new(identity, None))?;
                        return Ok(Belonging { identity, founding: None });
                    }
                    Err(error) => format!("joining the cluster failed: {error}"),
                },
                // An answer may be as old as the slowest one, and another node may have formed a cluster meanwhile.
                Next::Form if !formations.is_empty() || !self.are_all_fresh(&replies).await => {
                    "other new nodes have joined a cluster meanwhile".to_owned()
                }
                Next::Form => return self.form(&replies),
                Next::Wait(missing) => missing,
            };
            if round % LOG_EVERY == LOG_EVERY - 1 && logged.insert(missing.clone()) {
                tracing::info!(peers = ?self.peers, "not part of a cluster yet: {missing}");
            }
            tokio::select! {
                () = self.clock.sleep(PAUSE) => {}
                formation = formations.recv() => {
                    let formation = formation.ok_or(BootstrapError::Stopped)?;
                    if let Some(belonging) = self.accept(formation)? {
                        return Ok(belonging);
                    }
                }
            }
        }
        Err(BootstrapError::Stopped)
    }

    /// Asks all peers for their identities. Peers without an answer are left out.
    async fn discover_peers(&self) -> BTreeMap<String, meta::DiscoverReply> {
        let others = self.peers.iter().filter(|peer| **peer != self.address);
        let replies = join_all(others.map(|peer| self.discover(peer))).await;
        replies.into_iter().flatten().map(|reply| (reply.address.clone(), reply)).collect()
    }

    /// Asks a node for its identity.
    async fn discover(&self, address: &str) -> Option<meta::DiscoverReply> {
        let mut client = MetaClient::new(self.nodes.client_at(address));
        deadline(&self.clock, ANSWER_LIMIT, client.discover(meta::DiscoverRequest {})).await.ok()
    }

    /// Whether all nodes that answered still belong to no cluster.
    async fn are_all_fresh(&self, replies: &BTreeMap<String, meta::DiscoverReply>) -> bool {
        let asked = join_all(replies.keys().map(|address| self.discover(address))).await;
        asked.iter().all(|reply| reply.as_ref().is_some_and(|reply| reply.identity.is_none()))
    }

    fn next_step(&self, replies: &BTreeMap<String, meta::DiscoverReply>) -> Next {
        if replies.values().any(|reply| reply.identity.is_some()) {
            return Next::Join;
        }
        if self.expect == 0 {
            return Next::Wait("no peer belongs to a cluster, and --cluster.bootstrap-expect is not given".to_owned());
        }
        let present = replies.len() as u32 + 1;
        if present < self.expect {
            return Next::Wait(format!("{present} of {} nodes are up", self.expect));
        }
        if present > self.expect {
            return Next::Wait(format!("{present} new nodes are up, but only {} are expected", self.expect));
        }
        match replies.keys().find(|address| **address < self.address) {
            None => Next::Form,
            Some(founder) => Next::Wait(format!("{founder} forms the cluster")),
        }
    }
}

enum Next {
    Join,
    Form,
    Wait(String),
}

pub(crate) fn identity_of(message: Option<&meta::Identity>) -> Result<Identity, RpcError> {
    let malformed = |what: String| RpcError::new(ErrorKind::Rejected, what);
    let message = message.ok_or_else(|| malformed("the message has no identity".to_owned()))?;
    let cluster_id = wire::id_from_proto(&message.cluster_id).map_err(|error| malformed(error.to_string()))?;
    Ok(Identity { cluster_id, node: NodeId(message.node_id) })
}

pub(crate) fn identity_to_proto(identity: Identity) -> meta::Identity {
    meta::Identity { cluster_id: wire::id_to_proto(identity.cluster_id), node_id: identity.node.0 }
}
