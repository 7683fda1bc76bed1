//! Simulated Alertmanagers.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::FutureExt;
use futures::future::BoxFuture;
use http_body_util::{BodyExt, Full};
use http_client::{Body, HttpError, Outgoing, Transport};
use notifier::Notifier;
use parking_lot::Mutex;
use stdx::{Clock, Tasks};
use telemetry::Registry;

/// The behaviour of an Alertmanager.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Answers {
    /// With this status, after this time.
    After(Duration, u16),
    Never,
}

/// A request that was received.
#[derive(Clone, Debug)]
pub(crate) struct Received {
    pub(crate) host: String,
    pub(crate) authorization: Option<String>,
    pub(crate) names: Vec<String>,
    /// The label `__tenant_id__` of the first alert.
    pub(crate) tenant: Option<String>,
}

/// The simulated Alertmanagers by host. Unknown hosts accept everything at once.
#[derive(Debug, Default)]
pub(crate) struct Alertmanagers {
    behaviour: Mutex<BTreeMap<&'static str, Answers>>,
    received: Mutex<Vec<Received>>,
}

impl Alertmanagers {
    pub(crate) fn set(&self, host: &'static str, answers: Answers) {
        self.behaviour.lock().insert(host, answers);
    }

    pub(crate) fn received(&self, host: &str) -> Vec<Received> {
        self.received.lock().iter().filter(|received| received.host == host).cloned().collect()
    }

    /// The number of alerts in each request.
    pub(crate) fn sizes(&self, host: &str) -> Vec<usize> {
        self.received(host).iter().map(|received| received.names.len()).collect()
    }
}

impl Transport for Alertmanagers {
    fn round_trip(&self, outgoing: Outgoing) -> BoxFuture<'_, Result<http::Response<Body>, HttpError>> {
        async move {
            let (head, body) = outgoing.request.into_parts();
            let body = body.collect().await.unwrap().to_bytes();
            let alerts: Vec<serde_json::Value> = serde_json::from_slice(&body).unwrap();
            let host = head.uri.host().unwrap().to_owned();
            let behaviour = self.behaviour.lock().get(host.as_str()).copied();
            let authorization = head.headers.get(http::header::AUTHORIZATION);
            self.received.lock().push(Received {
                host,
                authorization: authorization.map(|value| value.to_str().unwrap().to_owned()),
                tenant: alerts.first().and_then(|it| it["labels"]["__tenant_id__"].as_str()).map(str::to_owned),
                names: alerts.iter().map(|alert| alert["labels"]["alertname"].as_str().unwrap().to_owned()).collect(),
            });
            let status = match behaviour.unwrap_or(Answers::After(Duration::ZERO, 200)) {
                Answers::Never => std::future::pending().await,
                Answers::After(time, status) => {
                    Clock::system().sleep(time).await;
                    status
                }
            };
            let body = Full::new(Bytes::from_static(b"an answer")).map_err(|never| match never {}).boxed_unsync();
            Ok(http::Response::builder().status(status).body(body).unwrap())
        }
        .boxed()
    }
}

/// A notifier whose Alertmanagers are simulated.
pub(crate) struct Simulation {
    pub(crate) notifier: Notifier,
    pub(crate) alertmanagers: Arc<Alertmanagers>,
    pub(crate) clock: Clock,
    registry: Registry,
}

impl Simulation {
    pub(crate) fn new() -> Self {
        let clock = Clock::system();
        let registry = Registry::new();
        let alertmanagers = Arc::new(Alertmanagers::default());
        let notifier = Notifier::with_transport(clock.clone(), &registry, &Tasks::new(), alertmanagers.clone());
        Self { notifier, alertmanagers, clock, registry }
    }

    /// The value of a metric of the notifier; `None` if it is not exposed.
    pub(crate) fn metric(&self, name: &str, host: &str) -> Option<f64> {
        let series = format!(r#"ringwood_notifications_{name}{{alertmanager="http://{host}/api/v2/alerts"}} "#);
        let page = self.registry.encode().unwrap();
        page.lines().find_map(|line| line.strip_prefix(&series)).map(|value| value.parse().unwrap())
    }

    /// The value of a metric without labels.
    pub(crate) fn total(&self, name: &str) -> f64 {
        let page = self.registry.encode().unwrap();
        let series = format!("ringwood_notifications_{name} ");
        page.lines().find_map(|line| line.strip_prefix(&series)).unwrap().parse().unwrap()
    }
}
