//! The tenant whose latencies are measured.

use std::time::Duration;

use futures::future::try_join;
use stdx::{Clock, Rng};

use super::tenant::{Tenant, current_samples};
use crate::harness::Target;

pub(crate) const NODES: usize = 10;
/// The panels of a dashboard.
const QUERIES: [&str; 3] = [
    "sum by (mode) (rate(node_cpu_seconds_total{instance=\"node-0007\"}[5m]))",
    "1 - node_memory_MemAvailable_bytes / node_memory_MemTotal_bytes",
    "sum by (instance) (rate(node_network_receive_bytes_total[5m]))",
];
/// The longest pause between two requests of a kind, in ms. Pauses are random, so that they are in step with nothing.
const PAUSE_MS: u64 = 60;

/// Its rules.
pub(crate) fn rules() -> String {
    let rules =
        QUERIES.iter().zip(0..).map(|(query, number)| format!("  - {{record: 'r{number}', expr: '{query}'}}\n"));
    format!("groups:\n- name: quiet\n  interval: 1s\n  rules:\n{}", rules.collect::<String>())
}

/// The times of its requests, in ms.
#[derive(Default)]
pub(crate) struct Latencies {
    pub(crate) pushes: Vec<f64>,
    pub(crate) queries: Vec<f64>,
}

impl Latencies {
    /// Sends one query at a time, and beside it one push of 500 samples at a time.
    pub(crate) async fn measure(&mut self, tenant: &Tenant, time: Duration) -> anyhow::Result<()> {
        let targets: Vec<_> = (0..5).map(Target::application).collect();
        let pushes = repeat(&mut self.pushes, time, |_| current_samples(&targets).map(|body| tenant.client.push(body)));
        let queries = repeat(&mut self.queries, time, |number| Ok(tenant.query(QUERIES[number % QUERIES.len()])));
        try_join(pushes, queries).await.map(drop)
    }
}

async fn repeat<F: Future<Output = anyhow::Result<()>>>(
    latencies: &mut Vec<f64>,
    time: Duration,
    prepare: impl Fn(usize) -> anyhow::Result<F>,
) -> anyhow::Result<()> {
    let clock = Clock::system();
    let rng = Rng::from_entropy();
    let end = clock.now() + time;
    while clock.now() < end {
        let request = prepare(latencies.len())?;
        let start = clock.now();
        request.await?;
        latencies.push((clock.now() - start).as_secs_f64() * 1000.0);
        clock.sleep(Duration::from_millis(1 + rng.u64() % PAUSE_MS)).await;
    }
    Ok(())
}
