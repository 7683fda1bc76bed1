//! Sends requests until the endpoint accepts or rejects them.

use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use bytes::Bytes;
use futures::future::join_all;
use http::HeaderValue;
use http_client::{Request, Response, StatusCode};
use model::Timestamp;
use prompb::CLUSTER_HEADER;

use crate::batch::{Batch, Counts, Outgoing, convert, divide, divide_by_time, retain};
use crate::census::target_of;
use crate::endpoint::Endpoint;
use crate::error::SendError;
use crate::messages::{encode_v1, encode_v2};
use crate::metadata::Families;

/// How much of a response is shown in an error.
const SHOWN_BYTES: usize = 1024;
/// The longest pause that `Retry-After` can ask for.
const MAX_RETRY_AFTER: Duration = Duration::from_secs(3600);

/// Which samples the endpoint may have already.
#[derive(Clone, Copy)]
pub(crate) enum Repeats {
    /// Those before this time in ms.
    Before(i64),
    /// All but some that are out of order.
    Most,
}

impl Repeats {
    fn are_in(self, series: &[Outgoing]) -> bool {
        let Self::Before(ms) = self else { return true };
        series.iter().filter_map(|series| series.samples.first()).any(|(first, _)| first.timestamp.as_ms() < ms)
    }
}

/// A request that must not be repeated.
pub(crate) struct Rejected {
    status: StatusCode,
    message: String,
    /// What the endpoint has not stored.
    counts: Counts,
}

/// Sends series. Returns when the endpoint has accepted or rejected everything, however long that takes.
pub(crate) async fn deliver(endpoint: &Arc<Endpoint>, series: Vec<Outgoing>, repeats: Repeats) {
    if series.is_empty() {
        return;
    }
    let own = endpoint.clone();
    let series = endpoint.shared.env.cpu.run(move || convert(&own, series)).await;
    let count: usize = series.iter().map(|series| series.samples.len()).sum();
    if count >= endpoint.remote().queue_config.max_samples_per_send as usize || repeats.are_in(&series) {
        return deliver_converted(endpoint, series, repeats).await;
    }
    let send = |all| deliver_converted(endpoint, all, Repeats::Before(i64::MIN));
    if count > 0 && endpoint.combiner.deliver(endpoint.clock(), series.clone(), send).await.is_err() {
        deliver_converted(endpoint, series, Repeats::Before(i64::MAX)).await;
    }
}

async fn deliver_converted(endpoint: &Endpoint, series: Vec<Outgoing>, repeats: Repeats) {
    let families = &endpoint.metadata.for_series(endpoint, &series).await;
    let max_samples = endpoint.remote().queue_config.max_samples_per_send as usize;
    let lists = endpoint.shared.env.cpu.run(move || divide(series, max_samples)).await;
    join_all(lists.into_iter().map(|list| async move {
        let _permit = endpoint.permits.acquire().await.expect("the semaphore is never closed");
        for batch in list {
            deliver_batch(endpoint, batch, families, repeats).await;
        }
    }))
    .await;
}

async fn deliver_batch(endpoint: &Endpoint, mut batch: Batch, families: &Arc<Families>, repeats: Repeats) {
    let Err(rejected) = send(endpoint, &mut batch, families).await else { return };
    match repeats {
        _ if !repeats.are_in(&batch) => rejected.report(endpoint),
        // With version 1, Prometheus stores nothing of a request that has one sample out of order.
        Repeats::Before(_) if rejected.may_be_for_repeats() && !endpoint.remote().is_version_2() => {
            for part in divide_by_time(batch) {
                send_new_runs(endpoint, part, families).await;
            }
        }
        Repeats::Before(_) => rejected.report_repeat(endpoint),
        Repeats::Most => {
            endpoint.warn(format!("samples that were stored out of order were rejected: {}", rejected.message));
            rejected.report_repeat(endpoint);
        }
    }
}

