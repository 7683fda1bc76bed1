//! The steps by which slots, tenants and sites change their shards: [`crate::fences`] and [`crate::handover`].

use std::collections::BTreeMap;

use model::{ShardId, Slot, TenantId};
use proto::{quota, site};
use ring::{Item, Routing, Sites, TenantSlots};

use super::Head;
use super::view::HeadView;
use crate::encoding::error::{SegmentError, damaged};
use crate::fences::slots::SlotPiece;
use crate::handover::adopt::{adopt_pushed, adopt_target};
use crate::handover::decode::SlotExportPiece;
use crate::handover::export;
use crate::handover::export::SlotExport;

impl Head {
    /// The highest number of a move, a change of sites or a resize in which the head has handed series over or taken some.
    pub fn last_handover(&self) -> u64 {
        self.fences.last_handover()
    }

    /// Fences a slot: from now on, its records are rejected. Returns false if this move, or a later one of the slot, was done
    /// before.
    pub fn fence(&mut self, slot: Slot, by: u64) -> bool {
        self.fences.fence_slot(slot, by)
    }

    /// Adopts a piece of a slot's exported state. With the last piece, this head owns the slot. Returns false if the move, or a
    /// later one of the slot, was done before, or if earlier pieces are missing.
    ///
    /// # Errors
    /// If the piece is invalid. The head is unchanged then.
    pub fn adopt(&mut self, piece: &SlotPiece<'_>) -> Result<bool, SegmentError> {
        if !self.fences.slots.expects(piece) {
            return Ok(false);
        }
        if piece.piece >= piece.pieces {
            return Err(damaged(format!("piece {} of {}", piece.piece, piece.pieces)));
        }
        // Only the default tenant is known to have all slots, and only until sites are placed.
        let is_known = |tenant: &TenantId| tenant.as_str() == TenantId::DEFAULT && piece.sites_version.is_none();
        let belongs = |tenant: &TenantId, key| key == piece.slot || !is_known(tenant);
        self.adopt_piece(SlotExportPiece::decode(piece.exported, belongs)?);
        self.give_up_rooms_for_slot(piece.slot);
        self.fences.note_adopted(piece);
        Ok(true)
    }

    /// Fences a tenant for a resize, and adopts a piece of another head's export unless `exported` is empty. Returns false, and
    /// changes nothing, if the resize is over.
    ///
    /// # Errors
    /// If the piece is invalid. The head is unchanged then.
    pub fn resize_tenant(&mut self, tenant: &TenantId, id: u64, exported: &[u8]) -> Result<bool, SegmentError> {
        if self.fences.resize_is_over(tenant, id) {
            return Ok(false);
        }
        if !exported.is_empty() {
            self.adopt_piece(SlotExportPiece::decode(exported, |owner, _| owner == tenant)?);
        }
        self.fences.resizes.fence(tenant.clone(), id);
        self.give_up_rooms(tenant);
        Ok(true)
    }

    /// Fences a tenant for a resize that is over, and in which this head may have had no part.
    pub fn inherit_fence(&mut self, tenant: TenantId, id: u64) {
        self.fences.resizes.inherit_fence(tenant, id);
    }

    /// Records that all resizes up to `over` are over, and drops the fences that they have left of these tenants.
    pub fn forget_resizes(&mut self, over: u64, tenants: &[TenantId]) {
        self.fences.resizes.forget(over, tenants);
    }

    /// Fences the sites of a change, and adopts the step's piece of another head's export, if it has one. Returns false, and changes
    /// nothing, if the change is over.
    ///
    /// # Errors
    /// If the piece is invalid. The head is unchanged then.
    pub fn place_sites(&mut self, step: &site::Step) -> Result<bool, SegmentError> {
        if self.fences.site_change_is_over(step.change) {
            return Ok(false);
        }
        if !step.exported.is_empty() {
            self.adopt_piece(SlotExportPiece::decode(&step.exported, |_, _| true)?);
        }
        self.fences.fence_sites(step);
        Ok(true)
    }

