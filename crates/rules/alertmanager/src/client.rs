//! Requests to Alertmanager.

use bytes::Bytes;
use http::Method;
use notifier::Notifier;
use serde::de::DeserializeOwned;
use serde_json::Value;

pub(crate) async fn list(notifier: &Notifier, path: &str) -> Result<Vec<Value>, String> {
    decode(path, notifier.ask(Method::GET, path, Bytes::new()).await?)
}

/// Creates a silence, or changes the one with its id.
pub(crate) async fn put_silence(notifier: &Notifier, silence: &Value) -> Result<(), String> {
    body_of("silences", notifier.ask(Method::POST, "silences", silence.to_string().into()).await?).map(drop)
}

pub(crate) async fn end_silence(notifier: &Notifier, silence: &Value) -> Result<(), String> {
    let path = format!("silence/{}", silence["id"].as_str().unwrap_or_default());
    body_of(&path, notifier.ask(Method::DELETE, &path, Bytes::new()).await?).map(drop)
}

pub(crate) fn comment_of(silence: &Value) -> &str {
    silence["comment"].as_str().unwrap_or_default()
}

pub(crate) fn decode<T: DeserializeOwned>(path: &str, answer: (u16, Bytes)) -> Result<T, String> {
    serde_json::from_slice(&body_of(path, answer)?).map_err(|error| format!("{path}: {error}"))
}

fn body_of(path: &str, (status, body): (u16, Bytes)) -> Result<Bytes, String> {
    match status {
        200 => Ok(body),
        _ => Err(format!("{path}: status {status}: {}", String::from_utf8_lossy(&body).trim())),
    }
}

pub(crate) fn now(clock: &stdx::Clock) -> jiff::Timestamp {
    jiff::Timestamp::from_millisecond(clock.wall_ms()).expect("the clock shows a year before 9999")
}
