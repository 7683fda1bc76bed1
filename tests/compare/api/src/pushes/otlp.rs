//! Generates OTLP in JSON.

mod writing;

use serde_json::{Value, json};

use super::Expected::{self, AsUsual, Refused, RestIsStored, Same};
use super::{Dice, Push};
use crate::Request;

pub(super) const ODDITIES: &[(&str, Expected)] = &[
    ("unknown fields", Same),
    ("escapes in strings", Same),
    ("null for a list, a message or a string", Same),
    ("a value of the wrong type", Same),
    ("a list for a message", Same),
    ("an invalid number", Same),
    ("an unusual double", Same),
    ("an invalid temporality", Same),
    ("an invalid id", Same),
    ("a repeated attribute", Same),
    ("an attribute without a value", Same),
    ("a point without a value", Same),
    ("a point that has ended", Same),
    ("counts that do not fit the bounds", Same),
    ("invalid JSON", Same),
    ("an empty request", Same),
    ("an invalid content type", Same),
    ("gzip", Same),
    ("gzip that is cut short", Same),
    ("text that is called gzip", Same),
    ("null for a number, a boolean or an id", AsUsual),
    ("an integer with an exponent", AsUsual),
    ("a temporality as a number in a string", AsUsual),
    ("base64 for URLs", AsUsual),
    ("a content type with a charset", AsUsual),
    ("gzip in capitals", AsUsual),
    ("an id of another length", AsUsual),
    ("an invalid metric", RestIsStored),
    ("a repeated field", Refused),
    ("text after the request", Refused),
];

const NAMES: [&str; 6] = ["", ".server.duration", "_total", "-a__b", ".größe", ".ratio"];
const UNITS: [&str; 7] = ["", "1", "s", "By", "By/s", "{request}", "%"];
const KEYS: [&str; 7] = ["a", "http.method", "http_method", "_b", "9", "ü", "job"];
const KINDS: [&str; 5] = ["gauge", "sum", "histogram", "exponentialHistogram", "summary"];

pub(super) fn generate(dice: &mut Dice) -> Push {
    let mut kinds = dice.some(&KINDS, 1);
    kinds.retain(|kind| *kind != "sum");
    // Most oddities need a sum.
    let mut metrics: Vec<Value> = ["sum"].into_iter().chain(kinds).map(|kind| metric(dice, kind)).collect();
    let name = format!("{}.odd", dice.name);
    let time = time_ns(dice, 0);
    let invalid = [
        r#"{"sum":{"aggregationTemporality":1,"dataPoints":[@]}}"#,
        r#"{"sum":{"dataPoints":[@]}}"#,
        r#"{"exponentialHistogram":{"aggregationTemporality":2,"dataPoints":[@]}}"#,
    ];
    if let Some(form) = dice.odd("an invalid metric", &invalid) {
        let point = json!({"timeUnixNano": time, "asInt": 1, "scale": -5}).to_string();
        let mut metric: Value = serde_json::from_str(&form.replace('@', &point)).expect("the forms are JSON");
        metric["name"] = json!(name);
        metrics.push(metric);
    }
    let mut resource = vec![attribute("service.name", json!({"stringValue": dice.name}))];
    resource.extend(dice.one_in(2).then(|| attribute("service.instance.id", json!({"intValue": 7}))));
    resource.extend(dice.one_in(2).then(|| attribute("host.name", value(dice, 0))));
    let scope = json!({"scope": {"name": "library", "version": "1"}, "schemaUrl": "", "metrics": metrics});
    let request = json!({"resourceMetrics": [{"resource": {"attributes": resource}, "scopeMetrics": [scope]}]});
    let mut text = writing::write(&request, dice);
    match dice.odd("invalid JSON", &[0, 1, 2]) {
        Some(0) => text.truncate(text.len() - 1),
        Some(1) => text = text.replacen('"', "'", 2),
        Some(_) => text = text.replacen(']', ",]", 1),
        None => text += dice.odd("text after the request", &["}", "\n{}"]).unwrap_or_default(),
    }
    let empty = [
        "",
        "{}",
        "null",
        "[]",
        "{\"resourceMetrics\":[]}",
        "{\"resourceMetrics\":[{}]}",
        "{\"resourceMetrics\":[{\"scopeMetrics\":[{}]}]}",
    ];
    let text = dice.odd("an empty request", &empty).map_or(text, str::to_owned);
    let content_type = dice.odd("an invalid content type", &["text/plain", "application/x-protobuf", ""]);
    let content_type = content_type.or(dice.odd("a content type with a charset", &["application/json; charset=utf-8"]));
    let mut request = Request::new("POST", "/api/v1/otlp/v1/metrics")
        .with("Content-Type", content_type.unwrap_or("application/json"));
    let (body, encoding) = dice.compress(text.into_bytes());
    request.headers.extend(encoding.map(|it| ("Content-Encoding".to_owned(), it.to_owned())));
    Push { request, body }
}

fn time_ns(dice: &Dice, step: usize) -> i64 {
    (dice.time + 10 * step as i64) * 1_000_000_000 + 123_456_789
}

