//! Responses.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::stream::{self, StreamExt};
use http_body_util::combinators::UnsyncBoxBody;
use http_body_util::{BodyExt, Full, StreamBody};
use hyper::Response;
use hyper::body::Frame;
use serde_json::{Value, json};

use crate::objects::Refusal;
use crate::request::Wanted;
use crate::server::Shared;

pub(crate) type Body = UnsyncBoxBody<Bytes, Infallible>;

/// The response to a request for a list or a watch.
pub(crate) fn respond(shared: &Arc<Shared>, wanted: Wanted) -> Response<Body> {
    if let Some(refusal) = shared.refusal(&wanted) {
        return refuse(&refusal);
    }
    if wanted.parameter("watch").is_empty() {
        return match shared.objects.lock().list(&wanted) {
            Ok(list) => answer(200, &list),
            Err(refusal) => refuse(&refusal),
        };
    }
    if let Some(refusal) = &*shared.watch_refusal.lock() {
        return refuse(refusal);
    }
    if wanted.parameter("sendInitialEvents") == "true" {
        // As servers without this feature do: clients list instead.
        return refuse(&Refusal::new(422, "sendInitialEvents is forbidden for watch"));
    }
    watch(shared.clone(), wanted)
}

/// Streams the events after a version until the requested time is over.
fn watch(shared: Arc<Shared>, wanted: Wanted) -> Response<Body> {
    let version = wanted.number("resourceVersion");
    if let Err(refusal) = shared.objects.lock().events(&wanted, version) {
        return refuse(&refusal);
    }
    let end = shared.clock.now() + Duration::from_secs(wanted.number("timeoutSeconds").max(1));
    let changed = shared.changed.subscribe();
    let events =
        stream::unfold((shared, wanted, version, changed), move |(shared, wanted, version, mut changed)| async move {
            loop {
                changed.borrow_and_update();
                let (events, newest) = {
                    let objects = shared.objects.lock();
                    (objects.events(&wanted, version), objects.version)
                };
                let events = events.unwrap_or_else(|refusal| vec![json!({"type": "ERROR", "object": refusal.body()})]);
                if !events.is_empty() {
                    let lines: String = events.iter().map(|event| format!("{event}\n")).collect();
                    return Some((Ok(Frame::data(Bytes::from(lines))), (shared, wanted, newest, changed)));
                }
                tokio::select! {
                    changed = changed.changed() => changed.ok()?,
                    () = shared.clock.sleep_until(end) => return None,
                }
            }
        });
    let mut response = Response::new(StreamBody::new(events.boxed()).boxed_unsync());
    response.headers_mut().insert("content-type", hyper::header::HeaderValue::from_static("application/json"));
    response
}

pub(crate) fn refuse(refusal: &Refusal) -> Response<Body> {
    let mut response = answer(refusal.status, &refusal.body());
    if let Some(seconds) = refusal.retry_after {
        response.headers_mut().insert("retry-after", seconds.into());
    }
    response
}

pub(crate) fn answer(status: u16, body: &Value) -> Response<Body> {
    let mut response = Response::new(Full::from(body.to_string()).boxed_unsync());
    *response.status_mut() = status.try_into().expect("tests use valid statuses");
    response.headers_mut().insert("content-type", hyper::header::HeaderValue::from_static("application/json"));
    response
}
