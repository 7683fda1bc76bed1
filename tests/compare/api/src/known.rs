//! Intended differences, each with its reason.

use std::collections::BTreeSet;

use serde_json::Value;

use crate::compare::difference;
use crate::pages::STEP_SECONDS;
use crate::{Answer, Request};

/// An intended difference.
struct Known {
    reason: &'static str,
    /// Whether it applies to a request and its responses.
    applies: fn(&Request, &Answer, &Answer) -> bool,
    /// The [fields](crate::compare::Difference::fields) that may differ if both responses have the same status. A name that ends
    /// with a dot stands for all members of an object.
    fields: &'static [&'static str],
    /// The statuses that our response may have while Prometheus has another one. Such responses are not compared further.
    own_statuses: &'static [u16],
}

/// The reason why these responses may differ; `None` if there is none.
pub(crate) fn reason(request: &Request, expected: &Answer, got: &Answer) -> Option<&'static str> {
    let differing = difference(request, expected, got)?.fields;
    let covers = |known: &Known| {
        let is_named = |field: &String| {
            known.fields.iter().any(|name| field == name || name.ends_with('.') && field.starts_with(name))
        };
        if expected.status == got.status {
            differing.iter().all(is_named)
        } else {
            known.own_statuses.contains(&got.status)
        }
    };
    KNOWN.iter().find(|known| (known.applies)(request, expected, got) && covers(known)).map(|known| known.reason)
}

/// The reasons of all intended differences.
pub(crate) fn reasons() -> impl Iterator<Item = &'static str> {
    KNOWN.iter().map(|known| known.reason)
}

/// The intended differences that a request provokes, although its responses may be equal by chance.
pub(crate) fn provoked<'a>(
    request: &'a Request,
    expected: &'a Answer,
    got: &'a Answer,
) -> impl Iterator<Item = &'static str> + 'a {
    let by_chance = KNOWN.iter().filter(|known| [UNORDERED_METADATA, SHORT_TIMEOUT].contains(&known.reason));
    by_chance.filter(|known| (known.applies)(request, expected, got)).map(|known| known.reason)
}

/// Adds deliberate faults to our response, and returns one that would be excused together with the intended difference.
pub(crate) fn excused_fault(request: &Request, expected: &Answer, got: &Answer) -> Option<&'static str> {
    let mut faulty = vec![("status 500", Answer { status: 500, ..got.clone() }), ("no response", Answer::default())];
    if expected.status == got.status {
        let mut with_header = got.clone();
        with_header.headers.insert("fault".to_owned(), "yes".to_owned());
        faulty.push(("another header", with_header));
        if let Ok(Value::Object(mut members)) = serde_json::from_slice(&got.body) {
            members.insert("fault".to_owned(), Value::Bool(true));
            faulty.push((
                "another member in JSON",
                Answer { body: Value::Object(members).to_string().into(), ..got.clone() },
            ));
        }
    }
    faulty.into_iter().find(|(_, got)| reason(request, expected, got).is_some()).map(|(fault, _)| fault)
}

const UNORDERED_METADATA: &str = "metadata is sorted here and unordered in Prometheus, so truncated results differ";
const SHORT_TIMEOUT: &str =
    "a query with a short timeout may time out on one side only, and Prometheus has three errors for that";

