//! OTLP: the series are those that a real Prometheus makes of the same requests.

use std::collections::BTreeMap;
use std::path::Path;
use std::process::{Command, Stdio};

use processes::free_ports;
use serde_json::{Value, json};

use crate::cluster::{TIMEOUT, binary, wait_until};
use crate::http::{get, get_json, post, post_with};
use crate::remote_write::Server;

/// Sections `otlp` of the configuration.
const SETTINGS: [&str; 7] = [
    "{}",
    "{translation_strategy: UnderscoreEscapingWithoutSuffixes, keep_identifying_resource_attributes: true}",
    "{translation_strategy: NoUTF8EscapingWithSuffixes, promote_resource_attributes: [k8s.pod.name, _own]}",
    "{translation_strategy: NoTranslation, promote_scope_metadata: true}",
    "{promote_all_resource_attributes: true, ignore_resource_attributes: [host.id], promote_scope_metadata: true}",
    "{convert_histograms_to_nhcb: true, label_name_underscore_sanitization: false}",
    "{label_name_preserve_multiple_underscores: false, promote_resource_attributes: [a__b.c]}",
];

const NAMES: [&str; 12] = [
    "http.server.duration",
    "requests_total",
    "total.requests",
    "requests.ratio",
    "a__b..c",
    "_leading",
    "9lives",
    "bytes.per_second",
    "seconds",
    "per.x:y",
    "trailing_",
    "größe",
];

const UNITS: [&str; 14] =
    ["", "1", "s", "By", "By/s", "{request}", "{request}/s", "%", "m/h", " KiBy ", "foo/bar", "__x_/y_", "/s", "s/"];

fn attribute(key: &str, value: Value) -> Value {
    json!({"key": key, "value": value})
}

fn text(key: &str, value: &str) -> Value {
    attribute(key, json!({"stringValue": value}))
}

/// Metrics of all types with all names and units. Each has its own label, because several may get the same name.
fn named_metrics(time: &str) -> Vec<Value> {
    let mut metrics = Vec::new();
    for (name, unit) in NAMES.iter().flat_map(|name| UNITS.iter().map(move |unit| (name, unit))) {
        for kind in ["gauge", "counter", "updown", "summary"] {
            let point = json!([{
                "timeUnixNano": time,
                "asInt": metrics.len().to_string(),
                "attributes": [text("case", &metrics.len().to_string())],
            }]);
            let contents = match kind {
                "gauge" => json!({"gauge": {"dataPoints": point}}),
                "summary" => json!({"summary": {"dataPoints": [{
                    "timeUnixNano": time, "count": "3", "sum": 1.5, "quantileValues": [{"quantile": 0.5, "value": 2}],
                    "attributes": [text("case", &metrics.len().to_string())],
                }]}}),
                _ => json!({"sum": {
                    "dataPoints": point, "aggregationTemporality": 2, "isMonotonic": kind == "counter",
                }}),
            };
            let mut metric = contents.as_object().unwrap().clone();
            metric.extend([("name".to_owned(), json!(name)), ("unit".to_owned(), json!(unit))]);
            metrics.push(Value::Object(metric));
        }
    }
    metrics
}

