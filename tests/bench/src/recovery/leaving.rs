//! Cancelled queries: how long processes continue to work for a disconnected client.

use std::time::Duration;

use anyhow::bail;
use futures::future::{Either, select, try_join_all};
use stdx::Clock;

use super::{Cluster, Measurement, quantile};
use crate::harness::{Client, escaped};

/// A query over all series, which takes seconds.
const QUERY: &str = r#"count(rate({__name__=~".+"}[5m]))"#;
/// The delay before the client disconnects increases by this with each attempt.
const LATER: Duration = Duration::from_millis(7);
const LEAVE: usize = 30;
const PAUSE: Duration = Duration::from_millis(2);

/// Sends queries, disconnects during their execution, and measures how long any process is still evaluating or reading.
pub(super) async fn leaving(cluster: &mut Cluster<'_>) -> anyhow::Result<Measurement> {
    let querier = cluster.start_querier().await?;
    let clients: Vec<&Client> = cluster.system.servers.iter().map(|server| &server.client).chain([&querier]).collect();
    let now_s = cluster.clock.wall_ms() / 1000;
    let range = format!("start={}&end={now_s}&step=15", now_s - 3600);
    let query = format!("/api/v1/query_range?query={}&{range}&timeout=60s", escaped(QUERY));
    let mut took = Vec::new();
    for left in 0..LEAVE {
        rest(&clients).await?;
        let asking = querier.get(&query);
        let leave = async {
            while work(&clients).await? == 0 {
                cluster.clock.sleep(PAUSE).await;
            }
            cluster.clock.sleep(LATER * u32::try_from(left)?).await;
            anyhow::Ok(())
        };
        match select(Box::pin(asking), Box::pin(leave)).await {
            Either::Left((answer, _)) => {
                answer?;
                bail!("the query finished before the client could disconnect")
            }
            Either::Right((left, _)) => left?,
        }
        let began = cluster.clock.now();
        rest(&clients).await?;
        took.push(cluster.clock.now().duration_since(began));
    }
    let [half, most] = [500, 1000].map(|thousandths| quantile(&mut took, thousandths));
    Ok(Measurement {
        what: format!("client disconnected ({LEAVE} times), until no process works on its query"),
        wanted: "100 ms",
        measured: format!("p50 {half} ms, at most {most} ms"),
    })
}

/// Waits until nothing is evaluated or read.
async fn rest(clients: &[&Client]) -> anyhow::Result<()> {
    while work(clients).await? > 0 {
        Clock::system().sleep(PAUSE).await;
    }
    Ok(())
}

/// The number of tasks for queries, in all processes.
async fn work(clients: &[&Client]) -> anyhow::Result<u64> {
    let counted = clients.iter().map(|client| async move {
        let metrics = client.metrics().await?;
        let depth = |pool| metrics.sum(&format!("ringwood_pool_depth{{pool=\"{pool}\"}}")).map(|depth| depth as u64);
        anyhow::Ok(depth("reading")? + depth("evaluating")?)
    });
    Ok(try_join_all(counted).await?.into_iter().sum())
}
