//! The interface between the client and the network.

use std::fmt;
use std::path::PathBuf;

use bytes::Bytes;
use futures::future::BoxFuture;
use http_body_util::Full;
use http_body_util::combinators::UnsyncBoxBody;

use crate::error::HttpError;

/// The body of a response that is being received.
pub type Body = UnsyncBoxBody<Bytes, HttpError>;

/// A complete request, with its credentials and headers.
#[derive(Clone, Debug)]
pub struct Outgoing {
    /// The request, with an absolute URL.
    pub request: http::Request<Full<Bytes>>,
    /// The socket to connect to instead of the URL's host.
    pub unix_socket: Option<PathBuf>,
}

/// Sends one request to a server and returns the response, without following redirects.
///
/// The network is one implementation; tests and simulations have their own and share all code above it.
pub trait Transport: fmt::Debug + Send + Sync {
    /// Sends a request and returns the response as soon as its headers are received.
    fn round_trip(&self, outgoing: Outgoing) -> BoxFuture<'_, Result<http::Response<Body>, HttpError>>;
}
