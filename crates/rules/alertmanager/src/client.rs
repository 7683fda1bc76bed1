//! Requests to Alertmanager.

use bytes::Bytes;
use http::Method;
use notifier::{Answer, NoAnswer, Notifier};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use stdx::{Classified, ErrorClass};

/// Why a request to Alertmanager has failed.
#[derive(Debug, thiserror::Error)]
pub enum ApiError {
    /// No Alertmanager has answered.
    #[error(transparent)]
    NoAnswer(#[from] NoAnswer),
    /// The response for a path has this status code instead of 200, and this body.
    #[error("{0}: status {1}: {2}")]
    Status(String, u16, String),
    /// The response for a path is not the expected JSON.
    #[error("{0}: {1}")]
    Json(String, #[source] serde_json::Error),
}

impl Classified for ApiError {
    fn class(&self) -> ErrorClass {
        match self {
            Self::NoAnswer(error) => error.class(),
            Self::Status(_, 401 | 403, _) => ErrorClass::Setup,
            Self::Status(_, 408 | 429 | 500.., _) => ErrorClass::Unavailable,
            Self::Status(_, 400..500, _) => ErrorClass::Input,
            Self::Status(..) | Self::Json(..) => ErrorClass::Protocol,
        }
    }
}

pub(crate) async fn list(notifier: &Notifier, path: &str) -> Result<Vec<Value>, ApiError> {
    decode(path, notifier.ask(Method::GET, path, Bytes::new()).await?)
}

/// Creates a silence, or changes the one with its id.
pub(crate) async fn put_silence(notifier: &Notifier, silence: &Value) -> Result<(), ApiError> {
    body_of("silences", notifier.ask(Method::POST, "silences", silence.to_string().into()).await?).map(drop)
}

pub(crate) async fn end_silence(notifier: &Notifier, silence: &Value) -> Result<(), ApiError> {
    let path = format!("silence/{}", silence["id"].as_str().unwrap_or_default());
    body_of(&path, notifier.ask(Method::DELETE, &path, Bytes::new()).await?).map(drop)
}

/// The state of a silence.
#[derive(Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum State {
    Pending,
    Active,
    Expired,
}

/// `None` if the silence has no known state.
pub(crate) fn state_of(silence: &Value) -> Option<State> {
    State::deserialize(&silence["status"]["state"]).ok()
}

pub(crate) fn comment_of(silence: &Value) -> &str {
    silence["comment"].as_str().unwrap_or_default()
}

pub(crate) fn decode<T: DeserializeOwned>(path: &str, answer: Answer) -> Result<T, ApiError> {
    serde_json::from_slice(&body_of(path, answer)?).map_err(|error| ApiError::Json(path.to_owned(), error))
}

pub(crate) fn body_of(path: &str, Answer { status, body }: Answer) -> Result<Bytes, ApiError> {
    match status {
        200 => Ok(body),
        _ => Err(ApiError::Status(path.to_owned(), status, String::from_utf8_lossy(&body).trim().to_owned())),
    }
}

pub(crate) fn now(clock: &stdx::Clock) -> jiff::Timestamp {
    jiff::Timestamp::from_millisecond(clock.wall_ms()).expect("the clock shows a year before 9999")
}
