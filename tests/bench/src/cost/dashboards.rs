//! Measures the CPU time of each panel of the dashboards.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::Context;
use serde_json::{Value, json};
use stdx::Clock;

use super::Flags;
use super::corpus::Panel;
use super::report::Report;
use super::systems::Systems;
use crate::harness::{System, escaped, percentile};

/// Each panel is measured this often. The least CPU time counts, because scrapes and rules go on meanwhile.
const PASSES: u64 = 3;
/// The pause after a response. The kernel adds a thread's time to the clock of its process when it stops running.
const ACCOUNTING: Duration = Duration::from_millis(1);

/// The panels, and what was measured so far.
pub(super) struct Dashboards<'a> {
    panels: Vec<Panel>,
    flags: &'a Flags,
    /// The content of the file `--panels`.
    details: Vec<Value>,
    /// The queries that only some systems answer.
    pub(super) failures: Vec<String>,
}

/// The times of one pass over all panels, in seconds.
#[derive(Clone, Copy)]
struct View {
    end: u64,
    range: u64,
    step: u64,
    allows_caches: bool,
}

/// The cost of one panel in one system.
#[derive(serde::Serialize)]
struct Cost {
    ms: f64,
    series: usize,
    error: Option<String>,
}

impl<'a> Dashboards<'a> {
    pub(super) fn new(panels: Vec<Panel>, flags: &'a Flags) -> Self {
        Self { panels, flags, details: Vec::new(), failures: Vec::new() }
    }

    /// Queries all panels without caches of results.
    pub(super) async fn open(&mut self, systems: &Systems<'_>, report: &mut Report) -> anyhow::Result<()> {
        let view = self.view(self.flags.dashboards, false);
        self.measure("dashboards", |_| view, systems, report).await
    }

    /// Fills the caches, and then queries all panels one step later in each pass.
    pub(super) async fn refresh(&mut self, systems: &Systems<'_>, report: &mut Report) -> anyhow::Result<()> {
        let view = self.view(self.flags.refresh, true);
        self.pass(view, systems).await?;
        self.measure("refresh", |pass| View { end: view.end + pass * view.step, ..view }, systems, report).await
    }

    /// A view up to the present, aligned to its step as by Grafana.
    fn view(&self, seconds: u64, allows_caches: bool) -> View {
        let step = self.flags.workload.interval;
        View { end: now_seconds() / step * step, range: self.flags.whole_intervals(seconds), step, allows_caches }
    }

    async fn measure(
        &mut self,
        phase: &str,
        view: impl Fn(u64) -> View,
        systems: &Systems<'_>,
        report: &mut Report,
    ) -> anyhow::Result<()> {
        let mut least = self.pass(view(1), systems).await?;
        for pass in 2..=PASSES {
            let costs = self.pass(view(pass), systems).await?;
            for (least, cost) in least.iter_mut().flatten().zip(costs.into_iter().flatten()) {
                least.ms = least.ms.min(cost.ms);
                least.error = cost.error.or(least.error.clone());
            }
        }
        for (panel, costs) in self.panels.iter().zip(&least) {
            let by_system: BTreeMap<_, _> = systems.names().into_iter().zip(costs).collect();
            let detail = json!({"phase": phase, "dashboard": panel.dashboard, "type": panel.kind, "query": panel.query, "systems": by_system});
            match costs.iter().filter(|cost| cost.error.is_some()).count() {
                0 => {}
                errors if errors == costs.len() => eprintln!("no system answers {detail}"),
                _ => self.failures.push(detail.to_string()),
            }
            self.details.push(detail);
        }
        least.retain(|costs| costs.iter().all(|cost| cost.error.is_none()));
        summarize(phase, &least, systems.all.len(), report);
        if let Some(file) = &self.flags.panels {
            std::fs::write(file, serde_json::to_vec_pretty(&self.details)?)
                .with_context(|| format!("write {}", file.display()))?;
        }
        Ok(())
    }

    /// The costs by panel and system, once the end of the view is no longer in the future.
    async fn pass(&self, view: View, systems: &Systems<'_>) -> anyhow::Result<Vec<Vec<Cost>>> {
        Clock::system().sleep(Duration::from_secs(view.end.saturating_sub(now_seconds()))).await;
        let mut costs: Vec<_> = self.panels.iter().map(|_| Vec::new()).collect();
        for system in &systems.all {
            for (panel, costs) in self.panels.iter().zip(&mut costs) {
                costs.push(ask(system, &view.path(panel)).await?);
            }
        }
        Ok(costs)
    }
}

impl View {
    fn path(self, panel: &Panel) -> String {
        let Self { end, range, step, allows_caches } = self;
        let query = escaped(&panel.query) + if allows_caches { "" } else { "&nocache=1" };
        match panel.kind.as_str() {
            "instant" => format!("/api/v1/query?query={query}&time={end}"),
            _ => format!("/api/v1/query_range?query={query}&start={}&end={end}&step={step}", end.saturating_sub(range)),
        }
    }
}

async fn ask(system: &System<'_>, path: &str) -> anyhow::Result<Cost> {
    let before = system.cpu_ms()?;
    let response = system.client().get(path).await;
    Clock::system().sleep(ACCOUNTING).await;
    let ms = system.cpu_ms()? - before;
    let answer: Value = match response {
        Ok(body) => serde_json::from_slice(&body)?,
        Err(error) => return Ok(Cost { ms, series: 0, error: Some(format!("{error:#}")) }),
    };
    let result = answer["data"]["result"].as_array().with_context(|| format!("{path}: the answer is {answer}"))?;
    Ok(Cost { ms, series: result.len(), error: None })
}

/// Adds the rows for the panels that all systems have answered.
fn summarize(phase: &str, panels: &[Vec<Cost>], systems: usize, report: &mut Report) {
    let times = |at: usize| panels.iter().map(|costs| costs[at].ms).collect::<Vec<_>>();
    let with_data = |at: usize| panels.iter().filter(|costs| costs[at].series > 0).count();
    let dearer = |at: usize| panels.iter().filter(|costs| costs[at].ms > costs[0].ms).count();
    report.ratios(
        &format!("{phase}, CPU ms of {} queries", panels.len()),
        0,
        (0..systems).map(|at| times(at).iter().sum()),
    );
    report.ratios(
        &format!("{phase}, CPU ms of the median query"),
        2,
        (0..systems).map(|at| percentile(&mut times(at), 50)),
    );
    report.plain(&format!("{phase}, queries with data"), (0..systems).map(with_data));
    report.plain(&format!("{phase}, queries with a ratio above 1"), (0..systems).map(dearer));
}

fn now_seconds() -> u64 {
    Clock::system().wall_ms() as u64 / 1000
}
