//! Runs the queries of dashboards and rules as instant and range queries.

use std::fmt;

use promql::ParseOptions;
use serde_json::Value;

use crate::known::without_count;
use crate::request::form;
use crate::values::{first_difference, sort, sort_vector};
use crate::{Answer, Pair, Request};

/// The length of the range and the step, in seconds.
const RANGE: i64 = 900;
const STEP: i64 = 60;
/// The maximum length of a displayed response, in characters.
const SHOWN: usize = 700;

/// The results of the corpus.
#[derive(Clone, Debug, Default)]
pub struct CorpusTally {
    /// The number of queries.
    pub queries: usize,
    /// The number of queries that our parser accepts.
    pub parsed: usize,
    /// The number of requests: an instant and a range query each.
    pub asked: usize,
    /// The number of equal responses with results.
    pub alike: usize,
    /// The number of equal responses without results.
    pub empty: usize,
    /// The number of queries that failed in both servers with the same error.
    pub failed_alike: usize,
    /// The number of slices that other queriers have evaluated.
    pub shared_slices: u64,
    /// Queries with different responses, and these.
    pub differences: Vec<String>,
}

impl fmt::Display for CorpusTally {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { queries, parsed, asked, alike, empty, failed_alike, shared_slices, differences } = self;
        write!(
            f,
            "{queries} queries, {parsed} parsed; asked {asked} times: {} equal ({empty} of them empty), \
             {failed_alike} failed alike, {} different; {shared_slices} slices from other queriers",
            alike + empty,
            differences.len()
        )
    }
}

/// Runs all queries in both servers, at a time and over the range before it. `end` is in seconds.
pub fn ask_corpus(pair: &Pair, queries: &[String], end: i64) -> CorpusTally {
    let mut tally = CorpusTally { queries: queries.len(), ..CorpusTally::default() };
    let shared_before = pair.shared_slices();
    for query in queries {
        tally.parsed += usize::from(promql::parse(query, &ParseOptions::ALL).is_ok());
        let instant = Request::new("POST", "/api/v1/query")
            .with_body(&form([("query", query.as_str()), ("time", &end.to_string())]));
        for (path, request) in [("query", instant), ("query_range", range_request(query, end, &[]))] {
            let (expected, got) = pair.ask(&request);
            tally.note(query, path, &expected, &got);
        }
    }
    tally.shared_slices = pair.shared_slices().saturating_sub(shared_before);
    tally
}

/// The request for a query over the range before `end`, with further parameters.
pub(crate) fn range_request(query: &str, end: i64, more: &[(&str, &str)]) -> Request {
    let [start, end, step] = [end - RANGE, end, STEP].map(|seconds| seconds.to_string());
    let params = [("query", query), ("start", &start), ("end", &end), ("step", &step)];
    Request::new("POST", "/api/v1/query_range").with_body(&form(params.iter().chain(more).copied()))
}

impl CorpusTally {
    fn note(&mut self, query: &str, path: &str, expected: &Answer, got: &Answer) {
        self.asked += 1;
        let difference =
            if expected.status == got.status { difference(query, expected, got) } else { Some(String::new()) };
        if let Some(difference) = difference {
            let shown = |answer: &Answer| answer.text().chars().take(SHOWN).collect::<String>();
            let there = shown(expected);
            let here = shown(got);
            self.differences.push(format!("## {path}: {query}\n   {difference}\n   P {there}\n   R {here}"));
        } else if expected.status != 200 {
            self.failed_alike += 1;
        } else if expected.text().contains(r#""result":[]"#) {
            self.empty += 1;
        } else {
            self.alike += 1;
        }
    }
}

/// The difference between two responses with the same code; `None` if there is none.
fn difference(query: &str, expected: &Answer, got: &Answer) -> Option<String> {
    let read = |answer: &Answer| serde_json::from_slice::<Value>(&answer.body).ok();
    let (Some(mut expected), Some(mut got)) = (read(expected), read(got)) else {
        return (expected != got).then(|| "no JSON".to_owned());
    };
    for answer in [&mut expected, &mut got] {
        for info in answer.get_mut("infos").and_then(Value::as_array_mut).into_iter().flatten() {
            *info = without_count(info.as_str().unwrap_or_default()).into();
        }
        for key in ["warnings", "infos"] {
            answer.get_mut(key).into_iter().for_each(sort);
        }
    }
    if expected["data"]["resultType"] != "vector" {
        return first_difference(&expected, &got);
    }
    let is_ordered = ["sort", "topk", "bottomk"].iter().any(|word| query.trim_start().starts_with(word));
    let values = |answer: &Value| {
        answer["data"]["result"].as_array().into_iter().flatten().map(|row| row["value"][1].clone()).collect::<Value>()
    };
    // The order of equal values is not specified.
    if is_ordered && let Some(difference) = first_difference(&values(&expected), &values(&got)) {
        return Some(format!("in order, {difference}"));
    }
    for answer in [&mut expected, &mut got] {
        sort_vector(&mut answer["data"]["result"]);
    }
    first_difference(&expected, &got)
}
