//! Records: the data that scrapers and receivers send to a shard, and that are stored in its log.
//!
//! A scrape is a [`ScrapeRow`]: one value for each series of a target, in the order of its layout. A layout is defined once
//! ([`LayoutDefinition`]) and then referred to by its hash; one that is similar to another is sent as a delta. Pushed samples
//! are sent as [`PushedSeries`]. The messages are defined in `entry.proto`: see docs/formats/entry.md.

mod claims;
mod compression;
mod decode;
mod definition;
mod limits;
mod pushed;
mod references;
mod routing;
mod row;
mod site_names;
mod times;

pub use claims::is_elected_throughout;
pub use compression::{compress, decompress};
pub use decode::{Malformed, decode_samples, decode_scrape, decode_target};
pub use definition::{
    DefinitionError, decode_definition, decode_family, defined_label_bytes, encode_definition, encode_family,
    encode_series,
};
pub use limits::{HISTOGRAM_REFUSALS, REPORT_SERIES, RecordLimits, SeriesLimits, WAITS_FOR_ROOM, encode_refusal};
pub use proto::entry::{DeltaRange, StartUse};
pub use pushed::{PushedBatch, PushedRef, PushedSeries};
pub use references::{
    Fingerprint, REFERENCES, References, Unresolved, add_labels, add_owners, decode_references, refer_to,
    referenced_slots, resolve,
};
pub use routing::{METADATA_SLOT, Route, decode_routing, decode_slot, key_of, key_of_claim, key_slot, route, site_of};
pub use row::{
    AWAITED_PARTS, BACKLOG_MS, BACKLOGS, CARRIED_REFERENCES, COLLIDING_SAMPLE, COLLISIONS, CONTINUED_SERIES,
    COVERED_TIMES, EARLY_CUTS, EXEMPLAR_OUT_OF_ORDER, FAILED_SCRAPES, INCREASES, INTERRUPTING_MARKER, Increases,
    LATE_EXEMPLARS, LATE_SCRAPED_SAMPLES, LONG_INTERVALS, LayoutChange, LayoutDefinition, OLD_SCRAPED_SAMPLES,
    OUT_OF_BOUNDS, OUT_OF_ORDER_SAMPLE, Outcome, PARTS_ARE_KEPT, PLACED_SITES, POSTPONED, PROMPT_RETRIES, PUSH_OPTIONS,
    PushOptions, REFUSED_ARE_ASKED_FOR, RESERVATIONS, REWINDS, RecordResult, Rejected, SHARED_GRANULES,
    SINGLE_REFUSALS, START_ZEROS, SUMMED_DELTAS, ScrapeKind, ScrapeRow, SentExemplar, TIME_GROUPS, TOO_OLD_SAMPLE,
    WHOLE_SCRAPES, carried_reference, reference_hash, without_slots,
};
pub use site_names::site_names;
pub use times::{decode_times, pack_times};
