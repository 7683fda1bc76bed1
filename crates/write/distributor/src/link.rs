//! The stream to a node, for the batches of all shards that it leads.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures::StreamExt;
use futures::stream::FuturesUnordered;
use model::{NodeId, ShardId};
use parking_lot::Mutex;
use prost::Message;
use proto::entry::RecordAnswer;
use proto::ingest::append_reply::Reply;
use proto::ingest::ingest_client::IngestClient;
use proto::ingest::{AppendReply, AppendRequest, Busy};
use stdx::{Clock, Instant, Tasks};
use tokio::sync::{mpsc, oneshot};
use tokio_stream::wrappers::UnboundedReceiverStream;
use tonic::Request;
use tonic::metadata::MetadataValue;
use transport::{Client, Nodes, RpcError};

use crate::config::Config;
use crate::pace::Pace;
use crate::route::Routes;
use crate::window::Window;

/// The initial window, until the server has sent its own.
const FIRST_WINDOW: u64 = 4 << 20;

/// How often it is checked whether a node with an overdue batch still leads its shard.
const LEADER_CHECK: Duration = Duration::from_millis(50);
/// How often the other replicas are asked that. Only the processes that watch the leader of meta get its hints.
const SUCCESSOR_CHECK: Duration = Duration::from_secs(1);
/// How long a batch waits for a node that counts as the leader.
const LONGEST_WAIT: Duration = Duration::from_secs(15);
/// A stream without a batch for this long is closed, so that its connection can be. One over an uplink stays: it knows the pace.
const UNUSED_LIMIT: Duration = Duration::from_secs(35);

/// The key in the metadata of a stream that asks a gateway for receipts and heartbeats.
pub const RECEIPTS: &str = "ringwood-receipts";

/// Why an attempt to send a batch failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Failure {
    /// The node does not lead the shard. The leader, if known.
    NotLeader(Option<NodeId>),
    /// The node can't be reached, or the stream broke.
    Lost,
    /// No reply came in time.
    Deadline,
    /// The node does not know whether the batch will be committed.
    Unknown,
    /// The node is overloaded, or refuses records for the time being.
    Busy(Busy),
}

/// The size of the batches that were answered.
#[derive(Clone, Copy, Debug, Default)]
pub struct Acknowledged {
    /// That of their records.
    pub record_bytes: u64,
    /// That of their requests, which may be compressed.
    pub sent_bytes: u64,
}

/// The streams, one to each node in use.
pub(crate) struct Links {
    nodes: Nodes,
    clock: Clock,
    config: Config,
    tasks: Tasks,
    open: Mutex<BTreeMap<NodeId, Arc<Link>>>,
    acknowledged: Mutex<Acknowledged>,
}

/// One stream. When it breaks, it is replaced by a new one.
struct Link {
    /// Bounded by the window.
    requests: mpsc::UnboundedSender<AppendRequest>,
    /// Counts a batch until its reply.
    window: Window,
    /// Only over an uplink. Counts a batch until its receipt.
    pace: Option<Pace>,
    takes_compressed: AtomicBool,
    replies: Mutex<Replies>,
    used_at: Mutex<Instant>,
}

#[derive(Default)]
struct Replies {
    next_sequence: u64,
    /// By sequence number; `None` once the stream is broken.
    awaited: Option<BTreeMap<u64, Waiter>>,
}

struct Waiter {
    /// Dropped when the receipt arrives, or with the reply if the gateway sends none.
    receipt: Option<oneshot::Sender<()>>,
    reply: oneshot::Sender<Reply>,
}

impl Links {
    pub(crate) fn new(nodes: Nodes, clock: Clock, config: Config, tasks: Tasks) -> Arc<Self> {
        Arc::new(Self { nodes, clock, config, tasks, open: Mutex::default(), acknowledged: Mutex::default() })
    }

    pub(crate) fn is_over_uplink(&self) -> bool {
        self.nodes.net().uplink().is_some()
    }

    pub(crate) fn has_stream(&self) -> bool {
        !self.open.lock().is_empty()
    }

    pub(crate) fn acknowledged(&self) -> Acknowledged {
        *self.acknowledged.lock()
    }

    pub(crate) fn bytes_on_uplink(&self) -> u64 {
        self.open.lock().values().filter_map(|link| link.pace.as_ref()).map(Pace::bytes_on_link).sum()
    }

    /// The size of the next batch.
    pub(crate) fn batch_bytes(&self) -> usize {
        let most = self.config.batch.bytes();
        if !self.is_over_uplink() {
            return most as usize;
        }
        let paced = self.open.lock().values().filter_map(|link| link.pace.as_ref()).map(Pace::batch_bytes).min();
        paced.unwrap_or(Pace::FIRST_BATCH_BYTES).min(most) as usize
    }

    /// How much longer a batch may take because it leaves this network.
    pub(crate) fn delay(&self) -> Duration {
        self.nodes.delay()
    }

