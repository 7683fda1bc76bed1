//! Decides which state of a cluster may change its data in the bucket, and finds the history of other clusters there.
//!
//! The leader of meta runs a [`Keeper`]. It records an *incarnation* in meta and in the bucket, and replaces it at each start and
//! after each change of the catalog, so that every copy of the state falls behind the bucket. A [`Guard`] compares the two before
//! each write and deletion. [`History`] is what other clusters have left in the bucket, and a [`Reporter`] tells the keeper the
//! bucket and the settings of a process. docs/adr/0017-ownership.md has the reasons.

mod contact;
mod findings;
mod guard;
mod heartbeat;
mod history;
mod keeper;
mod ownership;
mod records;
mod reporter;
mod reports;
#[cfg(test)]
mod tests;

pub use findings::Auditor;
pub use guard::Guard;
pub use heartbeat::{WATCH_LIMIT, is_running};
pub use history::History;
pub use keeper::{Directory, Keeper, Meta};
pub use ownership::{NotOwner, Ownership, OwnershipError};
pub use records::Records;
pub use reporter::{Reporter, Standing};
pub use reports::Settings;
