//! Stores the series and metadata that clients push.
//!
//! A [`Writer`] takes these steps for a request:
//!
//! 1. It refuses the request if its buffer is half full, and postpones new series from a quarter on or during an overload.
//! 2. It checks the tenant's ingestion rate. The samples of HA pairs count only after step 3.
//! 3. It asks the shards which replica of an HA pair is elected for each target (`pairs`). A sample of a pair is dropped only if
//!    the other replica has covered its time. Samples that depend on later requests wait in `undecided`.
//! 4. It sends the remaining series to their shards, whose leaders check the limits of memory and series (`ingester::write`).
//! 5. It sends late samples again if they fill a gap of their series (`reordering`, `collisions`), and series that wait for room.
//! 6. It returns what the shards have rejected (`rejections`).

mod aggregated;
mod collisions;
mod filtering;
mod interleaving;
mod members;
mod metadata;
mod pairs;
mod rejections;
mod reordering;
mod undecided;
mod writer;

pub use filtering::filter_pushed;
pub use members::PairLabels;
pub use writer::{WriteOptions, Writer};
