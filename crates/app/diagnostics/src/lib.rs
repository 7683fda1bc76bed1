//! Profiles of the process, and the export of its traces.
//!
//! A failing receiver of traces delays no request.

mod otlp;
mod profiles;
mod traces;

pub use otlp::{ExportError, Exporter};
pub use profiles::{ProfileError, Profiler};
pub use traces::{Service, Traces};
