//! The HTTP API of Prometheus 3.17, and the web pages.
//!
//! ```
//! # use std::sync::Arc;
//! # use api::{ApiConfig, Backend, InvalidApiConfig, ServeConfig};
//! # use engine::Engine;
//! # use futures::StreamExt;
//! # use stdx::{Clock, CpuPool, Tasks};
//! # use telemetry::Registry;
//! # use tokio::net::TcpListener;
//! fn start(
//!     listener: TcpListener,
//!     backend: Arc<dyn Backend>,
//!     engine: Engine,
//!     clock: &Clock,
//!     registry: &Registry,
//!     tasks: &Tasks,
//! ) -> Result<(), InvalidApiConfig> {
//!     let router = api::router(ApiConfig::default(), backend, engine, clock.clone(), CpuPool::new(2), registry)?;
//!     let connections = futures::stream::unfold(listener, async |listener| {
//!         let (connection, _) = listener.accept().await.ok()?;
//!         Some((connection, listener))
//!     });
//!     api::serve(connections, router, ServeConfig::default(), clock, tasks);
//!     Ok(())
//! }
//! ```
//!
//! A process implements the traits of [`Backend`]; for optional data that it does not provide, responses are those of an
//! empty Prometheus. Responses are byte for byte those of Prometheus wherever clients could notice a difference, and errors
//! have the same texts and codes.
//!
//! The handlers are in `routes`, by subject, each with its scope and its description; [`endpoint::subjects`] lists them all.
//! `router` builds the server from them. The other modules are what handlers share, and import none of them.

mod answer;
mod app;
mod backend;
mod caller;
mod config;
mod control;
mod description;
pub mod endpoint;
mod error;
mod evaluation;
mod format;
mod guard;
mod influxql;
mod json;
mod params;
mod restriction;
mod route;
mod router;
mod routes;
mod serve;
mod time;

pub use backend::*;
pub use caller::HttpRequest;
pub use config::{ApiConfig, Asset, ManualPage, ServeConfig};
pub use evaluation::log::{LoggedQuery, Sender};
pub use router::{InvalidApiConfig, Routers, router, routers};
pub use routes::pages::links::MAX_LINK_BYTES;
pub use routes::query::list::QueryLists;
pub use routes::query::slice::Slices;
pub use routes::targets::gateway::answer_to;
pub use serve::{Client, serve, serve_clients};
pub use time::{InvalidTime, parse_time, rfc3339};
