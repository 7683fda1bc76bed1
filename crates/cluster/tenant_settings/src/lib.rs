//! The limits and other settings of tenants, and the [`Accounts`] of their CPU time.
//!
//! Meta has two [`Document`]s: that of the file, and that of `ringwood ctl tenant`. Each process follows both with [`Tenants`].
//! `docs/operate/tenants.md` has the settings and their precedence.
//!
//! A process asks for them again when their version in meta's watch changes. Without meta, it keeps the last known
//! settings.

mod accounts;
mod commands;
mod document;
mod drops;
mod mimir;
mod policy;
mod refusals;
mod settings;
mod store;
mod tenants;
#[cfg(test)]
mod tests;
mod values;

pub use accounts::{Accounts, Activity};
pub use document::{Document, InvalidSettings, Layer};
pub use drops::{DROP_SERIES, DropEntry, MAX_DROP_ENTRIES, StoredEntry, USUAL_SITE_LABEL};
pub use policy::{InvalidEntry, PolicyEntry, WrittenEntry};
pub use settings::{AttributedLabel, BlockedQuery, Settings};
pub use store::{Source, Stored, change, for_receiver, for_scraper};
pub use tenants::Tenants;
pub use values::{Bytes, InvalidValue, OperationName, SelectorKey, Time};

/// Begins the last clause in the message of a series limit, which names what has grown most.
pub const GROWTH_CLAUSE: &str = "; the metric ";
