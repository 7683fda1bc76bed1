//! Alerts that yield do not undo what another sender has told an Alertmanager.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::FutureExt;
use futures::future::BoxFuture;
use go_compat::{Decimals, format_rfc3339};
use http_body_util::{BodyExt, Full};
use http_client::{Body, HttpError, Outgoing, Transport};
use model::Timestamp;
use notifier::{Alert, FormerDelivery, Notifier, Precedence};
use parking_lot::Mutex;
use serde_json::{Value, json};
use stdx::{Clock, Instant, Tasks, TimeSource};
use telemetry::Registry;

use crate::{alert, connect};

const START_MS: i64 = 1_783_944_000_000;
const MINUTE: Duration = Duration::from_secs(60);

/// A wall clock that runs like tokio's.
struct Wall(Instant);

impl TimeSource for Wall {
    fn wall_ms(&self) -> i64 {
        START_MS + Clock::system().now().duration_since(self.0).as_millis() as i64
    }
}

#[derive(Debug, Default)]
struct State {
    /// The alerts of the last request, until the test resolves them.
    active: Vec<Value>,
    started_ms: Option<i64>,
    /// The method of the requests that fail.
    failing: Option<http::Method>,
}

#[derive(Debug, Default)]
struct Alertmanager(Mutex<State>);

impl Transport for Alertmanager {
    fn round_trip(&self, outgoing: Outgoing) -> BoxFuture<'_, Result<http::Response<Body>, HttpError>> {
        async move {
            let (head, body) = outgoing.request.into_parts();
            let body = body.collect().await.unwrap().to_bytes();
            let mut state = self.0.lock();
            let (status, answer) = if state.failing.as_ref() == Some(&head.method) {
                (503, Value::Null)
            } else if head.method == http::Method::POST {
                state.active = serde_json::from_slice(&body).unwrap();
                (200, Value::Null)
            } else if head.uri.path().ends_with("status") {
                (200, json!({"uptime": state.started_ms.map(|time_ms| format_rfc3339(time_ms, Decimals::Shortest))}))
            } else {
                (200, json!(state.active))
            };
            let body = Full::new(Bytes::from(answer.to_string())).map_err(|never| match never {}).boxed_unsync();
            Ok(http::Response::builder().status(status).body(body).unwrap())
        }
        .boxed()
    }
}

struct Test {
    clock: Clock,
    notifier: Notifier,
    alertmanager: Arc<Alertmanager>,
}

impl Test {
    /// Sends a firing alert to an Alertmanager that has started at a time, if it tells that.
    async fn new(started_ms: Option<i64>) -> Self {
        let clock = Clock::new(Wall(Clock::system().now()));
        let alertmanager = Arc::new(Alertmanager(Mutex::new(State { started_ms, ..State::default() })));
        let notifier = Notifier::with_transport(clock.clone(), &Registry::new(), &Tasks::new(), alertmanager.clone());
        connect(&notifier, &["a"]);
        let test = Self { clock, notifier, alertmanager };
        assert!(test.fires_after(test.firing()).await);
        test
    }

    fn firing(&self) -> Alert {
        Alert { is_firing: true, starts_at_ms: START_MS, ends_at_ms: self.clock.wall_ms() + 240_000, ..alert("Hot") }
    }

    fn kept(&self) -> Alert {
        Alert { precedence: Precedence::Yields { delivered_by_predecessor: None }, ..self.firing() }
    }

    /// Whether Alertmanager has the alert a minute after it was queued.
    async fn fires_after(&self, alert: Alert) -> bool {
        self.notifier.send(vec![alert]);
        self.clock.sleep(MINUTE).await;
        !self.alertmanager.0.lock().active.is_empty()
    }

    /// Whether a kept alert fires again after Alertmanager has dropped it.
    async fn is_revived(&self) -> bool {
        self.alertmanager.0.lock().active.clear();
        self.fires_after(self.kept()).await
    }
}

const LONG_AGO_MS: Option<i64> = Some(START_MS - 3_600_000);

