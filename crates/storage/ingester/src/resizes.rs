//! Hands a tenant that is being resized over to other shards. Every step may be repeated, by this leader or the next one.

use std::sync::Arc;
use std::time::Duration;

use cluster_state::{Client, FORGOTTEN_TENANTS, wire};
use futures::future::BoxFuture;
use futures::future::try_join_all;
use model::{NodeId, ShardId};
use proto::entry::entry::Entry as Command;
use proto::{entry, ingest};
use ring::TenantSlots;
use transport::{RpcError, deadline};

use crate::replica::Replica;
use crate::replicas::Replicas;
use crate::shard_steps::client_of;
use crate::slots::{PIECE_LIMIT, led, propose, rejected, unavailable};

/// Fences the tenant that the request's map resizes. Returns when the new owners have all that leaves the shard.
///
/// # Errors
/// If this node does not lead, or another shard could not be reached; the caller then retries.
pub(crate) fn give(replicas: &Replicas, request: ingest::GiveTenantRequest) -> BoxFuture<'_, Result<(), RpcError>> {
    Box::pin(async move {
        let map = wire::shard_map_from_proto(&request.shard_map.unwrap_or_default());
        let map = map.map_err(|error| rejected(error.to_string()))?;
        let (tenant, new) = map.resizing.clone().ok_or_else(|| rejected("no tenant is being resized".to_owned()))?;
        let own = ShardId(request.shard);
        let replica = led(replicas, own)?;
        let fence =
            entry::ResizeTenant { resize: new.resize(), tenant: tenant.as_str().to_owned(), ..Default::default() };
        step(&replica, fence.clone()).await?;
        let (_, view) = replica.group.view().await;
        let exporting = replicas.reading().run(move || {
            let old = map.slots_of(tenant.as_str());
            view.export_tenant(&tenant, new.resize(), |key| {
                let owner = |slots: TenantSlots| map.shard_of(slots.slot(tenant.as_str(), key));
                // The shard also has outdated state of what it gave away earlier.
                Some(owner(new)).filter(|to| owner(old) == own && *to != own)
            })
        });
        let leaders = &request.leaders;
        let fence = &fence;
        let send = |(to, pieces): (ShardId, Vec<Vec<u8>>)| async move {
            let leader = leaders.iter().find(|hint| hint.shard == to.0);
            let leader = leader.ok_or_else(|| unavailable(format!("shard {to} has no leader")))?;
            let mut client = client_of(replicas.nodes(), NodeId(leader.node_id))?;
            for exported in pieces {
                let piece = Some(entry::ResizeTenant { exported: exported.into(), ..fence.clone() });
                let adopting = client.adopt_tenant(ingest::AdoptTenantRequest { shard: to.0, piece });
                deadline(replicas.clock(), PIECE_LIMIT, adopting).await?;
            }
            Ok(())
        };
        try_join_all(exporting.await.into_iter().map(send)).await.map(drop)
    })
}

/// Stores one piece of an exported tenant.
///
/// # Errors
/// If this node does not lead, or the piece is invalid.
pub(crate) fn adopt(replicas: &Replicas, request: ingest::AdoptTenantRequest) -> BoxFuture<'_, Result<(), RpcError>> {
    Box::pin(async move {
        let piece = request.piece.ok_or_else(|| rejected("the request has no piece".to_owned()))?;
        step(&*led(replicas, ShardId(request.shard))?, piece).await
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
        let map = state.shard_map.as_ref().filter(|_| replica.leads() && state.feature_level >= FORGOTTEN_TENANTS);
        let Some(map) = map else { continue };
        let (_, view) = replica.group.view().await;
        let forgotten = view.fenced_tenants(over).filter(|tenant| !map.tenants.contains_key(*tenant));
        let tenants: Vec<String> = forgotten.map(|tenant| tenant.as_str().to_owned()).collect();
        if !tenants.is_empty()
            && let Err(error) = propose(&replica, Command::ForgetResizes(entry::ForgetResizes { over, tenants })).await
        {
            tracing::info!(shard = %replica.shard, %error, "the fences of former tenants could not be dropped yet");
        }
    }
}

async fn step(replica: &Replica, step: entry::ResizeTenant) -> Result<(), RpcError> {
    let answer = propose(replica, Command::ResizeTenant(step)).await?;
    if answer.outcome() == entry::Outcome::Malformed { Err(rejected(answer.reason)) } else { Ok(()) }
}
