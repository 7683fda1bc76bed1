//! Sources that are read over HTTP: endpoints of remote read, and VictoriaMetrics.

mod body;
mod remote_read;

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::Bytes;
use http::header::CONTENT_TYPE;
use http::{HeaderMap, HeaderValue, Method};
use http_client::{HttpClient, Request, parse_url};
use model::{Labels, METRIC_NAME, MatchOp, Matcher, TimeRange, Timestamp};
use series::Samples;
use stdx::Clock;
use url::Url;

use self::body::Body;
use self::remote_read::RemoteRead;
use crate::Plan;
use crate::context::wait_for;
use crate::error::{ImportError, SourceError};
use crate::options::selector_text;
use crate::text::{JsonLines, Lines};
use crate::unit::{ReadError, Reader, Select, Unit, days_of, range_of};

/// How long a server may take for the headers of a response, and for each further part.
const SILENCE_LIMIT: Duration = Duration::from_secs(300);
/// The time range of a request of remote read, in ms. Servers that do not stream hold its samples in memory.
const WINDOW_MS: i64 = 2 * 60 * 60 * 1000;
/// The pauses before a failed request is repeated.
const PAUSES: [Duration; 3] = [Duration::from_secs(1), Duration::from_secs(4), Duration::from_secs(15)];
const EXPORT_PATH: &str = "/api/v1/export";
const READ_PATH: &str = "/api/v1/read";

/// An endpoint of remote read, the export route of VictoriaMetrics, or the URL of a server that has one of them.
#[derive(Clone)]
pub struct Endpoint {
    url: Url,
    client: HttpClient,
    headers: HeaderMap,
    /// Whether a request has got a response. Until then failures are not repeated, so that a wrong URL fails at once.
    has_answered: Arc<AtomicBool>,
}

#[derive(Clone, Copy, PartialEq)]
enum Protocol {
    RemoteRead,
    Export,
}

impl Endpoint {
    /// An endpoint whose requests have these headers.
    ///
    /// # Errors
    /// If the URL is invalid.
    pub fn new(url: &str, client: HttpClient, mut headers: HeaderMap) -> Result<Self, ImportError> {
        let url = Url::parse(url).map_err(SourceError::Url)?;
        headers
            .entry("user-agent")
            .or_insert(HeaderValue::from_static(concat!("Ringwood/", env!("CARGO_PKG_VERSION"))));
        Ok(Self { url, client, headers, has_answered: Arc::default() })
    }

    /// The URL without credentials and parameters.
    pub fn name(&self) -> String {
        format!("{}{}", self.url.origin().ascii_serialization(), self.url.path().trim_end_matches('/'))
    }

    /// Adds a unit for each day, or one for all time.
    pub(crate) fn plan(mut self, plan: &mut Plan, clock: &Clock) -> Result<(), SourceError> {
        let protocol = self.recognize(clock)?;
        plan.description =
            if protocol == Protocol::Export { "the export of VictoriaMetrics" } else { "an endpoint of remote read" }
                .to_owned();
        let range = plan.options.range.intersection(plan.plausible);
        let is_dated = plan.options.range.start() != Timestamp::MIN;
        let ranges = match protocol {
            _ if range.is_empty() => Vec::new(),
            _ if is_dated => days_of(range).map(|day| range_of(day..=day).intersection(range)).collect(),
            Protocol::Export => vec![range],
            Protocol::RemoteRead => return Err(SourceError::NoStart { name: self.name() }),
        };
        let mut selectors = plan.options.selectors.clone();
        if selectors.is_empty()
            && !self.url.query_pairs().any(|(name, _)| name == "match[]" && protocol == Protocol::Export)
        {
            selectors.push(vec![Matcher::new(MatchOp::Regex, METRIC_NAME, ".+").expect("the expression is valid")]);
        }
        for range in ranges {
            let endpoint = self.clone();
            let clock = clock.clone();
            let selectors = selectors.clone();
            plan.units.push(Unit {
                name: self.name(),
                tenant: plan.tenant(),
                range,
                is_dated,
                id: None,
                external_labels: Labels::empty(),
                size: None,
                open: Box::new(move |range| {
                    let requests = endpoint.requests(protocol, range, &selectors).map_err(ReadError::Failed)?;
                    let total = requests.len();
                    Ok(Box::new(Requests { endpoint, protocol, clock, requests, total, response: None, failures: 0 }))
                }),
            });
        }
        Ok(())
    }

    /// Finds the protocol, and completes the URL of a server.
    fn recognize(&mut self, clock: &Clock) -> Result<Protocol, SourceError> {
        let path = self.url.path().trim_end_matches('/').to_owned();
        if path.ends_with(EXPORT_PATH) {
            return Ok(Protocol::Export);
        }
        if path.ends_with("/read") {
            return Ok(Protocol::RemoteRead);
        }
        self.url.set_path(&format!("{path}{EXPORT_PATH}"));
        let range = TimeRange::new(Timestamp(1000), Timestamp(2000));
        let selector = vec![Matcher::equal(METRIC_NAME, "up")];
        for (probe, _) in self.requests(Protocol::Export, range, &[selector])? {
            match self.open(probe, clock) {
                Ok(body) if body.content_type.contains("json") => return Ok(Protocol::Export),
                Err(error @ SourceError::Unreachable { .. }) => return Err(error),
                _ => {}
            }
        }
        self.url.set_path(&format!("{path}{READ_PATH}"));
        Ok(Protocol::RemoteRead)
    }

