//! Requests are sent again if the server was closing the connection that they used, in the same cases as in Go.
//!
//! A server may close an idle connection at any time, also while the next request is in flight. If its keep-alive time is close to
//! the scrape interval, that happens every few scrapes.

use std::error::Error;

use bytes::Bytes;
use http::{Extensions, Method, Request, Response};
use http_body_util::Full;
use hyper::body::Incoming;
use hyper_util::client::legacy;

use super::Pool;
use super::socket::Usage;

/// How often a request may be refused over HTTP/2 before that is an error, as in Go.
const MAX_REFUSALS: u32 = 6;

/// Sends a request. If its method is safe, it is sent again when the server cannot have processed it.
///
/// The loop ends: a connection that failed leaves the pool, and the failure of a new connection is an error.
pub(super) async fn send(pool: &Pool, mut request: Request<Full<Bytes>>) -> Result<Response<Incoming>, legacy::Error> {
    let is_safe = matches!(*request.method(), Method::GET | Method::HEAD | Method::OPTIONS | Method::TRACE);
    let mut refusals = 0;
    loop {
        let copy = is_safe.then(|| request.clone());
        let error = match pool.request(request).await {
            Ok(response) => {
                response.extensions().get::<Usage>().inspect(|usage| usage.served());
                return Ok(response);
            }
            Err(error) => error,
        };
        let is_refusal = was_refused(&error);
        refusals += u32::from(is_refusal);
        match copy {
            Some(copy) if is_refusal && refusals <= MAX_REFUSALS || hit_closing_connection(&error) => request = copy,
            _ => return Err(error),
        }
    }
}

/// Whether a connection that had served an earlier request ended before the first byte of the response.
fn hit_closing_connection(error: &legacy::Error) -> bool {
    let mut extras = Extensions::new();
    error.connect_info().inspect(|info| info.get_extras(&mut extras));
    extras.get::<Usage>().is_some_and(Usage::was_idle)
}

/// Whether the server reported over HTTP/2 that it did not process the request: it is closing the connection, or overloaded.
fn was_refused(error: &legacy::Error) -> bool {
    let mut source = error.source();
    while let Some(cause) = source {
        if let Some(error) = cause.downcast_ref::<h2::Error>() {
            let is_refusal = error.is_go_away() || error.reason() == Some(h2::Reason::REFUSED_STREAM);
            return error.is_remote() && is_refusal;
        }
        source = cause.source();
    }
    false
}
