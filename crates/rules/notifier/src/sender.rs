//! The connection to one Alertmanager.

use std::sync::Arc;
use std::time::Duration;

use http::header::{CONTENT_TYPE, HeaderValue, USER_AGENT};
use http_client::{HeaderMap, HttpClient, HttpError, Method, Request, parse_url};
use model::Labels;
use parking_lot::Mutex;
use stdx::{Clock, Instant};

use crate::alert::Alert;
use crate::deliveries::Deliveries;
use crate::json;
use crate::metrics::AlertmanagerMetrics;
use crate::queue::Queue;
use crate::request::{Endpoint, RequestError};
use crate::warnings::Warnings;

/// How much of an answer is read. Alertmanager's own are empty or one line; those of proxies are pages.
const MAX_ANSWER_BYTES: u64 = 64 << 10;
/// How much of an answer is logged.
const LOGGED_CHARACTERS: usize = 200;
/// How long a failure is shown to users if no request follows it.
const PROBLEM_LIFETIME: Duration = Duration::from_secs(900);

/// Why an Alertmanager has not accepted alerts.
#[derive(Debug, thiserror::Error)]
enum PostError {
    #[error(transparent)]
    Request(#[from] RequestError),
    #[error("bad response status {status}{}{answer}", if answer.is_empty() { "" } else { ": " })]
    Refused { status: String, answer: String },
}

/// Posts alerts to one Alertmanager, in the order in which they were queued.
#[derive(Debug)]
pub(crate) struct Sender {
    pub(crate) url: String,
    clock: Clock,
    metrics: AlertmanagerMetrics,
    queue: Queue,
    connection: Mutex<Connection>,
    failures: Warnings,
    overflows: Warnings,
    /// When and why the last request failed; `None` if it succeeded.
    last_failure: Mutex<Option<(Instant, String)>>,
}

/// The settings of requests, which a reload may change.
#[derive(Clone, Debug)]
pub(crate) struct Connection {
    pub(crate) client: HttpClient,
    pub(crate) timeout: Duration,
    pub(crate) batch_size: usize,
}

impl Sender {
    pub(crate) fn new(url: String, connection: Connection, clock: Clock, metrics: AlertmanagerMetrics) -> Self {
        let queue = Queue::new(metrics.queue_length.clone());
        Self {
            url,
            clock,
            metrics,
            queue,
            connection: Mutex::new(connection),
            failures: Warnings::default(),
            overflows: Warnings::default(),
            last_failure: Mutex::default(),
        }
    }

    /// Applies new settings from the next request on, and accepts alerts again if it was closed.
    pub(crate) fn open(&self, connection: Connection) {
        *self.connection.lock() = connection;
        self.queue.set_closed(false);
    }

    /// Lets [`Self::run`] end once everything is sent.
    pub(crate) fn close(&self) {
        self.queue.set_closed(true);
    }

    /// Whether it is closed and everything is sent.
    pub(crate) fn has_ended(&self) -> bool {
        self.queue.has_ended()
    }

    /// Queues alerts. If more than `capacity` wait for long, the oldest are dropped.
    pub(crate) fn push(&self, alerts: &[Arc<Alert>], capacity: usize) {
        let dropped = self.queue.push(alerts, capacity, self.clock.now());
        self.metrics.dropped.inc_by(dropped as u64);
        if let Some(alerts) = self.overflows.count(dropped, &self.clock) {
            tracing::warn!(alertmanager = self.url, alerts, "queue is full, dropped the oldest alerts");
        }
    }

    /// Sends alerts until the queue is closed and empty. There is no retry: rules send alerts again while they fire.
    pub(crate) async fn run(&self) {
        let mut deliveries = Deliveries::new(self.clock.clone());
        while self.queue.has_more().await {
            let connection = self.connection.lock().clone();
            let mut alerts = self.queue.take(connection.batch_size);
            // This happens after a pause of the process, during which another ruler has sent the alerts.
            let now_ms = self.clock.wall_ms();
            let expired = alerts.extract_if(.., |alert| alert.is_firing && alert.ends_at_ms <= now_ms).count();
            if expired > 0 {
                self.metrics.dropped.inc_by(expired as u64);
                tracing::warn!(
                    alertmanager = self.url,
                    alerts = expired,
                    "dropped alerts that expired before they were sent"
                );
            }
            deliveries.remove_contradicted(&mut alerts, &self.endpoint(&connection)).await;
            if !alerts.is_empty() {
                self.deliver(&alerts, connection, &mut deliveries).await;
            }
        }
    }

    /// Gives up on all alerts that wait or are being sent. Returns their number.
    pub(crate) fn abandon(&self) -> usize {
        let abandoned = self.queue.abandon();
        self.metrics.dropped.inc_by(abandoned as u64);
        abandoned
    }

    /// Why the last request failed, unless that was long ago.
    pub(crate) fn problem(&self) -> Option<String> {
        let (at, error) = self.last_failure.lock().clone()?;
        (self.clock.now() - at < PROBLEM_LIFETIME)
            .then(|| format!("Alertmanager {} did not accept alerts: {error}", self.url))
    }

    /// This Alertmanager for requests about alerts that are relabelled already.
    fn endpoint(&self, connection: &Connection) -> Endpoint {
        Endpoint {
            url: self.url.clone(),
            client: connection.client.clone(),
            timeout: connection.timeout,
            external_labels: Labels::empty(),
            relabel: Vec::new(),
        }
    }

    async fn deliver(&self, alerts: &[Arc<Alert>], connection: Connection, deliveries: &mut Deliveries) {
        let began = self.clock.now();
        let outcome = self.post(json::body(alerts), connection).await;
        *self.last_failure.lock() = outcome.as_ref().err().map(|error| (began, error.to_string()));
        match outcome {
            Ok(()) => {
                deliveries.note_accepted(alerts);
                self.metrics.latency.observe((self.clock.now() - began).as_secs_f64());
                self.metrics.sent.inc_by(alerts.len() as u64);
            }
            Err(error) => {
                deliveries.note_failed(alerts);
                self.metrics.errors.inc_by(alerts.len() as u64);
                self.metrics.dropped.inc_by(alerts.len() as u64);
                if let Some(alerts) = self.failures.count(alerts.len(), &self.clock) {
                    let error = error.to_string();
                    tracing::warn!(alertmanager = self.url, alerts, error, "Alertmanager did not accept alerts");
                }
            }
        }
    }

    async fn post(&self, body: String, connection: Connection) -> Result<(), PostError> {
        let uri = parse_url(&self.url).map_err(RequestError::InvalidUrl)?;
        let agent = concat!("Ringwood/", env!("CARGO_PKG_VERSION"));
        let headers = [(CONTENT_TYPE, "application/json"), (USER_AGENT, agent)];
        let headers = headers.map(|(name, value)| (name, HeaderValue::from_static(value)));
        let request = Request {
            method: Method::POST,
            headers: HeaderMap::from_iter(headers),
            body: body.into(),
            max_bytes: MAX_ANSWER_BYTES,
            ..Request::get(uri, connection.timeout)
        };
        match connection.client.send(request).await {
            Ok(response) if response.status.is_success() => Ok(()),
            Ok(response) => {
                let answer = String::from_utf8_lossy(&response.body);
                let answer: String = answer.trim().chars().take(LOGGED_CHARACTERS).collect();
                Err(PostError::Refused { status: response.status_line(), answer })
            }
            // Only a response that reports success can be too large.
            Err(HttpError::TooLarge(_)) => Ok(()),
            Err(error) => Err(RequestError::Http(error).into()),
        }
    }
}
