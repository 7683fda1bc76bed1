//! Runs of merged blocks, and the documents in the bucket that list them.
//!
//! A [`Run`] has samples of one tenant and UTC day from all shards, in files that divide its series by metric name. A [`Manifest`]
//! lists the runs of 32 days, and meta keeps only the reference to it. An [`Edit`] writes new manifests and a [`Removal`], and then
//! has meta replace the references. A [`SavedCatalog`] is the copy of these references from which a new cluster can start.
//! `docs/formats/runs.md` describes the formats.

mod catalog;
mod check;
mod document;
mod edit;
mod error;
mod keys;
mod manifest;
mod manifests;
mod removal;
mod saved;
#[cfg(test)]
mod tests;
mod unlisted;

pub use catalog::Catalog;
pub use check::{ManifestCheck, check_manifest};
pub use document::copies_of;
pub use edit::{Edit, Editor};
pub use error::RunsError;
pub use keys::RunKeys;
pub use manifest::{Manifest, Run, RunFile};
pub use manifests::Manifests;
pub use removal::Removal;
pub use saved::SavedCatalog;
