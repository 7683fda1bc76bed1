//! A Kubernetes API server with objects in memory, for tests.
//!
//! It lists and watches objects of any kind, in pages, with selectors and bookmarks, and fails on request.

mod objects;
mod request;
mod response;
mod selector;
mod server;

pub use objects::Refusal;
pub use server::FakeKubernetes;
