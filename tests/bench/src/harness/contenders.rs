//! The systems that are compared with their default settings, except that caches of results are off.

use super::{Layout, NO_RESULTS_CACHE, Programs, Setup, System};

/// The flags that select the systems.
#[derive(clap::Args)]
pub(crate) struct Contenders {
    /// Measures only the systems whose names contain one of these texts.
    #[arg(long, value_delimiter = ',', default_value = "")]
    only: Vec<String>,
    /// The number of shards of Ringwood's cluster, instead of the default.
    #[arg(long)]
    shards: Option<u32>,
    /// Ends the processes with SIGTERM instead of killing them, so that an instrumented binary writes its profile.
    #[arg(long)]
    end_gracefully: bool,
}

impl Contenders {
    /// The processes of `make cluster`.
    pub(crate) const CLUSTER: Layout =
        Layout::Cluster(&["querier", "scraper", "scraper", "compactor", "ingester", "ingester", "ingester"]);

    /// The selected systems, with their names.
    pub(crate) fn selected(&self, programs: &Programs) -> Vec<(&'static str, Layout)> {
        let mut all = vec![("Prometheus", Layout::Prometheus)];
        all.extend(programs.victoria.is_some().then_some(("VictoriaMetrics", Layout::Victoria)));
        all.extend([("default cluster", Self::CLUSTER), ("one process", Layout::OneProcess)]);
        all.retain(|(name, _)| self.only.iter().any(|only| name.contains(only)));
        all
    }

    pub(crate) async fn start<'a>(
        &self,
        programs: &'a Programs,
        layout: Layout,
        setup: Setup<'_>,
    ) -> anyhow::Result<System<'a>> {
        let shards = self.shards.map(|shards| format!("--shards={shards}"));
        let ingester_flags = &[setup.ingester_flags, shards.as_deref().as_slice()].concat();
        let ringwood_flags = &[setup.ringwood_flags, &[NO_RESULTS_CACHE]].concat();
        System::start(programs, layout, Setup { ringwood_flags, ingester_flags, ..setup }).await
    }

    pub(crate) fn end(&self, system: System<'_>) -> anyhow::Result<()> {
        if self.end_gracefully { system.end() } else { Ok(()) }
    }
}
