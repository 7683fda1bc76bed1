//! Hands a tenant or sites that are being resized over to other shards. Every step may be repeated, by this leader or the next one.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cluster_state::{Client, wire};
use futures::future::BoxFuture;
use model::{NodeId, ShardId, TenantId};
use proto::entry::entry::Entry as Command;
use proto::ingest::AdoptTenantRequest;
use proto::{entry, ingest, site};
use ring::{Item, Routing, ShardMap, SiteChange, TenantSlots};
use transport::RpcError;

use super::handovers;
use super::slots::admit_sites;
use crate::replica::Replica;
use crate::replica::outgoing::{Export, Piece};
use crate::replicas::Replicas;
use crate::rpc::rejected;

/// Fences what the request's map resizes. Returns when the new owners have all that leaves the shard.
///
/// # Errors
/// If this node does not lead, or another shard could not be reached; the caller then retries.
pub(crate) fn give(
    replicas: &Arc<Replicas>,
    request: ingest::GiveTenantRequest,
) -> BoxFuture<'_, Result<(), RpcError>> {
    Box::pin(async move {
        let map = wire::shard_map_from_proto(&request.shard_map.unwrap_or_default());
        let map = map.map_err(|error| rejected(error.to_string()))?;
        let replica = replicas.require_leader(ShardId(request.shard))?;
        let leaders = request.leaders.iter().map(|hint| (ShardId(hint.shard), NodeId(hint.node_id))).collect();
        match (map.resizing.clone(), map.site_change.clone()) {
            (Some((tenant, new)), _) => give_tenant(replicas, &replica, map, tenant, new, leaders).await,
            (None, Some(change)) => give_sites(replicas, &replica, map, &change, leaders).await,
            (None, None) => Err(rejected("nothing is being resized".to_owned())),
        }
    })
}

async fn give_tenant(
    replicas: &Arc<Replicas>,
    replica: &Arc<Replica>,
    map: ShardMap,
    tenant: TenantId,
    new: TenantSlots,
    leaders: BTreeMap<ShardId, NodeId>,
) -> Result<(), RpcError> {
    let fence = entry::ResizeTenant { resize: new.resize(), tenant: tenant.as_str().to_owned(), ..Default::default() };
    step(replica, Command::ResizeTenant(fence.clone())).await?;
    let (_, view) = replica.group.view().await;
    let own = replica.shard;
    let export = move || {
        let old = map.routing(tenant.as_str());
        let next = Routing { tenant: new, ..old.clone() };
        let exported =
            view.export_tenant(&tenant, new.resize(), |item| new_owner(&map, own, [&old, &next], &tenant, item));
        as_requests(exported, |exported| AdoptTenantRequest {
            piece: Some(entry::ResizeTenant { exported, ..fence.clone() }),
            ..Default::default()
        })
    };
    handovers::resume(replicas, replica, new.resize(), leaders, export).await
}

async fn give_sites(
    replicas: &Arc<Replicas>,
    replica: &Arc<Replica>,
    map: ShardMap,
    change: &SiteChange,
    leaders: BTreeMap<ShardId, NodeId>,
) -> Result<(), RpcError> {
    let id = change.id;
    let fence = site::Step {
        change: id,
        least_version: if map.changes_all_sites() { id } else { map.sites.version.unwrap_or(id) },
        sites: change.sites.iter().map(|(site, _)| site.0).collect(),
        exported: Bytes::new(),
    };
    step(replica, Command::PlaceSites(fence.clone())).await?;
    let (_, view) = replica.group.view().await;
    let own = replica.shard;
    let export = move || {
        let sites = map.next_sites();
        let exported = view.export_sites(id, |tenant, item| {
            let old = map.routing(tenant.as_str());
            let next = Routing { tenant: old.tenant, sites: sites.clone() };
            new_owner(&map, own, [&old, &next], tenant, item)
        });
        as_requests(exported, |exported| AdoptTenantRequest {
            piece_of_sites: Some(site::Step { exported, ..fence.clone() }),
            ..Default::default()
        })
    };
    handovers::resume(replicas, replica, id, leaders, export).await
}

/// The shard of an item by the second routing, if it leaves the `own` shard. That also has outdated state of what it gave away earlier.
fn new_owner(
    map: &ShardMap,
    own: ShardId,
    routings: [&Routing; 2],
    tenant: &TenantId,
    item: Item<'_>,
) -> Option<ShardId> {
    let [from, to] = routings.map(|routing| map.shard_of(routing.slot_of(tenant, item)));
    (from == own && to != own).then_some(to)
}

fn as_requests(exported: BTreeMap<ShardId, Vec<Vec<u8>>>, request_of: impl Fn(Bytes) -> AdoptTenantRequest) -> Export {
    let for_owner = |(to, pieces): (ShardId, Vec<Vec<u8>>)| {
        let request = |piece: Vec<u8>| AdoptTenantRequest { shard: to.0, ..request_of(piece.into()) };
        (to, pieces.into_iter().map(request).map(Piece::OfResize).collect())
    };
    exported.into_iter().map(for_owner).collect()
}

/// Stores one piece of an exported tenant, or of exported sites.
///
/// # Errors
/// If this node does not lead, or the piece is invalid.
pub(crate) fn adopt(replicas: &Replicas, request: AdoptTenantRequest) -> BoxFuture<'_, Result<(), RpcError>> {
    Box::pin(async move {
        let replica = replicas.require_leader(ShardId(request.shard))?;
        let (exported, command) = match (request.piece, request.piece_of_sites) {
            (Some(piece), _) => (piece.exported.clone(), Command::ResizeTenant(piece)),
            (None, Some(piece)) => (piece.exported.clone(), Command::PlaceSites(piece)),
            (None, None) => return Err(rejected("the request has no piece".to_owned())),
        };
        admit_sites(replicas, &replica, exported).await?;
        step(&replica, command).await
    })
}

/// Drops the fences of tenants that the shard map has forgotten, whenever this node leads. A fence stays for at least a block window
/// after its resize, for senders with an old shard map. Never returns.
pub(crate) async fn forget_fences(replica: Arc<Replica>, client: Client) {
    loop {
        let over = client.state().shard_map.as_ref().map_or(0, |map| map.resizes_over());
        let window_ms = replica.group.view().await.1.limits().window_ms;
        replica.clock().sleep_about(Duration::from_millis(window_ms.unsigned_abs())).await;
        let state = client.state();
        if !replica.leads() {
            continue;
        }
        let Some(map) = &state.shard_map else { continue };
        let (_, view) = replica.group.view().await;
        let forgotten = view.fenced_tenants(over).filter(|tenant| !map.tenants.contains_key(*tenant));
        let tenants: Vec<String> = forgotten.map(|tenant| tenant.as_str().to_owned()).collect();
        if !tenants.is_empty()
            && let Err(error) = replica.propose(Command::ForgetResizes(entry::ForgetResizes { over, tenants })).await
        {
            tracing::info!(shard = %replica.shard, %error, "the fences of former tenants could not be dropped yet");
        }
    }
}

async fn step(replica: &Replica, step: Command) -> Result<(), RpcError> {
    let answer = replica.propose(step).await?;
    if answer.outcome() == entry::Outcome::Malformed { Err(rejected(answer.reason)) } else { Ok(()) }
}
