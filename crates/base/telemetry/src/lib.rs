//! Metrics, logs and spans of the process.
//!
//! Each component owns a struct of metrics and registers it with a [`Registry`] that it is given; there is no global one, so
//! that many nodes can run in one process.

mod logging;
#[cfg(target_os = "linux")]
mod process;
mod registry;
mod spans;
mod summary;
mod text;
mod values;

pub use logging::{
    Event, LogFormat, LogLevelError, UnknownLogFormat, check_log_level, init_logging, lasting_warnings, log_repeats,
    recent_log, set_log_level, take_events,
};
pub use prometheus_client::metrics::counter::Counter;
pub use prometheus_client::metrics::family::Family;
pub use prometheus_client::metrics::gauge::Gauge;
pub use prometheus_client::metrics::histogram::Histogram;
pub use prometheus_client::{collector, encoding, metrics};
pub use registry::{FloatGauge, Registry, latency_histogram};
pub use spans::{Span, TRACE_PARENT, set_tracer, trace_parent};
pub use summary::Summary;
pub use text::to_text_format;
pub use values::SeriesValue;
