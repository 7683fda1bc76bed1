//! How a record finds its shard.

use model::{SLOT_COUNT, ShardId, Slot};
use proto::entry::record::Record as Body;
use proto::{entry, site};
use ring::{Key, Routing, ShardMap, SiteId, SiteSlots, Sites, TenantSlots};

use crate::decode::{Malformed, decode_target};

/// The slot for the pushed metadata of a tenant and a site that have all slots.
pub const METADATA_SLOT: Slot = Slot(0);

/// The slot of a record if its site and its tenant have all slots; `None` if it is invalid, or has series of several slots.
pub fn key_slot(record: &entry::Record) -> Option<Slot> {
    let target = |bytes| decode_target(bytes, &record.ring).ok();
    match record.record.as_ref()? {
        Body::Scrape(scrape) => Some(ring::slot_of_target(target(&scrape.target_id)?, scrape.part)),
        Body::Claim(claim) => Some(ring::slot_of_target(target(&claim.target_id)?, 0)),
        Body::Metadata(_) => Some(METADATA_SLOT),
        Body::Samples(_) => None,
    }
}

/// The site of a record: the ring of a scraper, or the one that a ruler or a receiver names. Pushed series have theirs in their labels.
pub fn site_of(record: &entry::Record) -> Option<SiteId> {
    // The rings of other workers than scrapers begin with an underscore.
    let name = if record.ring.starts_with('_') { &record.site } else { &record.ring };
    SiteId::of(&record.tenant, name).filter(|_| !matches!(record.record, Some(Body::Samples(_))))
}

/// The key of a record with this [`key_slot`].
pub fn key_of(record: &entry::Record, slot: Slot) -> Key {
    let election = match &record.record {
        Some(Body::Claim(claim)) => Some(key_of_claim(claim).unwrap_or(slot)),
        _ => None,
    };
    Key { site: site_of(record), slot, election }
}

/// The key of the series of a claim, if it names a valid one.
pub fn key_of_claim(claim: &entry::Claim) -> Option<Slot> {
    decode_slot(claim.key?)
}

/// The slot with a number; `None` if there is none.
pub fn decode_slot(number: u32) -> Option<Slot> {
    u16::try_from(number).ok().filter(|slot| *slot < SLOT_COUNT).map(Slot)
}

/// Returns the shard for a record with this [`key_slot`], and writes into the record how it was routed.
pub fn route(record: &mut entry::Record, slot: Slot, map: &ShardMap) -> ShardId {
    let route = Route::of(&record.tenant, key_of(record, slot), map);
    route.write_into(record);
    route.shard
}

/// Where a record goes by one version of the shard map. A shard checks its ownership by the slots in the record, so a record must
/// never have the slots of one version and the shard of another.
#[derive(Clone, Debug, PartialEq)]
pub struct Route {
    /// The shard.
    pub shard: ShardId,
    slots: Option<entry::TenantSlots>,
    placement: Option<site::Placement>,
}

impl Route {
    /// The route of a tenant's record with one key.
    pub fn of(tenant: &str, key: Key, map: &ShardMap) -> Self {
        let routing = map.routing(tenant);
        Self::to(map.shard_of(routing.slot(tenant, key)), &routing, key.site)
    }

    /// The route of a record with targets or series of these sites.
    pub fn to(shard: ShardId, routing: &Routing, sites: impl IntoIterator<Item = SiteId>) -> Self {
        let Routing { tenant, sites: Sites { version, placed, places_elections, label } } = routing;
        // The field is absent for a tenant that was never resized, as older binaries expect.
        let slots = entry::TenantSlots { resize: tenant.resize(), count: tenant.count().into() };
        let listed = sites.into_iter().filter_map(|site| Some(encode_placed(site, *placed.get(&site)?)));
        let placement = version.map(|version| site::Placement {
            version,
            sites: listed.collect(),
            places_elections: *places_elections,
            label: label.encode(),
        });
        Self { shard, slots: (slots.resize > 0).then_some(slots), placement }
    }

    /// Tells the shard how a record was routed.
    pub fn write_into(&self, record: &mut entry::Record) {
        record.slots = self.slots;
        record.placement.clone_from(&self.placement);
    }
}

fn encode_placed(site: SiteId, slots: SiteSlots) -> site::Placed {
    let keeps_targets_whole = slots.spreads_whole_targets();
    site::Placed { site: site.0, first: slots.first().0.into(), count: slots.count().into(), keeps_targets_whole }
}

/// How a record was routed. It has the slots of the record's own sites.
///
/// # Errors
/// If a number of slots is invalid.
pub fn decode_routing(record: &entry::Record) -> Result<Routing, Malformed> {
    let mut routing = Routing::default();
    if let Some(entry::TenantSlots { resize, count }) = record.slots {
        let invalid = || Malformed::new(format!("a tenant can't have {count} slots"));
        routing.tenant = TenantSlots::new(resize, count).ok_or_else(invalid)?;
    }
    let Some(placement) = &record.placement else { return Ok(routing) };
    routing.sites.version = Some(placement.version);
    routing.sites.places_elections = placement.places_elections;
    routing.sites.label = ring::SiteLabel::new(&placement.label);
    for site::Placed { site, first, count, keeps_targets_whole } in placement.sites.iter().copied() {
        let invalid = || Malformed::new(format!("a site can't have {count} slots from {first} on"));
        let slots = SiteSlots::around(first, count).ok_or_else(invalid)?;
        routing.sites.placed.insert(SiteId(site), slots.with_whole_targets(keeps_targets_whole));
    }
    Ok(routing)
}
