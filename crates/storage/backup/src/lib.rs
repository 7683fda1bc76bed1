//! Incremental backups of a cluster, and their restoration.
//!
//! A [`Repository`] is a bucket with files of runs, named by their hashes, and one [`Backup`] document for each backup. [`create`]
//! copies the files that the repository lacks, writes the samples that are in no run yet as new files, and writes the document last.
//! A [`Plan`] says what a cluster lacks of a backup, and [`restore`] adds that, day by day, and reads it back.
//! `docs/formats/backup.md` describes the format.
//!
//! A backup has every sample that was acknowledged before it began.

mod copy;
mod create;
mod document;
mod env;
mod error;
mod files;
mod lock;
mod plan;
mod recent;
mod repository;
mod restore;
mod settings;
mod shortfall;
#[cfg(test)]
mod tests;
mod view;

pub use create::{Created, create};
pub use document::{Backup, DocumentError};
pub use env::Env;
pub use error::BackupError;
pub use plan::{Addition, Damage, DayPlan, DeletionOutcome, Plan, PlanOptions, PolicyOutcome, Remedy, TenantPlan};
pub use recent::date_of;
pub use repository::{Pruned, Repository};
pub use restore::restore;
pub use settings::Settings;
pub use shortfall::Shortfalls;
