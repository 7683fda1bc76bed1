//! Sources that are read over HTTP: endpoints of remote read, and VictoriaMetrics.

mod body;
mod division;
mod remote_read;
mod requests;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use http::header::CONTENT_TYPE;
use http::{HeaderMap, HeaderValue, Method};
use http_client::{HttpClient, Request, parse_url};
use model::{Labels, METRIC_NAME, MatchOp, Matcher, TimeRange, Timestamp};
use stdx::Clock;
use url::Url;

use self::body::Body;
use self::division::Part;
use self::requests::Requests;
use crate::Plan;
use crate::context::wait_for;
use crate::error::{ImportError, SourceError};
use crate::options::selector_text;
use crate::unit::{Unit, days_of, range_of};

/// How long a server may take for the headers of a response, and for each further part.
const SILENCE_LIMIT: Duration = Duration::from_secs(300);
/// The time range of a request of remote read, in ms. Servers that do not stream hold its samples in memory.
const WINDOW_MS: i64 = 2 * 60 * 60 * 1000;
const EXPORT_PATH: &str = "/api/v1/export";
const READ_PATH: &str = "/api/v1/read";

/// An endpoint of remote read, the export route of VictoriaMetrics, or the URL of a server that has one of them.
#[derive(Clone)]
pub struct Endpoint {
    url: Url,
    client: HttpClient,
    headers: HeaderMap,
    /// The parameter that has the selector in a request of the export and of labels.
    selector_parameter: &'static str,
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
        Ok(Self { url, client, headers, selector_parameter: "match[]", has_answered: Arc::default() })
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
        if selectors.is_empty() {
            selectors.push(vec![Matcher::new(MatchOp::Regex, METRIC_NAME, ".+").expect("the expression is valid")]);
            // VictoriaMetrics joins several `match[]` by "or", but applies `extra_filters[]` to each of them.
            if protocol == Protocol::Export && self.url.query_pairs().any(|(name, _)| name == "match[]") {
                self.selector_parameter = "extra_filters[]";
                selectors = vec![Vec::new()];
            }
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
                replica: Labels::empty(),
                size: None,
                open: Box::new(move |range| {
                    Ok(Box::new(Requests::new(endpoint, protocol, clock, parts(protocol, range, &selectors))))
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
        match self.open(self.request(Protocol::Export, &Part::new(selector, range))?, clock) {
            Ok(body) if body.content_type.contains("json") => return Ok(Protocol::Export),
            Err(error @ SourceError::Unreachable { .. }) => return Err(error),
            _ => {}
        }
        self.url.set_path(&format!("{path}{READ_PATH}"));
        Ok(Protocol::RemoteRead)
    }

    /// The request for the samples of a part.
    fn request(&self, protocol: Protocol, part: &Part) -> Result<Request, SourceError> {
        if protocol == Protocol::Export {
            let mut url = self.selecting(part);
            url.query_pairs_mut().append_pair("max_rows_per_line", "50000");
            let mut request = self.get(&url)?;
            request.headers.insert("accept-encoding", HeaderValue::from_static("gzip"));
            return Ok(request);
        }
        let body = remote_read::query(&part.selector, part.range);
        let mut request = Request { method: Method::POST, body, ..self.get(&self.url)? };
        for (name, value) in remote_read::HEADERS {
            request.headers.insert(name, HeaderValue::from_static(value));
        }
        Ok(request)
    }

    /// The URL with the parameters that select a part.
    fn selecting(&self, part: &Part) -> Url {
        let mut url = self.url.clone();
        let selector = Some(&part.selector).filter(|selector| !selector.is_empty());
        // The server rounds fractions of seconds, so the range is a little larger. It has no samples before 1970.
        url.query_pairs_mut()
            .extend_pairs(selector.map(|selector| (self.selector_parameter, selector_text(selector))))
            .append_pair("start", &(part.range.start().as_ms().max(0) / 1000).to_string())
            .append_pair("end", &(part.range.end().as_ms().max(0) / 1000 + 1).to_string());
        url
    }

    fn get(&self, url: &Url) -> Result<Request, SourceError> {
        let uri = parse_url(url.as_str()).map_err(|source| SourceError::Uri { name: self.name(), source })?;
        Ok(Request { headers: self.headers.clone(), ..Request::get(uri, SILENCE_LIMIT) })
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

/// The parts in which a time range is requested, unless the server refuses them.
fn parts(protocol: Protocol, range: TimeRange, selectors: &[Vec<Matcher>]) -> Vec<Part> {
    let end_ms = range.end().as_ms();
    let windows = match protocol {
        Protocol::Export => vec![range],
        Protocol::RemoteRead => (range.start().as_ms()..end_ms)
            .step_by(WINDOW_MS as usize)
            .map(|from| TimeRange::new(Timestamp(from), Timestamp(end_ms.min(from + WINDOW_MS))))
            .collect(),
    };
    let of_window = |window| selectors.iter().map(move |selector| Part::new(selector.clone(), window));
    windows.into_iter().flat_map(of_window).collect()
}
