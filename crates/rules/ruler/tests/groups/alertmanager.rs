//! An Alertmanager that remembers what it receives.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use futures::FutureExt;
use futures::future::BoxFuture;
use go_compat::{Decimals, format_rfc3339, parse_rfc3339};
use http_body_util::{BodyExt, Full};
use http_client::{Body, HttpError, Outgoing, Transport};
use parking_lot::Mutex;
use serde_json::{Value, json};
use stdx::Clock;

#[derive(Debug)]
pub(crate) struct FakeAlertmanager {
    clock: Clock,
    started_ms: Mutex<i64>,
    received: Mutex<Vec<Value>>,
    /// The last message about each alert, by its labels.
    newest: Mutex<BTreeMap<String, Value>>,
    /// The names of the alerts that a message has made fire, in order.
    starts: Mutex<Vec<String>>,
    /// Whether a proxy answers all requests with an error.
    is_unreachable: Mutex<bool>,
}

impl FakeAlertmanager {
    pub(crate) fn new(clock: Clock) -> Arc<Self> {
        Arc::new(Self {
            clock,
            started_ms: Mutex::default(),
            received: Mutex::default(),
            newest: Mutex::default(),
            starts: Mutex::default(),
            is_unreachable: Mutex::default(),
        })
    }

    /// The alerts since the last call, in order.
    pub(crate) fn take(&self) -> Vec<Value> {
        std::mem::take(&mut self.received.lock())
    }

    /// The names of the alerts that have begun to fire since the last call, each as often as it has.
    pub(crate) fn take_starts(&self) -> Vec<String> {
        let mut starts = std::mem::take(&mut *self.starts.lock());
        starts.sort();
        starts
    }

    /// The names of the alerts that fire.
    pub(crate) fn firing(&self) -> Vec<String> {
        let mut names: Vec<_> = self.newest.lock().values().filter(|alert| self.fires(alert)).map(name_of).collect();
        names.sort();
        names
    }

    /// Resolves all alerts, as another centre would.
    pub(crate) fn resolve_all(&self) {
        self.newest.lock().clear();
    }

    /// Loses all alerts, as a new process does.
    pub(crate) fn restart(&self) {
        self.newest.lock().clear();
        *self.started_ms.lock() = self.clock.wall_ms();
    }

    pub(crate) fn set_unreachable(&self, is_unreachable: bool) {
        *self.is_unreachable.lock() = is_unreachable;
    }

    fn fires(&self, alert: &Value) -> bool {
        parse_rfc3339(alert["endsAt"].as_str().unwrap()).unwrap() > self.clock.wall_ms()
    }

    fn accept(&self, alert: Value) {
        let before = self.newest.lock().insert(alert["labels"].to_string(), alert.clone());
        if self.fires(&alert) && !before.is_some_and(|before| self.fires(&before)) {
            self.starts.lock().push(name_of(&alert));
        }
        self.received.lock().push(alert);
    }

    fn answer(&self, path: &str) -> Value {
        if path.ends_with("status") {
            return json!({"uptime": format_rfc3339(*self.started_ms.lock(), Decimals::Three)});
        }
        self.newest.lock().values().filter(|alert| self.fires(alert)).cloned().collect()
    }
}

fn name_of(alert: &Value) -> String {
    alert["labels"]["alertname"].as_str().unwrap().to_owned()
}

impl Transport for FakeAlertmanager {
    fn round_trip(&self, outgoing: Outgoing) -> BoxFuture<'_, Result<http::Response<Body>, HttpError>> {
        async move {
            if *self.is_unreachable.lock() {
                let mut response = respond(String::new());
                *response.status_mut() = http::StatusCode::BAD_GATEWAY;
                return Ok(response);
            }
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
            alerts.into_iter().for_each(|alert| self.accept(alert));
            Ok(respond(String::new()))
        }
        .boxed()
    }
}

fn respond(text: String) -> http::Response<Body> {
    http::Response::new(Full::new(Bytes::from(text)).map_err(|never| match never {}).boxed_unsync())
}
