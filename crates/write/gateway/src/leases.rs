//! Passes the leases of scrapers on to meta, many in one call.

use std::time::Duration;

use cluster_state::{Client, ClusterState, ScraperId, ScraperMember, wire};
use prost::Message;
use proto::meta::{LeaseReply, LeaseRequest, RenewLeasesRequest};
use stdx::{Instant, Tasks};
use tokio::sync::{mpsc, oneshot};
use transport::{ErrorKind, RpcError};

/// How long a request to meta may take: as long as a scraper waits.
pub(crate) const LIMIT: Duration = Duration::from_secs(1);
/// The least time between two calls. Leases that arrive meanwhile share the next one.
const SPACING: Duration = Duration::from_millis(200);
/// The most leases in a call, and the size of each, so that the call stays below the 4 MiB that meta accepts.
const CALL_LEASES: usize = 240;
const LEASE_BYTES: usize = 16 << 10;

/// The queue of the leases of a gateway.
pub(crate) struct Leases {
    client: Client,
    /// Each entry belongs to an open request, which the server limits.
    queue: mpsc::UnboundedSender<Queued>,
}

struct Queued {
    request: LeaseRequest,
    since: Instant,
    /// `None`: meta has renewed other leases, but not this one.
    reply: oneshot::Sender<Result<Option<LeaseReply>, RpcError>>,
}

impl Leases {
    pub(crate) fn start(client: Client, tasks: &Tasks) -> Self {
        let (queue, queued) = mpsc::unbounded_channel();
        tasks.spawn_until_stopped("gateway-leases", send_all(client.clone(), queued, tasks.clone()));
        Self { client, queue }
    }

    /// Takes or renews a lease.
    pub(crate) async fn lease(&self, request: LeaseRequest) -> Result<LeaseReply, RpcError> {
        let request = LeaseRequest { waited_ms: 0, ..request };
        if may_share_a_call(&request, &self.client.state()) {
            let (reply, replied) = oneshot::channel();
            let queued = Queued { request: request.clone(), since: self.client.clock().now(), reply };
            let stopping = || RpcError::new(ErrorKind::Unavailable, "the gateway is shutting down");
            self.queue.send(queued).ok().ok_or_else(stopping)?;
            if let Some(reply) = replied.await.ok().ok_or_else(stopping)?? {
                return Ok(reply);
            }
        }
        self.client.lease(request, LIMIT).await
    }
}

/// A lease that changes the membership waits for meta's log, which must not delay the replies to other scrapers.
fn may_share_a_call(request: &LeaseRequest, state: &ClusterState) -> bool {
    let Ok(ring) = wire::ring_from_proto(&request.ring) else { return false };
    let member = state.scrapers.get(&ScraperId { ring, name: request.name.clone() });
    member == Some(&ScraperMember::asked_for(request)) && request.encoded_len() <= LEASE_BYTES
}

async fn send_all(client: Client, mut queue: mpsc::UnboundedReceiver<Queued>, tasks: Tasks) {
    loop {
        let mut leases = Vec::new();
        let count = queue.recv_many(&mut leases, CALL_LEASES).await;
        if count == 0 {
            return;
        }
        tasks.spawn_until_stopped("gateway-renewal", send(client.clone(), leases));
        if count < CALL_LEASES {
            client.clock().sleep(SPACING).await;
        }
    }
}

async fn send(client: Client, leases: Vec<Queued>) {
    let now = client.clock().now();
    let waited_ms = |queued: &Queued| now.duration_since(queued.since).as_millis() as u32;
    let requests = leases.iter().map(|queued| LeaseRequest { waited_ms: waited_ms(queued), ..queued.request.clone() });
    let mut outcome = client.renew_leases(RenewLeasesRequest { leases: requests.collect() }, LIMIT).await;
    for (index, queued) in (0..).zip(leases) {
        let mut own = outcome.as_mut().map(|all| all.replies.remove(&index)).map_err(|error| error.clone());
        // The scraper takes the time for that of the middle of its call.
        if let Ok(Some(LeaseReply { wall_ms: time_ms @ 1.., .. })) = &mut own {
            *time_ms -= i64::from(waited_ms(&queued) / 2);
        }
        // The scraper may have disconnected.
        drop(queued.reply.send(own));
    }
}
