//! A receiver that is as strict as Prometheus: one sample that is out of order or an hour late costs the whole request.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;
use http::request::Parts;
use http_body_util::{BodyExt, Full};
use http_client::{Body, HttpError, Outgoing, Transport};
use model::{Labels, Timestamp, Value};
use parking_lot::Mutex;
use receiver::{Protocol, Received, RequestMemory, read_remote_write};
use record::{PushedRef, PushedSeries};
use stdx::Clock;

#[derive(Debug)]
pub(super) struct Server {
    clock: Clock,
    pub(super) state: Mutex<State>,
}

#[derive(Debug, Default)]
pub(super) struct State {
    /// The samples by series, without the external label.
    pub(super) series: BTreeMap<Labels, BTreeMap<i64, Value>>,
    /// The series of accepted requests as they were sent.
    pub(super) accepted: Vec<PushedSeries>,
    /// All requests, with their time in ms.
    pub(super) requests: Vec<(i64, Parts, Bytes)>,
    /// The next responses, for which nothing is stored.
    pub(super) script: VecDeque<http::Response<Bytes>>,
    /// Whether requests get no response.
    pub(super) is_down: bool,
    pub(super) takes_late: bool,
    newest_ms: i64,
}

impl Server {
    pub(super) fn new(clock: Clock) -> Self {
        Self { clock, state: Mutex::default() }
    }

    pub(super) fn answer(&self, status: u16, retry_after: &str, body: &str) {
        let response = http::Response::builder().status(status).header("retry-after", retry_after);
        self.state.lock().script.push_back(response.body(body.to_owned().into()).unwrap());
    }
}

impl State {
    /// The accepted floats, in order.
    pub(super) fn floats(&self) -> Vec<f64> {
        let samples = self.accepted.iter().flat_map(|series| &series.samples);
        samples.filter_map(|(_, value)| if let Value::Float(value) = value { Some(*value) } else { None }).collect()
    }

    fn receive(&mut self, now_ms: i64, head: Parts, body: Bytes) -> http::Response<Bytes> {
        self.requests.push((now_ms, head.clone(), body.clone()));
        if let Some(response) = self.script.pop_front() {
            return response;
        }
        let is_v2 = head.headers["x-prometheus-remote-write-version"] == "2.0.0";
        let mut received =
            Received::new(if is_v2 { Protocol::RemoteWrite2 } else { Protocol::RemoteWrite1 }, Timestamp(now_ms), true);
        read_remote_write(&body, true, &mut received, &mut RequestMemory::unlimited()).unwrap();
        assert!(received.faults.is_empty(), "{}", received.faults);
        let key = |series: &PushedSeries| series.labels.without(&["dc", "__type__", "__unit__"]);
        let is_late = |series: &PushedSeries| {
            let newest = self.series.get(&key(series)).and_then(|all| all.keys().next_back().copied()).unwrap_or(0);
            series.samples.iter().any(|(time, _)| *time < newest.max(self.newest_ms - 3_600_000))
        };
        let sent: Vec<PushedSeries> = received.series.iter().map(PushedRef::to_series).collect();
        if !self.takes_late && sent.iter().any(is_late) {
            return http::Response::builder().status(400).body("out of order sample".into()).unwrap();
        }
        for series in sent {
            for (time, value) in series.samples.iter().cloned() {
                self.newest_ms = self.newest_ms.max(time);
                self.series.entry(key(&series)).or_default().insert(time, value);
            }
            self.accepted.push(series);
        }
        http::Response::builder()
            .status(204)
            .header("x-prometheus-remote-write-samples-written", received.counts.samples)
            .header("x-prometheus-remote-write-histograms-written", received.counts.histograms)
            .header("x-prometheus-remote-write-exemplars-written", received.counts.exemplars)
            .body(Bytes::new())
            .unwrap()
    }
}

impl Transport for Server {
    fn round_trip(&self, outgoing: Outgoing) -> BoxFuture<'_, Result<http::Response<Body>, HttpError>> {
        Box::pin(async move {
            if self.state.lock().is_down {
                std::future::pending::<()>().await;
            }
            self.clock.sleep(Duration::from_millis(10)).await;
            let (head, body) = outgoing.request.into_parts();
            let body = body.collect().await.unwrap().to_bytes();
            let response = self.state.lock().receive(self.clock.wall_ms(), head, body);
            Ok(response.map(|body| Full::new(body).map_err(|never| match never {}).boxed_unsync()))
        })
    }
}
