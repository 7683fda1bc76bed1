//! Other requests to Alertmanagers, for their alerts and silences.

use std::fmt;
use std::time::Duration;

use bytes::Bytes;
use http::header::{CONTENT_TYPE, HeaderValue};
use http::uri::InvalidUri;
use http_client::{HeaderMap, HttpClient, HttpError, Method, Request, parse_url};
use model::Labels;
use stdx::{Classified, ErrorClass};

use crate::alert::labels_to_send;
use crate::notifier::Notifier;

/// The largest answer: all alerts of a large installation.
const MAX_ANSWER_BYTES: u64 = 64 << 20;

/// Why one Alertmanager has not answered.
#[derive(Debug, thiserror::Error)]
pub enum RequestError {
    /// The root of its API is not known.
    #[error("silences are only known for paths that end with /alerts")]
    UnknownRoot,
    /// The URL is invalid.
    #[error(transparent)]
    InvalidUrl(#[from] InvalidUri),
    /// The request has failed.
    #[error("{0}")]
    Http(#[source] HttpError),
}

impl RequestError {
    /// Whether the Alertmanager may have received the request.
    fn may_have_arrived(&self) -> bool {
        matches!(self, Self::Http(error) if !matches!(error, HttpError::Dial { .. } | HttpError::Tls { .. }))
    }
}

impl Classified for RequestError {
    fn class(&self) -> ErrorClass {
        match self {
            Self::UnknownRoot | Self::InvalidUrl(_) => ErrorClass::Setup,
            Self::Http(error) => error.class(),
        }
    }
}

/// No Alertmanager has answered: the URLs of those that were asked, each with its error.
#[derive(Debug, thiserror::Error)]
pub struct NoAnswer(pub Vec<(String, RequestError)>);

impl fmt::Display for NoAnswer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.0.is_empty() {
            return f.write_str("there is no Alertmanager");
        }
        let failures: Vec<String> = self.0.iter().map(|(url, error)| format!("{url}: {error}")).collect();
        f.write_str(&failures.join("; "))
    }
}

impl Classified for NoAnswer {
    /// A retry can help if it can for one of the Alertmanagers, or if none is discovered yet.
    fn class(&self) -> ErrorClass {
        match self.0.first() {
            Some((_, first)) if !self.0.iter().any(|(_, error)| error.is_retryable()) => first.class(),
            _ => ErrorClass::Unavailable,
        }
    }
}

/// The response of an Alertmanager.
#[derive(Debug)]
pub struct Answer {
    /// The status code.
    pub status: u16,
    /// The decompressed body.
    pub body: Bytes,
}

/// One Alertmanager.
#[derive(Debug)]
pub struct Endpoint {
    /// The URL to which alerts are posted.
    pub url: String,
    pub(crate) client: HttpClient,
    pub(crate) timeout: Duration,
    pub(crate) external_labels: Labels,
    pub(crate) relabel: Vec<relabel::Rule>,
}

impl Endpoint {
    /// The labels with which it gets an alert; `None` if relabelling drops the alert.
    pub fn labels_of(&self, alert: &Labels) -> Option<Labels> {
        labels_to_send(alert, &self.external_labels, &self.relabel)
    }

    /// The status code and the body of a path below `/api/v2/`.
    ///
    /// # Errors
    /// If there is no answer.
    pub async fn get(&self, path: &str) -> Result<Answer, RequestError> {
        self.ask(Method::GET, path, Bytes::new()).await
    }

    /// The same with another method, and a body of JSON.
    ///
    /// # Errors
    /// If there is no answer.
    pub async fn ask(&self, method: Method, path: &str, body: Bytes) -> Result<Answer, RequestError> {
        let root = self.url.strip_suffix("alerts").ok_or(RequestError::UnknownRoot)?;
        let uri = parse_url(&format!("{root}{path}"))?;
        let headers = HeaderMap::from_iter([(CONTENT_TYPE, HeaderValue::from_static("application/json"))]);
        let request = Request { method, headers, body, max_bytes: MAX_ANSWER_BYTES, ..Request::get(uri, self.timeout) };
        let response = self.client.send(request).await.map_err(RequestError::Http)?;
        let body = response.decoded(MAX_ANSWER_BYTES).map_err(RequestError::Http)?;
        Ok(Answer { status: response.status.as_u16(), body })
    }
}

impl Notifier {
    /// Sends a request to the first Alertmanager that can be reached, since those of a cluster share their silences. `path` is below
    /// `/api/v2/`. Returns the status code and the body.
    ///
    /// # Errors
    /// Why none of them answers.
    pub async fn ask(&self, method: Method, path: &str, body: Bytes) -> Result<Answer, NoAnswer> {
        self.ask_first(method, path, body).await.map(|(_, answer)| answer)
    }

    /// Like [`Self::ask`], but also returns the Alertmanager that has answered.
    ///
    /// # Errors
    /// Why none of them answers.
    pub async fn ask_first(&self, method: Method, path: &str, body: Bytes) -> Result<(Endpoint, Answer), NoAnswer> {
        let mut failures = Vec::new();
        for endpoint in self.endpoints() {
            let error = match endpoint.ask(method.clone(), path, body.clone()).await {
                Ok(answer) => return Ok((endpoint, answer)),
                Err(error) => error,
            };
            let may_have_changed = method != Method::GET && error.may_have_arrived();
            failures.push((endpoint.url, error));
            if may_have_changed {
                break;
            }
        }
        Err(NoAnswer(failures))
    }
}
