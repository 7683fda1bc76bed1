//! Runs of merged blocks, and the documents in the bucket that list them.
//!
//! A [`Run`] has samples of one tenant and UTC day from all shards, in files that divide its series by metric name. A [`Manifest`]
//! lists the runs of 32 days, and meta keeps only the reference to it. An [`Edit`] writes new manifests and a [`Removal`], and then
//! has meta replace the references. A [`SavedCatalog`] is the copy of these references from which a new cluster can start.
//! A manifest may also list hourly [`Aggregates`], and a [`Filter`] says what deletions and policies remove from both.
//! What retention removes stays in the bucket for a while, as a [`Removed`].
//! `docs/formats/runs.md` describes the formats.
//!
//! Meta replaces the references only if they are still the expected ones.

mod aggregates;
mod catalog;
mod check;
mod document;
mod edges;
mod edit;
mod error;
mod filter;
mod keys;
mod manifest;
mod manifests;
mod removal;
mod removed;
mod saved;
#[cfg(test)]
mod tests;
mod unlisted;

pub use aggregates::{AggregatedDay, Aggregates};
pub use catalog::{Catalog, LeaderCatalog, ThroughClient};
pub use check::{ManifestCheck, check_manifest};
pub use document::copies_of;
pub use edges::{Edges, EdgesBuilder};
pub use edit::{AggregatesChange, Edit, Editor};
pub use error::{DocumentError, RunsError};
pub use filter::{DayFilter, Filter};
pub use keys::RunKeys;
pub use manifest::{Manifest, Run, RunFile};
pub use manifests::Manifests;
pub use removal::Removal;
pub use removed::{Removed, RemovedRecord, RemovedRecords, check_not_held};
pub use saved::SavedCatalog;
