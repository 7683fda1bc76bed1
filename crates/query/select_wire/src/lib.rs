//! Converts partial aggregates, counted series and key ranges to and from the messages of `proto/ringwood/select.proto`.
//!
//! Shards send these messages to queriers, and queriers to each other.

mod counted;
mod keys;
mod pairs;
mod partial;

pub use counted::{add_counted, counted_to_wire};
pub use keys::{keys_of_wire, keys_to_wire};
pub use pairs::{identities_of_wire, identities_to_wire, pairs_to_wire};
pub use partial::{group_of_wire, group_to_wire, partial_of_wire, partial_to_wire};
