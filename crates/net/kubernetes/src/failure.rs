//! Why a request to an API server failed.

use std::error::Error;
use std::sync::Arc;
use std::time::Duration;

use http::StatusCode;
use http::header::RETRY_AFTER;
use http_client::{HttpError, class_of_status};
use serde::Deserialize;
use stdx::{Classified, ErrorClass};

/// Why a request to an API server failed.
#[derive(Clone, Debug, thiserror::Error)]
#[error("{message}")]
pub struct Failure {
    /// The HTTP status; `None` if there was no response.
    pub status: Option<StatusCode>,
    /// The server's message, or why there was no response.
    pub message: String,
    /// How long the server wants no further request.
    pub(crate) retry_after: Option<Duration>,
    class: ErrorClass,
    source: Option<Arc<dyn Error + Send + Sync>>,
}

impl Failure {
    /// Whether the server does not know the kind, or forbids access to it: this lasts until the kind is installed or the
    /// permissions are changed.
    pub fn is_refusal(&self) -> bool {
        matches!(self.status, Some(StatusCode::NOT_FOUND | StatusCode::FORBIDDEN))
    }

    /// Whether a permission is missing.
    pub fn is_forbidden(&self) -> bool {
        self.status == Some(StatusCode::FORBIDDEN)
    }

    /// Whether the server cannot continue from the requested version: it is too old, or too new because the server's data were restored
    /// from a backup.
    pub(crate) fn is_expired(&self) -> bool {
        matches!(self.status, Some(StatusCode::GONE | StatusCode::GATEWAY_TIMEOUT))
    }

    /// Whether the server is busy or can't be reached. A new list of all objects would not help then, and would add to its load.
    pub(crate) fn is_busy_or_away(&self) -> bool {
        self.status.map_or(self.class != ErrorClass::Protocol, |status| status == StatusCode::TOO_MANY_REQUESTS)
    }

    /// A failure without a status. `message` quotes `source`.
    pub(crate) fn new(class: ErrorClass, message: String, source: impl Error + Send + Sync + 'static) -> Self {
        Self { status: None, message, retry_after: None, class, source: Some(Arc::new(source)) }
    }

    /// A malformed response.
    pub(crate) fn decode(what: &str, error: serde_json::Error) -> Self {
        Self::new(ErrorClass::Protocol, format!("decode {what}: {error}"), error)
    }

    /// The failure that a response reports.
    pub(crate) fn response(status: StatusCode, headers: &http::HeaderMap, body: &[u8]) -> Self {
        let seconds = headers.get(RETRY_AFTER).and_then(|value| value.to_str().ok()?.parse().ok());
        let message = match serde_json::from_slice::<ServerStatus>(body) {
            Ok(answer) if !answer.message.is_empty() => answer.message,
            // A proxy's answer, which may be a whole page.
            _ => format!("the server returned HTTP status {status}"),
        };
        Self {
            status: Some(status),
            message,
            retry_after: seconds.map(Duration::from_secs),
            class: class_of_status(status),
            source: None,
        }
    }

    /// The failure that a watch reports as its last event.
    pub(crate) fn event(answer: ServerStatus) -> Self {
        let status = StatusCode::from_u16(answer.code).ok();
        let class = status.map_or(ErrorClass::Protocol, class_of_status);
        Self { status, message: answer.message, retry_after: None, class, source: None }
    }
}

/// Ignores the source, which the message quotes.
impl PartialEq for Failure {
    fn eq(&self, other: &Self) -> bool {
        self.status == other.status && self.message == other.message && self.retry_after == other.retry_after
    }
}

impl Eq for Failure {}

impl Classified for Failure {
    fn class(&self) -> ErrorClass {
        self.class
    }
}

impl From<HttpError> for Failure {
    fn from(error: HttpError) -> Self {
        Self::new(error.class(), error.to_string(), error)
    }
}

/// The object `Status`, with which API servers explain failures.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct ServerStatus {
    code: u16,
    message: String,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_servers_message_is_kept() {
        let mut headers = http::HeaderMap::new();
        headers.insert(RETRY_AFTER, "7".parse().unwrap());
        let body = br#"{"kind": "Status", "message": "too many requests", "code": 429}"#;
        let failure = Failure::response(StatusCode::TOO_MANY_REQUESTS, &headers, body);
        assert_eq!(
            (failure.to_string().as_str(), failure.retry_after),
            ("too many requests", Some(Duration::from_secs(7)))
        );
        let failure = Failure::response(StatusCode::BAD_GATEWAY, &http::HeaderMap::new(), b"<html>");
        assert_eq!(failure.to_string(), "the server returned HTTP status 502 Bad Gateway");
        assert!(!failure.is_expired() && !failure.is_refusal());
        let too_new = br#"{"message": "Too large resource version: 9, current: 7", "code": 504}"#;
        assert!(Failure::response(StatusCode::GATEWAY_TIMEOUT, &http::HeaderMap::new(), too_new).is_expired());
    }
}