fn metric(dice: &mut Dice, kind: &str) -> Value {
    let mut attributes: Vec<Value> =
        dice.some(&KEYS, 0).into_iter().map(|key| attribute(key, value(dice, 0))).collect();
    attributes.push(attribute(
        "bytes",
        json!({"bytesValue": dice.odd("base64 for URLs", &["-_8", "-_8=", "+/8"]).unwrap_or("+/8=")}),
    ));
    attributes.extend(dice.has("a repeated attribute").then(|| attribute("bytes", json!({"stringValue": "again"}))));
    attributes.extend(
        dice.odd("an attribute without a value", &[true, false])
            .map(|has| if has { attribute("none", json!({})) } else { json!({"key": "none"}) }),
    );
    let count = 1 + dice.below(2);
    let points: Vec<Value> = (0..count)
        .map(|step| {
            let mut point = point(dice, kind);
            point["attributes"] = json!(attributes);
            point["timeUnixNano"] = json!(time_ns(dice, step));
            point["startTimeUnixNano"] = json!(dice.pick(&[0, dice.time * 1_000_000_000]));
            point["flags"] = json!(dice.odd("a point that has ended", &[0, 1, 2, 3]).unwrap_or(0));
            point
        })
        .collect();
    let mut contents = json!({"dataPoints": points});
    if !["gauge", "summary"].contains(&kind) {
        let odd = dice.odd("an invalid temporality", &["CUMULATIVE", "", "aggregation_temporality_cumulative"]);
        let usual = if dice.one_in(2) { json!(2) } else { json!("AGGREGATION_TEMPORALITY_CUMULATIVE") };
        contents["aggregationTemporality"] =
            odd.or(dice.odd("a temporality as a number in a string", &["2"])).map_or(usual, Value::from);
    }
    if kind == "sum" {
        contents["isMonotonic"] = json!(dice.one_in(2));
    }
    let name = format!("{}.{kind}{}", dice.name.clone(), dice.pick(&NAMES));
    json!({"name": name, "description": "", "unit": dice.pick(&UNITS), "metadata": [], kind: contents})
}

fn point(dice: &mut Dice, kind: &str) -> Value {
    let double = json!(dice.pick(&[0.0, 1.5, -2.25, 1e21, 1e-7, 0.1]));
    let unusual = ["NaN", "Infinity", "-Infinity", "Inf", "+Inf", "-inf", "nan", "+1", ".5", "1E2"];
    let double = dice.odd("an unusual double", &unusual).map_or(double, Value::from);
    let counts = [dice.below(3), dice.below(3), dice.below(1000)];
    let count: usize = counts.iter().sum();
    match kind {
        "histogram" => {
            let bounds = &[0.005, 1.0, 2.5][..dice.odd("counts that do not fit the bounds", &[0, 1, 3]).unwrap_or(2)];
            let mut point = json!({"count": count, "bucketCounts": counts, "explicitBounds": bounds, "min": 0.0});
            if dice.one_in(2) {
                point["sum"] = double;
            }
            point
        }
        "exponentialHistogram" => json!({
            "count": count + 3, "sum": 2.5, "scale": dice.pick(&[-4, 0, 3, 8, 12]), "zeroCount": 1, "zeroThreshold": 0.0,
            "positive": {"offset": dice.pick(&[-5, 0, 7]), "bucketCounts": counts}, "negative": {"bucketCounts": [2]},
        }),
        "summary" => {
            json!({"count": count, "sum": 1.5, "quantileValues": [{"value": 0.5}, {"quantile": 0.99, "value": double}]})
        }
        _ => {
            let id = dice.odd("an invalid id", &["xyz", "abc", "W47/95gDgQPSabYzgT/GDA=="]);
            let id = id.or(dice.odd("an id of another length", &["00", "5B8EFFF798038103"]));
            let exemplar = json!({"timeUnixNano": time_ns(dice, 0), "asDouble": 1.0, "traceId": id.unwrap_or("5B8EFFF798038103D269b633813fc60c"), "spanId": ""});
            let whole = dice.pick(&[0, -7, 1000, i64::MAX, i64::MIN]);
            match dice.one_in(2) {
                _ if dice.has("a point without a value") => json!({}),
                true => json!({"asInt": whole, "exemplars": [exemplar]}),
                false => json!({"asDouble": double, "exemplars": [exemplar]}),
            }
        }
    }
}

fn attribute(key: &str, value: Value) -> Value {
    json!({"key": key, "value": value})
}

fn value(dice: &mut Dice, depth: usize) -> Value {
    match dice.below(if depth < 2 { 7 } else { 5 }) {
        0 | 1 => json!({"stringValue": dice.pick(&["GET", "", "a \"b\"\n", "<é>&", "🙂", "\\"])}),
        2 => json!({"boolValue": dice.one_in(2)}),
        3 => json!({"intValue": dice.pick(&[0, -1, i64::MAX])}),
        4 => json!({"doubleValue": dice.pick(&[0.0, 3.0, -0.25, 1e-7, 1e21, 123_456_789.125])}),
        5 => json!({"arrayValue": {"values": (0..dice.below(3)).map(|_| value(dice, depth + 1)).collect::<Vec<_>>()}}),
        _ => {
            json!({"kvlistValue": {"values": dice.some(&KEYS, 0).into_iter().map(|key| attribute(key, value(dice, depth + 1))).collect::<Vec<_>>()}})
        }
    }
}
