//! Writes the series of any [`series::Queryable`] in the formats of other systems.
//!
//! An [`Export`] names a storage and what is read from it. It writes [blocks of Prometheus](Export::to_blocks),
//! [OpenMetrics text](Export::to_openmetrics) or [Parquet](Export::to_parquet). Series are decoded and written one at a time, and the
//! [`Summary`] counts what a format can't express. `docs/operate/export-and-backup.md` describes the results.
//!
//! Blocks go to a folder or a bucket, where each becomes visible only when it is complete. A repeated export skips the days that
//! its [`Destination`] has already.

mod blocks;
mod days;
mod error;
mod export;
mod openmetrics;
mod parquet;
mod temporary;
#[cfg(test)]
mod tests;

pub use blocks::{BlockOptions, Destination};
pub use days::days_within;
pub use error::ExportError;
pub use export::{Export, Progress, Summary};
pub use temporary::Temporary;