/// Delivers what is new among samples of different series.
///
/// The former sender was killed between two requests, each of which had a run of series in the order of storage. So the endpoint may
/// have more of the series at one end of `part` than at the other, and bisection finds the border. Whole targets may be new, too, if
/// their samples were stored late.
async fn send_new_runs(endpoint: &Endpoint, mut part: Batch, families: &Arc<Families>) {
    if send(endpoint, &mut part, families).await.is_ok() {
        return;
    }
    part.sort_by_cached_key(|series| (target_of(&series.stored), series.stored.clone()));
    let targets = part.chunk_by(|a, b| target_of(&a.stored) == target_of(&b.stored));
    let mut parts: Vec<Batch> = targets.map(<[Outgoing]>::to_vec).collect();
    while let Some(mut part) = parts.pop() {
        let Err(rejected) = send(endpoint, &mut part, families).await else { continue };
        let mut has_new = false;
        if let [first, .., last] = &part[..] {
            has_new = send(endpoint, &mut vec![last.clone()], families).await.is_ok()
                || send(endpoint, &mut vec![first.clone()], families).await.is_ok();
        }
        if has_new {
            parts.extend([part.split_off(part.len() / 2), part]);
        } else {
            rejected.report_repeat(endpoint);
        }
    }
}

/// Sends one request, without the samples that are or become too old.
async fn send(endpoint: &Endpoint, batch: &mut Batch, families: &Arc<Families>) -> Result<(), Rejected> {
    let remote = endpoint.remote();
    let mut attempts = Attempts::new(endpoint);
    let mut body = Bytes::new();
    loop {
        if !remote.queue_config.sample_age_limit.is_zero() {
            let oldest = Timestamp(endpoint.clock().wall_ms()).saturating_sub(remote.queue_config.sample_age_limit);
            let dropped = retain(batch, |sample| sample.timestamp >= oldest);
            if dropped != Counts::default() {
                endpoint.metrics.too_old.add(dropped);
                body.clear();
            }
        }
        if batch.is_empty() {
            return Ok(());
        }
        if body.is_empty() {
            let series = std::mem::take(batch);
            let families = families.clone();
            let is_version_2 = remote.is_version_2();
            let encode =
                move || (if is_version_2 { encode_v2(&series, &families) } else { encode_v1(&series) }, series);
            (body, *batch) = endpoint.shared.env.cpu.run(encode).await;
        }
        let outcome = attempts.next(&body, Counts::of(&*batch)).await;
        if remote.failed_request_logging && !matches!(outcome, Some(Ok(()))) {
            tracing::debug!(remote_name = remote.name, ?batch, "a remote write request failed");
        }
        if let Some(outcome) = outcome {
            return outcome;
        }
    }
}

impl Rejected {
    pub(crate) fn report(self, endpoint: &Endpoint) {
        endpoint.metrics.failed.add(self.counts);
        endpoint.warn(format!("a request was rejected, and is not repeated: {}", self.message));
    }

    /// Whether the status is one for samples that are out of order. Thanos uses 409.
    fn may_be_for_repeats(&self) -> bool {
        matches!(self.status, StatusCode::BAD_REQUEST | StatusCode::CONFLICT)
    }

    fn report_repeat(self, endpoint: &Endpoint) {
        if !self.may_be_for_repeats() {
            return self.report(endpoint);
        }
        endpoint.metrics.rejected_repeats.inc_by(self.counts.samples + self.counts.histograms);
        tracing::debug!(error = self.message, "samples that may have been sent before were rejected");
    }
}

/// The attempts to send one request.
pub(crate) struct Attempts<'a> {
    endpoint: &'a Endpoint,
    failures: u64,
    /// The next pause. It doubles, as in Prometheus.
    backoff: Duration,
}

impl<'a> Attempts<'a> {
    pub(crate) fn new(endpoint: &'a Endpoint) -> Self {
        Self { endpoint, failures: 0, backoff: endpoint.remote().queue_config.min_backoff }
    }

