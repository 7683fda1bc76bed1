//! Which records a head rejects because their series belong to another shard.
//!
//! A *fence* makes a head reject some records from one entry of its log on, so that their state can be
//! [handed over](crate::handover) without missing a later record. There is one for each reason why series change their shard: moved
//! [`slots`], [`resizes`] of tenants, and [`sites`] that get other slots. All three are numbered in one sequence.

mod resizes;
mod sites;
pub(crate) mod slots;

use model::{Slot, TenantId};
use proto::{head, quota, site};
use ring::{Key, Routing, SiteId};

use self::resizes::Resizes;
use self::sites::SiteFence;
use self::slots::{MovedSlots, SlotPiece};
use crate::encoding::error::SegmentError;

/// All fences of a head.
#[derive(Clone, Debug, Default)]
pub(crate) struct Fences {
    pub(crate) slots: MovedSlots,
    pub(crate) resizes: Resizes,
    pub(crate) sites: SiteFence,
    /// The highest number of a move of a slot, or of a change of sites, that the head took part in.
    last_move: u64,
}

impl Fences {
    /// Whether the head owns all `keys` of a record, which are computed only if that is in doubt.
    pub(crate) fn accepts_keys<K: Iterator<Item = Key>>(
        &mut self,
        tenant: &TenantId,
        routing: &Routing,
        keys: impl Fn() -> K,
    ) -> bool {
        let slots = keys().map(|key| routing.slot(tenant.as_str(), key));
        self.accepts_slots(tenant, routing, keys().map(|key| key.site), slots)
    }

    /// Whether the head owns all sites and slots of a record. Also notes if the record shows that a resize or a change of sites is over.
    pub(crate) fn accepts_slots(
        &mut self,
        tenant: &TenantId,
        routing: &Routing,
        sites: impl Iterator<Item = Option<SiteId>>,
        mut slots: impl Iterator<Item = Slot>,
    ) -> bool {
        self.resizes.accepts(tenant, routing.tenant.resize())
            && self.sites.accepts(routing.sites.version, sites)
            && (self.slots.is_empty() || !slots.any(|slot| self.slots.is_gone(slot)))
    }

    /// Whether a record of a target with this route would be rejected. An invalid slot is in no head.
    pub(crate) fn rejects(&self, tenant: &TenantId, route: &quota::ParentRoute) -> bool {
        // Only an entry of the log may note that a change is over, so the checks run on copies.
        !self.resizes.clone().accepts(tenant, route.resize)
            || !self.sites.clone().accepts(route.sites_version, std::iter::once(route.site.map(SiteId)))
            || record::decode_slot(route.slot).is_none_or(|slot| self.slots.is_gone(slot))
    }

    /// Fences a slot for a move. Returns false if this move, or a later one of the slot, was done before.
    pub(crate) fn fence_slot(&mut self, slot: Slot, by: u64) -> bool {
        let is_new = self.slots.fence(slot, by);
        if is_new {
            self.last_move = self.last_move.max(by);
        }
        is_new
    }

    /// Notes that a piece of a slot was adopted.
    pub(crate) fn note_adopted(&mut self, piece: &SlotPiece<'_>) {
        self.sites.raise_to(piece.sites_version.unwrap_or(0));
        self.last_move = self.last_move.max(self.slots.note_adopted(piece));
    }

    /// Fences the sites of a change.
    pub(crate) fn fence_sites(&mut self, step: &site::Step) {
        self.sites.begin_change(step);
        self.last_move = self.last_move.max(step.change);
    }

    /// Whether further steps of a tenant's resize are to be ignored.
    pub(crate) fn resize_is_over(&self, tenant: &TenantId, id: u64) -> bool {
        // A move that was ordered after a resize begins when that is over.
        self.resizes.is_over(tenant, id) || self.has_moves_after(id)
    }

    /// Whether further steps of a change of sites are to be ignored.
    pub(crate) fn site_change_is_over(&self, id: u64) -> bool {
        self.sites.has_completed(id) || self.has_moves_after(id) || self.resizes.highest_number() >= id
    }

