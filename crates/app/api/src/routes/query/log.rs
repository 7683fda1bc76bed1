//! Formats the query log.

use engine::{QueryTimes, Statistics};
use model::Timestamp;
use series::{QueryError, Work};

use super::statistics::{Shown, write_statistics};
use crate::caller::Caller;
use crate::json::Json;
use crate::time::rfc3339;

/// The logged query.
pub(super) struct LoggedQuery {
    pub(super) text: String,
    pub(super) times: QueryTimes,
}

/// The line that Prometheus would log for a query, extended by the tenant.
pub(super) fn log_line(
    logged: &LoggedQuery,
    caller: &Caller,
    outcome: Result<(&Statistics, Work), &QueryError>,
    now: Timestamp,
) -> Vec<u8> {
    let (start, end, step_ms) = match logged.times {
        QueryTimes::Instant(at) => (at, at, 0),
        QueryTimes::Range { start, end, step } => (start, end, step),
    };
    let mut json = Json::new();
    json.object(|json| {
        json.member("time", rfc3339(now));
        json.member("level", "INFO");
        json.member("msg", "promql query logged");
        json.key("params").object(|json| {
            json.member("end", rfc3339(Timestamp(end)));
            json.member("query", logged.text.as_str());
            json.member("start", rfc3339(Timestamp(start)));
            json.member("step", step_ms / 1000);
        });
        match outcome {
            Ok((statistics, work)) => write_statistics(json, statistics, work, Shown::Totals),
            Err(error) => json.member("error", error.to_string()),
        }
        json.member("tenant", caller.tenant.as_str());
        if let Some(user) = caller.user() {
            json.member("user", user);
        }
    });
    let mut line = json.into_bytes();
    line.push(b'\n');
    line
}
