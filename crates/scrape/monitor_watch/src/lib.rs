//! Follows the objects of prometheus-operator, and keeps the scrape configurations for them.
//!
//! [`start`] watches ServiceMonitors, PodMonitors, Probes and ScrapeConfigs, the namespaces that they are in, and the Secrets and
//! ConfigMaps that they refer to. After each change, the crate `monitors` translates them. Invalid objects are left out alone, and
//! reported in [`Monitored::rejected`] and as Kubernetes events. Objects without targets are reported likewise.
//!
//! The last known jobs stay while the API server is unreachable.

mod alertmanager_config;
mod definitions;
mod error;
mod events;
mod jobs;
mod manifests;
mod metrics;
mod no_targets;
mod prometheus;
mod references;
mod resources;
mod source;
mod watches;

pub use alertmanager_config::AlertmanagerConfig;
pub use events::{Event, Subject, write as write_events};
pub use monitors::Prometheus;
pub use prometheus::{PrometheusWatch, UnknownPrometheus};
pub use source::{Config, Monitored, PrometheusSource, Rejected, start};
