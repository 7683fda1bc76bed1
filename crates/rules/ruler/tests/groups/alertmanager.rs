//! An Alertmanager that remembers what it receives.

use std::collections::BTreeMap;

use bytes::Bytes;
use futures::FutureExt;
use futures::future::BoxFuture;
use http_body_util::{BodyExt, Full};
use http_client::{Body, HttpError, Outgoing, Transport};
use parking_lot::Mutex;
use serde_json::{Value, json};

#[derive(Debug, Default)]
pub(crate) struct FakeAlertmanager {
    received: Mutex<Vec<Value>>,
    /// The alerts that it lists, by their labels.
    listed: Mutex<BTreeMap<String, Value>>,
}

impl FakeAlertmanager {
    /// The alerts since the last call, in order.
    pub(crate) fn take(&self) -> Vec<Value> {
        std::mem::take(&mut self.received.lock())
    }

    /// Resolves all alerts, as another centre would.
    pub(crate) fn resolve_all(&self) {
        self.listed.lock().clear();
    }

    fn answer(&self, path: &str) -> Value {
        if path.ends_with("status") {
            return json!({"uptime": "2020-01-01T00:00:00.000Z"});
        }
        self.listed.lock().values().cloned().collect()
    }
}

impl Transport for FakeAlertmanager {
    fn round_trip(&self, outgoing: Outgoing) -> BoxFuture<'_, Result<http::Response<Body>, HttpError>> {
        async move {
            if outgoing.request.method() == http::Method::GET {
                return Ok(respond(self.answer(outgoing.request.uri().path()).to_string()));
            }
            let host = outgoing.request.uri().host().unwrap().to_owned();
            let tenant =
                outgoing.request.headers().get("x-scope-orgid").map(|value| value.to_str().unwrap().to_owned());
            let body = outgoing.request.into_body().collect().await.unwrap().to_bytes();
            let mut alerts: Vec<Value> = serde_json::from_slice(&body).unwrap();
            // Requests to the Alertmanagers of a tenant name it.
            if let Some(tenant) = tenant {
                alerts.iter_mut().for_each(|alert| alert["sentTo"] = format!("{host} as {tenant}").into());
            }
            self.listed.lock().extend(alerts.iter().map(|alert| (alert["labels"].to_string(), alert.clone())));
            self.received.lock().extend(alerts);
            Ok(respond(String::new()))
        }
        .boxed()
    }
}

fn respond(text: String) -> http::Response<Body> {
    http::Response::new(Full::new(Bytes::from(text)).map_err(|never| match never {}).boxed_unsync())
}
