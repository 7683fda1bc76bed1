//! Forms a new cluster: one node assigns the identities of all members and sends them.

use std::collections::BTreeMap;
use std::pin::pin;

use cluster_state::{level_of, wire};
use futures::future::join_all;
use model::NodeId;
use proto::meta;
use proto::meta::meta_client::MetaClient;
use tokio::sync::mpsc;
use transport::{ErrorKind, RpcError, deadline};

use super::{
    ANSWER_LIMIT, Belonging, Bootstrap, BootstrapError, Formation, LOG_EVERY, PAUSE, identity_of, identity_to_proto,
};
use crate::identity::{Founding, FoundingMember, Identity, Stored};

impl Bootstrap {
    /// Forms a cluster of this node and all that answered. Assigns the identities and stores them before it sends any.
    pub(super) fn form(&self, replies: &BTreeMap<String, meta::DiscoverReply>) -> Result<Belonging, BootstrapError> {
        let mut places: Vec<(&str, &str)> =
            replies.values().map(|reply| (reply.address.as_str(), reply.zone.as_str())).collect();
        places.push((&self.address, &self.zone));
        places.sort_unstable();
        let member = |(node_id, (address, zone)): (u64, &(&str, &str))| FoundingMember {
            node_id,
            address: (*address).to_owned(),
            zone: (*zone).to_owned(),
        };
        let supported = replies.values().map(|reply| level_of(reply.feature_level)).fold(self.feature_level, u32::min);
        let founding = Founding {
            feature_level: supported,
            members: (1..).zip(&places).map(member).collect(),
            shards: self.params.shards,
            replication: self.params.replication,
            block_window_ms: self.params.block_window_ms,
            site_label: self.site_label.encode(),
            tell: true,
        };
        let own = founding.members.iter().find(|member| member.address == self.address);
        let node = NodeId(own.expect("this node is among the members").node_id);
        let identity = Identity { cluster_id: self.rng.u128(), node };
        self.file.save(&Stored::new(identity, Some(founding.clone())))?;
        tracing::info!(cluster = %format_args!("{:032x}", identity.cluster_id), nodes = founding.members.len(), "forming a cluster");
        Ok(Belonging { identity, founding: Some(founding) })
    }

    /// Sends the other founders their identities until all have accepted. Returns the identity of this node; `None` if it gave
    /// up the cluster because a founder belongs to another one, and no node belongs to this one.
    pub(super) async fn send_identities(
        &self,
        mut belonging: Belonging,
        formations: &mut mpsc::Receiver<Formation>,
    ) -> Result<Option<Belonging>, BootstrapError> {
        let identity = belonging.identity;
        let Some(founding) = belonging.founding.as_mut().filter(|founding| founding.tell) else {
            return Ok(Some(belonging));
        };
        for member in founding.others(identity) {
            for attempt in 0u32.. {
                let (sent, other) = self.send_identity(identity, founding, member, formations).await;
                match sent {
                    Ok(()) => break,
                    Err(RpcError { kind: ErrorKind::Rejected, message: why, .. }) => {
                        match self.is_known(identity, founding).await {
                            Some(true) => {
                                return Err(BootstrapError::Elsewhere {
                                    peer: member.address.clone(),
                                    cluster_id: identity.cluster_id,
                                    why,
                                });
                            }
                            Some(false) => {
                                tracing::warn!(
                                    peer = member.address,
                                    why,
                                    "giving up the new cluster: a founder belongs to another one"
                                );
                                self.file.remove()?;
                                return Ok(None);
                            }
                            None => {}
                        }
                    }
                    Err(error) if attempt.is_multiple_of(LOG_EVERY) => {
                        tracing::warn!(peer = member.address, %error, "can't send a founder its identity");
                    }
                    Err(_) => {}
                }
                if let Some(other) = other
                    && let Some(belonging) = self.yield_to(identity, founding, other).await?
                {
                    return Ok(Some(belonging));
                }
                self.clock.sleep(PAUSE).await;
            }
        }
        founding.tell = false;
        self.file.save(&Stored::new(identity, Some(founding.clone())))?;
        Ok(Some(belonging))
    }

