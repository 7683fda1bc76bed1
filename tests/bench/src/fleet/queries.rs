//! The queries of dashboards, and their costs.

use std::time::Duration;

use anyhow::Context;
use serde::Deserialize;
use stdx::Clock;

use crate::harness::{System, escaped, percentile};

const FILE: &str = "corpus/fleet-queries.json";
/// A query is repeated for this long, because CPU time is counted in steps of 10 ms.
const REPEATED_FOR: Duration = Duration::from_millis(1_500);
const HOUR_SECONDS: i64 = 3_600;

/// A request of a dashboard.
#[derive(Debug, Deserialize)]
pub(crate) struct Query {
    pub(crate) name: String,
    #[serde(flatten)]
    kind: Kind,
}

#[derive(Debug, Deserialize)]
#[serde(tag = "kind", rename_all = "lowercase")]
enum Kind {
    Instant { expr: String },
    Range { expr: String, steps: i64 },
    Labels { label: String },
    Series { r#match: String },
}

/// The cost of one answer.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Cost {
    /// The median time until the whole answer has arrived.
    pub(crate) wall_ms: f64,
    /// The CPU time of all processes.
    pub(crate) cpu_ms: f64,
    /// The number of series or values in the answer.
    pub(crate) results: usize,
}

pub(crate) fn load() -> anyhow::Result<Vec<Query>> {
    let text = testkit::read_shared(FILE).with_context(|| format!("RINGWOOD_SHARED must name a folder with {FILE}"))?;
    serde_json::from_str(&text).context(FILE)
}

impl Query {
    /// Measures the query for the hour until `end`, in seconds. `scraping` is the share of a core that the system uses without queries.
    pub(crate) async fn measure(&self, system: &System<'_>, end: i64, scraping: f64) -> anyhow::Result<Cost> {
        let path = self.path(end);
        let clock = Clock::system();
        let data = system.client().data(&path).await?;
        let results = data.get("result").unwrap_or(&data).as_array().context("no list")?.len();

        let started = clock.now();
        let before = system.cpu_ms()?;
        let mut times = Vec::new();
        while clock.now() - started < REPEATED_FOR {
            let asked = clock.now();
            system.client().get(&path).await?;
            times.push((clock.now() - asked).as_secs_f64() * 1000.0);
        }
        let cpu_ms = system.cpu_ms()? - before - scraping * (clock.now() - started).as_secs_f64() * 1000.0;
        Ok(Cost { wall_ms: percentile(&mut times, 50), cpu_ms: cpu_ms / times.len() as f64, results })
    }

    fn path(&self, end: i64) -> String {
        let hour = format!("start={}&end={end}", end - HOUR_SECONDS);
        match &self.kind {
            Kind::Instant { expr } => format!("/api/v1/query?query={}&time={end}", escaped(expr)),
            Kind::Range { expr, steps } => {
                format!("/api/v1/query_range?query={}&{hour}&step={}", escaped(expr), HOUR_SECONDS / steps)
            }
            Kind::Labels { label } => format!("/api/v1/label/{label}/values?{hour}"),
            Kind::Series { r#match } => format!("/api/v1/series?match[]={}&{hour}", escaped(r#match)),
        }
    }
}
