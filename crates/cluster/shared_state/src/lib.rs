//! State that several processes change: values with compare-and-swap, replicated by meta.
//!
//! [`SharedState`] reads and changes values by their [`Key`]. [`Table`] is the part of meta's state machine that has them.
//! [`Keeper`] saves settings in the bucket, and takes over the values that releases below feature level 5 have kept there.
//! `docs/formats/shared-state.md` has the limits.

mod in_bucket;
mod keeper;
mod key;
mod memory;
mod meta;
mod restore;
mod state;
mod table;
mod table_error;
#[cfg(test)]
mod tests;
mod value;

pub use in_bucket::SettingsFolder;
pub use keeper::{Keeper, Leader};
pub use key::{Key, Space, label_of, purpose, ring_of};
pub use memory::MemoryMeta;
pub use meta::Meta;
pub use restore::restored;
pub use state::{Entry, Found, Listing, SettingsMark, SharedState, StateError, Version};
pub use table::{MESSAGE_BYTES, Table};
pub use table_error::TableError;
pub use value::{MAX_PLAIN_BYTES, compress, decompress, rewrite_value};