    /// Whether the head has taken part in a move, or a change of sites, with a higher number.
    pub(crate) fn has_moves_after(&self, number: u64) -> bool {
        self.sites.change > number || self.slots.has_moves_after(number)
    }

    /// The highest number of a move or a change of sites that the head has taken part in.
    pub(crate) fn last_move(&self) -> u64 {
        self.last_move
    }

    /// The highest number of a move, a change of sites or a resize that the head has taken part in.
    pub(crate) fn last_handover(&self) -> u64 {
        self.last_move.max(self.resizes.highest_number())
    }

    /// The fences of a snapshot.
    pub(crate) fn from_proto(saved: &head::Head) -> Result<Self, SegmentError> {
        let sites = SiteFence::from_proto(saved.site_fence.clone().unwrap_or_default());
        Ok(Self {
            last_move: saved.slots.iter().map(|slot| slot.r#move).fold(sites.change, u64::max),
            slots: MovedSlots::from_proto(&saved.slots)?,
            resizes: Resizes::from_proto(&saved.resizes, saved.resizes_over)?,
            sites,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SLOT: Slot = Slot(3);

    fn accepts(fences: &mut Fences, slot: Slot) -> bool {
        fences.accepts_slots(&TenantId::default(), &Routing::default(), [None].into_iter(), [slot].into_iter())
    }

    #[test]
    fn a_slot_is_rejected_from_its_fence_until_its_last_piece_is_adopted() {
        let mut fences = Fences::default();
        assert_eq!([1, 1].map(|by| fences.fence_slot(SLOT, by)), [true, false]);
        assert!(accepts(&mut fences, Slot(4)));
        let pieces = [0, 1].map(|piece| SlotPiece {
            by: 2,
            slot: SLOT,
            export: 9,
            piece,
            pieces: 2,
            exported: &[],
            sites_version: None,
        });
        assert!(!fences.slots.expects(&pieces[1]));
        for piece in &pieces {
            assert!(fences.slots.expects(piece) && !accepts(&mut fences, SLOT));
            fences.note_adopted(piece);
        }
        assert!(accepts(&mut fences, SLOT) && !fences.slots.expects(&pieces[0]));
        assert_eq!(fences.last_move(), 2);
    }

    #[test]
    fn a_route_is_rejected_after_its_slot_its_tenant_or_its_site_was_fenced() {
        let tenant = TenantId::default();
        let route = quota::ParentRoute { slot: SLOT.0.into(), resize: 0, sites_version: Some(1), site: Some(7) };
        let rejects = |fence: &dyn Fn(&mut Fences), route| {
            let mut fences = Fences::default();
            fence(&mut fences);
            fences.rejects(&tenant, &route)
        };
        let slot = |fences: &mut Fences| assert!(fences.fence_slot(SLOT, 2));
        assert!(rejects(&slot, route) && !rejects(&slot, quota::ParentRoute { slot: 4, ..route }));
        let resize = |fences: &mut Fences| fences.resizes.fence(tenant.clone(), 2);
        assert!(rejects(&resize, route) && !rejects(&resize, quota::ParentRoute { resize: 2, ..route }));
        let step = site::Step { change: 2, sites: vec![7], ..site::Step::default() };
        let site = |fences: &mut Fences| fences.fence_sites(&step);
        assert!(rejects(&site, route) && !rejects(&site, quota::ParentRoute { site: Some(8), ..route }));
        assert!(!rejects(&site, quota::ParentRoute { sites_version: Some(2), ..route }));
    }

    #[test]
    fn a_later_move_ends_a_resize_but_leaves_its_fence() {
        let tenant = TenantId::default();
        let mut fences = Fences::default();
        fences.resizes.fence(tenant.clone(), 5);
        assert!(!fences.resize_is_over(&tenant, 5));
        fences.fence_slot(Slot(4), 6);
        assert!(fences.resize_is_over(&tenant, 5) && !accepts(&mut fences, SLOT));
    }
}
