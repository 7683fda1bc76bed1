//! Reads the parts of a unit, one request at a time.

use std::collections::VecDeque;
use std::io::{BufReader, Read};
use std::sync::atomic::Ordering;
use std::time::Duration;

use http::StatusCode;
use model::{Labels, TimeRange, Timestamp};
use serde::Deserialize;
use series::Samples;
use stdx::Clock;

use super::division::{Limit, Listing, Part};
use super::remote_read::{RemoteRead, TooLarge};
use super::{Endpoint, Protocol};
use crate::context::wait_for;
use crate::error::SourceError;
use crate::text::{JsonLines, Lines};
use crate::unit::{ReadError, Reader, Select};

/// The pauses before a failed request is repeated.
const PAUSES: [Duration; 3] = [Duration::from_secs(1), Duration::from_secs(4), Duration::from_secs(15)];
/// The largest list of labels that is used.
const MOST_LIST_BYTES: u64 = 256 << 20;
/// Prometheus, VictoriaMetrics, Cortex and Mimir name a limit with one of these words.
const LIMIT_WORDS: [&str; 5] = ["exceed", "limit", "too many", "too large", "more than"];

/// Reads the responses to some requests. A request that exceeds a limit is divided. One that fails otherwise is repeated, and the
/// sorter drops the samples that come twice.
pub(super) struct Requests {
    endpoint: Endpoint,
    protocol: Protocol,
    clock: Clock,
    /// The current part, and those after it.
    parts: VecDeque<Part>,
    finished: usize,
    response: Option<Box<dyn Reader>>,
    /// How often the current request has failed.
    failures: usize,
}

#[derive(Deserialize)]
struct List {
    data: Vec<String>,
}

impl Requests {
    pub(super) fn new(endpoint: Endpoint, protocol: Protocol, clock: Clock, parts: Vec<Part>) -> Self {
        Self { endpoint, protocol, clock, parts: parts.into(), finished: 0, response: None, failures: 0 }
    }

    fn read(&mut self, select: &Select<'_>, samples: &mut Samples) -> Result<Option<Labels>, SourceError> {
        while let Some(part) = self.parts.front() {
            let response = match &mut self.response {
                Some(response) => response,
                None => {
                    let body = self.endpoint.open(self.endpoint.request(self.protocol, part)?, &self.clock)?;
                    let name = self.endpoint.name();
                    self.response.insert(match self.protocol {
                        Protocol::RemoteRead => Box::new(RemoteRead::new(name, body)?),
                        Protocol::Export => Box::new(JsonLines::new(Lines::new(&name, body, 0)?, TimeRange::ALL)),
                    })
                }
            };
            if let Some(labels) = response.next(select, samples)? {
                // Chunks may reach into the neighbouring windows.
                tsdb::retain(samples, |time| part.range.contains(Timestamp(time)));
                return Ok(Some(labels));
            }
            self.parts.pop_front();
            self.finished += 1;
            self.response = None;
            self.failures = 0;
        }
        Ok(None)
    }

    /// Replaces the current part by its halves, if it has any.
    fn divide(&mut self, limit: Limit) -> bool {
        let listing = Labeled { endpoint: &self.endpoint, clock: &self.clock };
        let Some(current) = self.parts.front().cloned() else { return false };
        let Some(division) = current.division(limit, &listing) else { return false };
        // The later windows have about the same series, and would be refused too.
        let is_alike = |part: &Part| part.selector == current.selector && part.length_ms() >= current.length_ms();
        let divided = |part: Part| if is_alike(&part) { part.halves(&division).into() } else { vec![part] };
        self.parts = std::mem::take(&mut self.parts).into_iter().flat_map(divided).collect();
        true
    }
}

impl Reader for Requests {
    fn next(&mut self, select: &Select<'_>, samples: &mut Samples) -> Result<Option<Labels>, ReadError> {
        loop {
            let error = match self.read(select, samples) {
                Ok(labels) => return Ok(labels),
                Err(error) => error,
            };
            self.response = None;
            if limit_of(&error).is_some_and(|limit| self.divide(limit)) {
                continue;
            }
            let may_repeat = is_repeated(&error) && self.endpoint.has_answered.load(Ordering::Relaxed);
            let Some(pause) = PAUSES.get(self.failures).filter(|_| may_repeat) else {
                return Err(ReadError::Failed(error));
            };
            let clock = self.clock.clone();
            wait_for(async move { clock.sleep(*pause).await }).map_err(|_| ReadError::Failed(error))?;
            self.failures += 1;
        }
    }

    fn progress(&self) -> f64 {
        self.finished as f64 / (self.finished + self.parts.len()).max(1) as f64
    }
}

/// The routes of Prometheus' API for labels, beside an endpoint.
struct Labeled<'a> {
    endpoint: &'a Endpoint,
    clock: &'a Clock,
}

impl Labeled<'_> {
    /// `None` if the server has no such route, or refuses the request. A part is then divided without the list.
    fn list(&self, route: &[&str], part: &Part) -> Option<Vec<String>> {
        let mut url = self.endpoint.selecting(part);
        url.path_segments_mut().ok()?.pop_if_empty().pop().extend(route);
        let body = self.endpoint.open(self.endpoint.get(&url).ok()?, self.clock).ok()?;
        serde_json::from_reader(BufReader::new(body.take(MOST_LIST_BYTES))).ok().map(|list: List| list.data)
    }
}

impl Listing for Labeled<'_> {
    fn names(&self, part: &Part) -> Option<Vec<String>> {
        self.list(&["labels"], part)
    }

    fn values(&self, name: &str, part: &Part) -> Option<Vec<String>> {
        self.list(&["label", name, "values"], part)
    }
}

/// The limit for whose sake a request has failed, if a smaller one may succeed.
fn limit_of(error: &SourceError) -> Option<Limit> {
    match error {
        SourceError::Status { status, first_line, .. } => {
            let text = first_line.to_lowercase();
            let is_named =
                matches!(status.as_u16(), 400 | 422 | 500) && LIMIT_WORDS.iter().any(|word| text.contains(word));
            let limit = if text.contains("series") { Limit::Series } else { Limit::Size };
            (is_named || *status == StatusCode::PAYLOAD_TOO_LARGE).then_some(limit)
        }
        SourceError::Response { source, .. } => source.is::<TooLarge>().then_some(Limit::Size),
        _ => None,
    }
}

/// Whether a request is repeated after this error. That includes invalid responses, which a server that ends may have cut off.
fn is_repeated(error: &SourceError) -> bool {
    match error {
        SourceError::Status { status, .. } => status.is_server_error() || *status == StatusCode::TOO_MANY_REQUESTS,
        SourceError::NotRemoteRead { .. } | SourceError::Stopped(_) => false,
        _ => true,
    }
}
