//! The tenant that floods the cluster.

use std::cell::Cell;
use std::time::Duration;

use futures::future::{try_join, try_join_all};
use stdx::Clock;

use super::tenant::{Tenant, current_samples};
use crate::harness::Target;

pub(crate) const TENANT: &str = "noisy";
pub(crate) const NODES: usize = 100;
/// More than a querier runs at once.
const QUERY_CLIENTS: usize = 32;
const PUSH_CLIENTS: usize = 16;
/// Each has a hundred series.
const TARGETS_PER_PUSH: usize = 20;
/// Shards aggregate the first ones. The others need all their series in the querier.
const QUERIES: [&str; 4] = [
    "histogram_quantile(0.99, sum by (le, handler) (rate(http_request_duration_seconds_bucket[5m])))",
    "count by (__name__) ({job=\"node\"})",
    "topk(5, max_over_time(rate(container_cpu_usage_seconds_total[5m])[30m:15s]))",
    "quantile by (instance) (0.9, quantile_over_time(0.5, node_cpu_seconds_total[30m]))",
];

/// What the tenant has got done.
#[derive(Clone, Copy, Default)]
pub(crate) struct Done {
    pub(crate) queries: u64,
    pub(crate) samples: u64,
}

/// Sends queries, and pushes too if `pushes`, as fast as they are answered. Runs a runtime of its own.
pub(crate) fn flood(url: &str, pushes: bool, time: Duration) -> anyhow::Result<Done> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let _entered = runtime.enter();
    let tenant = Tenant::new(url, TENANT)?;
    let queries = Cell::new(0);
    let samples = Cell::new(0);
    let ask = async |first: usize| {
        for query in QUERIES.iter().cycle().skip(first) {
            tenant.query(query).await?;
            queries.set(queries.get() + 1);
        }
        anyhow::Ok(())
    };
    let push = async |number: usize| -> anyhow::Result<()> {
        // Other series than those that are queried, so that the cost of the queries stays the same.
        let targets: Vec<_> = (0..TARGETS_PER_PUSH).map(|at| Target::application(number * 100 + at)).collect();
        loop {
            tenant.client.push(current_samples(&targets)?).await?;
            samples.set(samples.get() + targets.iter().map(|target| target.series.len() as u64).sum::<u64>());
        }
    };
    let pushing = try_join_all((0..if pushes { PUSH_CLIENTS } else { 0 }).map(&push));
    let flooding = try_join(try_join_all((0..QUERY_CLIENTS).map(&ask)), pushing);
    runtime.block_on(Clock::system().timeout(time, flooding)).transpose()?;
    Ok(Done { queries: queries.get(), samples: samples.get() })
}