const KNOWN: &[Known] = &[
    Known {
        reason: "a target keeps the metadata of the metrics that relabelling drops here",
        fields: &["body.data"],
        own_statuses: &[],
        applies: |request, expected, got| {
            // The job `nhcb` keeps only the metric `lat`.
            let is_kept = |item: &Value| item["target"]["job"] != "nhcb" || item["metric"] == "lat";
            below(request, "targets/metadata") && items(expected, is_kept) == items(got, is_kept)
        },
    },
    Known {
        reason: "the redirect of the former graph page keeps the question mark of an empty query string here",
        fields: &["header.location", "body"],
        own_statuses: &[],
        applies: |request, expected, got| {
            request.route() == "/graph" && got.text().replace("/query?\"", "/query\"") == expected.text()
        },
    },
    Known {
        reason: "search_expr is not implemented here, so no error suggests it",
        fields: &["body.error"],
        own_statuses: &[],
        applies: |request, expected, got| {
            below(request, "search/") && expected.text().replace(" or search_expr", "") == got.text()
        },
    },
    Known {
        reason: "times outside of 1678 to 2262 overflow Go's 64-bit nanoseconds, but not our milliseconds",
        fields: &["body.data.result", "body.data", "body.error", "body"],
        own_statuses: &[200, 400],
        applies: |request, _, _| ["time", "start", "end"].iter().any(|name| is_far(&request.param(name))),
    },
    Known {
        reason: "an empty range, or one between two samples, selects nothing; Prometheus selects whole chunks",
        fields: &["body.data", "body.warnings"],
        own_statuses: &[],
        applies: |request, _, _| {
            let time = |name: &str| request.param(name).parse::<f64>().ok();
            let is_short = |(start, end): (f64, f64)| end - start < STEP_SECONDS as f64;
            time("start").zip(time("end")).is_some_and(is_short)
        },
    },
    Known {
        reason: "truncated results are the first ones in storage order in Prometheus, and the first sorted ones here",
        fields: &["body.data.result", "body.data", "body.data."],
        own_statuses: &[],
        applies: |request, expected, got| {
            !request.param("limit").is_empty()
                && (count(expected) == count(got) || below(request, "targets/metadata"))
                && ["query", "series", "metadata", "targets/metadata", "search/", "label"]
                    .iter()
                    .any(|path| below(request, path))
        },
    },
    Known {
        reason: UNORDERED_METADATA,
        fields: &["body.data."],
        own_statuses: &[],
        applies: |request, expected, got| {
            !request.param("limit_per_metric").is_empty() && count(expected) == count(got)
        },
    },
    Known {
        reason: "invalid UTF-8 is replaced with U+FFFD here",
        fields: &["body.data.result", "body.data", "body.error", "body"],
        own_statuses: &[],
        applies: |request, _, _| {
            let query = request.param("query");
            ["\\x", "\\3", "\u{fffd}"].iter().any(|sign| query.contains(sign))
        },
    },
    Known {
        reason: "expressions with more than 200 levels are rejected here, and indentation is limited",
        fields: &["body.data", "body.error"],
        own_statuses: &[400],
        applies: |request, _, got| {
            got.text().contains("nested too deeply")
                || below(request, "format_query") && got.text().contains(&" ".repeat(200))
        },
    },
    Known {
        reason: SHORT_TIMEOUT,
        fields: &["body.error"],
        own_statuses: &[200, 503],
        applies: |request, expected, got| {
            let timed_out = |text: &str| text.contains("query timed out") || text.contains("deadline exceeded");
            let timeout = request.param("timeout");
            let is_shortest = timeout.parse::<f64>().is_ok_and(|seconds| seconds < 0.001);
            !timeout.is_empty() && (is_shortest || timed_out(&got.text()) || timed_out(&expected.text()))
        },
    },
    Known {
        reason: "with a sub-millisecond lookback delta, Prometheus finds samples exactly at steps after the first",
        fields: &["body.data.result"],
        own_statuses: &[],
        applies: |request, _, _| {
            request.param("lookback_delta").parse::<f64>().is_ok_and(|delta| (0.0..0.001).contains(&delta))
        },
    },
    Known {
        reason: "Prometheus redirects API paths with a trailing slash to a path that does not exist",
        fields: &[],
        own_statuses: &[404],
        applies: |request, expected, _| request.route().ends_with('/') && expected.status == 301,
    },
    Known {
        reason: "invalid JSON is reported in the words of serde_json here, and in those of Go in Prometheus",
        fields: &["body.error"],
        own_statuses: &[],
        applies: |request, expected, got| {
            let is_invalid = |answer: &Answer| answer.status == 400 && answer.text().contains("error parsing labels: ");
            below(request, "targets/relabel_steps") && is_invalid(expected) && is_invalid(got)
        },
    },
    Known {
        reason: "the features of the servers differ",
        fields: &["body.data."],
        own_statuses: &[],
        applies: |request, _, _| below(request, "features"),
    },
    Known {
        reason: "the OpenAPI document describes our endpoints",
        fields: &["body", "header.vary"],
        own_statuses: &[],
        applies: |request, _, _| below(request, "openapi.yaml"),
    },
    Known {
        reason: "flags, build and runtime information differ between servers",
        fields: &["body.data", "body.data.", "body.goVersion", "body.revision", "body.ringwoodVersion", "body.version"],
        own_statuses: &[],
        applies: |request, _, _| {
            below(request, "status/flags")
                || below(request, "status/buildinfo")
                || below(request, "status/runtimeinfo")
                || below(request, "status/self_metrics")
                || request.route() == "/version"
        },
    },
    Known {
        reason: "the default retention is 15 days in Prometheus, and unlimited here",
        fields: &["body.data.yaml"],
        own_statuses: &[],
        applies: |request, expected, got| {
            let without_default = expected.text().replace(r"retention:\n      time: 15d", "retention: {}");
            below(request, "status/config") && without_default == got.text()
        },
    },
    Known {
        reason: "searches find series with samples in the range; in Prometheus, all series of overlapping blocks",
        fields: &["body"],
        own_statuses: &[],
        applies: |request, expected, got| {
            let has_range = !request.param("start").is_empty() || !request.param("end").is_empty();
            below(request, "search/") && has_range && found(got).is_subset(&found(expected))
        },
    },
];