    fn adopt_piece(&mut self, piece: SlotExportPiece) {
        for target in piece.targets {
            self.with_tenant(&target.tenant.clone(), |head, closed| adopt_target(head, target, closed));
        }
        for series in piece.pushed {
            self.with_tenant(&series.tenant.clone(), |head, _| adopt_pushed(head, series));
        }
        for (tenant, target, election) in piece.elections {
            self.with_tenant(&tenant, |head, _| head.elections.insert(target, election));
        }
    }
}

impl HeadView {
    /// The highest number of a move that this head took part in; 0 if there was none.
    pub fn last_move_of_all(&self) -> u64 {
        self.0.fences.last_move()
    }

    /// The last move of a slot that this head took part in, and whether the slot was moved away by it; `None` if the slot was
    /// never moved from or to this head.
    pub fn last_move(&self, slot: Slot) -> Option<(u64, bool)> {
        self.0.fences.slots.last_move(slot)
    }

    /// Whether this head has adopted the pieces of an export up to this index, or has completed that move or a later one of the slot.
    pub fn has_adopted(&self, slot: Slot, by: u64, export: u64, piece: u32) -> bool {
        self.0.fences.slots.has_adopted(slot, by, export, piece)
    }

    /// A number that is at least that of the last resize of a tenant that this head took part in.
    pub fn last_resize(&self, tenant: &TenantId) -> u64 {
        self.0.fences.resizes.last_resize(tenant)
    }

    /// Whether records of a tenant are rejected that were routed before this resize.
    pub fn has_fence(&self, tenant: &TenantId, id: u64) -> bool {
        self.0.fences.resizes.has_fence(tenant, id)
    }

    /// Whether a part of a target with this route has left this head, or is leaving it.
    pub fn is_fenced(&self, tenant: &TenantId, route: &quota::ParentRoute) -> bool {
        self.0.fences.rejects(tenant, route)
    }

    /// The tenants that were fenced last by a resize up to `over`.
    pub fn fenced_tenants(&self, over: u64) -> impl Iterator<Item = &TenantId> {
        self.0.fences.resizes.fenced_tenants(over)
    }

    /// See [`Head::last_handover`].
    pub fn last_handover(&self) -> u64 {
        self.0.last_handover()
    }

    /// Exports the state of a slot for its next owner. The slot must be fenced before, or later records would be missing from
    /// the export. Tenants that are not in `resized` have all slots. Walks over all targets and series.
    pub fn export_slot(&self, slot: Slot, resized: &BTreeMap<TenantId, TenantSlots>, sites: &Sites) -> SlotExport {
        let tenants = self.0.tenants.iter().map(|(name, tenant)| (name, &**tenant));
        let in_slot = |tenant: &TenantId, item: Item<'_>| {
            let routing = Routing { tenant: resized.get(tenant).copied().unwrap_or_default(), sites: sites.clone() };
            (routing.slot_of(tenant, item) == slot).then_some(())
        };
        SlotExport::new(export::pieces(tenants, in_slot).remove(&()).unwrap_or_else(export::empty))
    }

    /// Exports a tenant that was fenced for a resize: the pieces for each new owner; none if the resize is over. `new_owner`
    /// returns `None` for what does not leave this head.
    pub fn export_tenant(
        &self,
        tenant: &TenantId,
        id: u64,
        new_owner: impl Fn(Item<'_>) -> Option<ShardId>,
    ) -> BTreeMap<ShardId, Vec<Vec<u8>>> {
        if self.0.fences.resize_is_over(tenant, id) {
            return BTreeMap::new();
        }
        let head = self.0.tenants.get(tenant);
        export::pieces(head.map(|head| (tenant, &**head)).into_iter(), |_, item| new_owner(item))
    }

    /// Exports what leaves this head by a change for which it was fenced: the pieces for each new owner; none if the change is over.
    /// `new_owner` returns `None` for what does not leave.
    pub fn export_sites(
        &self,
        change: u64,
        new_owner: impl Fn(&TenantId, Item<'_>) -> Option<ShardId>,
    ) -> BTreeMap<ShardId, Vec<Vec<u8>>> {
        if self.0.fences.site_change_is_over(change) {
            return BTreeMap::new();
        }
        export::pieces(self.0.tenants.iter().map(|(name, tenant)| (name, &**tenant)), new_owner)
    }
}
