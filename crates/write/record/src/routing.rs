//! How a record finds its shard.

use model::{ShardId, Slot};
use proto::entry;
use proto::entry::record::Record as Body;
use ring::{ShardMap, TenantSlots};

use crate::decode::{Malformed, decode_target};

/// The slot for the pushed metadata of a tenant that has all slots.
pub const METADATA_SLOT: Slot = Slot(0);

/// The slot of a record if its tenant has all slots; `None` if it is invalid, or has series of several slots.
pub fn key_slot(record: &entry::Record) -> Option<Slot> {
    let target = |bytes| decode_target(bytes, &record.ring).ok();
    match record.record.as_ref()? {
        Body::Scrape(scrape) => Some(ring::slot_of_target(target(&scrape.target_id)?, scrape.part)),
        Body::Claim(claim) => Some(ring::slot_of_target(target(&claim.target_id)?, 0)),
        Body::Metadata(_) => Some(METADATA_SLOT),
        Body::Samples(_) => None,
    }
}

/// Returns the shard for a record with this [`key_slot`], and writes the slots of its tenant into the record.
pub fn route(record: &mut entry::Record, key: Slot, map: &ShardMap) -> ShardId {
    let slots = map.slots_of(&record.tenant);
    record.slots = encode_slots(slots);
    map.shard_of(slots.slot(&record.tenant, key))
}

/// The field `slots` of a record. It is absent for a tenant that was never resized, as older binaries expect.
pub fn encode_slots(slots: TenantSlots) -> Option<entry::TenantSlots> {
    (slots.resize() > 0).then(|| entry::TenantSlots { resize: slots.resize(), count: slots.count().into() })
}

/// The slots by which a record was routed.
///
/// # Errors
/// If their number is invalid.
pub fn decode_slots(record: &entry::Record) -> Result<TenantSlots, Malformed> {
    let Some(entry::TenantSlots { resize, count }) = record.slots else { return Ok(TenantSlots::default()) };
    TenantSlots::new(resize, count).ok_or_else(|| Malformed::new(format!("a tenant can't have {count} slots")))
}
