//! An inverted index that selects series by label matchers.
//!
//! An [`Index`] maps label pairs to series. It is a persistent data structure: a clone is an immutable snapshot that
//! costs a few reference counts.

mod additions;
mod ids_by_hash;
mod index;
mod postings;
mod select;

pub use additions::Additions;
pub use ids_by_hash::IdsByHash;
pub use index::{Index, Pair, PairId};
pub use postings::Postings;
pub use roaring::RoaringBitmap;
