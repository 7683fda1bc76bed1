//! Remote write: the cases of the receiver compliance tests, and invalid requests.

use std::sync::Arc;

use api::{ApiConfig, WriteError};
use axum::body::Body;
use http::{Request, header};
use model::{Labels, STALE_NAN, Value};
use receiver::Rejection;
use record::{PushedRef, PushedSeries, SentExemplar};

use crate::protobuf::{Bytes, pair, zigzag};
use crate::server::{Answer, NOW_MS, Process, Server, Writes, block_on};

const V2: &str = "application/x-protobuf;proto=io.prometheus.write.v2.Request";
const WRITTEN: [&str; 3] = [
    "x-prometheus-remote-write-samples-written",
    "x-prometheus-remote-write-histograms-written",
    "x-prometheus-remote-write-exemplars-written",
];

fn server() -> (Server, Arc<Writes>) {
    let writes = Arc::new(Writes::default());
    let process = Process { writes: Some(writes.clone()), ..Process::default() };
    let config = ApiConfig { remote_write_is_enabled: true, start_timestamps_are_stored: true, ..ApiConfig::default() };
    (Server::new(process, config), writes)
}

fn send_with(server: &Server, content_type: &str, headers: &[(&str, &str)], body: Vec<u8>) -> Answer {
    let request = Request::post("/api/v1/write").header(header::CONTENT_TYPE, content_type);
    let request = headers.iter().fold(request, |request, (name, value)| request.header(*name, *value));
    block_on(server.ask(request.body(Body::from(body)).unwrap()))
}

fn send(server: &Server, content_type: &str, message: &Bytes) -> Answer {
    let body = snap::raw::Encoder::new().compress_vec(&message.0).unwrap();
    send_with(server, content_type, &[("content-encoding", "snappy")], body)
}

/// The numbers of written floats, histograms and exemplars in the headers of a response.
fn written(answer: &Answer) -> [u64; 3] {
    WRITTEN.map(|name| answer.headers[name].to_str().unwrap().parse().unwrap())
}

/// The stored series as text: labels, then each sample with its time, then exemplars.
fn stored(writes: &Writes) -> Vec<String> {
    let text = |(_, series): (_, PushedSeries)| {
        let mut text = series.labels.to_string();
        for (time, value, start) in PushedRef::from(&series).samples_with_starts() {
            let value = match value {
                Value::Float(value) if model::is_stale(*value) => "stale".to_owned(),
                Value::Float(value) => value.to_string(),
                Value::Histogram(histogram) if histogram.is_stale() => "stale histogram".to_owned(),
                Value::Histogram(histogram) => format!("{}/{}", histogram.count, histogram.schema),
            };
            let start = if start == 0 { String::new() } else { format!("^{start}") };
            text.push_str(&format!(" {value}@{time}{start}"));
        }
        for SentExemplar { exemplar, .. } in &series.exemplars {
            text.push_str(&format!(" #{}={}@{}", exemplar.labels, exemplar.value, exemplar.timestamp.as_ms()));
        }
        text
    };
    std::mem::take(&mut *writes.series.lock().unwrap()).into_iter().map(text).collect()
}

/// A request of version 2 whose texts are collected.
#[derive(Default)]
struct V2Request {
    symbols: Vec<String>,
    series: Vec<Bytes>,
}

impl V2Request {
    fn symbol(&mut self, text: &str) -> u64 {
        if self.symbols.is_empty() {
            self.symbols.push(String::new());
        }
        let at = self.symbols.iter().position(|symbol| symbol == text).unwrap_or_else(|| {
            self.symbols.push(text.to_owned());
            self.symbols.len() - 1
        });
        at as u64
    }

    fn symbols(&mut self, pairs: &[(&str, &str)]) -> Vec<u64> {
        pairs.iter().flat_map(|(name, value)| [self.symbol(name), self.symbol(value)]).collect()
    }

    /// Adds a series with these labels and other fields.
    fn series(mut self, labels: &[(&str, &str)], rest: impl FnOnce(&mut Self, Bytes) -> Bytes) -> Self {
        let refs = self.symbols(labels);
        let series = rest(&mut self, Bytes::default().numbers(1, &refs));
        self.series.push(series);
        self
    }

    fn encode(self) -> Bytes {
        let symbols = self.symbols.iter().fold(Bytes::default(), |bytes, symbol| bytes.bytes(4, symbol.as_bytes()));
        self.series.into_iter().fold(symbols, |bytes, series| bytes.message(5, series))
    }
}

fn float(value: f64, time: u64) -> Bytes {
    Bytes::default().double(1, value).number(2, time)
}

