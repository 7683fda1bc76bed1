//! Formats the query log.

use engine::{QueryTimes, Statistics};
use model::{TenantId, Timestamp};
use series::{QueryError, Work};

use super::statistics::{Shown, write_statistics};
use crate::caller::HttpRequest;
use crate::json::Json;
use crate::time::rfc3339;

/// A query that has ended.
pub struct LoggedQuery<'a> {
    /// The expression.
    pub text: &'a str,
    /// Its times.
    pub times: QueryTimes,
    /// Its tenant.
    pub tenant: &'a TenantId,
    /// Who has sent it.
    pub sender: Sender<'a>,
    /// What it has cost, or why it has failed.
    pub outcome: Result<(&'a Statistics, Work), &'a QueryError>,
}

/// Who has sent a query.
pub enum Sender<'a> {
    /// A client of the API.
    Client {
        /// Its request.
        request: &'a HttpRequest,
        /// Its user, with access control.
        user: Option<&'a str>,
    },
    /// A rule group.
    RuleGroup {
        /// Its file.
        file: &'a str,
        /// Its name.
        name: &'a str,
    },
}

impl LoggedQuery<'_> {
    /// The line that Prometheus would log, extended by the tenant, the user and the dashboard.
    pub fn into_line(self, now: Timestamp) -> Vec<u8> {
        let (start, end, step_ms) = match self.times {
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
                json.member("query", self.text);
                json.member("start", rfc3339(Timestamp(start)));
                json.member("step", step_ms / 1000);
            });
            match self.outcome {
                Ok((statistics, work)) => write_statistics(json, statistics, work, Shown::Totals),
                Err(error) => json.member("error", error.to_string()),
            }
            json.member("tenant", self.tenant.as_str());
            self.sender.write(json);
        });
        let mut line = json.into_bytes();
        line.push(b'\n');
        line
    }
}

impl Sender<'_> {
    fn write(&self, json: &mut Json) {
        match *self {
            Self::Client { request, user } => {
                if let Some(user) = user {
                    json.member("user", user);
                }
                if !request.dashboard.is_empty() {
                    json.member("dashboard", &request.dashboard);
                }
                json.key("httpRequest").object(|json| {
                    json.member("clientIP", request.client.map(|it| it.to_string()).unwrap_or_default());
                    json.member("method", request.method.as_str());
                    json.member("path", request.path.as_ref().map_or("", |path| path.as_str()));
                });
            }
            Self::RuleGroup { file, name } => {
                json.key("ruleGroup").object(|json| {
                    json.member("file", file);
                    json.member("name", name);
                });
            }
        }
    }
}
