//! Raft messages to other nodes, over gRPC.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use futures::{FutureExt, StreamExt};
use model::NodeId;
use parking_lot::Mutex;
use proto::raft::call::Call as Ask;
use proto::raft::raft_client::RaftClient;
use proto::raft::{Call, Reply};
use stdx::{Clock, Tasks};
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Status, Streaming};
use transport::{Client, Nodes};

use self::exchange::Exchange;
use crate::grpc_service::MESSAGE_BYTES;
use crate::shared_appends::SharedAppends;
use crate::{AppendStream, Duplex, Network, SnapshotStream, Unreachable};

mod exchange;
mod round_trips;

/// Messages that wait for the connection before their sender does.
const QUEUE: usize = 32;

/// The last stream of appends to a node. It is locked while the next one is opened.
type LastAppends = tokio::sync::Mutex<Option<Arc<SharedAppends>>>;

/// Carries Raft messages over the connections of this process.
pub struct RaftNetwork {
    nodes: Nodes,
    clock: Clock,
    tasks: Tasks,
    exchanges: Mutex<BTreeMap<NodeId, Arc<Exchange>>>,
    appends: Mutex<BTreeMap<NodeId, Arc<LastAppends>>>,
    on_failure: Box<dyn Fn(NodeId) + Send + Sync>,
}

impl RaftNetwork {
    /// A network over the connections of `nodes`.
    pub fn new(nodes: Nodes, clock: Clock, tasks: Tasks) -> Self {
        Self { nodes, clock, tasks, exchanges: Mutex::default(), appends: Mutex::default(), on_failure: Box::new(drop) }
    }

    /// Calls a function for each vote or heartbeat that a node does not answer in time, or far later than usual.
    #[must_use]
    pub fn on_failure(self, on_failure: Box<dyn Fn(NodeId) + Send + Sync>) -> Self {
        Self { on_failure, ..self }
    }

    fn client(&self, to: NodeId) -> Result<RaftClient<Client>, Unreachable> {
        let client = self.nodes.client(to).ok_or_else(|| Unreachable(format!("node {to} has no known address")))?;
        let client = RaftClient::new(client);
        Ok(client.max_decoding_message_size(MESSAGE_BYTES).max_encoding_message_size(MESSAGE_BYTES))
    }

    fn exchange(&self, to: NodeId) -> Arc<Exchange> {
        let mut exchanges = self.exchanges.lock();
        let start = || {
            let clock = self.clock.clone();
            let nodes = self.nodes.clone();
            Arc::new(Exchange::start(to, nodes, clock, &self.tasks))
        };
        exchanges.entry(to).or_insert_with(start).clone()
    }

    /// Opens an append stream among those of the other groups.
    async fn shared_append(&self, to: NodeId) -> Result<AppendStream, Unreachable> {
        let last = self.appends.lock().entry(to).or_default().clone();
        let mut last = last.lock().await;
        if let Some(stream) = last.as_ref().and_then(|appends| appends.open()) {
            return Ok(stream);
        }
        let (appends, batches) = SharedAppends::new();
        let replies = answers(self.client(to)?.append_all(batches).await.map_err(unreachable)?.into_inner());
        let appends = last.insert(Arc::new(appends)).clone();
        let stream = appends.open().ok_or_else(|| Unreachable(format!("node {to} has closed the stream of appends")));
        self.tasks.spawn_until_stopped("raft-appends", async move { appends.receive(replies).await });
        stream
    }
}

impl Network for RaftNetwork {
    fn call(&self, to: NodeId, call: Call, limit: Duration) -> BoxFuture<'_, Result<Reply, Unreachable>> {
        let exchange = self.exchange(to);
        async move {
            let is_heartbeat = matches!(call.call, Some(Ask::Heartbeat(_)));
            let is_probe = matches!(call.call, Some(Ask::Probe(_)));
            let began = self.clock.now();
            let reply = self.clock.timeout(limit, exchange.call(call)).await;
            let reply = reply.unwrap_or_else(|| Err(Unreachable(format!("no reply from node {to} within {limit:?}"))));
            if reply.is_err() && !is_probe || is_heartbeat && exchange.round_trips.is_late(self.clock.now() - began) {
                (self.on_failure)(to);
            }
            reply
        }
        .boxed()
    }

    fn append(&self, to: NodeId) -> BoxFuture<'_, Result<AppendStream, Unreachable>> {
        self.shared_append(to).boxed()
    }

    fn install(&self, to: NodeId) -> BoxFuture<'_, Result<SnapshotStream, Unreachable>> {
        async move {
            let (requests, queue) = mpsc::channel(QUEUE);
            let replies = self.client(to)?.install_snapshot(ReceiverStream::new(queue)).await;
            Ok(Duplex { requests, answers: answers(replies.map_err(unreachable)?.into_inner()) })
        }
        .boxed()
    }
}

fn answers<T: Send + 'static>(stream: Streaming<T>) -> futures::stream::BoxStream<'static, Result<T, Unreachable>> {
    stream.map(|answer| answer.map_err(unreachable)).boxed()
}

fn unreachable(status: Status) -> Unreachable {
    Unreachable(status.message().to_owned())
}
