use model::{Timestamp, Value};
use proptest::prelude::*;

use super::names::Suffix;
use super::*;
use crate::Protocol;

const NAMING: Naming =
    Naming { adds_suffixes: true, allows_utf8: false, prefixes_underscores: true, keeps_underscores: true };

fn settings() -> OtlpSettings {
    let lookback = Duration::from_secs(300);
    OtlpSettings {
        adds_suffixes: true,
        prefixes_underscores: true,
        keeps_underscores: true,
        lookback,
        ..Default::default()
    }
}

/// The series of a request in JSON, and what is wrong with it.
fn read(request: &str) -> (Vec<String>, String) {
    read_with(request, &settings(), 10_000)
}

fn read_with(request: &str, settings: &OtlpSettings, now_ms: i64) -> (Vec<String>, String) {
    let mut received = Received::new(Protocol::Otlp, Timestamp(now_ms), true);
    let mut memory = RequestMemory::unlimited();
    let body = Bytes::copy_from_slice(request.as_bytes());
    if let Err(refusal) = read_otlp(body, OtlpEncoding::Json, Compression::None, settings, &mut received, &mut memory) {
        return (Vec::new(), refusal.to_string());
    }
    let shown = received.series.iter().map(|series| {
        let samples = series.samples_with_starts().map(|(time, value, start)| match value {
            Value::Float(value) => format!(" {value}@{time}^{start}"),
            Value::Histogram(histogram) => format!(" {histogram}@{time}^{start}"),
        });
        let exemplars = series.exemplars.iter().map(|it| format!(" #{}={}", it.exemplar.labels, it.exemplar.value));
        let delta = series.delta.map(|range| format!(" ({}, {}]", range.start_ns, range.end_ns)).unwrap_or_default();
        format!("{}{}{}{delta}", series.labels, samples.collect::<String>(), exemplars.collect::<String>())
    });
    (shown.collect(), received.faults.to_string())
}