#[tokio::test(start_paused = true)]
async fn a_resolved_alert_stays_resolved_until_an_evaluation_finds_it_again() {
    let test = Test::new(LONG_AGO_MS).await;
    for minute in 0..10 {
        assert!(!test.is_revived().await, "minute {minute}");
    }
    assert!(test.fires_after(test.firing()).await);
    assert!(!test.is_revived().await);
    assert!(test.fires_after(Alert { starts_at_ms: START_MS + 1, ..test.kept() }).await, "it has started again");
}

#[tokio::test(start_paused = true)]
async fn an_alertmanager_that_has_restarted_gets_the_alert_again() {
    let test = Test::new(LONG_AGO_MS).await;
    // Its clock is behind, so it seems to have started before it accepted the alert.
    test.alertmanager.0.lock().started_ms = Some(START_MS - 30_000);
    assert!(test.is_revived().await);
    assert!(!test.is_revived().await, "the new process has resolved it");
}

#[tokio::test(start_paused = true)]
async fn an_alertmanager_that_cannot_be_asked_gets_the_alert_again() {
    let test = Test::new(LONG_AGO_MS).await;
    test.alertmanager.0.lock().failing = Some(http::Method::GET);
    assert!(test.is_revived().await);
}

#[tokio::test(start_paused = true)]
async fn an_alert_that_has_expired_or_was_refused_is_not_resolved() {
    let test = Test::new(LONG_AGO_MS).await;
    test.clock.sleep(4 * MINUTE).await;
    assert!(test.is_revived().await);

    *test.alertmanager.0.lock() =
        State { started_ms: Some(test.clock.wall_ms()), failing: Some(http::Method::POST), active: Vec::new() };
    assert!(!test.is_revived().await);
    test.alertmanager.0.lock().failing = None;
    assert!(test.is_revived().await);
}

#[tokio::test(start_paused = true)]
async fn a_receiver_without_a_start_time_has_resolved_only_what_it_has_listed() {
    let test = Test::new(None).await;
    assert!(test.is_revived().await && test.is_revived().await);
    assert!(test.fires_after(test.kept()).await);
    assert!(!test.is_revived().await);
}

#[tokio::test(start_paused = true)]
async fn the_delivery_of_a_predecessor_counts_until_it_expires_or_alertmanager_restarts() {
    for (started_ms, valid_for, is_sent) in
        [(LONG_AGO_MS, MINUTE, false), (LONG_AGO_MS, Duration::ZERO, true), (Some(START_MS), MINUTE, true)]
    {
        let test = Test::new(started_ms).await;
        test.alertmanager.0.lock().active.clear();
        let valid = Timestamp(START_MS)..Timestamp(test.clock.wall_ms()).saturating_add(valid_for);
        let former = FormerDelivery { valid, own_labels: alert("Inherited").labels };
        let precedence = Precedence::Yields { delivered_by_predecessor: Some(former) };
        for minute in 0..5 {
            let inherited =
                Alert { labels: alert("Inherited").labels, precedence: precedence.clone(), ..test.firing() };
            assert_eq!(test.fires_after(inherited).await, is_sent, "{started_ms:?}, {valid_for:?}, minute {minute}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn an_end_is_repeated_once_against_an_older_alert_of_another_sender_and_never_against_a_newer_one() {
    for (other_start_ms, expected) in [(START_MS, [true, false, false]), (START_MS + 2_000, [false; 3])] {
        let test = Test::new(LONG_AGO_MS).await;
        let end = Alert { is_firing: false, ends_at_ms: START_MS + 1_000, ..test.kept() };
        let of_other =
            json!({"labels": {"alertname": "Hot"}, "startsAt": format_rfc3339(other_start_ms, Decimals::Three)});
        let is_sent = async |listed: Vec<Value>| {
            test.alertmanager.0.lock().active.clone_from(&listed);
            test.notifier.send(vec![end.clone()]);
            test.clock.sleep(MINUTE).await;
            test.alertmanager.0.lock().active != listed
        };
        assert!(is_sent(vec![of_other.clone()]).await, "the first end is news");
        for expected in expected {
            assert_eq!(is_sent(vec![of_other.clone()]).await, expected, "{other_start_ms}");
        }
        assert!(is_sent(Vec::new()).await, "the Alertmanager may have lost the end");
    }
}
