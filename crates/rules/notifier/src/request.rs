//! Other requests to Alertmanagers, for their alerts and silences.

use std::time::Duration;

use bytes::Bytes;
use http::header::{CONTENT_TYPE, HeaderValue};
use http_client::{HeaderMap, HttpClient, HttpError, Method, Request, parse_url};
use model::Labels;

use crate::alert::labels_to_send;
use crate::notifier::Notifier;

/// The largest answer: all alerts of a large installation.
const MAX_ANSWER_BYTES: u64 = 64 << 20;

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
    pub async fn get(&self, path: &str) -> Result<(u16, Bytes), String> {
        answer(&self.client, self.request(Method::GET, path, Bytes::new())?).await.map_err(|error| error.message())
    }

    fn request(&self, method: Method, path: &str, body: Bytes) -> Result<Request, String> {
        let root = self.url.strip_suffix("alerts").ok_or("silences are only known for paths that end with /alerts")?;
        let uri = parse_url(&format!("{root}{path}")).map_err(|error| error.to_string())?;
        let headers = HeaderMap::from_iter([(CONTENT_TYPE, HeaderValue::from_static("application/json"))]);
        Ok(Request { method, headers, body, max_bytes: MAX_ANSWER_BYTES, ..Request::get(uri, self.timeout) })
    }
}

impl Notifier {
    /// Sends a request to the first Alertmanager that can be reached, since those of a cluster share their silences. `path` is below
    /// `/api/v2/`. Returns the status code and the body.
    ///
    /// # Errors
    /// Why none of them answers.
    pub async fn ask(&self, method: Method, path: &str, body: Bytes) -> Result<(u16, Bytes), String> {
        let mut failures = Vec::new();
        for endpoint in self.endpoints() {
            let url = &endpoint.url;
            let request = match endpoint.request(method.clone(), path, body.clone()) {
                Ok(request) => request,
                Err(why) => {
                    failures.push(format!("{url}: {why}"));
                    continue;
                }
            };
            match answer(&endpoint.client, request).await {
                Ok(answer) => return Ok(answer),
                Err(error) => {
                    failures.push(format!("{url}: {}", error.message()));
                    // It may have got the request.
                    if method != Method::GET && !matches!(error, HttpError::Dial { .. } | HttpError::Tls { .. }) {
                        break;
                    }
                }
            }
        }
        Err(if failures.is_empty() { "there is no Alertmanager".to_owned() } else { failures.join("; ") })
    }
}

async fn answer(client: &HttpClient, request: Request) -> Result<(u16, Bytes), HttpError> {
    let response = client.send(request).await?;
    let body = response.decoded(MAX_ANSWER_BYTES)?;
    Ok((response.status.as_u16(), body))
}
