//! Metrics and logs of the process.
//!
//! Each component owns a struct of metrics and registers it with a [`Registry`] that it is given; there is no global one, so
//! that many nodes can run in one process.

mod logging;
#[cfg(target_os = "linux")]
mod process;
mod registry;
mod summary;
mod text;

pub use logging::{LogFormat, LogLevelError, UnknownLogFormat, init_logging};
pub use prometheus_client::metrics::counter::Counter;
pub use prometheus_client::metrics::family::Family;
pub use prometheus_client::metrics::gauge::Gauge;
pub use prometheus_client::metrics::histogram::Histogram;
pub use prometheus_client::{collector, encoding, metrics};
pub use registry::{FloatGauge, Registry, latency_histogram};
pub use summary::Summary;
pub use text::to_text_format;