/// Histograms of both kinds, special values, and attributes whose names become equal.
fn other_metrics(earlier: &str, time: &str) -> Vec<Value> {
    let attributes = json!([
        text("a.b", "1"),
        text("a_b", "2"),
        text("__name__", "x"),
        text("__reserved__", "r"),
        text("_one", "o"),
        text("1st", "f"),
        text("x__y", "z"),
        text("empty", ""),
        text("job", "own"),
        text("k8s.pod.name", "of the point"),
        attribute("flag", json!({"boolValue": true})),
        attribute("int", json!({"intValue": "-7"})),
        attribute("double", json!({"doubleValue": 1e-7})),
        attribute("whole", json!({"doubleValue": 3})),
        attribute("bytes", json!({"bytesValue": "AAH/"})),
        attribute("list", json!({"arrayValue": {"values": [{"intValue": 1}, {"stringValue": "<é\"\n>"}, {}]}})),
        attribute(
            "map",
            json!({"kvlistValue": {"values": [text("b", "2"), attribute("a", json!({"doubleValue": 0.5}))]}})
        ),
    ]);
    let timing = |more: Value| {
        let mut point = json!({"timeUnixNano": time, "startTimeUnixNano": earlier, "attributes": attributes});
        point.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
        point
    };
    let explicit = |count: &str, counts: Value, bounds: Value| {
        timing(json!({"count": count, "sum": 4.25, "bucketCounts": counts, "explicitBounds": bounds}))
    };
    let exponential = |scale: i32, counts: Value, offset: i32| {
        let positive = json!({"offset": offset, "bucketCounts": counts});
        let negative = json!({"offset": -3, "bucketCounts": ["1", "0", "0", "0", "2"]});
        timing(
            json!({"count": "9", "sum": 1, "scale": scale, "zeroCount": 1, "positive": positive, "negative": negative}),
        )
    };
    let histogram = |name: &str, kind: &str, point: Value| json!({"name": name, "unit": "s", kind: {"aggregationTemporality": 2, "dataPoints": [point]}});
    vec![
        json!({"name": "points", "gauge": {"dataPoints": [
            {"timeUnixNano": earlier, "asDouble": 1.5, "attributes": attributes},
            {"timeUnixNano": time, "asDouble": "NaN", "attributes": attributes},
        ]}}),
        json!({"name": "ended", "gauge": {"dataPoints": [
            {"timeUnixNano": earlier, "asDouble": 1.5}, {"timeUnixNano": time, "flags": 1},
        ]}}),
        histogram("explicit", "histogram", explicit("6", json!(["0", "1", "2", "3"]), json!([0.5, 1, 2.5]))),
        histogram("sparse", "histogram", explicit("3", json!([1, 0, 0, 0, 0, 0, 2]), json!([1, 2, 3, 4, 5, 6]))),
        histogram(
            "exponential",
            "exponentialHistogram",
            exponential(3, json!(["1", "0", "0", "0", "0", "3", "1"]), -2),
        ),
        histogram(
            "fine",
            "exponentialHistogram",
            exponential(10, json!(["1", "1", "1", "0", "0", "0", "0", "1", "1"]), 5),
        ),
    ]
}

/// A request for a resource.
fn request(instance: &str, metrics: Vec<Value>) -> Value {
    json!({"resourceMetrics": [{
        "resource": {"attributes": [
            text("service.name", "shop"), text("service.namespace", "web"), text("service.instance.id", instance),
            text("k8s.pod.name", "pod-1"), text("host.id", "h"), text("_own", "o"), text("a__b.c", "d"),
        ]},
        "scopeMetrics": [{
            "scope": {"name": "lib", "version": "1.2", "attributes": [text("the.key", "v")]},
            "schemaUrl": "http://schema",
            "metrics": metrics,
        }],
    }]})
}

