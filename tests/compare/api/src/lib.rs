//! Runs Prometheus and the binary under test side by side: both scrape the same pages and get the same requests, and
//! their responses are compared, including codes and headers.
//!
//! A [`Pair`] consists of both servers and the pages that they scrape. [`compare_all()`] sends a list of requests
//! ([`cases`]), [`wander`] random variations of them, and [`ask_corpus`] the queries of dashboards and rules. Intended
//! differences are listed in `known.rs`, each with its reason.
//!
//! [`compare_pushes`] sends generated samples instead, also to Pushgateway and InfluxDB.

pub mod cases;
mod compacted;
mod compare;
mod corpus;
mod exposer;
mod http;
mod known;
mod listed;
mod pages;
mod pair;
mod process;
mod pushes;
mod random;
mod recorded;
mod request;
mod values;

pub use corpus::{CorpusTally, ask_corpus};
pub use http::Answer;
pub use listed::{Tally, compare_all};
pub use pair::{Pair, PairError, Programs, Storage, start_corpus, start_pair};
pub use pushes::{Protocol, PushTally, compare_pushes};
pub use random::wander;
pub use request::Request;
