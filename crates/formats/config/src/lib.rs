//! The files that users write: Prometheus' configuration, read as Prometheus reads it.
//!
//! Reading is strict, fills in every default, and finds all mistakes at once, each with its line and its path. The result is
//! complete and valid; other crates use their parts of it: [`http::HttpSettings::client`],
//! [`discovery::Discovery::mechanisms`], [`relabel::compile`]. All settings of Prometheus are read and checked. A setting
//! that Ringwood lacks is refused as [`Problem::Unsupported`], unless it is harmless to ignore: [`Loaded::notices`] names those.
//!
//! ```
//! use std::path::Path;
//!
//! use config::{Mode, RealFiles};
//!
//! let text = "scrape_configs: [{job_name: node, static_configs: [{targets: ['localhost:9100']}]}]";
//! let loaded = config::parse(text, Path::new("/etc/prometheus.yml"), Mode::Server, &RealFiles)?;
//! assert_eq!(loaded.scrape_configs[0].scrape_interval.as_secs(), 60);
//!
//! let wrong = "scrape_configs: [{job_name: node, scheme: [], metrics_paht: /x}]";
//! let errors = config::parse(wrong, Path::new("/etc/prometheus.yml"), Mode::Server, &RealFiles).unwrap_err();
//! let paths: Vec<_> = errors.mistakes().map(|(_, mistake)| mistake.path.as_str()).collect();
//! assert_eq!(paths, ["scrape_configs[0].scheme", "scrape_configs[0].metrics_paht"]);
//! # Ok::<(), config::Errors>(())
//! ```

pub mod alerting;
pub mod azure_ad;
mod config;
pub mod discovery;
mod environment;
mod errors;
mod files;
pub mod global;
pub mod http;
mod invalid;
mod load;
mod notice;
pub mod otlp;
mod protocol;
pub mod remote_read;
pub mod remote_write;
pub mod runtime;
pub mod scrape;
pub mod sigv4;
pub mod storage;
pub mod tenants;
pub mod tracing;
mod unsupported;
pub mod url;
pub mod values;
pub mod web;
mod written;

pub use config::Config;
pub use errors::{Error, Errors, Problem};
pub use files::RealFiles;
pub use invalid::InvalidText;
pub use load::{Defaults, Files, Loaded, Mode, load, load_http, load_web, load_with, parse, parse_with};
pub use notice::Notice;
pub use relabel_config as relabel;