fn metrics(metrics: &str) -> String {
    format!(r#"{{"resourceMetrics":[{{"scopeMetrics":[{{"metrics":[{metrics}]}}]}}]}}"#)
}

#[test]
fn the_site_of_a_resource_is_kept_whatever_is_promoted() {
    let attribute = |value| format!(r#""attributes":[{{"key":"k8s.cluster","value":{{"stringValue":"{value}"}}}}]"#);
    let point = r#""timeUnixNano":"1000000","asInt":"1""#;
    let metric = format!(r#"{{"name":"a","gauge":{{"dataPoints":[{{{point}}},{{{point},{}}}]}}}}"#, attribute("rook"));
    let request =
        metrics(&metric).replace(r#""scopeMetrics""#, &format!(r#""resource":{{{}}},"scopeMetrics""#, attribute("eu")));
    for promoted in [Promoted::default(), Promoted::AllBut(["k8s.cluster".to_owned()].into())] {
        let settings = OtlpSettings { promoted, site_label: Some("k8s_cluster".to_owned()), ..settings() };
        let (mut series, _) = read_with(&request, &settings, 0);
        series.sort();
        assert_eq!(
            series,
            [r#"a{exported_k8s_cluster="rook", k8s_cluster="eu"} 1@1^0"#, r#"a{k8s_cluster="eu"} 1@1^0"#]
        );
    }
}

#[test]
fn only_the_first_point_of_a_millisecond_is_kept() {
    let points =
        [1_000_000, 1_000_500, 2_000_000].map(|ns| format!(r#"{{"timeUnixNano":"{ns}","asInt":"{}"}}"#, ns % 7));
    let (series, faults) =
        read(&metrics(&format!(r#"{{"name":"a","gauge":{{"dataPoints":[{}]}}}}"#, points.join(","))));
    assert_eq!([series.join(", "), faults], ["a 1@1^0, a 2@2^0", ""]);
}

#[test]
fn deltas_for_shards_are_marked_also_within_one_millisecond() {
    let points = [
        r#"{"startTimeUnixNano":5,"timeUnixNano":1000000,"asInt":3}"#,
        r#"{"timeUnixNano":1000001,"asInt":4}"#,
        r#"{"timeUnixNano":9000000000000,"asInt":5}"#,
        r#"{"timeUnixNano":2000000,"flags":1}"#,
    ];
    let sum = format!(r#"{{"aggregationTemporality":1,"isMonotonic":true,"dataPoints":[{}]}}"#, points.join(","));
    let gauge = r#"{"name":"b","gauge":{"dataPoints":[{"timeUnixNano":1000000,"asInt":1}]}}"#;
    let request = metrics(&format!(r#"{{"name":"a","sum":{sum}}},{gauge}"#));
    let (series, faults) = read_with(&request, &OtlpSettings { deltas: Deltas::Summed, ..settings() }, 0);
    assert_eq!(
        series,
        ["a_total 3@1^0 (5, 1000000]", "a_total 4@1^0 (1000001, 1000001]", "a_total NaN@2^0", "b 1@1^0"]
    );
    assert!(faults.contains("too far in the future"), "{faults}");
}

#[test]
fn names_without_anything_valid_are_errors() {
    let metric = |name: &str| NAMING.metric(name, "", Suffix::None);
    assert_eq!(metric("a.b").unwrap(), "a_b");
    assert_eq!(metric("é").unwrap_err().to_string(), "normalization for metric \"é\" resulted in empty name");
    assert_eq!(metric("").unwrap_err().to_string(), "normalization for metric \"\" resulted in empty name");
    let label = NAMING.label("éé").unwrap_err().to_string();
    assert_eq!(label, "normalization for label name \"éé\" resulted in invalid name \"__\"");
    assert_eq!(NAMING.label("").unwrap_err().to_string(), "label name is empty");
}

#[test]
fn one_invalid_metric_costs_only_itself() {
    let request = metrics(
        r#"{"name":"d","histogram":{"aggregationTemporality":"AGGREGATION_TEMPORALITY_DELTA","dataPoints":[{}]}},
           {"name":"e","exponentialHistogram":{"aggregationTemporality":2,"dataPoints":[{"scale":-5}]}},
           {"name":"f","exponentialHistogram":{"aggregationTemporality":2,"dataPoints":[{"count":"1"}]}},
           {"name":"g"},
           {"name":"h","gauge":{"dataPoints":[{"timeUnixNano":"5000000","asInt":"7"},{"timeUnixNano":999000000000000}]}}"#,
    );
    let (series, faults) = read(&request);
    assert_eq!(series, ["h 7@5^0"]);
    let faults: Vec<&str> = faults.lines().collect();
    assert_eq!(faults.len(), 5, "{faults:?}");
    for (fault, expected) in faults.iter().zip([
        "invalid temporality and type combination for metric \"d\"",
        "Scale must be >= -4, was -5 for series e",
        "0 observations found in buckets, but the Count field is 1",
        "metric \"g\" has an unsupported type",
        "out of bounds: timestamp is too far in the future for series h",
    ]) {
        assert!(fault.contains(expected), "{expected}: {fault}");
    }
}

#[test]
fn exemplars_belong_to_their_buckets() {
    let request = metrics(
        r#"{"name":"h","histogram":{"aggregationTemporality":2,"dataPoints":[{"timeUnixNano":"5000000","count":"3",
            "bucketCounts":["1","2"],"explicitBounds":[1,"Infinity"],"exemplars":[
                {"timeUnixNano":"4000000","asDouble":7,"traceId":"00ff","filteredAttributes":[
                    {"key":"trace_id","value":{"stringValue":"x"}},{"key":"a","value":{"stringValue":"b"}}]},
                {"timeUnixNano":"4000000","asInt":"1","spanId":"0000"},
                {"timeUnixNano":"999000000000000","asInt":"1"}]}]}}"#,
    );
    let expected = [
        "h_count 3@5^0",
        "h_bucket{le=\"1\"} 1@5^0 #{}=1",
        "h_bucket{le=\"+Inf\"} 3@5^0 #{a=\"b\", trace_id=\"00ff\"}=7",
    ];
    assert_eq!(read(&request), (expected.map(str::to_owned).to_vec(), String::new()));
}

#[test]
fn json_may_have_both_spellings_nulls_and_numbers_as_strings() {
    let request = r#"{"resource_metrics": [{"resource": {"attributes": null}, "scope_metrics": [{"schema_url": null, "metrics": [
        {"name": "a", "unit": null, "sum": {"aggregation_temporality": "2", "is_monotonic": null, "data_points": [
            {"attributes": [{"key": "k", "value": {"string_value": "v"}}], "start_time_unix_nano": null,
             "time_unix_nano": "5e9", "as_double": "1.5", "flags": "0", "exemplars": null}]}}]}]}]}"#;
    assert_eq!(read(request), (vec![r#"a{k="v"} 1.5@5000^0"#.to_owned()], String::new()));
}

#[test]
fn json_errors_name_the_place() {
    for (request, fault) in [
        ("{", "EOF while parsing an object at line 1 column 1"),
        (r#"{"resourceMetrics":1}"#, "invalid type: integer `1`, expected a sequence"),
        (&metrics(r#"{"gauge":{"dataPoints":[{"asInt":"x"}]}}"#), "\"x\" is not a valid number"),
        (&metrics(r#"{"gauge":{"dataPoints":[{"asInt":1.5}]}}"#), "1.5 is not an integer"),
        (&metrics(r#"{"gauge":{"dataPoints":[{"exemplars":[{"traceId":"0"}]}]}}"#), "\"0\" is not a hexadecimal id"),
        (&metrics(r#"{"sum":{"aggregationTemporality":"x"}}"#), "\"x\" is not an aggregation temporality"),
    ] {
        let (_, found) = read(request);
        assert!(found.contains(fault) && found.contains("line 1"), "{request}: {found}");
    }
    let bomb = metrics(&"{},".repeat(10 << 20));
    assert!(read(&bomb).1.contains("send fewer series at a time"));
}

#[test]
fn target_info_covers_the_span_of_the_data() {
    let request = r#"{"resourceMetrics":[{"resource":{"attributes":[{"key":"service.name","value":{"stringValue":"a"}},
        {"key":"b","value":{"stringValue":"c"}}]},"scopeMetrics":[{"metrics":[{"name":"g","gauge":{"dataPoints":[
        {"timeUnixNano":"0"},{"timeUnixNano":"8000000000"}]}}]}]}]}"#;
    let (series, _) = read(request);
    assert_eq!(series.last().unwrap(), "target_info{b=\"c\", job=\"a\"} 1@0^0 1@8000^0");
    // A missing timestamp must not make a sample for every few minutes since 1970.
    let (series, _) = read(&request.replace("\"8000000000\"", "\"1800000000000000000\""));
    assert!(!series.iter().any(|series| series.starts_with("target_info")), "all samples are in the future");
}

proptest! {
    #[test]
    fn arbitrary_bytes_do_not_panic(bytes: Vec<u8>, is_json: bool, is_gzip: bool) {
        let encoding = if is_json { OtlpEncoding::Json } else { OtlpEncoding::Protobuf };
        let mut received = Received::new(Protocol::Otlp, Timestamp(0), true);
        let mut memory = RequestMemory::unlimited();
        let compression = if is_gzip { Compression::Gzip } else { Compression::None };
        let _ = read_otlp(bytes.into(), encoding, compression, &settings(), &mut received, &mut memory);
    }
}
