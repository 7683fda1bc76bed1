//! Passes leases on to meta, and the cluster's state to scrapers.

use std::pin::Pin;
use std::time::Duration;

use cluster_state::{Client, ClusterState, OLDEST_LIVE_LEVEL, level_of, wire};
use futures::Stream;
use futures::future::BoxFuture;
use model::RingName;
use proto::meta::meta_server::Meta;
use proto::meta::{self, LeaseReply, LeaseRequest, LeaveReply, LeaveRequest, WatchReply, WatchRequest};
use stdx::{Clock, Tasks};
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Request, Response, Status};
use transport::{ErrorKind, RpcError, check_writer, writable_tenants};

use crate::leases::{LIMIT, Leases};
use crate::pages::page_address;
use crate::refused;
use crate::streams::Streams;

/// How often the state is sent again while it is older than that of the scraper.
const REPEAT_INTERVAL: Duration = Duration::from_secs(1);
/// If the current state stays older than that of a scraper for this long, the cluster was restored. Until then, the scraper may
/// come from a gateway that was ahead of this one.
const RESTORED_AFTER: Duration = Duration::from_secs(5);

pub(crate) struct MetaService {
    pub(crate) client: Client,
    pub(crate) leases: Leases,
    /// The address of this process's HTTP server.
    pub(crate) http_address: String,
    pub(crate) watches: Streams,
    pub(crate) clock: Clock,
    pub(crate) tasks: Tasks,
}

type Replies = Pin<Box<dyn Stream<Item = Result<WatchReply, Status>> + Send>>;

impl MetaService {
    /// Until then, the request of a scraper of another cluster is not recognized.
    fn check_cluster_is_known(&self) -> Result<(), RpcError> {
        if self.client.state().cluster_id == 0 {
            return Err(RpcError::new(ErrorKind::Unavailable, "the gateway does not know its cluster yet"));
        }
        Ok(())
    }
}

impl Meta for MetaService {
    type WatchStream = Replies;

    fn lease<'life, 'future>(
        &'life self,
        request: Request<LeaseRequest>,
    ) -> BoxFuture<'future, Result<Response<LeaseReply>, Status>>
    where
        'life: 'future,
        Self: 'future,
    {
        Box::pin(async move {
            check_writer(request.extensions(), &request.get_ref().ring, "")?;
            check_scraper_level(request.get_ref().feature_level)?;
            self.check_cluster_is_known()?;
            let (_, scraper, mut request) = request.into_parts();
            request.writable_tenants = writable_tenants(&scraper, &request.ring).unwrap_or_default();
            let address = page_address(&self.http_address, &request.ring, &request.name);
            let request = LeaseRequest { address, behind_gateway: true, ..request };
            Ok(Response::new(self.leases.lease(request).await?))
        })
    }

    fn leave<'life, 'future>(
        &'life self,
        request: Request<LeaveRequest>,
    ) -> BoxFuture<'future, Result<Response<LeaveReply>, Status>>
    where
        'life: 'future,
        Self: 'future,
    {
        Box::pin(async move {
            check_writer(request.extensions(), &request.get_ref().ring, "")?;
            self.client.leave(request.into_inner(), LIMIT).await?;
            Ok(Response::new(LeaveReply {}))
        })
    }

    fn watch<'life, 'future>(
        &'life self,
        request: Request<WatchRequest>,
    ) -> BoxFuture<'future, Result<Response<Replies>, Status>>
    where
        'life: 'future,
        Self: 'future,
    {
        Box::pin(async move {
            check_writer(request.extensions(), &request.get_ref().ring, "")?;
            let request = request.into_inner();
            let refuse = |why: String| Status::from(RpcError::new(ErrorKind::Rejected, why));
            let ring = wire::ring_from_proto(&request.ring).map_err(|error| refuse(error.to_string()))?;
            check_scraper_level(request.feature_level)?;
            self.check_cluster_is_known()?;
            let state = self.client.state();
            if request.is_of_other_cluster && !knows(&state, &ring) {
                return Err(refuse(format!(
                    "the gateway belongs to cluster {:032x} now, which does not know ring {ring}: invite the ring, or restart this \
                     process if it has no join token",
                    state.cluster_id
                )));
            }
            let (sender, replies) = mpsc::channel(4);
            let sending = send_state(self.client.clone(), ring, request, self.clock.clone(), sender);
            self.tasks.spawn_until_stopped("gateway-watch", self.watches.clone().counting(sending));
            Ok(Response::new(Box::pin(ReceiverStream::new(replies)) as Replies))
        })
    }

