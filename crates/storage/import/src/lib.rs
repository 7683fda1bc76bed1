//! Imports the samples of other systems: Prometheus, Thanos, Mimir and Cortex, remote read, VictoriaMetrics, and OpenMetrics.
//!
//! [`Plan::of`] recognizes a [`Source`], and divides it into *units*, such as blocks. [`Importer::run`] reads these once each, in
//! the order of their start, into a [`compactor::Sorter`]. When no later unit has samples of a day, the day becomes a run of
//! the cluster. Samples pass through no log and no head, and a source is never written to.
//!
//! The cluster records a key for each day, a hash of its blocks and of the [`Options`], and the checksum of its samples. So an
//! import that is repeated skips the days that it has, and adds nothing twice.
//!
//! Sources are read by blocking code, on the threads of a [`stdx::CpuPool`].

mod blocks;
mod context;
mod endpoint;
mod error;
mod importer;
mod options;
mod plan;
mod report;
mod stage;
mod text;
mod unit;

pub use blocks::is_prometheus_directory;
pub use context::Context;
pub use endpoint::Endpoint;
pub use error::ImportError;
pub use importer::Importer;
pub use options::Options;
pub use plan::{Estimate, Plan, Source};
pub use report::{DayOutcome, DayReport, Event, Progress, Summary};
