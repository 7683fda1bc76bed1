//! Moves slots from one shard to another.
//!
//! The leader of the old owner fences the slot by an entry of its log, and exports the slot from the state after that entry.
//! The leader of the new owner writes the export into its own log. Every step may be repeated, by this leader or the next one:
//! the state of a shard has the last move of each slot that the shard took part in.

use std::sync::Arc;

use bytes::Bytes;
use futures::future::BoxFuture;
use head::SlotExport;
use model::{NodeId, ShardId, Slot, TenantId};
use proto::entry::entry::Entry as Command;
use proto::{entry, ingest, meta};
use transport::RpcError;

use super::handovers;
use crate::replica::Replica;
use crate::replica::outgoing::{Export, Piece};
use crate::replicas::Replicas;
use crate::rpc::{rejected, unavailable};
use crate::site_hints;

/// Moves a slot to another shard, whose leader the request names. Returns when that shard has it.
///
/// # Errors
/// If this node does not lead, or the other shard could not be reached; the caller then retries.
pub(crate) fn give(replicas: &Arc<Replicas>, request: ingest::GiveSlotRequest) -> BoxFuture<'_, Result<(), RpcError>> {
    Box::pin(async move {
        let slot = slot_of(request.slot)?;
        let replica = replicas.require_leader(ShardId(request.from))?;
        let mut view = replica.group.view().await.1;
        if last_move(&view, slot) < request.r#move && !stdx::bug_injected("give without a fence") {
            let fence = entry::Fence { r#move: request.r#move, slot: request.slot };
            replica.propose(Command::Fence(fence)).await?;
            view = replica.group.view().await.1;
        }
        match view.last_move(slot) {
            // The next move of a slot begins only after this one has finished, so the request is outdated.
            Some((by, _)) if by > request.r#move => return Ok(()),
            Some((by, true)) if by == request.r#move => {}
            _ if stdx::bug_injected("give without a fence") => {}
            _ => return Err(unavailable(format!("shard {} has not fenced slot {slot} yet", request.from))),
        }
        if stdx::bug_injected("give before the adoption") {
            return Ok(());
        }
        let resized: Result<_, _> = request.tenants.iter().map(cluster_state::wire::tenant_slots_from_proto).collect();
        let resized = resized.map_err(|error| rejected(error.to_string()))?;
        let sites = cluster_state::wire::sites_from_proto(request.sites.as_ref())
            .map_err(|error| rejected(error.to_string()))?;
        let (id, to) = (request.r#move, ShardId(request.to));
        let leaders = [(to, NodeId(request.to_leader))].into();
        let export = move || Export::from([(to, pieces_of(&request, view.export_slot(slot, &resized, &sites)))]);
        handovers::resume(replicas, &replica, id, leaders, export).await
    })
}

fn pieces_of(request: &ingest::GiveSlotRequest, export: SlotExport) -> Vec<Piece> {
    let pieces = export.pieces.len() as u32;
    let fence = |tenant: &meta::Tenant| entry::ResizeTenant {
        resize: tenant.resize,
        tenant: tenant.name.clone(),
        exported: Bytes::new(),
    };
    let piece_of = |(piece, exported): (u32, Vec<u8>)| {
        let is_last = piece + 1 == pieces;
        let adopt = entry::Adopt {
            r#move: request.r#move,
            slot: request.slot,
            export: export.id,
            piece,
            pieces,
            exported: exported.into(),
            sites_version: request.sites.as_ref().map(|sites| sites.version),
            fences: if is_last { request.tenants.iter().map(fence).collect() } else { Vec::new() },
        };
        Piece::OfSlot(ingest::AdoptSlotRequest { shard: request.to, piece: Some(adopt) })
    };
    (0..).zip(export.pieces).map(piece_of).collect()
}

/// Stores one piece of an exported slot. Returns whether the shard has this piece and all pieces before it.
///
/// # Errors
/// If this node does not lead, or the piece is invalid.
pub(crate) fn adopt(replicas: &Replicas, request: ingest::AdoptSlotRequest) -> BoxFuture<'_, Result<bool, RpcError>> {
    Box::pin(async move {
        let mut piece = request.piece.ok_or_else(|| rejected("the request has no piece".to_owned()))?;
        let slot = slot_of(piece.slot)?;
        let entry::Adopt { r#move: by, export, piece: index, .. } = piece;
        let replica = replicas.require_leader(ShardId(request.shard))?;
        // A piece is repeated if its reply was lost.
        let is_adopted = async || replica.group.view().await.1.has_adopted(slot, by, export, index);
        if is_adopted().await {
            return Ok(true);
        }
        if piece.sites_version.is_some() {
            admit_sites(replicas, &replica, piece.exported.clone()).await?;
        }
        remove_present_fences(&mut piece, &replica.group.view().await.1);
        let answer = replica.propose(Command::Adopt(piece)).await?;
        match answer.outcome() {
            entry::Outcome::Stored => Ok(true),
            entry::Outcome::Duplicate => Ok(is_adopted().await),
            _ => Err(rejected(answer.reason)),
        }
    })
}

/// Returns when a piece of an export may be proposed. Its series may get staleness markers without any further definition.
pub(crate) async fn admit_sites(replicas: &Replicas, replica: &Replica, exported: Bytes) -> Result<(), RpcError> {
    let label = replicas.client().state().site_label();
    let sites = replicas.reading().run(move || head::site_names_in(&exported, &label)).await;
    site_hints::admit(replica, replicas.client(), sites.map_err(|error| rejected(error.to_string()))?).await
}

/// Keeps the log short when many slots move to one shard.
fn remove_present_fences(piece: &mut entry::Adopt, view: &shard::ShardView) {
    piece.fences.retain(|fence| TenantId::new(&fence.tenant).is_none_or(|it| !view.has_fence(&it, fence.resize)));
}

/// The last move of a slot that a shard took part in; 0: none.
fn last_move(view: &shard::ShardView, slot: Slot) -> u64 {
    view.last_move(slot).map_or(0, |(by, _)| by)
}

fn slot_of(number: u32) -> Result<Slot, RpcError> {
    let slot = u16::try_from(number).ok().filter(|slot| *slot < model::SLOT_COUNT);
    slot.map(Slot).ok_or_else(|| rejected(format!("there is no slot {number}")))
}