/// An integer histogram with the buckets 1 and 2.
fn histogram(count: u64) -> Bytes {
    Bytes::default()
        .number(1, count)
        .double(3, 4.5)
        .signed(4, 1)
        .number(6, 0)
        .message(11, Bytes::default().signed(1, -1).number(2, 2))
        .numbers(12, &[zigzag(1), zigzag(1)])
        .number(15, 5)
}

fn exemplar(request: &mut V2Request, labels: &[(&str, &str)], value: f64, time: u64) -> Bytes {
    let refs = request.symbols(labels);
    Bytes::default().numbers(1, &refs).double(2, value).number(3, time)
}

/// Sends a series of version 2 named `m`, and checks the counts and what is stored of it.
#[track_caller]
fn check(what: &str, rest: impl FnOnce(&mut V2Request, Bytes) -> Bytes, counts: [u64; 3], expected: &str) {
    let (server, writes) = server();
    let request = V2Request::default().series(&[("__name__", "m")], rest).encode();
    let answer = send(&server, V2, &request);
    assert_eq!((answer.status.as_u16(), answer.body.as_str(), written(&answer)), (204, "", counts), "{what}");
    assert_eq!(stored(&writes), [format!("m {expected}")], "{what}");
}

#[test]
fn headers_select_the_protocol() {
    let (server, writes) = server();
    let v1 = Bytes::default().message(1, Bytes::default().message(1, pair("__name__", "a")).message(2, float(1.0, 1)));
    for content_type in ["", "application/x-protobuf", "application/x-protobuf; proto=prometheus.WriteRequest"] {
        let answer = send(&server, content_type, &v1);
        assert_eq!(answer.status, 204, "{content_type}: {}", answer.body);
        assert!(!answer.headers.contains_key(WRITTEN[0]), "version 1 has no such headers");
        assert_eq!(stored(&writes), ["a 1@1"]);
    }
    for content_type in ["text/plain", "application/json", "application/x-protobuf;proto=x", "application/x-protobuf;x"]
    {
        assert_eq!(send(&server, content_type, &v1).status, 415, "{content_type}");
    }
    for encoding in ["gzip", "deflate"] {
        let answer = send_with(&server, V2, &[("content-encoding", encoding)], Vec::new());
        assert_eq!((answer.status.as_u16(), answer.body.starts_with(encoding)), (415, true), "{encoding}");
    }
}

#[test]
fn corrupt_bodies_are_refused() {
    let (server, writes) = server();
    let compressed = |bytes: &[u8]| snap::raw::Encoder::new().compress_vec(bytes).unwrap();
    let mut bomb = compressed(&vec![0; 1 << 20]);
    // The uncompressed length: 128 MiB.
    bomb.splice(..3, [0x80, 0x80, 0x80, 0x40]);
    let empty_series: Vec<u8> = [5 << 3 | 2, 0].repeat(15 << 20);
    for (body, status, fault) in [
        (b"junk".to_vec(), 400, "snappy: corrupt input"),
        (compressed(b"\xff\xff"), 400, "varint"),
        (bomb, 400, "decoded size exceeds the 33554432 bytes limit"),
        (vec![0; (32 << 20) + 1], 413, "request body exceeds the 33554432 bytes limit"),
        (compressed(&empty_series), 413, "send fewer series at a time"),
    ] {
        let answer = send_with(&server, V2, &[], body);
        assert_eq!((answer.status.as_u16(), written(&answer)), (status, [0; 3]), "{}", answer.body);
        assert!(answer.body.contains(fault), "{fault}: {}", answer.body);
    }
    assert!(writes.series.lock().unwrap().is_empty());
}

#[test]
fn samples_of_every_kind_are_stored() {
    let many =
        |_: &mut V2Request, series: Bytes| (1..=3000).fold(series, |series, time| series.message(2, float(1.5, time)));
    let all: Vec<String> = (1..=3000).map(|time| format!("1.5@{time}")).collect();
    check("thousands of samples", many, [3000, 0, 0], &all.join(" "));
    check("a staleness marker", |_, series| series.message(2, float(STALE_NAN, 3)), [1, 0, 0], "stale@3");
    let with_start = |_: &mut V2Request, series: Bytes| series.message(2, float(2.0, 9).number(3, 4));
    check("a start timestamp", with_start, [1, 0, 0], "2@9^4");
    let backwards = |_: &mut V2Request, series: Bytes| series.message(2, float(2.0, 9)).message(2, float(1.0, 4));
    check("samples in any order", backwards, [2, 0, 0], "1@4 2@9");
    check("an integer histogram", |_, series| series.message(3, histogram(3)), [0, 1, 0], "3/1@5");
    let stale =
        |_: &mut V2Request, series: Bytes| series.message(3, Bytes::default().double(3, STALE_NAN).number(15, 5));
    check("a stale histogram", stale, [0, 1, 0], "stale histogram@5");
    let floats = Bytes::default()
        .double(2, 3.5)
        .double(3, 1.0)
        .signed(4, 8)
        .double(7, 1.0)
        .message(8, Bytes::default().signed(1, 0).number(2, 1))
        .doubles(10, &[2.5])
        .number(15, 6)
        .number(17, 2);
    check("a float histogram, negative side", move |_, series| series.message(3, floats), [0, 1, 0], "3.5/8@6^2");
    let fine = histogram(3).signed(4, 20);
    check("a schema that is too fine", move |_, series| series.message(3, fine), [0, 1, 0], "3/8@5");
    let custom = Bytes::default()
        .number(1, 3)
        .double(3, 1.0)
        .signed(4, -53)
        .message(11, Bytes::default().signed(1, 0).number(2, 2))
        .numbers(12, &[zigzag(1), zigzag(1)])
        .number(15, 5)
        .doubles(16, &[0.5]);
    check("custom buckets", move |_, series| series.message(3, custom), [0, 1, 0], "3/-53@5");
}

