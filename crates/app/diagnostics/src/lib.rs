//! Profiles of the process, and the export of its traces.

mod otlp;
mod profiles;
mod traces;

pub use otlp::{ExportError, Exporter};
pub use profiles::{ProfileError, Profiler};
pub use traces::{Service, Traces};
