//! Settings, and responses that a real Prometheus does not send. `tests/e2e/cluster/remote_storage.rs` reads from one.

use std::sync::{Arc, Mutex};

use bytes::Bytes;
use futures::TryStreamExt;
use futures::future::BoxFuture;
use http_body_util::{BodyExt, Full};
use http_client::{Body, HttpClient, HttpClientConfig, HttpError, Outgoing, Transport};
use model::{Labels, Matcher, Sample, TimeRange, Timestamp, Value};
use prompb::{
    ChunkedReadResponse, ChunkedSeries, FloatSample, Label, QueryResult, ReadRequest, ReadResponse, TimeSeries,
};
use promqltest::MemoryStorage;
use prost::Message;
use series::{Budget, Hints, QueryError, Samples, Select};
use stdx::{Clock, CpuPool};
use telemetry::Registry;

use crate::Reader;

const SAMPLES: &str = "application/x-protobuf";
const STREAMED: &str = "application/x-streamed-protobuf; proto=prometheus.ChunkedReadResponse";
const LOCAL: &str = r#"m{i="a"} [20] [0.0]"#;

/// Status, content type and body. With the status 0 there is no response.
type Answer = (u16, &'static str, Vec<u8>);

#[derive(Debug)]
struct Server(Answer, Mutex<Vec<String>>);

impl Transport for Server {
    fn round_trip(&self, outgoing: Outgoing) -> BoxFuture<'_, Result<http::Response<Body>, HttpError>> {
        Box::pin(async move {
            let body = outgoing.request.into_body().collect().await.unwrap().to_bytes();
            let query = ReadRequest::decode(&*snap::raw::Decoder::new().decompress_vec(&body).unwrap())
                .unwrap()
                .queries
                .remove(0);
            let values: Vec<&str> = query.matchers.iter().map(|matcher| matcher.value.as_str()).collect();
            self.1.lock().unwrap().push(format!(
                "asked for {} in {}..={}",
                values.join(","),
                query.start_ms,
                query.end_ms
            ));
            let (status, content_type, body) = self.0.clone();
            if status == 0 {
                std::future::pending::<()>().await;
            }
            let body = Full::new(Bytes::from(body)).map_err(|never| match never {}).boxed_unsync();
            Ok(http::Response::builder().status(status).header("content-type", content_type).body(body).unwrap())
        })
    }
}

/// The requests, series and warnings for `m` from 0 to 100 ms. Local storage has everything from 50 ms on.
async fn read(settings: &str, answer: Answer) -> Result<Vec<String>, QueryError> {
    let text = format!("remote_read: [{{url: 'http://localhost/read', name: old, {settings}}}]");
    let config = config::parse(&text, "test.yml".as_ref(), config::Mode::Server, &config::RealFiles).unwrap().config;
    let reader = Reader::new(Clock::system(), CpuPool::inline(), &Registry::new());
    let labels = Labels::from_pairs([("dc", "east")]);
    let tenant = model::TenantId::default();
    let mut endpoints = reader.endpoints(&config.remote_read, &labels, &tenant).unwrap().remove(&tenant).unwrap();
    let server = Arc::new(Server(answer, Mutex::default()));
    Arc::get_mut(&mut endpoints.0).unwrap()[0].client =
        HttpClient::with_transport(HttpClientConfig::default(), Clock::system(), server.clone());
    let mut local = MemoryStorage::default();
    let mut samples = Samples::new();
    samples.push(&Sample { timestamp: Timestamp(20), value: Value::Float(0.0) }, 0);
    local.add(Labels::from_pairs([("__name__", "m"), ("i", "a")]), samples.clone());
    let range = TimeRange::new(Timestamp(0), Timestamp(100));
    let budget = Budget::new(10_000);
    let select = Select { matchers: [Matcher::equal("__name__", "m")].into(), range, hints: Hints::default() };
    let found = endpoints.beside(Arc::new(local), || Timestamp(50)).select(select, &budget).await?.try_concat().await?;
    let mut lines = server.1.lock().unwrap().clone();
    for series in found {
        series.read(range, &mut samples)?;
        lines.push(format!("{} {:?} {:?}", series.labels, samples.float_times, samples.floats));
    }
    assert_eq!(budget.used(), 0);
    Ok([lines, budget.trace().warnings()].concat())
}