    /// Sends a batch to a node and waits for its answer.
    ///
    /// Over an uplink there is no deadline, because a copy would only wait behind its original. The gateway answers each batch, or
    /// the connection ends. For the same reason, the deadline does not apply to a node that `routes` still name as the leader.
    pub(crate) async fn append(
        self: &Arc<Self>,
        node: NodeId,
        bytes: usize,
        request: AppendRequest,
        routes: &dyn Routes,
    ) -> Result<Vec<RecordAnswer>, Failure> {
        let link = self.link(node).ok_or(Failure::Lost)?;
        let room = link.window.room(bytes as u64);
        let (reply, sent_bytes) = match &link.pace {
            Some(pace) => {
                let _room = room.await.ok_or(Failure::Lost)?;
                let on_link = pace.enter(bytes as u64).await.ok_or(Failure::Lost)?;
                let heartbeat_extension_ms = self.nodes.extension().as_millis() as u32;
                let mut awaited =
                    link.send(AppendRequest { heartbeat_extension_ms, ..request }).ok_or(Failure::Lost)?;
                awaited.receipt().await;
                on_link.received();
                (awaited.reply().await, awaited.sent_bytes)
            }
            None => {
                let shard = ShardId(request.shard);
                let full = || {
                    let reason = format!("node {node} has not answered earlier batches yet");
                    Failure::Busy(Busy { reason, needs_operator: false })
                };
                let room = self.clock.timeout(self.config.deadline, room).await.ok_or_else(full)?;
                let _room = room.ok_or(Failure::Lost)?;
                let mut awaited = link.send(request).ok_or(Failure::Lost)?;
                let sent_bytes = awaited.sent_bytes;
                tokio::select! {
                    biased;
                    reply = awaited.reply() => (reply, sent_bytes),
                    () = self.overdue(|| routes.leader_hint(shard) == Some(node)) => return Err(Failure::Deadline),
                    leader = self.successor_of(node, shard, routes) => return Err(Failure::NotLeader(Some(leader))),
                }
            }
        };
        match reply.ok_or(Failure::Lost)? {
            Reply::Answer(answer) => {
                let mut acknowledged = self.acknowledged.lock();
                acknowledged.record_bytes += bytes as u64;
                acknowledged.sent_bytes += sent_bytes;
                Ok(answer.records)
            }
            Reply::NotLeader(other) => Err(Failure::NotLeader((other.leader != 0).then_some(NodeId(other.leader)))),
            Reply::Unknown(_) => Err(Failure::Unknown),
            Reply::Busy(busy) => Err(Failure::Busy(busy)),
        }
    }

    /// Waits until a batch that was just sent is given up.
    async fn overdue(&self, is_leader: impl Fn() -> bool) {
        let end = self.clock.now() + LONGEST_WAIT;
        self.clock.sleep(self.config.deadline).await;
        while is_leader() && self.clock.now() < end {
            self.clock.sleep(LEADER_CHECK).await;
        }
    }

    /// Waits until a batch that was just sent is overdue, and another replica names another leader.
    async fn successor_of(self: &Arc<Self>, node: NodeId, shard: ShardId, routes: &dyn Routes) -> NodeId {
        let mut next = self.clock.now() + self.config.deadline;
        loop {
            self.clock.sleep_until(next).await;
            next = self.clock.now() + SUCCESSOR_CHECK;
            let mut others = routes.shard_map().map_or_else(Vec::new, |map| map.replicas(shard).to_vec());
            others.retain(|other| *other != node);
            let named: FuturesUnordered<_> =
                others.into_iter().map(|other| self.leader_named_by(other, shard)).collect();
            let mut successors = named.filter_map(|leader| std::future::ready(leader.filter(|it| *it != node)));
            if let Some(Some(leader)) = self.clock.timeout(SUCCESSOR_CHECK, successors.next()).await {
                return leader;
            }
        }
    }

    /// Asks a node for the leader of a shard with an empty batch. `None` unless the node names another node.
    async fn leader_named_by(self: &Arc<Self>, node: NodeId, shard: ShardId) -> Option<NodeId> {
        match self.ask(node, AppendRequest { shard: shard.0, ..AppendRequest::default() }).await? {
            Reply::NotLeader(other) if other.leader != 0 => Some(NodeId(other.leader)),
            _ => None,
        }
    }

    /// Sends a request without records, which needs no room in the window, and waits for the reply; `None` if the stream breaks.
    pub(crate) async fn ask(self: &Arc<Self>, node: NodeId, request: AppendRequest) -> Option<Reply> {
        let link = self.link(node)?;
        let mut awaited = link.send(request)?;
        awaited.reply().await
    }

