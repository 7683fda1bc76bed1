//! Watches objects of a Kubernetes API server, one watch for all users.
//!
//! A process has one [`Kubernetes`], which shares connections and watches. A [`Kind`] is a type with the fields that its users need:
//!
//! ```no_run
//! use kubernetes::{ApiServer, Environment, Kind, Kubernetes, Metadata, Selectors};
//! use serde::Deserialize;
//!
//! #[derive(Deserialize)]
//! struct Secret {
//!     metadata: Metadata,
//! }
//!
//! impl Kind for Secret {
//!     const GROUP: &'static str = "";
//!     const VERSION: &'static str = "v1";
//!     const PLURAL: &'static str = "secrets";
//!     const IS_NAMESPACED: bool = true;
//!
//!     fn metadata(&self) -> &Metadata {
//!         &self.metadata
//!     }
//! }
//!
//! # async fn example(environment: Environment) -> Result<(), kubernetes::ConnectError> {
//! let kubernetes = Kubernetes::new(environment, &telemetry::Registry::new());
//! let secrets = kubernetes.watch::<Secret>(&ApiServer::InCluster, Some("monitoring"), &Selectors::default())?;
//! loop {
//!     secrets.changed().await;
//!     for key in secrets.take_changes().keys {
//!         println!("{key} {}", if secrets.get(&key).is_some() { "exists" } else { "was deleted" });
//!     }
//! }
//! # }
//! ```

mod address;
mod connection;
mod decode;
mod failure;
mod handle;
mod kind;
mod kubeconfig;
mod object;
mod reflector;
mod requests;
mod store;
mod watch;

pub use address::{ApiServer, ServiceAccount};
pub use connection::ConnectError;
pub use failure::Failure;
pub use handle::{Environment, Kubernetes};
pub use kind::{Kind, Metadata, Namespace, ObjectKey, OwnerReference, or_default};
pub use requests::Requests;
pub use store::{Changes, Status};
pub use watch::{Selectors, Watch};
