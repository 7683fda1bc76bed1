//! Keeps alerts from expiring while their ruler does not know them, because it has started without meta.

use std::time::Duration;

use http::Method;
use jiff::Timestamp;
use notifier::{Endpoint, Notifier, RequestError, TENANT_LABEL};
use serde_json::{Value, json};
use stdx::Clock;

use crate::client::{ApiError, body_of, decode, now};

const PATH: &str = "alerts";

#[derive(Debug, thiserror::Error)]
enum ProlongError {
    #[error(transparent)]
    Request(#[from] RequestError),
    #[error(transparent)]
    Answer(#[from] ApiError),
}

/// Sends each Alertmanager those of its alerts again that nobody has sent for a while: those of other tenants, and those
/// whose generator URL `is_own` accepts.
pub async fn prolong_alerts(
    notifier: &Notifier,
    clock: &Clock,
    resend_delay: Duration,
    is_own: &(dyn Fn(&str) -> bool + Sync),
) {
    let prolong = async |endpoint: &Endpoint| -> Result<(), ProlongError> {
        let listed = decode(PATH, endpoint.get(PATH).await?)?;
        let alerts = prolonged(listed, now(clock), resend_delay, is_own);
        if !alerts.is_empty() {
            body_of(PATH, endpoint.ask(Method::POST, PATH, Value::Array(alerts).to_string().into()).await?)?;
        }
        Ok(())
    };
    for endpoint in notifier.endpoints() {
        if let Err(error) = prolong(&endpoint).await {
            tracing::warn!(alertmanager = endpoint.url, %error, "can't keep earlier alerts from expiring");
        }
    }
}

/// A running ruler sends alerts that last for four delays, and repeats them before two have passed.
fn prolonged(listed: Vec<Value>, now: Timestamp, delay: Duration, is_own: &dyn Fn(&str) -> bool) -> Vec<Value> {
    let expires_soon = |alert: &Value| {
        let end = alert["endsAt"].as_str().and_then(|text| text.parse::<Timestamp>().ok());
        end.is_some_and(|end| now < end && end < now + delay * 3 / 2)
    };
    let own = listed.into_iter().filter(|alert| {
        alert["labels"][TENANT_LABEL].is_string() || alert["generatorURL"].as_str().is_some_and(is_own)
    });
    let again = |alert: Value| {
        json!({
            "labels": alert["labels"],
            "annotations": alert["annotations"],
            "generatorURL": alert["generatorURL"],
            "startsAt": alert["startsAt"],
            "endsAt": (now + delay * 4).to_string(),
        })
    };
    own.filter(expires_soon).map(again).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_own_alerts_that_nobody_repeats_are_prolonged() {
        let alert = |url, minute| json!({"generatorURL": url, "endsAt": format!("1970-01-01T00:0{minute}:00Z")});
        let listed = vec![alert("own", 0), alert("own", 1), alert("own", 3), alert("other", 1)];
        let sent = prolonged(listed, Timestamp::UNIX_EPOCH, Duration::from_secs(60), &|url| url == "own");
        assert_eq!(sent.iter().map(|alert| &alert["endsAt"]).collect::<Vec<_>>(), ["1970-01-01T00:04:00Z"]);
    }
}
