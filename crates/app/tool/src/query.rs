//! `ringwood tool query` and the other commands that query a server.

mod shown;

use std::process::ExitCode;

use anyhow::{Context, Result, anyhow, bail};
use ctl::Output;
use model::Timestamp;
use serde_json::Value as Json;
use stdx::Clock;

use crate::client::percent_encoded;
use crate::flags::{Server, Span, ToolCommand};
use crate::time_range::check_order;

/// The default length and number of steps of a range, as in promtool.
const DEFAULT_SPAN_MS: i64 = 5 * 60 * 1000;
const DEFAULT_STEPS: i64 = 250;

/// Runs a query, and prints the result. Warnings and infos go to stderr.
///
/// # Errors
/// If the request fails, or the server returns an error.
pub(crate) async fn run(question: ToolCommand) -> Result<ExitCode> {
    let (server, data) = match question {
        ToolCommand::Query { expression, time, server } => {
            let mut form = vec![("query", expression.as_str())];
            form.extend(time.as_deref().map(|time| ("time", time)));
            let data = ask(&server, "/api/v1/query", &form).await?;
            (server, data)
        }
        ToolCommand::QueryRange { expression, span, step, server } => {
            let times = range(&span, step.as_deref(), Clock::system().wall_ms())?;
            let mut form = vec![("query", expression.as_str())];
            form.extend(["start", "end", "step"].into_iter().zip(times.iter().map(String::as_str)));
            let data = ask(&server, "/api/v1/query_range", &form).await?;
            (server, data)
        }
        ToolCommand::Series { selectors, matches, span, server } => {
            let matches: Vec<String> = selectors.into_iter().chain(matches).collect();
            if matches.is_empty() {
                bail!("a series selector is required, such as up or '{{job=\"api\"}}'");
            }
            let data = ask(&server, "/api/v1/series", &selection(&matches, &span)).await?;
            (server, data)
        }
        ToolCommand::Labels { name, matches, span, server } => {
            let form = selection(&matches, &span);
            let data = match name {
                None => ask(&server, "/api/v1/labels", &form).await?,
                Some(name) => {
                    let path = format!("/api/v1/label/{}/values", percent_encoded(&escaped(&name)));
                    answer_of(server.client()?.get_with(&path, &form).await?)?
                }
            };
            (server, data)
        }
        ToolCommand::Promqltest(_)
        | ToolCommand::FormatQuery { .. }
        | ToolCommand::Certificate(_)
        | ToolCommand::KubernetesCertificates(_)
        | ToolCommand::KubernetesMetricsApi(_)
        | ToolCommand::WebConfig { .. }
        | ToolCommand::CheckTenants { .. }
        | ToolCommand::CheckAccess { .. } => {
            bail!("this command does not query a server");
        }
    };
    let is_empty = |list: &Json| list.as_array().is_some_and(Vec::is_empty);
    if is_empty(&data) || is_empty(&data["result"]) {
        // The hint is optional, so a failure of its request is no failure of the command.
        let names = server.client()?.post("/api/v1/labels", &[("limit", "1")]).await;
        if names.is_ok_and(|answer| is_empty(&answer["data"])) {
            eprintln!("note: this tenant has no series at all; --tenant chooses another one");
        }
    }
    match server.output {
        Output::Json => println!("{data}"),
        Output::Table => print!("{}", shown::to_text(&data)),
    }
    Ok(ExitCode::SUCCESS)
}

async fn ask(server: &Server, path: &str, form: &[(&str, &str)]) -> Result<Json> {
    answer_of(server.client()?.post(path, form).await?)
}

/// The data of a response. Its warnings and infos are printed to stderr.
fn answer_of(mut answer: Json) -> Result<Json> {
    for (kind, name) in [("warnings", "warning"), ("infos", "info")] {
        for remark in answer[kind].as_array().into_iter().flatten().filter_map(Json::as_str) {
            eprintln!("{name}: {remark}");
        }
    }
    if answer["status"] == "success" {
        return Ok(answer["data"].take());
    }
    let message = answer["error"].as_str().unwrap_or("no reason given");
    let what_to_do = match answer["errorType"].as_str().unwrap_or_default() {
        "bad_data" => "correct the query",
        "execution" => "the expression is valid, but can't be evaluated",
        "timeout" => "reduce the query, or try again",
        "unavailable" => "try again when the server is ready",
        _ => "see the server's log",
    };
    Err(anyhow!("the server returned an error: {message} ({what_to_do})"))
}