/// An info without its number of samples: over a range Prometheus adds those of earlier steps again at each step, so
/// that 16 become 98,302.
pub(crate) fn without_count(info: &str) -> String {
    match info.split_once(" over ").and_then(|(before, rest)| Some((before, rest.split_once(" samples ")?.1))) {
        Some((before, after)) => format!("{before} over some samples {after}"),
        None => info.to_owned(),
    }
}

/// The number of results of a response, with its status.
fn count(answer: &Answer) -> (u16, usize) {
    let Ok(json) = serde_json::from_slice::<Value>(&answer.body) else {
        return (answer.status, answer.text().matches('{').count());
    };
    let data = json.get("data").unwrap_or(&Value::Null);
    let results = match data.get("result").unwrap_or(data) {
        Value::Array(results) => results.len(),
        Value::Object(results) => results.len(),
        _ => 0,
    };
    (answer.status, results)
}

/// The wanted items of the list in a response, in any order.
fn items(answer: &Answer, is_wanted: impl Fn(&Value) -> bool) -> Option<BTreeSet<String>> {
    let json: Value = serde_json::from_slice(&answer.body).ok()?;
    Some(json["data"].as_array()?.iter().filter(|item| is_wanted(item)).map(Value::to_string).collect())
}

/// The names found by a search.
fn found(answer: &Answer) -> BTreeSet<String> {
    let text = answer.text();
    let names = text.split(r#"{"name":""#).skip(1).filter_map(|rest| rest.split('"').next());
    names.map(str::to_owned).collect()
}

/// Whether a request is for a path below the API's root.
fn below(request: &Request, path: &str) -> bool {
    request.route().strip_prefix("/api/v1/").is_some_and(|below| below.starts_with(path))
}

/// Whether a time is out of range for 64-bit nanoseconds.
fn is_far(time: &str) -> bool {
    match time.parse::<f64>() {
        Ok(seconds) => seconds.is_nan() || seconds.abs() >= 9.2e9,
        Err(_) => time.starts_with("-29") || time.starts_with("29"),
    }
}