fn labels(instance: &str) -> Vec<Label> {
    [("__name__", "m"), ("dc", "east"), ("i", instance)]
        .map(|(name, value)| Label { name: name.into(), value: value.into() })
        .into()
}

fn encoded(items: &[impl Message]) -> Vec<Bytes> {
    items.iter().map(|item| item.encode_to_vec().into()).collect()
}

fn samples() -> Answer {
    let samples = [20, 10, 60].map(|timestamp| FloatSample { value: 1.0, timestamp, start_timestamp: 0 });
    let series =
        ["b", "a"].map(|name| TimeSeries { labels: labels(name), samples: samples.into(), histograms: Vec::new() });
    let response = ReadResponse { results: encoded(&[QueryResult { series: encoded(&series) }]) };
    (200, SAMPLES, snap::raw::Encoder::new().compress_vec(&response.encode_to_vec()).unwrap())
}

fn frame(time_ms: i64) -> Vec<u8> {
    let chunk = promchunk::encode([Sample { timestamp: Timestamp(time_ms), value: Value::Float(1.0) }]).remove(0);
    let series = encoded(&[ChunkedSeries { labels: labels("b"), chunks: vec![chunk.into()] }]);
    let message = ChunkedReadResponse { series, query_index: 0 }.encode_to_vec();
    [&[message.len() as u8][..], &crc32c::crc32c(&message).to_be_bytes(), &message].concat()
}

#[tokio::test]
async fn series_are_sorted_and_merged_and_local_samples_win() {
    let asked = "asked for m,east in 0..=49";
    let b = r#"m{i="b"} [10, 20] [1.0, 1.0]"#;
    assert_eq!(read("", samples()).await.unwrap(), [asked, r#"m{i="a"} [10, 20] [1.0, 0.0]"#, b]);
    assert_eq!(read("", (200, STREAMED, [10, 20, 60].map(frame).concat())).await.unwrap(), [asked, LOCAL, b]);
}

#[tokio::test]
async fn settings_decide_what_is_asked() {
    assert_eq!(read("required_matchers: {job: x}", samples()).await.unwrap(), [LOCAL]);
    let settings = "required_matchers: {__name__: m}, read_recent: true, filter_external_labels: false";
    let lines = read(settings, samples()).await.unwrap();
    assert_eq!(lines[0], "asked for m in 0..=99");
    assert!(lines[1].contains("east") && lines[1].contains("[10, 20, 60]"), "{lines:?}");
}

#[tokio::test(start_paused = true)]
async fn a_failure_is_a_warning_and_returns_no_remote_series() {
    let mut damaged = [frame(10), frame(20)].concat();
    *damaged.last_mut().unwrap() ^= 1;
    for (settings, answer, warning) in [
        ("", (0, "", Vec::new()), "context deadline exceeded"),
        ("", (500, "", b"no disk\n".to_vec()), "500 Internal Server Error: no disk"),
        ("", (200, "text/html", Vec::new()), "unsupported content type \"text/html\""),
        ("", (200, SAMPLES, b"hello".to_vec()), "invalid response"),
        ("", (200, STREAMED, damaged), "checksum"),
        ("", (200, STREAMED, frame(10)[..9].to_vec()), "ends within a frame"),
        ("chunked_read_limit: 9", (200, STREAMED, frame(10)), "exceeds chunked_read_limit"),
    ] {
        let lines = read(settings, answer).await.unwrap();
        assert!(
            lines[1] == LOCAL && lines[2].starts_with("remote_read: old: ") && lines[2].contains(warning),
            "{lines:?}"
        );
    }
}

#[tokio::test]
async fn a_response_counts_against_the_memory_of_the_query() {
    for answer in [(200, SAMPLES, vec![0xff, 0xff, 0xff, 0x7f]), (200, STREAMED, frame(10).repeat(100))] {
        assert!(matches!(read("", answer).await, Err(QueryError::OverBudget { .. })));
    }
}
