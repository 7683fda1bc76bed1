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
            let host = outgoing.request.uri().host().unwrap().to_owned();
            let tenant =
                outgoing.request.headers().get("x-scope-orgid").map(|value| value.to_str().unwrap().to_owned());
            let body = outgoing.request.into_body().collect().await.unwrap().to_bytes();
            let mut alerts: Vec<Value> = serde_json::from_slice(&body).unwrap();
            // Requests to the Alertmanagers of a tenant name it.
            if let Some(tenant) = tenant {
                alerts.iter_mut().for_each(|alert| alert["sentTo"] = format!("{host} as {tenant}").into());
            }
            self.0.lock().extend(alerts);
            let body = Full::new(Bytes::new()).map_err(|never| match never {}).boxed_unsync();
            Ok(http::Response::new(body))
        }
        .boxed()
    }
}
