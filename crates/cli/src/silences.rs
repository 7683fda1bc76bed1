//! Silences that last as long as their alerts: `--alertmanager.renew-silences`.

use std::time::Duration;

use api::{parse_time, rfc3339};
use http::Method;
use model::Timestamp;
use notifier::Notifier;
use serde_json::Value;
use stdx::Clock;

/// How the comment of such a silence begins. The web pages write it.
const MARK: &str = "[until resolved]";
/// How long a silence lasts after it is renewed, which happens when half of that is left.
const LENGTH: Duration = Duration::from_secs(600);

/// Extends the marked silences that mute an alert, in every `interval`. Several rulers may do the same.
pub(crate) async fn renew(notifier: Notifier, clock: Clock, interval: Duration) {
    loop {
        clock.sleep(interval.clamp(Duration::from_secs(1), LENGTH / 10)).await;
        if let Err(error) = renew_due(&notifier, Timestamp(clock.wall_ms())).await {
            tracing::warn!(error, "can't renew silences");
        }
    }
}

async fn renew_due(notifier: &Notifier, now: Timestamp) -> Result<(), String> {
    let is_due = |silence: &Value| {
        let end = silence["endsAt"].as_str().and_then(|end| parse_time(end).ok());
        silence["status"]["state"] == "active"
            && silence["comment"].as_str().is_some_and(|comment| comment.starts_with(MARK))
            && end.is_some_and(|end| end < now.saturating_add(LENGTH / 2))
    };
    let due: Vec<Value> = list(notifier, "silences").await?.into_iter().filter(is_due).collect();
    if due.is_empty() {
        return Ok(());
    }
    let alerts = list(notifier, "alerts?active=false").await?;
    let used: Vec<&Value> =
        alerts.iter().filter_map(|alert| alert["status"]["silencedBy"].as_array()).flatten().collect();
    let mut outcome = Ok(());
    for mut silence in due.into_iter().filter(|silence| used.contains(&&silence["id"])) {
        silence["endsAt"] = rfc3339(now.saturating_add(LENGTH)).into();
        outcome = outcome.and(ask(notifier, Method::POST, "silences", silence.to_string()).await.map(drop));
    }
    outcome
}

async fn list(notifier: &Notifier, path: &str) -> Result<Vec<Value>, String> {
    serde_json::from_str(&ask(notifier, Method::GET, path, String::new()).await?)
        .map_err(|error| format!("{path}: {error}"))
}

async fn ask(notifier: &Notifier, method: Method, path: &str, body: String) -> Result<String, String> {
    let (status, body) = notifier.ask(method, path, body.into()).await?;
    let body = String::from_utf8_lossy(&body).into_owned();
    if status == 200 { Ok(body) } else { Err(format!("{path}: status {status}: {}", body.trim())) }
}
