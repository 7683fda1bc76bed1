//! Sends alerts to Alertmanagers, as Prometheus does.
//!
//! A slow Alertmanager delays no other.
//!
//! ```no_run
//! # async fn example(alerts: Vec<notifier::Alert>) -> Result<(), notifier::InvalidClient> {
//! use std::time::Duration;
//!
//! use http_client::HttpClientConfig;
//! use model::Labels;
//! use notifier::{AlertmanagerSet, Notifier, Settings};
//!
//! let notifier = Notifier::new(stdx::Clock::system(), &telemetry::Registry::new(), &stdx::Tasks::new());
//! let set = AlertmanagerSet {
//!     name: "config-0".to_owned(),
//!     client: HttpClientConfig::default(),
//!     timeout: Duration::from_secs(10),
//!     scheme: "http".to_owned(),
//!     path_prefix: "/".to_owned(),
//!     relabel: Vec::new(),
//!     alert_relabel: Vec::new(),
//! };
//! notifier.apply(Settings::default(), vec![set])?;
//! notifier.set_targets("config-0", vec![Labels::from_pairs([("__address__", "localhost:9093")])]);
//! notifier.send(alerts);
//! notifier.drain(Duration::from_secs(10)).await;
//! # Ok(())
//! # }
//! ```

mod alert;
mod alertmanagers;
mod deliveries;
mod json;
mod metrics;
mod notifier;
mod queue;
mod request;
mod sender;
mod settings;
mod tenants;
mod url;
mod warnings;

pub use alert::{Alert, FormerDelivery, Precedence};
pub use alertmanagers::Alertmanagers;
pub use notifier::{InvalidClient, Notifier, TENANT_LABEL};
pub use request::{Answer, Endpoint, NoAnswer, RequestError};
pub use settings::{AlertmanagerSet, Settings};
pub use tenants::Notifiers;
