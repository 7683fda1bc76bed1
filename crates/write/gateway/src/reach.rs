//! Checks which ingesters the gateway reaches.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use cluster_state::{Client, NodeState};
use futures::future::join_all;
use model::NodeId;
use parking_lot::Mutex;
use proto::ingest::ingest_client::IngestClient;
use stdx::Clock;
use tonic::Request;
use transport::{ErrorKind, Nodes, RpcError, deadline, padded};

use crate::isolation::Isolation;

/// The time from one check to the next.
const INTERVAL: Duration = Duration::from_secs(3);
/// How long an ingester may take to answer: as long as for a lease.
const LIMIT: Duration = Duration::from_secs(1);

/// The numbers of faults in the last two checks: see [`ProbeReply`](proto::gateway::ProbeReply). Clones share them.
#[derive(Clone)]
pub(crate) struct Reach(Arc<Mutex<[u32; 2]>>);

impl Reach {
    /// Until it was checked, the gateway neither attracts scrapers nor drives them away.
    pub(crate) fn unknown() -> Self {
        Self(Arc::new(Mutex::new([0, u32::MAX])))
    }

    /// The lower number and the higher one.
    pub(crate) fn faults(&self) -> (u32, u32) {
        let [last, before] = *self.0.lock();
        (last.min(before), last.max(before))
    }

    /// Checks the way to the ingesters. The gateway is cut off if none answers twice in a row. Never returns.
    pub(crate) async fn watch(self, isolation: Isolation, client: Client, nodes: Nodes, clock: Clock) {
        let mut reached = BTreeSet::new();
        let mut has_failed = false;
        clock.sleep_about(INTERVAL).await;
        loop {
            let next = clock.now() + INTERVAL;
            let state = client.state();
            let ingesters = state.nodes.iter().filter(|(_, node)| node.state != NodeState::Gone);
            // A large batch that is lost blocks the connection, so a small request finds that fault. It can't find its end.
            let answers = join_all(ingesters.map(|(id, _)| ask(&nodes, &clock, *id, !reached.contains(id)))).await;
            reached = answers.iter().flatten().copied().collect();
            let is_outdated = !client.is_current();
            self.note((answers.len() - reached.len()) as u32 + u32::from(is_outdated));
            // An outdated state alone does not tell: shards take samples while meta has no leader.
            let fails = reached.is_empty() && is_outdated;
            isolation.set(fails && has_failed);
            has_failed = fails;
            clock.sleep_until(next).await;
        }
    }

    fn note(&self, faults: u32) {
        let mut counts = self.0.lock();
        *counts = [faults, counts[0]];
    }
}

/// Opens a stream without batches on the connection for samples, which ingesters of all releases answer.
async fn ask(nodes: &Nodes, clock: &Clock, node: NodeId, is_padded: bool) -> Result<NodeId, RpcError> {
    let connection =
        nodes.client(node).ok_or_else(|| RpcError::new(ErrorKind::Unavailable, "its address is unknown"))?;
    let batches = futures::stream::empty();
    let request = if is_padded { padded(batches) } else { Request::new(batches) };
    let call = async {
        let mut replies = IngestClient::new(connection).append(request).await?;
        while replies.get_mut().message().await?.is_some() {}
        Ok(replies.map(|_| node))
    };
    let answer = deadline(clock, LIMIT, call).await;
    answer.inspect_err(|error| tracing::debug!(node_id = %node, %error, "an ingester has not answered the gateway"))
}
