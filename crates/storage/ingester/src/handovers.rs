//! Sends what leaves a shard to its new owners: a slot, or a part of a tenant or of sites.
//!
//! A handover may take longer than meta waits for a call, and a new owner may change its leader meanwhile. So the export and the
//! progress belong to the replica, and each call continues where the last one has stopped. They are not replicated: the next leader of
//! this shard makes its own export.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use cluster_state::{Client, ClusterState};
use futures::future::join_all;
use model::{NodeId, ShardId};
use parking_lot::Mutex;
use proto::ingest::ingest_client::IngestClient;
use proto::ingest::{AdoptSlotRequest, AdoptTenantRequest};
use tokio::sync::oneshot;
use transport::RpcError;

use crate::replica::Replica;
use crate::replicas::Replicas;
use crate::shard_steps::client_of;
use crate::slots::{led, unavailable};

/// The timeout for one piece. It doubles each time that a leader exceeds it, up to the second value.
const PIECE_LIMIT: Duration = Duration::from_secs(5);
const LONGEST_PIECE_LIMIT: Duration = Duration::from_secs(80);

/// A piece of an export, as the request to its new owner. Cheap to clone.
#[derive(Clone)]
pub(crate) enum Piece {
    OfSlot(AdoptSlotRequest),
    OfResize(AdoptTenantRequest),
}

/// The pieces for each new owner, in order.
pub(crate) type Export = BTreeMap<ShardId, Vec<Piece>>;

/// The deliveries of one handover; `None` until it is exported. Locked by the task that works on it.
type Handover = Arc<tokio::sync::Mutex<Option<Vec<Delivery>>>>;

/// The handovers of a replica, by the id of their move or resize.
#[derive(Default)]
pub(crate) struct Handovers(Mutex<BTreeMap<u64, Handover>>);

/// The pieces for one new owner.
struct Delivery {
    to: ShardId,
    pieces: Vec<Piece>,
    /// How many of them it has.
    adopted: usize,
    /// The leader that has exceeded a timeout last, and its next timeout.
    slow: Option<(NodeId, Duration)>,
}

/// Begins or continues the handover with this id, for which the replica has applied the fence. Returns when the new owners have all
/// pieces. The work goes on if the caller stops waiting.
///
/// # Errors
/// If this node no longer leads, or one of the `leaders` did not take a piece; the caller then retries.
pub(crate) async fn resume(
    replicas: &Arc<Replicas>,
    replica: &Arc<Replica>,
    id: u64,
    leaders: BTreeMap<ShardId, NodeId>,
    export: impl FnOnce() -> Export + Send + 'static,
) -> Result<(), RpcError> {
    let handover = handover_of(replica, id, replicas.client());
    let mut handover = handover.lock_owned().await;
    let export = handover.is_none().then_some(export);
    let (done, result) = oneshot::channel();
    let (replicas, from) = (replicas.clone(), replica.shard);
    replica.tasks.spawn_until_stopped("handover", async move {
        if let Some(export) = export {
            let exported = replicas.reading().run(export).await.into_iter();
            *handover = Some(exported.map(|(to, pieces)| Delivery { to, pieces, adopted: 0, slow: None }).collect());
        }
        let mut sending = Vec::new();
        for delivery in handover.as_deref_mut().unwrap_or_default() {
            sending.push(delivery.send_rest(&replicas, from, &leaders));
        }
        let sent: Result<(), RpcError> = join_all(sending).await.into_iter().collect();
        if let Err(Err(error)) = done.send(sent) {
            tracing::info!(shard = %from, %error, "a handover was interrupted, and will be resumed");
        }
    });
    result.await.unwrap_or_else(|_| Err(unavailable(format!("the replica of shard {from} has stopped"))))
}

/// The handover with an id. It is kept until the shard map shows its end.
fn handover_of(replica: &Arc<Replica>, id: u64, client: &Client) -> Handover {
    let begin = || {
        let (owner, mut states) = (replica.clone(), client.watch());
        replica.tasks.spawn_until_stopped("forget-handover", async move {
            let has_ended = |state: &Arc<ClusterState>| state.shard_map.as_ref().is_some_and(|map| map.has_ended(id));
            if states.wait_for(has_ended).await.is_ok() {
                owner.handovers.0.lock().remove(&id);
            }
        });
        Handover::default()
    };
    replica.handovers.0.lock().entry(id).or_insert_with(begin).clone()
}

impl Delivery {
    /// Sends the pieces that the new owner lacks, one after another.
    async fn send_rest(
        &mut self,
        replicas: &Replicas,
        from: ShardId,
        leaders: &BTreeMap<ShardId, NodeId>,
    ) -> Result<(), RpcError> {
        let to = self.to;
        while let Some(piece) = self.pieces.get(self.adopted).cloned() {
            // The pieces of two leaders' exports would interrupt each other.
            led(replicas, from)?;
            let leader = *leaders.get(&to).ok_or_else(|| unavailable(format!("shard {to} has no leader")))?;
            let limit = self.slow.filter(|(slow, _)| *slow == leader).map_or(PIECE_LIMIT, |(_, limit)| limit);
            let sending = Box::pin(piece.send(client_of(replicas.nodes(), leader)?));
            let Some(is_taken) = replicas.clock().timeout(limit, sending).await.transpose()? else {
                self.slow = Some((leader, LONGEST_PIECE_LIMIT.min(2 * limit)));
                return Err(unavailable(format!("shard {to} has not taken piece {} within {limit:?}", self.adopted)));
            };
            if !is_taken {
                let refused = std::mem::take(&mut self.adopted);
                return Err(unavailable(format!("shard {to} lacks pieces before {refused}")));
            }
            self.adopted += 1;
        }
        Ok(())
    }
}

impl Piece {
    /// Returns whether the new owner has this piece and all before it.
    async fn send(self, mut client: IngestClient<transport::Client>) -> Result<bool, RpcError> {
        Ok(match self {
            Self::OfSlot(request) => client.adopt_slot(request).await?.into_inner().taken,
            Self::OfResize(request) => client.adopt_tenant(request).await.map(|_| true)?,
        })
    }
}
