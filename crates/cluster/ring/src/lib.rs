//! Ownership of targets, and placement of series and replicas.
//!
//! Pure functions of versioned maps: the scraper that owns a target ([`ScraperRing`]), the shard of a key and its replicas
//! ([`ShardMap`]), and the first placement of replicas ([`place`]). The same version of a map gives the same answer on every
//! node.

mod place;
mod scaling;
mod scrapers;
mod series_keys;
mod shard_map;
mod site_label;
mod sites;
mod slot_hash;
mod tenant_slots;

pub use place::{Host, place};
pub use scaling::{InvalidShardCount, Scaling, ShardCount, Stage};
pub use scrapers::{ScraperRing, Tokens};
pub use series_keys::{Origin, SeriesKeys, key_of_target};
pub use shard_map::{Phase, Shard, ShardMap, ShardMapError, SlotMove};
pub use site_label::{SITE_LABEL, SiteLabel};
pub use sites::{Item, Key, Routing, SiteChange, SiteId, SiteSlots, Sites};
pub use slot_hash::{part_of, slot_of_series, slot_of_target};
pub use tenant_slots::TenantSlots;