    /// The requests for a time range, each with its own range.
    fn requests(
        &self,
        protocol: Protocol,
        range: TimeRange,
        selectors: &[Vec<Matcher>],
    ) -> Result<VecDeque<(Request, TimeRange)>, SourceError> {
        let request = |url: &Url| {
            let uri = parse_url(url.as_str()).map_err(|source| SourceError::Uri { name: self.name(), source })?;
            Ok::<_, SourceError>(Request { headers: self.headers.clone(), ..Request::get(uri, SILENCE_LIMIT) })
        };
        let start_ms = range.start().as_ms();
        let end_ms = range.end().as_ms();
        if protocol == Protocol::Export {
            let mut url = self.url.clone();
            // The server rounds fractions of seconds, so the range is a little larger. It has no samples before 1970.
            url.query_pairs_mut()
                .extend_pairs(selectors.iter().map(|selector| ("match[]", selector_text(selector))))
                .append_pair("start", &(start_ms.max(0) / 1000).to_string())
                .append_pair("end", &(end_ms.max(0) / 1000 + 1).to_string())
                .append_pair("max_rows_per_line", "50000");
            let mut request = request(&url)?;
            request.headers.insert("accept-encoding", HeaderValue::from_static("gzip"));
            return Ok([(request, range)].into());
        }
        let mut request = Request { method: Method::POST, ..request(&self.url)? };
        for (name, value) in remote_read::HEADERS {
            request.headers.insert(name, HeaderValue::from_static(value));
        }
        let windows = (start_ms..end_ms)
            .step_by(WINDOW_MS as usize)
            .map(|from| TimeRange::new(Timestamp(from), Timestamp(end_ms.min(from + WINDOW_MS))));
        let all = windows
            .flat_map(|window| selectors.iter().map(move |selector| (remote_read::query(selector, window), window)));
        Ok(all.map(|(body, window): (Bytes, _)| (Request { body, ..request.clone() }, window)).collect())
    }

    /// Sends a request, and waits for the headers of a successful response.
    fn open(&self, request: Request, clock: &Clock) -> Result<Body, SourceError> {
        let client = self.client.clone();
        let response = wait_for(async move { client.open(request).await }).map_err(SourceError::Stopped)?;
        let (head, frames) = response
            .map_err(|error| SourceError::Unreachable { name: self.name(), source: Box::new(error) })?
            .into_parts();
        self.has_answered.store(true, Ordering::Relaxed);
        let content_type = head.headers.get(CONTENT_TYPE).and_then(|value| value.to_str().ok()).unwrap_or_default();
        let body = Body::new(frames, content_type, clock.clone());
        if head.status.is_success() {
            return Ok(body);
        }
        Err(SourceError::Status { name: self.name(), status: head.status, first_line: body.first_line() })
    }
}

/// Reads the responses to some requests. A request that fails is repeated, and the sorter drops the samples that come twice.
struct Requests {
    endpoint: Endpoint,
    protocol: Protocol,
    clock: Clock,
    /// The current request, and those after it.
    requests: VecDeque<(Request, TimeRange)>,
    total: usize,
    response: Option<Box<dyn Reader>>,
    /// How often the current request has failed.
    failures: usize,
}

impl Requests {
    fn read(&mut self, select: &Select<'_>, samples: &mut Samples) -> Result<Option<Labels>, SourceError> {
        while let Some((request, range)) = self.requests.front() {
            let response = match &mut self.response {
                Some(response) => response,
                None => {
                    let body = self.endpoint.open(request.clone(), &self.clock)?;
                    let name = self.endpoint.name();
                    self.response.insert(match self.protocol {
                        Protocol::RemoteRead => Box::new(RemoteRead::new(name, body)?),
                        Protocol::Export => Box::new(JsonLines::new(Lines::new(&name, body, 0)?, TimeRange::ALL)),
                    })
                }
            };
            if let Some(labels) = response.next(select, samples)? {
                // Chunks may reach into the neighbouring windows.
                tsdb::retain(samples, |time| range.contains(Timestamp(time)));
                return Ok(Some(labels));
            }
            self.requests.pop_front();
            self.response = None;
            self.failures = 0;
        }
        Ok(None)
    }
}

impl Reader for Requests {
    fn next(&mut self, select: &Select<'_>, samples: &mut Samples) -> Result<Option<Labels>, ReadError> {
        loop {
            match (self.read(select, samples), PAUSES.get(self.failures)) {
                (Ok(labels), _) => return Ok(labels),
                (Err(error), Some(pause))
                    if is_repeated(&error) && self.endpoint.has_answered.load(Ordering::Relaxed) =>
                {
                    let clock = self.clock.clone();
                    wait_for(async move { clock.sleep(*pause).await }).map_err(|_| ReadError::Failed(error))?;
                    self.response = None;
                    self.failures += 1;
                }
                (Err(error), _) => return Err(ReadError::Failed(error)),
            }
        }
    }

    fn progress(&self) -> f64 {
        1.0 - self.requests.len() as f64 / self.total.max(1) as f64
    }
}

/// Whether a request is repeated after this error. That includes invalid responses, which a server that ends may have cut off.
fn is_repeated(error: &SourceError) -> bool {
    match error {
        SourceError::Status { status, .. } => {
            status.is_server_error() || *status == http::StatusCode::TOO_MANY_REQUESTS
        }
        SourceError::NotRemoteRead { .. } | SourceError::Stopped(_) => false,
        _ => true,
    }
}
