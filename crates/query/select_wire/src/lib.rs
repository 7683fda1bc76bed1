//! Converts work for shards, its results, labels and key ranges to and from the messages of `proto/ringwood/select.proto`.
//!
//! Shards send these messages to queriers, and queriers to each other.

mod batches;
mod counted;
mod dictionary;
mod keys;
mod pairs;
mod partial;
mod work;

pub use dictionary::{ReceivedLabels, dictionary_of};
pub use keys::{keys_of_wire, keys_to_wire};
pub use partial::{group_of_wire, group_to_wire, partial_of_wire, partial_to_wire};
pub use work::{MalformedWork, add_frame, empty_part, part_to_wire, with_work, work_of_wire};
