//! Runs the program `fleet`, which serves synthetic targets.

use tempfile::TempDir;

use super::programs::pinned;
use super::{Programs, Server};

/// What the targets expose.
#[derive(Clone, Copy, Default)]
pub(crate) struct Pages {
    pub(crate) targets: usize,
    /// The number of series of each target.
    pub(crate) series: u32,
    /// Whether they have the metrics of a node that dashboards select, and support gzip.
    pub(crate) are_nodes: bool,
    /// A tenth of the series is replaced at this interval.
    pub(crate) churn_seconds: Option<u64>,
}

/// The process of the targets, which is killed on drop. Their paths are `/0`, `/1`, and so on.
pub(crate) struct Exporters {
    pub(crate) address: String,
    targets: usize,
    _server: Server,
    _folder: TempDir,
}

impl Exporters {
    pub(crate) async fn start(programs: &Programs, pages: Pages, cores: Option<&str>) -> anyhow::Result<Self> {
        let folder = tempfile::tempdir()?;
        let port = processes::free_range(1);
        let mut command = pinned(&programs.fleet, cores);
        command.args(pages.are_nodes.then_some("--nodes"));
        command.args([port.to_string(), pages.targets.to_string(), pages.series.to_string()]);
        command.args(pages.churn_seconds.map(|seconds| seconds.to_string()));
        let server = Server::start(command, port, folder.path().join("fleet")).await?;
        Ok(Self { address: format!("127.0.0.1:{port}"), targets: pages.targets, _server: server, _folder: folder })
    }

    /// A configuration with the job `node` for all targets. `settings` are more lines of that job.
    pub(crate) fn configuration(&self, interval_ms: u64, settings: &str) -> String {
        let job = self.job("node", |number| format!("instance: node-{number}"));
        format!("global: {{scrape_interval: {interval_ms}ms}}\nscrape_configs:\n{job}{settings}")
    }

    /// An item of `scrape_configs` with all targets, which a label distinguishes.
    pub(crate) fn job(&self, name: &str, label: fn(usize) -> String) -> String {
        let target = |number| {
            format!(
                "  - {{targets: ['{}'], labels: {{{}, __metrics_path__: /{number}}}}}\n",
                self.address,
                label(number)
            )
        };
        format!("- job_name: {name}\n  static_configs:\n{}", (0..self.targets).map(target).collect::<String>())
    }
}
