//! Runs PromQL test scripts in the language of Prometheus' own acceptance tests.
//!
//! ```text
//! load 1m
//!     up{job="api"} 1 1 0
//!
//! eval instant at 2m sum(up)
//!     {} 0
//! ```
//!
//! A [`Script`] is parsed from text and [run](Script::run) against a [`Backend`]: [`MemoryBackend`] evaluates in this
//! process; [`Compared`] sends queries to a server over HTTP, and also compares the responses with the engine.

mod annotations;
mod backend;
mod compare;
mod http;
mod memory;
mod native;
mod rewrite;
mod run;
mod script;

pub use backend::{Backend, BackendError, LoadedSeries, QueryOutput, ServerError};
pub use http::{Compared, HttpServer};
pub use memory::{MemoryBackend, MemoryStorage, settings};
pub use run::{Failure, Report};
pub use script::{Script, ScriptError};