    fn next_pause(&mut self) -> Duration {
        // A pause of zero would never grow.
        let pause = self.backoff.min(self.endpoint.remote().queue_config.max_backoff).max(Duration::from_millis(1));
        self.backoff = pause.saturating_mul(2);
        pause
    }

    /// Makes an attempt. Returns `None`, after a pause, if another one is needed.
    pub(crate) async fn next(&mut self, body: &Bytes, counts: Counts) -> Option<Result<(), Rejected>> {
        let endpoint = self.endpoint;
        let started = endpoint.clock().now();
        endpoint.metrics.sent.add(counts);
        let response = self.post(body.clone()).await;
        endpoint.metrics.duration.observe((endpoint.clock().now() - started).as_secs_f64());
        let is_temporary = |status: StatusCode| {
            status.is_server_error()
                || status == StatusCode::TOO_MANY_REQUESTS && endpoint.remote().queue_config.retry_on_http_429
        };
        let (error, pause) = match response {
            Err(error) => (error.to_string(), None),
            Ok(response) if is_temporary(response.status) => {
                (message_of(&response), retry_after(&response, endpoint.clock().wall_ms()))
            }
            Ok(response) => {
                endpoint.metrics.bytes.inc_by(body.len() as u64);
                return Some(self.outcome(&response, counts));
            }
        };
        endpoint.warn(error);
        endpoint.metrics.retried.add(counts);
        self.failures += 1;
        endpoint.clock().sleep(pause.unwrap_or_else(|| self.next_pause())).await;
        None
    }

    async fn post(&self, body: Bytes) -> Result<Response, SendError> {
        let endpoint = self.endpoint;
        let mut request = Request { body, ..endpoint.request.clone() };
        let cluster = endpoint.shared.env.storage.cluster_id().ok_or(SendError::UnknownCluster)?;
        let cluster = HeaderValue::try_from(format!("{cluster:032x}")).expect("digits are valid in a header");
        request.headers.insert(CLUSTER_HEADER, cluster);
        if self.failures > 0 {
            request.headers.insert("retry-attempt", self.failures.into());
        }
        endpoint.cloud.authorize(endpoint.remote(), &mut request).await?;
        Ok(endpoint.client.send(request).await?)
    }

    fn outcome(&self, response: &Response, sent: Counts) -> Result<(), Rejected> {
        let count = |kind: &str| {
            let value = response.headers.get(format!("x-prometheus-remote-write-{kind}-written"));
            value.and_then(|value| value.to_str().ok()?.parse().ok()).unwrap_or(0)
        };
        let written = Counts {
            samples: count("samples"),
            histograms: count("histograms"),
            exemplars: count("exemplars"),
            metadata: 0,
        };
        let status = response.status;
        let counts = sent.without(written);
        if !status.is_success() {
            return Err(Rejected { status, message: message_of(response), counts });
        }
        if self.endpoint.remote().is_version_2() {
            if written == Counts::default() {
                let message = "the response confirms no samples: the endpoint may support only prometheus.WriteRequest";
                return Err(Rejected { status, message: message.to_owned(), counts });
            }
            self.endpoint.metrics.failed.add(counts);
        }
        Ok(())
    }
}

/// The status of a response, and the beginning of its body.
fn message_of(response: &Response) -> String {
    let body = String::from_utf8_lossy(&response.body[..response.body.len().min(SHOWN_BYTES)]);
    format!("server returned HTTP status {}: {}", response.status_line(), body.trim_end())
}

fn retry_after(response: &Response, now_ms: i64) -> Option<Duration> {
    let text = response.headers.get("retry-after")?.to_str().ok()?;
    let pause = match text.parse() {
        Ok(seconds) => Duration::from_secs(seconds),
        Err(_) => {
            let now = UNIX_EPOCH + Duration::from_millis(now_ms.try_into().ok()?);
            httpdate::parse_http_date(text).ok()?.duration_since(now).ok()?
        }
    };
    (!pause.is_zero()).then_some(pause.min(MAX_RETRY_AFTER))
}
