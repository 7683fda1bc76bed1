//! Why a request to an API server failed.

use std::time::Duration;

use http::StatusCode;
use http::header::RETRY_AFTER;
use http_client::HttpError;
use serde::Deserialize;

/// Why a request to an API server failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct Failure {
    /// The HTTP status; `None` if there was no response.
    pub status: Option<StatusCode>,
    /// The server's message, or why there was no response.
    pub message: String,
    /// How long the server wants no further request.
    pub(crate) retry_after: Option<Duration>,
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

    pub(crate) fn new(message: impl Into<String>) -> Self {
        Self { status: None, message: message.into(), retry_after: None }
    }

    /// The failure that a response reports.
    pub(crate) fn response(status: StatusCode, headers: &http::HeaderMap, body: &[u8]) -> Self {
        let seconds = headers.get(RETRY_AFTER).and_then(|value| value.to_str().ok()?.parse().ok());
        let message = match serde_json::from_slice::<ServerStatus>(body) {
            Ok(answer) if !answer.message.is_empty() => answer.message,
            // A proxy's answer, which may be a whole page.
            _ => format!("the server returned HTTP status {status}"),
        };
        Self { status: Some(status), message, retry_after: seconds.map(Duration::from_secs) }
    }

    /// The failure that a watch reports as its last event.
    pub(crate) fn event(answer: ServerStatus) -> Self {
        let status = StatusCode::from_u16(answer.code).ok();
        Self { status, message: answer.message, retry_after: None }
    }
}

impl From<HttpError> for Failure {
    fn from(error: HttpError) -> Self {
        Self::new(error.message())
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
