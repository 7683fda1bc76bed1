//! What the loud tenant sends.

use std::collections::BTreeMap;
use std::io::{BufRead, BufReader, Write};
use std::net::TcpStream;
use std::sync::Mutex;

use serde_json::{Value, json};
use stdx::Clock;

use super::{LOUD, now_seconds, query, sleep_until};
use crate::cluster::TIMEOUT;
use crate::http::request;
use crate::remote_write::{compress, encode_series};

/// All loads begin together this often, or as soon as the last ones are answered.
const ROUND_SECONDS: i64 = 60;
const LISTINGS: [&str; 4] = ["/api/v1/series", "/api/v1/label/url/values", "/api/v1/labels", "/federate"];

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Load {
    Flood,
    Agents,
    Queries,
    Listings,
}

/// How often each load has got each status; `None` for no response.
pub(super) type Responses = BTreeMap<(Load, Option<u16>), usize>;

pub(super) struct Loads {
    port: u16,
    percent: usize,
    /// The connection of each agent, which stays open between its pushes.
    agents: Vec<Mutex<Option<TcpStream>>>,
    responses: Mutex<Responses>,
}

/// Thousands of alerts, each with another query in its template.
pub(super) fn rule_group() -> Value {
    let annotations = json!({"rank": r#"{{ printf "latency > %f" $value | query | len }}"#});
    json!({"name": "templates", "interval": "2m", "rules": [{"alert": "Slow", "expr": "latency > 0", "annotations": annotations}]})
}

/// Short queries that need much memory: for regular expressions, new labels, new series, steps, and results.
fn large_queries() -> Vec<String> {
    let patterns: Vec<String> = (0..60).map(|number| format!(r"pod!~`\pL{{1,200}}{number}`")).collect();
    let join = |inner, _| format!("label_join({inner}, 'pod', ''{})", ", 'pod'".repeat(10));
    let joined = (0..6).fold("latency".to_owned(), join);
    let mut queries = vec![format!("latency{{{}}}", patterns.join(",")), format!("count by (pod) ({joined})")];
    queries.extend(
        ["count_values('v', wide)", "max_over_time(latency[1h:10ms])", "wide + wide", "wide[1h]"].map(str::to_owned),
    );
    queries
}

/// A push with one series for each value of a label.
fn push_body(metric: &str, label: &str, values: impl Iterator<Item = String>) -> Vec<u8> {
    let now_ms = Clock::system().wall_ms();
    let series = |(value, number): (String, u32)| {
        encode_series(&[("__name__", metric), (label, &value)], &[(number.into(), now_ms)], &[])
    };
    compress(&values.zip(1..).map(series).collect::<Vec<_>>().concat())
}

impl Loads {
    pub(super) fn new(port: u16, percent: usize) -> Self {
        let agents = (0..100 * percent).map(|_| Mutex::default()).collect();
        Self { port, percent, agents, responses: Mutex::default() }
    }

    pub(super) fn run_until(self, end_seconds: i64) -> Responses {
        while now_seconds() < end_seconds {
            let next = now_seconds() + ROUND_SECONDS;
            self.round();
            sleep_until(next.min(end_seconds));
        }
        let responses = self.responses.into_inner().unwrap();
        for served in [(Load::Flood, 204), (Load::Agents, 204), (Load::Queries, 200), (Load::Listings, 200)] {
            assert!(responses.contains_key(&(served.0, Some(served.1))), "{served:?} is not in {responses:?}");
        }
        responses
    }

    fn round(&self) {
        let pods = (0..40 * self.percent).map(|number| format!("storefront-{number}"));
        assert_eq!(self.send("POST", "/api/v1/write", &push_body("latency", "pod", pods)), Some(204));
        let urls = |part| (0..25 * self.percent).map(move |number| format!("/{part}/{number}/{}", "x".repeat(200)));
        let bodies: Vec<_> = (0..20).map(|part| push_body("wide", "url", urls(part))).collect();
        let queries = large_queries();
        let flood = |at: usize| self.send("POST", "/api/v1/write", &bodies[at % bodies.len()]);
        let ask = |at: usize| query(self.port, LOUD, &queries[at % queries.len()]).map(|(status, _)| status);
        let list = |at: usize| self.send("GET", &format!("{}?match[]=wide", LISTINGS[at % LISTINGS.len()]), b"");
        std::thread::scope(|scope| {
            scope.spawn(|| self.burst(Load::Flood, 16, 100, &flood));
            scope.spawn(|| self.burst(Load::Agents, 100, self.agents.len(), &|at| self.push_as_agent(at)));
            scope.spawn(|| self.burst(Load::Queries, 12, 12, &ask));
            scope.spawn(|| self.burst(Load::Listings, 40, 40, &list));
        });
    }

    fn burst(&self, load: Load, clients: usize, requests: usize, send: &(dyn Fn(usize) -> Option<u16> + Sync)) {
        std::thread::scope(|scope| {
            for client in 0..clients {
                scope.spawn(move || {
                    for status in (client..requests).step_by(clients).map(send) {
                        *self.responses.lock().unwrap().entry((load, status)).or_default() += 1;
                    }
                });
            }
        });
    }

    fn send(&self, method: &str, path: &str, body: &[u8]) -> Option<u16> {
        request(self.port, method, path, &[("X-Scope-OrgID", LOUD)], body).map(|(status, _)| status)
    }

    /// Like Go's client, an agent connects again if the server has closed its idle connection.
    fn push_as_agent(&self, number: usize) -> Option<u16> {
        let body = push_body("load", "host", [number.to_string()].into_iter());
        let mut kept = self.agents[number].lock().unwrap();
        let push = |stream: TcpStream| Some((push_on(&stream, &body)?, stream));
        let (status, stream) =
            kept.take().and_then(push).or_else(|| push(TcpStream::connect(("127.0.0.1", self.port)).ok()?))?;
        // Other responses have a body, which is not read.
        *kept = (status == 204).then_some(stream);
        Some(status)
    }
}

fn push_on(mut stream: &TcpStream, body: &[u8]) -> Option<u16> {
    let head = format!(
        "POST /api/v1/write HTTP/1.1\r\nHost: localhost\r\nX-Scope-OrgID: {LOUD}\r\nContent-Length: {}\r\n\r\n",
        body.len()
    );
    stream.set_read_timeout(Some(TIMEOUT)).unwrap();
    stream.write_all(&[head.as_bytes(), body].concat()).ok()?;
    let lines: Vec<_> =
        BufReader::new(stream).lines().map_while(Result::ok).take_while(|line| !line.is_empty()).collect();
    lines.first()?.split(' ').nth(1)?.parse().ok()
}
