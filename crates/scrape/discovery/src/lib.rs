//! Service discovery: finds targets, as a stream of target groups.
//!
//! A [`Discoverer`] serves one scrape pool. It runs the pool's mechanisms, each of which sends the groups that changed, and
//! passes all groups together to the pool, at a limited rate.
//!
//! `providers.rs` says how to add a mechanism.
//!
//! A source that fails keeps its last targets.

mod config;
mod discoverer;
mod error;
mod file;
mod glob;
mod group;
mod http;
mod kubernetes;
mod metrics;
mod pages;
mod poller;
mod providers;
mod settings;
mod sharing;
mod target;
mod text;
mod updates;

pub use cloud_auth::Variables;
pub use config::{FileConfig, HttpConfig, MechanismConfig, is_supported};
pub use discoverer::{Context, Discovered, Discoverer, Groups, Mechanism};
pub use file::{FileError, groups_in_file};
pub use glob::matching_files;
pub use group::{GroupError, TargetGroup, groups_from_json, groups_from_yaml};
pub use kubernetes::{AttachMetadata, KubernetesConfig, KubernetesRole};
pub use metrics::Metrics;
pub use providers::ProviderConfig;
pub use settings::Settings;
pub use sharing::{AskPoller, Polled, Sharing};
pub use updates::Updates;
