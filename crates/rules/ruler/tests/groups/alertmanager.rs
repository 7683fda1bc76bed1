//! An Alertmanager that remembers what it receives.

use bytes::Bytes;
use futures::FutureExt;
use futures::future::BoxFuture;
use http_body_util::{BodyExt, Full};
use http_client::{Body, HttpError, Outgoing, Transport};
use parking_lot::Mutex;
use serde_json::Value;

#[derive(Debug, Default)]
pub(crate) struct FakeAlertmanager(Mutex<Vec<Value>>);

impl FakeAlertmanager {
    /// The alerts since the last call, in order.
    pub(crate) fn take(&self) -> Vec<Value> {
        std::mem::take(&mut self.0.lock())
    }
}

impl Transport for FakeAlertmanager {
    fn round_trip(&self, outgoing: Outgoing) -> BoxFuture<'_, Result<http::Response<Body>, HttpError>> {
        async move {
            let body = outgoing.request.into_body().collect().await.unwrap().to_bytes();
            let alerts: Vec<Value> = serde_json::from_slice(&body).unwrap();
            self.0.lock().extend(alerts);
            let body = Full::new(Bytes::new()).map_err(|never| match never {}).boxed_unsync();
            Ok(http::Response::new(body))
        }
        .boxed()
    }
}
