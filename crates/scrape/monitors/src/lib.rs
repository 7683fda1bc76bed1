//! Translates the objects of prometheus-operator to scrape configurations.
//!
//! ServiceMonitors, PodMonitors, Probes and ScrapeConfigs describe targets in a Kubernetes cluster. A Prometheus resource
//! selects some of them and has settings for all. The result is what prometheus-operator 0.93 writes for its Prometheus, or
//! the same for Ringwood's own scrapers: see [`Flavour`].
//!
//! ```
//! use std::sync::Arc;
//!
//! use monitors::{KnownReferences, Objects, Options, Prometheus, ServiceMonitor, translate};
//! use serde_json::json;
//!
//! let prometheus = Prometheus::from_json(&json!({
//!     "metadata": {"namespace": "monitoring", "name": "main"},
//!     "spec": {"serviceMonitorSelector": {}, "scrapeInterval": "15s"},
//! }))?;
//! let monitor = ServiceMonitor::from_json(&json!({
//!     "metadata": {"namespace": "monitoring", "name": "web"},
//!     "spec": {"selector": {"matchLabels": {"app": "web"}}, "endpoints": [{"port": "metrics"}]},
//! }))?;
//! let objects = Objects { service_monitors: vec![Arc::new(monitor)], ..Objects::default() };
//! let translation = translate(&prometheus, &objects, &KnownReferences::default(), &Options::default())?;
//! assert!(translation.to_yaml().contains("job_name: serviceMonitor/monitoring/web/0"));
//!
//! let wrong = json!({"spec": {"selector": {}, "endpoints": [{"interval": "often"}]}});
//! let error = ServiceMonitor::from_json(&wrong).unwrap_err();
//! assert_eq!(error.field, "spec.endpoints[0].interval");
//! # Ok::<(), monitors::Invalid>(())
//! ```

mod additional;
mod api_server;
mod context;
mod credentials;
mod discovery;
mod enforcement;
mod files;
mod global;
mod invalid;
mod json;
mod limits;
mod metadata;
mod monitored;
mod oauth2;
mod object;
mod options;
mod output;
mod pod_monitor;
mod probe;
mod prober_url;
mod prometheus;
mod proxy;
mod references;
mod relabelings;
mod rules;
mod scrape_class;
mod scrape_config;
mod selection;
mod selector;
mod service_monitor;
mod setting;
mod sharding;
mod static_targets;
mod tls;
mod translate;
mod values;
mod version;

pub use invalid::Invalid;
pub use metadata::{Kind, Metadata, ObjectId};
pub use options::{Flavour, Options, Selection};
pub use pod_monitor::PodMonitor;
pub use probe::Probe;
pub use prometheus::Prometheus;
pub use references::{KnownReferences, Missing, References};
pub use scrape_config::ScrapeConfig;
pub use selection::Objects;
pub use service_monitor::ServiceMonitor;
pub use translate::{Job, Rejected, Translation, translate};