#[test]
fn exemplars_are_stored() {
    for (labels, value, time, expected) in [
        (&[("trace_id", "a"), ("span_id", "b")][..], -1.0, 3, "#{span_id=\"b\", trace_id=\"a\"}=-1@3"),
        (&[("ünï", "\n")], f64::INFINITY, 4, "#{\"ünï\"=\"\\n\"}=inf@4"),
        // Without a timestamp it has that of its sample.
        (&[], 0.0, 0, "#{}=0@7"),
    ] {
        let rest = |request: &mut V2Request, series: Bytes| {
            series.message(2, float(1.0, 7)).message(4, exemplar(request, labels, value, time))
        };
        check("a sample with an exemplar", rest, [1, 0, 1], &format!("1@7 {expected}"));
    }
    // Prometheus sends them like this.
    let alone = |request: &mut V2Request, series: Bytes| {
        let first = exemplar(request, &[("a", "b")], 1.0, 3);
        series.message(4, first).message(4, exemplar(request, &[("a", "c")], 2.0, 4))
    };
    check("exemplars without a sample", alone, [0, 0, 2], "#{a=\"b\"}=1@3 #{a=\"c\"}=2@4");
}

#[test]
fn metadata_of_every_type_are_accepted() {
    for metric_type in 0..=8 {
        let rest = |request: &mut V2Request, series: Bytes| {
            let help = request.symbol("Help.");
            let metadata = Bytes::default().number(1, metric_type).number(3, help).number(4, 0);
            series.message(2, float(1.0, 7)).message(5, metadata)
        };
        check("metadata", rest, [1, 0, 0], "1@7");
    }
}

#[test]
fn one_invalid_series_costs_only_itself() {
    let sample = |_: &mut V2Request, series: Bytes| series.message(2, float(1.0, 7));
    let long = "x".repeat(1 << 20);
    for (labels, fault) in [
        (&[][..], "invalid metric name or labels, got {}"),
        (&[("a", "b")], "invalid metric name or labels, got {a=\"b\"}"),
        (&[("__name__", ""), ("a", "b")], "invalid metric name or labels, got {a=\"b\"}"),
        (&[("__name__", "m"), ("", "b")], "invalid metric name or labels, got m{\"\"=\"b\"}"),
        (&[("__name__", "m"), ("a", "b"), ("a", "c")], "labels m{a=\"c\"}, duplicated label a"),
        (&[("a", "b"), ("__name__", "m"), ("a", &long)], "labels m{a=\"xxx"),
    ] {
        let (server, writes) = server();
        let request = V2Request::default().series(&[("__name__", "good"), ("a", "é.\n ")], sample);
        let request = request.series(labels, sample).series(&[("z", "1"), ("__name__", "good")], sample).encode();
        let answer = send(&server, V2, &request);
        assert_eq!((answer.status.as_u16(), written(&answer)), (400, [2, 0, 0]), "{fault}");
        assert!(answer.body.contains(fault) && answer.body.len() < 2000, "{fault}: {}", answer.body);
        assert_eq!(stored(&writes), ["good{a=\"é.\\n \"} 1@7", "good{z=\"1\"} 1@7"], "{fault}");
    }
    let (server, writes) = server();
    let label = |value: &str| V2Request::default().series(&[("__name__", "m"), ("a", value)], sample).encode();
    assert_eq!(send(&server, V2, &label(&long)).status, 204);
    assert_eq!(stored(&writes)[0].len(), long.len() + "m{a=\"\"} 1@7".len());
}

