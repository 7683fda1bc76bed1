//! Writes the series of any [`series::Queryable`] in the formats of other systems.
//!
//! An [`Export`] names a storage and what is read from it. It writes [blocks of Prometheus](Export::to_blocks),
//! [OpenMetrics text](Export::to_openmetrics) or [Parquet](Export::to_parquet). Series are decoded and written one at a time, and the
//! [`Summary`] counts what a format can't express. `docs/operate/export-and-backup.md` describes the results.
//!
//! A block gets its final name only when it is complete.

mod blocks;
mod days;
mod error;
mod export;
mod openmetrics;
mod parquet;
mod temporary;
#[cfg(test)]
mod tests;

pub use blocks::BlockOptions;
pub use days::days_within;
pub use error::ExportError;
pub use export::{Export, Progress, Summary};
pub use temporary::Temporary;