/// All samples of an instance by series, as JSON. Ringwood's zero threshold of `1e-128` reads as the 0 that Prometheus stores.
fn series(port: u16, instance: &str, time: f64) -> BTreeMap<String, Value> {
    let query = format!("%7Binstance%3D%22{instance}%22%7D%5B1h%5D");
    let answer = get_json(port, &format!("/api/v1/query?query={query}&time={time}")).unwrap_or_default();
    let answer: Value =
        serde_json::from_str(&answer.to_string().replace(r#""-1e-128","1e-128""#, r#""-0","0""#)).unwrap();
    let all = answer["data"]["result"].as_array().cloned().unwrap_or_default();
    all.into_iter().map(|series| (series["metric"].to_string(), series)).collect()
}

fn start(program: &Path, folder: &Path, port: u16, flags: &[&str]) -> Server {
    let server = Command::new(program)
        .arg(format!("--config.file={}", folder.join("prometheus.yml").display()))
        .arg(format!("--web.listen-address=127.0.0.1:{port}"))
        .args(["--log.level=error", "--web.enable-otlp-receiver", "--web.enable-lifecycle"])
        .args(flags)
        .stdout(Stdio::null())
        .spawn();
    let server = Server(server.unwrap());
    wait_until("the server is ready", TIMEOUT, || get(port, "/-/ready").filter(|(status, _)| *status == 200));
    server
}

/// Starts Ringwood and Prometheus with the `prometheus.yml` of a folder. Returns them with their ports, and the time in seconds.
fn start_both(folder: &Path, feature: &str) -> Option<([Server; 2], [u16; 2], f64)> {
    let Some(program) = testkit::tool("prometheus") else {
        testkit::skip("a comparison of OTLP", "there is no prometheus: `make tools` builds it");
        return None;
    };
    let path = |name: &str| folder.join(name).display().to_string();
    let feature = format!("--enable-feature={feature}");
    let [ours, theirs] = free_ports(2)[..] else { unreachable!("two ports were requested") };
    let servers = [
        start(&binary(), folder, ours, &[&format!("--storage.path={}", path("ours")), "--shards=1", &feature]),
        start(&program, folder, theirs, &[&format!("--storage.tsdb.path={}", path("theirs")), &feature]),
    ];
    let now = get_json(ours, "/api/v1/query?query=time()").unwrap();
    Some((servers, [ours, theirs], now["data"]["result"][1].as_str().unwrap().parse::<f64>().unwrap().floor()))
}

#[test]
fn deltas_become_the_totals_that_prometheus_has() {
    let folder = tempfile::tempdir().unwrap();
    std::fs::write(folder.path().join("prometheus.yml"), "scrape_configs: []\n").unwrap();
    let Some((_servers, ports, now)) = start_both(folder.path(), "otlp-deltatocumulative") else { return };
    for step in 1..=4 {
        let [start, time] = [step - 1, step].map(|step| format!("{}000000000", now - 50.0 + f64::from(step) * 10.0));
        let metric = |name: &str, kind: &str, mut point: Value| {
            point["startTimeUnixNano"] = json!(start);
            point["timeUnixNano"] = json!(time);
            // The order of attributes does not matter.
            let mut attributes = [text("a", "1"), text("b", "2")];
            attributes.rotate_left(step as usize % 2);
            point["attributes"] = json!(attributes);
            json!({"name": name, kind: {"aggregationTemporality": 1, "isMonotonic": true, "dataPoints": [point]}})
        };
        let explicit = json!({"count": 1 + step, "sum": 0.5, "bucketCounts": [1, step], "explicitBounds": [1]});
        let positive = json!({"offset": step - 3, "bucketCounts": [1, 2]});
        let exponential = json!({"count": 4, "sum": 2, "scale": step % 2, "zeroCount": 1, "positive": positive});
        let metrics = vec![
            metric("whole", "sum", json!({"asInt": step})),
            metric("fractions", "sum", json!({"asDouble": 0.25})),
            metric("explicit", "histogram", explicit),
            metric("exponential", "exponentialHistogram", exponential),
        ];
        let request = request("0", metrics);
        for port in ports {
            assert_eq!(post(port, "/api/v1/otlp/v1/metrics", &request), Some((200, String::new())));
        }
    }
    let [ours, theirs] = ports.map(|port| series(port, "0", now));
    assert_eq!(theirs.len(), 8, "{theirs:?}");
    assert_eq!(ours, theirs);
}

#[test]
fn series_are_those_of_prometheus() {
    let folder = tempfile::tempdir().unwrap();
    let configure = |settings: &str| {
        std::fs::write(folder.path().join("prometheus.yml"), format!("scrape_configs: []\notlp: {settings}\n"))
            .unwrap();
    };
    configure(SETTINGS[0]);
    let Some((_servers, [ours, theirs], now)) = start_both(folder.path(), "") else { return };
    let [earlier, time] = [now - 400.0, now].map(|time| format!("{time}000000000"));
    for (settings, instance) in SETTINGS.iter().zip(["0", "1", "2", "3", "4", "5", "6"]) {
        configure(settings);
        let mut metrics = named_metrics(&time);
        metrics.extend(other_metrics(&earlier, &time));
        let request = request(instance, metrics);
        for port in [ours, theirs] {
            assert_eq!(post_with(port, "/-/reload", &[], &[]).map(|(status, _)| status), Some(200), "{settings}");
            assert_eq!(post(port, "/api/v1/otlp/v1/metrics", &request), Some((200, String::new())), "{settings}");
        }
        let ours = series(ours, instance, now);
        let theirs = series(theirs, instance, now);
        assert!(theirs.len() > NAMES.len() * UNITS.len() * 4, "{} series", theirs.len());
        for (labels, series) in &theirs {
            assert_eq!(ours.get(labels), Some(series), "{settings}: {labels}");
        }
        assert_eq!(
            ours.len(),
            theirs.len(),
            "{settings}: {:?}",
            ours.keys().find(|labels| !theirs.contains_key(*labels))
        );
    }

    let delta = json!({"name": "delta", "sum": {"aggregationTemporality": 1, "dataPoints": [{"timeUnixNano": time}]}});
    let good = json!({"name": "good", "gauge": {"dataPoints": [{"timeUnixNano": time, "asInt": 1}]}});
    let fault = "invalid temporality and type combination for metric \"delta\"\n";
    let answer = post(ours, "/api/v1/otlp/v1/metrics", &request("d", vec![delta, good]));
    assert_eq!(answer, Some((400, fault.to_owned())));
    assert_eq!(series(ours, "d", now).len(), 2, "the other metric and target_info");
}