    /// The open stream to a node, or a new one; `None` if the address of the node is unknown.
    fn link(self: &Arc<Self>, node: NodeId) -> Option<Arc<Link>> {
        let mut open = self.open.lock();
        if let Some(link) = open.get(&node) {
            *link.used_at.lock() = self.clock.now();
            return Some(link.clone());
        }
        let client = self.nodes.bulk_client(node)?;
        let (requests, outgoing) = mpsc::unbounded_channel();
        let replies = Replies { next_sequence: 1, awaited: Some(BTreeMap::new()) };
        let link = Arc::new(Link {
            requests,
            window: Window::new(FIRST_WINDOW),
            pace: self.nodes.net().uplink().map(|_| Pace::new(self.clock.clone())),
            takes_compressed: AtomicBool::new(false),
            replies: Mutex::new(replies),
            used_at: Mutex::new(self.clock.now()),
        });
        open.insert(node, link.clone());
        let links = self.clone();
        let opened = link.clone();
        self.tasks.spawn_until_stopped("append-stream", async move {
            tokio::select! {
                outcome = opened.run(client, outgoing) => {
                    if let Err(error) = outcome {
                        tracing::debug!(node_id = %node, %error, "append stream broke");
                    }
                    links.open.lock().remove(&node);
                }
                () = links.remove_when_unused(node, &opened), if opened.pace.is_none() => {}
            }
            opened.lose();
        });
        Some(link)
    }

    /// Waits until a stream is unused, and removes it.
    async fn remove_when_unused(&self, node: NodeId, link: &Arc<Link>) {
        loop {
            self.clock.sleep_about(UNUSED_LIMIT / 7).await;
            let mut open = self.open.lock();
            // Apart from batches, the map and the stream's task hold it.
            if self.clock.now() >= *link.used_at.lock() + UNUSED_LIMIT && Arc::strong_count(link) == 2 {
                open.remove(&node);
                return;
            }
        }
    }
}

impl Link {
    /// Transfers requests and replies until the stream breaks.
    async fn run(&self, client: Client, outgoing: mpsc::UnboundedReceiver<AppendRequest>) -> Result<(), RpcError> {
        let mut request = Request::new(UnboundedReceiverStream::new(outgoing));
        if self.pace.is_some() {
            request.metadata_mut().insert(RECEIPTS, MetadataValue::from_static("1"));
        }
        let mut replies = IngestClient::new(client).append(request).await?.into_inner();
        while let Some(reply) = replies.message().await? {
            self.take(reply);
        }
        Ok(())
    }

    fn take(&self, reply: AppendReply) {
        if reply.window_bytes != 0 {
            self.window.set_limit(reply.window_bytes);
            self.takes_compressed.fetch_or(reply.takes_compressed, Ordering::Relaxed);
        }
        let mut replies = self.replies.lock();
        // A heartbeat has no waiter. After a timeout, the reply has none either: the batch is being sent again.
        let Some(Entry::Occupied(mut waiter)) = replies.awaited.as_mut().map(|it| it.entry(reply.sequence)) else {
            return;
        };
        match reply.reply {
            Some(content) => drop(waiter.remove().reply.send(content)),
            None => drop(waiter.get_mut().receipt.take()),
        }
    }

    /// Queues a request; `None` if the stream is broken.
    fn send(&self, mut request: AppendRequest) -> Option<Awaited<'_>> {
        let mut awaited = Awaited::new(self)?;
        request.sequence = awaited.sequence;
        if self.takes_compressed.load(Ordering::Relaxed) {
            record::compress(&mut request);
        }
        awaited.sent_bytes = request.encoded_len() as u64;
        self.requests.send(request).ok().map(|()| awaited)
    }

    /// Fails all pending requests, after the stream broke.
    fn lose(&self) {
        self.replies.lock().awaited = None;
        self.window.close();
        if let Some(pace) = &self.pace {
            pace.close();
        }
    }
}

/// A pending reply. Dropping it ignores the reply.
struct Awaited<'l> {
    link: &'l Link,
    sequence: u64,
    sent_bytes: u64,
    receipt: oneshot::Receiver<()>,
    reply: oneshot::Receiver<Reply>,
}

impl<'l> Awaited<'l> {
    /// `None` if the stream is broken.
    fn new(link: &'l Link) -> Option<Self> {
        let (receipt_sender, receipt) = oneshot::channel();
        let (reply_sender, reply) = oneshot::channel();
        let mut replies = link.replies.lock();
        let sequence = replies.next_sequence;
        replies.awaited.as_mut()?.insert(sequence, Waiter { receipt: Some(receipt_sender), reply: reply_sender });
        replies.next_sequence += 1;
        Some(Self { link, sequence, sent_bytes: 0, receipt, reply })
    }

    /// Waits until the request has left the link, or the stream has broken.
    async fn receipt(&mut self) {
        // The sender is only ever dropped.
        let _ = (&mut self.receipt).await;
    }

    /// `None` if the stream has broken.
    async fn reply(&mut self) -> Option<Reply> {
        (&mut self.reply).await.ok()
    }
}

impl Drop for Awaited<'_> {
    fn drop(&mut self) {
        if let Some(awaited) = &mut self.link.replies.lock().awaited {
            awaited.remove(&self.sequence);
        }
    }
}