    refused! {
        discover: meta::DiscoverRequest => meta::DiscoverReply;
        form: meta::FormRequest => meta::FormReply;
        register: meta::RegisterRequest => meta::RegisterReply;
        beat: meta::HeartbeatRequest => meta::HeartbeatReply;
        renew_leases: meta::RenewLeasesRequest => meta::RenewLeasesReply;
        add_blocks: meta::AddBlocksRequest => meta::AddBlocksReply;
        mend_catalog: meta::MendCatalogRequest => meta::MendCatalogReply;
        replace: meta::ReplaceRequest => meta::ReplaceReply;
        change_lifecycle: proto::lifecycle::Change => proto::lifecycle::ChangeReply;
        drain: meta::DrainRequest => meta::DrainReply;
        remove: meta::RemoveRequest => meta::RemoveReply;
        place: meta::PlaceRequest => meta::PlaceReply;
        move_slot: meta::MoveSlotRequest => meta::MoveSlotReply;
        set_shard_count: meta::ShardCount => meta::SetShardCountReply;
        finalize: meta::FinalizeRequest => meta::FinalizeReply;
        remove_ring: meta::RemoveRingRequest => meta::RemoveRingReply;
        status: meta::StatusRequest => meta::StatusReply;
    }
}

/// Refuses a scraper that is older than the previous release. Without the state, such a scraper keeps its samples in its buffer.
fn check_scraper_level(reported: u32) -> Result<(), RpcError> {
    let level = level_of(reported);
    if level >= OLDEST_LIVE_LEVEL {
        return Ok(());
    }
    let message = format!(
        "the scraper supports feature level {level}, and the gateway needs level {OLDEST_LIVE_LEVEL}: upgrade the scraper to \
         release 0.6.0 or later"
    );
    Err(RpcError::new(ErrorKind::Rejected, message))
}

/// Whether a ring with a name has joined, or has had a lease.
fn knows(state: &ClusterState, ring: &RingName) -> bool {
    ring.is_named() && (state.edge_rings.joined.contains_key(ring.as_str()) || state.scrapers.ring(ring).is_some())
}

/// Sends the state that scrapers of a ring need, whenever it changes, until the scraper disconnects or the state is replaced.
async fn send_state(
    client: Client,
    ring: RingName,
    request: WatchRequest,
    clock: Clock,
    sender: mpsc::Sender<Result<WatchReply, Status>>,
) {
    let mut states = client.watch();
    let first = client.state();
    let mut sent = ClusterState::default();
    // The scraper ignores states before this version.
    let mut known_version = request.version;
    let mut replaces = request.is_of_other_cluster;
    let mut current_since = clock.now();
    loop {
        let whole_state = states.borrow_and_update().clone();
        if whole_state.generation != first.generation {
            return;
        }
        let state = whole_state.for_outsiders(&ring);
        if !client.is_current() {
            current_since = clock.now();
        }
        replaces |= state.version < known_version && clock.now() >= current_since + RESTORED_AFTER;
        if state.version > 0 {
            let whole = replaces || ClusterState { version: state.version, ..sent } != state;
            let changes = if whole { state.whole(false).collect() } else { Vec::new() };
            let changes = changes.iter().map(wire::change_to_proto).collect();
            let reply = WatchReply { version: state.version, whole, replaces, changes, ..WatchReply::default() };
            if sender.send(Ok(reply)).await.is_err() {
                return;
            }
            if std::mem::take(&mut replaces) {
                known_version = 0;
            }
        }
        let is_behind = state.version < known_version;
        sent = if is_behind { ClusterState::default() } else { state };
        tokio::select! {
            changed = states.changed() => if changed.is_err() { return },
            () = clock.sleep_about(REPEAT_INTERVAL), if is_behind => {}
            () = sender.closed() => return,
        }
    }
}

#[cfg(test)]
mod tests {
    use cluster_state::FEATURE_LEVEL;

    use super::*;

    #[test]
    fn a_scraper_before_the_previous_release_is_told_which_release_it_needs() {
        for level in [0, OLDEST_LIVE_LEVEL - 1] {
            let refusal = check_scraper_level(level).unwrap_err();
            assert_eq!(refusal.kind, ErrorKind::Rejected);
            assert!(refusal.message.ends_with("upgrade the scraper to release 0.6.0 or later"), "{refusal}");
        }
        assert!([OLDEST_LIVE_LEVEL, FEATURE_LEVEL].into_iter().all(|level| check_scraper_level(level).is_ok()));
    }
}