#[test]
fn one_invalid_sample_costs_only_itself() {
    let late = NOW_MS as u64 + 600_001;
    for (wrong, counts, fault) in [
        (
            Bytes::default().message(3, histogram(2)),
            [1, 0, 0],
            "3 observations found in buckets, but the Count field is 2",
        ),
        (Bytes::default().message(3, histogram(3).signed(4, 99)), [1, 0, 0], "schema 99"),
        (Bytes::default().message(2, float(1.0, late)), [1, 0, 0], "too far in the future for series m"),
        (Bytes::default().message(2, float(2.0, 7)), [1, 0, 0], "duplicate sample for timestamp for series m"),
        (Bytes::default().message(4, Bytes::default().number(1, 1)), [1, 0, 0], "invalid labelRefs length 1"),
        (Bytes::default().message(4, Bytes::default().numbers(1, &[1, 99])), [1, 0, 0], "symbol 99 is outside"),
    ] {
        let (server, writes) = server();
        let rest = |_: &mut V2Request, mut series: Bytes| {
            series = series.message(2, float(1.0, 7));
            series.0.extend(wrong.0);
            series
        };
        let answer = send(&server, V2, &V2Request::default().series(&[("__name__", "m")], rest).encode());
        assert_eq!((answer.status.as_u16(), written(&answer)), (400, counts), "{}", answer.body);
        assert!(answer.body.contains(fault), "{fault}: {}", answer.body);
        assert_eq!(stored(&writes), ["m 1@7"]);
    }
    let (server, _) = server();
    let answer = send(&server, V2, &V2Request::default().series(&[("__name__", "m")], |_, series| series).encode());
    let fault = "TimeSeries must contain at least one sample or histogram for series m\n";
    assert_eq!((answer.status.as_u16(), answer.body.as_str()), (400, fault));
}

#[test]
fn text_that_is_not_utf8_makes_its_series_invalid() {
    let (server, writes) = server();
    let series = |value: &[u8]| {
        let label = Bytes::default().bytes(1, b"a").bytes(2, value);
        Bytes::default().message(1, pair("__name__", "m")).message(1, label).message(2, float(1.0, 7))
    };
    let request = Bytes::default().message(1, series(b"\xff")).message(1, series(b"b"));
    // Version 1 has no errors for invalid labels, as in Prometheus.
    assert_eq!(send(&server, "", &request).status, 204);
    assert_eq!(stored(&writes), ["m{a=\"b\"} 1@7"]);
    let metrics = server.registry.encode().unwrap();
    assert!(metrics.contains("ringwood_api_rejected_samples_total{protocol=\"remote_write_1\"} 1\n"), "{metrics}");
}

#[test]
fn what_storage_rejects_is_reported() {
    let (server, writes) = server();
    let labels = Labels::from_pairs([("__name__", "m")]);
    let rejection = |reason: &str, floats, exemplars| Rejection {
        series: Some(labels.clone()),
        reason: reason.to_owned(),
        floats,
        histograms: 0,
        exemplars,
    };
    *writes.rejections.lock().unwrap() = vec![
        rejection("out of order sample", 1, 0),
        rejection("too long", 0, 1),
        rejection("out of order exemplar", 0, 1),
    ];
    let request = V2Request::default().series(&[("__name__", "m")], |request, series| {
        let exemplar = exemplar(request, &[], 1.0, 3);
        series.message(2, float(1.0, 7)).message(2, float(1.0, 8)).message(4, exemplar)
    });
    let request = request.encode();
    let answer = send(&server, V2, &request);
    let fault = "out of order sample for series m\nout of order exemplar for series m\n";
    assert_eq!((answer.status.as_u16(), answer.body.as_str(), written(&answer)), (400, fault, [1, 0, 0]));

    *writes.error.lock().unwrap() = Some(WriteError::Unavailable("no leader".to_owned()));
    let answer = send(&server, V2, &request);
    assert_eq!(
        (answer.status.as_u16(), answer.body.as_str(), written(&answer)),
        (503, "no leader (err-ringwood-push-busy)\n", [0; 3])
    );
    assert_eq!(answer.headers[header::RETRY_AFTER], "5");
}

#[test]
fn samples_are_for_one_tenant() {
    let (server, writes) = server();
    let request =
        V2Request::default().series(&[("__name__", "m")], |_, series| series.message(2, float(1.0, 7))).encode();
    let body = snap::raw::Encoder::new().compress_vec(&request.0).unwrap();
    assert_eq!(send_with(&server, V2, &[("x-scope-orgid", "team-a")], body.clone()).status, 204);
    assert_eq!(writes.series.lock().unwrap()[0].0.as_str(), "team-a");
    let answer = send_with(&server, V2, &[("x-scope-orgid", "a|b")], body);
    let fault = "header X-Scope-OrgID names several tenants; samples are for one\n";
    assert_eq!((answer.status.as_u16(), answer.body.as_str()), (400, fault));
}
