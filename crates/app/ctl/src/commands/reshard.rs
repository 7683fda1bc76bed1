//! Changes the number of shards.

use anyhow::{Context, Result, anyhow, bail};
use ring::{ShardCount, Stage};
use serde_json::json;

use crate::cluster::{Cluster, ORDER_LIMIT, failed};
use crate::output::{CommandOutput, Output, progress};

/// Sets the wanted number. For a fixed one, it waits until that many shards have all slots.
pub(crate) async fn reshard(cluster: &Cluster, count: ShardCount, output: Output) -> Result<CommandOutput> {
    let ordered = cluster.client.set_shard_count(count, ORDER_LIMIT).await;
    let version = ordered.map_err(|error| failed(&format!("set the number of shards to {count}"), &error))?;
    cluster.client.reached(version).await;
    let mut states = cluster.client.watch();
    let mut reported = None;
    loop {
        let map = states.borrow_and_update().shard_map.clone().context("the cluster has no shard map")?;
        if map.scaling.wanted != count {
            bail!("the number of shards was set to {} meanwhile", map.scaling.wanted);
        }
        let shards = map.shard_count();
        let retired = map.shards_in(Stage::Retired).count();
        if count == ShardCount::Auto || (count == ShardCount::Fixed(shards) && !map.scaling.is_balancing) {
            let mut text = format!("the cluster has {shards} shards");
            if count == ShardCount::Auto {
                text += "; from now on their number follows the nodes and the series";
            }
            if retired > 0 {
                text += &format!("; {retired} retired ones are removed when they have shipped their samples");
            }
            let data = json!({"wanted": count.to_string(), "shards": shards, "retired": retired});
            return Ok(CommandOutput::good(data, text + "\n"));
        }
        let step = if map.scaling.is_balancing {
            "slots are moving; this goes on without this command"
        } else {
            "waiting for the first step, which needs all nodes and a leader of each shard"
        };
        if reported.replace(step) != Some(step) {
            progress(output, step);
        }
        states.changed().await.map_err(|_| anyhow!("the client of meta ended"))?;
    }
}