/// The start, end and step parameters of a range query.
fn range(span: &Span, step: Option<&str>, now_ms: i64) -> Result<[String; 3]> {
    let parse = |name: &str, text: &String| shared_flags::time(text).with_context(|| format!("--{name}"));
    let end = span.end.as_ref().map_or(Ok(Timestamp(now_ms)), |text| parse("end", text))?.as_ms();
    let earlier = Ok(Timestamp(end.saturating_sub(DEFAULT_SPAN_MS)));
    let start = span.start.as_ref().map_or(earlier, |text| parse("start", text))?.as_ms();
    check_order(Timestamp(start), Timestamp(end))?;
    let seconds = |ms: i64| (ms as f64 / 1000.0).to_string();
    let step = step.map_or_else(|| ((end - start) / 1000 / DEFAULT_STEPS).max(1).to_string(), str::to_owned);
    Ok([seconds(start), seconds(end), step])
}

/// The parameters that select series.
fn selection<'a>(matches: &'a [String], span: &'a Span) -> Vec<(&'a str, &'a str)> {
    let matches = matches.iter().map(|selector| ("match[]", selector.as_str()));
    let start = span.start.as_deref().map(|start| ("start", start));
    let end = span.end.as_deref().map(|end| ("end", end));
    matches.chain(start).chain(end).collect()
}

/// The label name for use in a path: a name that is not valid in Prometheus 2 is escaped.
fn escaped(name: &str) -> String {
    if model::is_legacy_label_name(name) {
        return name.to_owned();
    }
    let escape = |at: usize, c: char| match c {
        '_' => "__".to_owned(),
        c if c.is_ascii_alphabetic() || c == ':' || (c.is_ascii_digit() && at > 0) => c.to_string(),
        c => format!("_{:x}_", u32::from(c)),
    };
    let escaped: String = name.char_indices().map(|(at, c)| escape(at, c)).collect();
    format!("U__{escaped}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check_range(start: Option<&str>, end: Option<&str>, step: Option<&str>, expected: Result<[&str; 3], &str>) {
        let span = Span { start: start.map(str::to_owned), end: end.map(str::to_owned) };
        let found = range(&span, step, 1_000_000_500).map_err(|error| stdx::error_chain(error.as_ref()));
        assert_eq!(found, expected.map(|times| times.map(str::to_owned)).map_err(str::to_owned));
    }

    #[test]
    fn default_ranges_are_those_of_promtool() {
        check_range(None, None, None, Ok(["999700.5", "1000000.5", "1"]));
        check_range(Some("0"), Some("1970-01-01T01:00:00Z"), None, Ok(["0", "3600", "14"]));
        check_range(Some("10"), Some("20"), Some("5m"), Ok(["10", "20", "5m"]));
        let wrong = "the range ends (1970-01-01T00:00:10Z) before it starts (1970-01-01T00:00:20Z)";
        check_range(Some("20"), Some("10"), None, Err(wrong));
        let message = "--start: cannot parse \"soon\" to a valid timestamp: expected 2026-12-01, 2026-12-01T08:00:00Z or seconds since 1970";
        check_range(Some("soon"), None, None, Err(message));
    }

    #[test]
    fn utf8_label_names_are_escaped_in_paths() {
        assert_eq!(escaped("job"), "job");
        assert_eq!(escaped("a.b_ü"), "U__a_2e_b___fc_");
    }

    #[test]
    fn errors_of_the_server_come_with_advice() {
        let refused = serde_json::json!({"status": "error", "errorType": "bad_data", "error": "no"});
        assert_eq!(answer_of(refused).unwrap_err().to_string(), "the server returned an error: no (correct the query)");
    }
}
