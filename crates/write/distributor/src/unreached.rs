//! Keeps ingesters from returning a leadership to a node that this sender still can't reach: docs/adr/0025-slow-parts.md.
//!
//! Batches go only to leaders. So once a lost leader is replaced, no batch shows whether the fault lasts.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::future::join_all;
use model::{NodeId, ShardId};
use parking_lot::Mutex;
use proto::ingest::AppendRequest;
use stdx::{Clock, Tasks};

use crate::link::Links;
use crate::route::Routes;

/// The pause between two probes of a node. Ingesters forget a complaint after five minutes, so several reports may fail.
const PROBE_INTERVAL: Duration = Duration::from_secs(45);
/// How long a probe or a report waits for its reply.
const REPLY_LIMIT: Duration = Duration::from_secs(5);

/// Does not pass a link with a wrong MTU.
static PADDING: [u8; transport::PADDING_BYTES] = [0; _];

/// The nodes to which this sender has lost its connection, and which have not answered a probe since.
pub(crate) struct Unreached {
    links: Arc<Links>,
    routes: Arc<dyn Routes>,
    clock: Clock,
    tasks: Tasks,
    /// The shards whose batches have failed at each node. One task watches each node.
    shards: Mutex<BTreeMap<NodeId, BTreeSet<ShardId>>>,
}

impl Unreached {
    pub(crate) fn new(links: Arc<Links>, routes: Arc<dyn Routes>, clock: Clock, tasks: Tasks) -> Arc<Self> {
        Arc::new(Self { links, routes, clock, tasks, shards: Mutex::default() })
    }

    /// Notes that a batch of a shard has failed because the connection to a node was lost.
    pub(crate) fn add(self: &Arc<Self>, node: NodeId, shard: ShardId) {
        // An edge reaches all nodes through a gateway, which watches them itself.
        if self.links.is_over_uplink() {
            return;
        }
        match self.shards.lock().entry(node) {
            Entry::Occupied(mut known) => _ = known.get_mut().insert(shard),
            Entry::Vacant(new) => {
                new.insert(BTreeSet::from([shard]));
                self.tasks.spawn_until_stopped("unreached-node", self.clone().watch(node));
            }
        }
    }

    /// Probes a node, and reports each failure, until the node answers or has none of the shards any more.
    async fn watch(self: Arc<Self>, node: NodeId) {
        loop {
            self.clock.sleep_about(PROBE_INTERVAL).await;
            let others = self.other_replicas(node);
            let Some(shard) = others.values().next() else { break };
            let probe = AppendRequest { padding: Bytes::from_static(&PADDING), ..empty_batch(*shard) };
            if self.is_answered(node, probe).await {
                break;
            }
            let report = |(other, shard): (NodeId, ShardId)| {
                self.is_answered(other, AppendRequest { lost_node: node.0, ..empty_batch(shard) })
            };
            join_all(others.into_iter().map(report)).await;
        }
        self.shards.lock().remove(&node);
    }

    /// The nodes that have replicas of the failed shards together with a node, each with one of these shards.
    fn other_replicas(&self, node: NodeId) -> BTreeMap<NodeId, ShardId> {
        let Some(map) = self.routes.shard_map() else { return BTreeMap::new() };
        let failed = self.shards.lock().get(&node).cloned().unwrap_or_default();
        let kept = failed.into_iter().filter(|shard| map.replicas(*shard).contains(&node));
        let replicas = kept.flat_map(|shard| map.replicas(shard).iter().map(move |replica| (*replica, shard)));
        replicas.filter(|(replica, _)| *replica != node).collect()
    }

    async fn is_answered(&self, node: NodeId, request: AppendRequest) -> bool {
        self.clock.timeout(REPLY_LIMIT, self.links.ask(node, request)).await.flatten().is_some()
    }
}

fn empty_batch(shard: ShardId) -> AppendRequest {
    AppendRequest { shard: shard.0, ..AppendRequest::default() }
}
