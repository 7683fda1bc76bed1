//! Imports the samples of other systems: Prometheus, Thanos, Mimir and Cortex, remote read, VictoriaMetrics, and OpenMetrics.
//!
//! [`Plan::of`] recognizes a [`Source`], and divides it into *units*, such as blocks. [`Importer::run`] reads these once each, in
//! the order of their start, into a [`compactor::Sorter`]. When no later unit has samples of a day, the day becomes a run of
//! the cluster. Samples pass through no log and no head, and a source is never written to.
//!
//! A day is first sorted in the scratch folder, where the replicas of each series become one. It is then compared with what a query
//! returns, the missing samples are added, and it is compared again. So an import that is repeated adds nothing twice, and
//! reports only what a query confirms.
//!
//! Sources are read by blocking code, on the threads of a [`stdx::CpuPool`].

mod blocks;
mod context;
mod day;
mod endpoint;
mod error;
mod importer;
mod options;
mod period;
mod plan;
mod receipts;
mod replicas;
mod report;
mod scratch;
mod stage;
mod target;
mod text;
mod unit;

pub use blocks::is_prometheus_directory;
pub use context::Context;
pub use endpoint::Endpoint;
pub use error::ImportError;
pub use importer::Importer;
pub use options::Options;
pub use plan::{Estimate, Plan, Source};
pub use report::{DayOutcome, DayReport, Event, Progress, REVIVAL_NOTE, Summary, reasons_of};
pub use target::Target;
