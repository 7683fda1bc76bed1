//! Grants and renews the leases of scrapers and other workers.

use cluster_state::{ClusterState, ScraperId, ScraperMember, check_level, wire};
use futures::future::join_all;
use model::TargetId;
use proto::meta;
use proto::meta::command::Command;
use shared_state::Space;
use transport::{ErrorKind, RpcError, Uplink};

use super::MetaService;
use crate::leader::{Extension, LEASE};

/// No cluster reaches this version of a membership. A scraper must not be able to use up the counter.
const IMPOSSIBLE_EPOCH: u64 = 1 << 48;

impl MetaService {
    pub(super) async fn renew_lease(&self, request: meta::LeaseRequest) -> Result<meta::LeaseReply, RpcError> {
        self.confirm_leadership().await?;
        self.grant(request).await
    }

    pub(super) async fn renew_all(&self, leases: Vec<meta::LeaseRequest>) -> Result<meta::RenewLeasesReply, RpcError> {
        self.confirm_leadership().await?;
        let outcomes = join_all(leases.into_iter().map(|request| self.grant(request))).await;
        // The gateway repeats the others one by one, and gets their errors then. New filters for all would not fit into one reply.
        let replies = (0..).zip(outcomes).filter_map(|(index, outcome)| Some((index, outcome.ok()?)));
        let replies = replies.filter(|(_, reply)| reply.filters.is_none());
        Ok(meta::RenewLeasesReply { replies: replies.collect() })
    }

    /// A deposed leader must not renew leases, since its successor may let them expire.
    async fn confirm_leadership(&self) -> Result<(), RpcError> {
        let replica = self.replica()?;
        match replica.group.confirmed_read_index(crate::leader::RENEWAL_GRACE).await {
            Some(count) => replica.group.applied(count).await,
            None => _ = self.leading().await?,
        }
        Ok(())
    }

    async fn grant(&self, mut request: meta::LeaseRequest) -> Result<meta::LeaseReply, RpcError> {
        let replica = self.replica()?;
        let view = replica.group.view().await.1;
        let state = view.state().clone();
        state.check_live()?;
        let limit_ms = if request.behind_gateway { Uplink::LONGEST_EXTENSION.as_millis() as u32 } else { 0 };
        request.longest_extension_ms = request.longest_extension_ms.min(limit_ms);
        let extension = Extension::of(&request).length;
        let filters = self.0.filters.changed_for(&request, &view);
        // Until then, the revocations and the rights of rings are not known.
        if request.behind_gateway && view.into_shared_state().is_some_and(|it| it.is_pending(Space::EdgeClusters)) {
            return Err(RpcError::new(
                ErrorKind::Unavailable,
                "the edge clusters are being taken over from the bucket",
            ));
        }
        let id = scraper_id(&request.ring, &request.name)?;
        // What would be refused does not take room in the log. The state machine checks again.
        if state.edge_rings.revoked.contains(&request.ring) {
            return Err(join::JoinError::Revoked(id.ring).into());
        }
        // The tenant of a lease decides whose series the rules of its ring read.
        if let Some(rights) = state.edge_rings.joined.get(&request.ring) {
            request.tenant.clone_from(&rights.tenant);
        }
        let level = request.feature_level.saturating_add(request.behind_gateway.into());
        check_level(&state, format_args!("scraper {id}"), level)?;
        if state.edge_rings.retired.contains(&request.ring) {
            self.set_retired(&request.ring, false).await?;
        }
        let former_epoch = former_epoch(&request, &id, &state);
        if state.scrapers.get(&id) != Some(&ScraperMember::asked_for(&request)) || former_epoch.is_some() {
            let replicated = meta::LeaseRequest { acting_epoch: former_epoch, ..replicated(&request) };
            replica.leader.propose(Command::ScraperJoin(replicated)).await?;
        }
        let known_digest = request.asks_for_backlog.then_some(request.ring_labels_digest);
        let has_targets = replica.leader.renew(id.clone(), request);
        let view = replica.group.view().await.1;
        let deliveries = known_digest.map(|digest| replica.leader.deliveries(&view, digest)).unwrap_or_default();
        let state = view.into_state();
        let (targets_differ, stand_in_targets) = replica.leader.stand_in_targets(&state, &id, has_targets);
        let bytes = |targets: Vec<TargetId>| targets.iter().flat_map(|target| target.0.to_be_bytes()).collect();
        let settled = replica.leader.settle(&state, &id.ring);
        Ok(meta::LeaseReply {
            filters,
            targets_differ,
            mean_load: replica.leader.mean_load(&state, &id.ring),
            stand_in_targets: stand_in_targets.map(bytes),
            epoch: state.scrapers.epoch_of(&id.ring),
            lease_ms: (LEASE + extension).as_millis() as i64,
            extension_ms: extension.as_millis() as u32,
            wall_ms: replica.leader.wall_ms(),
            settled_epoch: settled.map(|it| it.epoch),
            settled_ms: settled.map_or(0, |it| it.at_ms),
            ..deliveries
        })
    }
}

/// The version of the membership that a scraper acts on, if only a former state of the cluster can have had it.
fn former_epoch(request: &meta::LeaseRequest, id: &ScraperId, state: &ClusterState) -> Option<u64> {
    let later = state.scrapers.epoch_of(&id.ring) + 1..IMPOSSIBLE_EPOCH;
    request.acting_epoch.filter(|epoch| later.contains(epoch))
}

pub(super) fn scraper_id(ring: &str, name: &str) -> Result<ScraperId, RpcError> {
    let ring = wire::ring_from_proto(ring).map_err(|error| RpcError::new(ErrorKind::Rejected, error.to_string()))?;
    Ok(ScraperId { ring, name: name.to_owned() })
}

/// The fields of a lease request that are replicated: those that do not change with each renewal.
fn replicated(request: &meta::LeaseRequest) -> meta::LeaseRequest {
    let meta::LeaseRequest { name, incarnation, address, leaving, ring, released_tokens, longest_extension_ms, .. } =
        request.clone();
    meta::LeaseRequest {
        name,
        incarnation,
        address,
        leaving,
        ring,
        released_tokens,
        longest_extension_ms,
        ..meta::LeaseRequest::default()
    }
}
