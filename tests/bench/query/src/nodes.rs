//! Runs a fleet of synthetic nodes.

use std::path::Path;
use std::process::{Child, Command};

use anyhow::Context;

/// The process of the targets, which is killed on drop.
pub struct Nodes {
    child: Child,
    port: u16,
    targets: usize,
}

impl Nodes {
    /// Starts the program `fleet` on the second core. A tenth of the series is replaced every `churn_seconds`.
    ///
    /// # Errors
    /// If it can't be started.
    pub fn start(program: &Path, (targets, series): (usize, u32), churn_seconds: Option<u64>) -> anyhow::Result<Self> {
        let port = processes::free_ports(1)[0];
        let mut command = Command::new("taskset");
        command.args(["--cpu-list", "1"]).arg(program).arg("--nodes");
        command.args([port.to_string(), targets.to_string(), series.to_string()]);
        let child = command.args(churn_seconds.map(|seconds| seconds.to_string())).spawn();
        Ok(Self { child: child.context("start the fleet")?, port, targets })
    }

    /// A scrape configuration with one job for all targets. `settings` are more lines of that job.
    pub fn configuration(&self, interval_ms: u64, settings: &str) -> String {
        let target = |number| {
            let labels = format!("{{instance: node-{number}, __metrics_path__: /{number}}}");
            format!("  - {{targets: ['127.0.0.1:{}'], labels: {labels}}}\n", self.port)
        };
        let targets: String = (0..self.targets).map(target).collect();
        format!(
            "global: {{scrape_interval: {interval_ms}ms}}\nscrape_configs:\n- job_name: node\n{settings}  static_configs:\n{targets}"
        )
    }
}

impl Drop for Nodes {
    fn drop(&mut self) {
        // The process may have exited already.
        drop(self.child.kill());
        drop(self.child.wait());
    }
}