    /// Sends one founder its identity. Also returns the request of a node that forms another cluster at the same time, if that
    /// has the smaller id: that cluster wins.
    async fn send_identity(
        &self,
        own: Identity,
        founding: &Founding,
        member: &FoundingMember,
        formations: &mut mpsc::Receiver<Formation>,
    ) -> (Result<(), RpcError>, Option<Formation>) {
        let request = founding.to_request(own.cluster_id, NodeId(member.node_id));
        let mut client = MetaClient::new(self.nodes.client_at(&member.address));
        let mut sending = pin!(deadline(&self.clock, ANSWER_LIMIT, client.form(request)));
        let mut other = None;
        loop {
            tokio::select! {
                sent = &mut sending => return (sent.map(drop), other),
                Some(formation) = formations.recv() => {
                    let id = identity_of(formation.request.identity.as_ref()).map(|identity| identity.cluster_id);
                    // A founder without an answer retries, and will receive this cluster's request meanwhile.
                    other = id.is_ok_and(|id| id < own.cluster_id).then_some(formation).or(other);
                }
            }
        }
    }

    /// Whether another founder belongs to the cluster of this node; `None` if that is unknown because some did not answer.
    async fn is_known(&self, own: Identity, founding: &Founding) -> Option<bool> {
        let replies = join_all(founding.others(own).map(|member| self.discover(&member.address))).await;
        let is_ours = |reply: &meta::DiscoverReply| {
            identity_of(reply.identity.as_ref()).is_ok_and(|other| other.cluster_id == own.cluster_id)
        };
        if replies.iter().flatten().any(is_ours) {
            return Some(true);
        }
        replies.iter().all(Option::is_some).then_some(false)
    }

    /// Gives up the own cluster for that of another founder, unless another node may belong to it already. Returns the new
    /// identity of this node.
    async fn yield_to(
        &self,
        own: Identity,
        founding: &Founding,
        formation: Formation,
    ) -> Result<Option<Belonging>, BootstrapError> {
        match self.is_known(own, founding).await {
            Some(false) => return self.accept(formation),
            Some(true) => {
                let why = format!("this node forms cluster {:032x}", own.cluster_id);
                drop(formation.answer.send(Err(RpcError::new(ErrorKind::Rejected, why))));
            }
            None => {}
        }
        Ok(None)
    }

    /// Accepts the identity that a founder assigns, and answers once it is stored.
    pub(super) fn accept(&self, formation: Formation) -> Result<Option<Belonging>, BootstrapError> {
        let Formation { request, answer } = formation;
        if answer.is_closed() {
            // The founder has stopped waiting, and may belong to another cluster meanwhile. If not, it retries.
            return Ok(None);
        }
        let accepted = identity_of(request.identity.as_ref()).and_then(|identity| {
            let founding = Founding::from_request(request)?;
            Ok(Belonging { identity, founding: Some(founding) })
        });
        let belonging = match accepted {
            Ok(belonging) => belonging,
            Err(error) => {
                drop(answer.send(Err(error)));
                return Ok(None);
            }
        };
        self.file.save(&Stored::new(belonging.identity, belonging.founding.clone()))?;
        // A founder that misses the answer retries.
        drop(answer.send(Ok(())));
        Ok(Some(belonging))
    }
}

impl Founding {
    /// All founders except for one.
    fn others(&self, identity: Identity) -> impl Iterator<Item = &FoundingMember> {
        self.members.iter().filter(move |member| member.node_id != identity.node.0)
    }

    fn to_request(&self, cluster_id: u128, node: NodeId) -> meta::FormRequest {
        meta::FormRequest {
            identity: Some(identity_to_proto(Identity { cluster_id, node })),
            members: self.members(),
            params: Some(self.params()),
            site_label: self.site_label.clone(),
            feature_level: self.feature_level,
        }
    }

    fn from_request(request: meta::FormRequest) -> Result<Self, RpcError> {
        let rejected = |why: &str| RpcError::new(ErrorKind::Rejected, why);
        let params = request.params.as_ref().ok_or_else(|| rejected("the message has no cluster parameters"))?;
        let params = wire::params_from_proto(params).map_err(|error| rejected(&error.to_string()))?;
        let member = |member: meta::Member| {
            let meta::Member { node_id, address, zone } = member;
            FoundingMember { node_id, address, zone }
        };
        Ok(Self {
            members: request.members.into_iter().map(member).collect(),
            shards: params.shards,
            replication: params.replication,
            block_window_ms: params.block_window_ms,
            site_label: request.site_label,
            tell: false,
            feature_level: request.feature_level,
        })
    }

    pub(crate) fn members(&self) -> Vec<meta::Member> {
        let member = |member: &FoundingMember| meta::Member {
            node_id: member.node_id,
            address: member.address.clone(),
            zone: member.zone.clone(),
        };
        self.members.iter().map(member).collect()
    }

    pub(crate) fn params(&self) -> meta::ClusterParams {
        meta::ClusterParams {
            shards: self.shards,
            replication: self.replication,
            block_window_ms: self.block_window_ms,
        }
    }
}
