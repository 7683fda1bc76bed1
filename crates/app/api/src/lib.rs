//! The HTTP API of Prometheus 3.16, and the web pages.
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
//! Each module declares its routes beside their handlers, with their scopes and descriptions. [`endpoint::subjects`] lists them all.

mod accounting;
mod admin;
mod alertmanager;
mod answer;
mod app;
mod backend;
mod blocks;
mod caller;
mod cardinality;
mod clean_path;
mod config;
mod cors;
pub mod endpoint;
mod error;
mod exemplars;
mod expression;
mod features;
mod federate;
mod format;
mod gateway;
mod guard;
mod influx;
mod json;
mod labels;
mod lifecycle;
mod links;
mod login;
mod metadata;
mod methods;
mod metrics;
mod openapi;
mod other_cluster;
mod otlp;
mod own_origin;
mod page;
mod params;
mod pushgateway;
mod query;
mod ready;
mod receive;
mod remote_read;
mod remote_write;
mod restriction;
mod route;
mod router;
mod routes;
mod rule_config;
mod rules;
mod search;
mod self_metrics;
mod serve;
mod snapshot;
mod status;
mod stored;
mod targets;
mod tenants;

pub use backend::*;
pub use config::{ApiConfig, ServeConfig};
pub use gateway::answer_to;
pub use links::MAX_LINK_BYTES;
pub use page::Asset;
pub use params::{parse_time, rfc3339};
pub use router::{InvalidApiConfig, Routers, router, routers};
pub use serve::{serve, serve_with_certificates};
