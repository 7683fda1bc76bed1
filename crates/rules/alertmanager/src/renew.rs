//! Silences that last as long as their alerts: `--alertmanager.renew-silences`.

use std::time::Duration;

use jiff::Timestamp;
use notifier::Notifier;
use serde_json::Value;
use stdx::Clock;

use crate::client::{ApiError, State, comment_of, list, now, put_silence, state_of};

/// How the comment of such a silence begins. The web pages write it.
const MARK: &str = "[until resolved]";
/// How long a silence lasts after it is renewed, which happens when half of that is left.
const LENGTH: Duration = Duration::from_secs(600);

/// Extends the marked silences that mute an alert, in every `interval`. Several rulers may do the same.
pub async fn renew_silences(notifier: Notifier, clock: Clock, interval: Duration) {
    loop {
        clock.sleep(interval.clamp(Duration::from_secs(1), LENGTH / 10)).await;
        if let Err(error) = renew_due(&notifier, now(&clock)).await {
            tracing::warn!(%error, "can't renew silences");
        }
    }
}

async fn renew_due(notifier: &Notifier, now: Timestamp) -> Result<(), ApiError> {
    let is_due = |silence: &Value| {
        let end = silence["endsAt"].as_str().and_then(|end| end.parse::<Timestamp>().ok());
        state_of(silence) == Some(State::Active)
            && comment_of(silence).starts_with(MARK)
            && end.is_some_and(|end| end < now + LENGTH / 2)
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
        silence["endsAt"] = (now + LENGTH).to_string().into();
        outcome = outcome.and(put_silence(notifier, &silence).await);
    }
    outcome
}
