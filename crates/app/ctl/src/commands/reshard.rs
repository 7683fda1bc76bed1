//! Changes the number of shards.

use anyhow::{Context, Result, anyhow, bail};
use ring::{ShardCount, ShardMap, Stage};
use serde_json::json;

use crate::cluster::{Cluster, ORDER_LIMIT, failed};
use crate::output::{CommandOutput, Output, progress};

/// Sets the wanted number. For a fixed one, it waits until that many shards have all slots.
pub(crate) async fn reshard(cluster: &Cluster, count: ShardCount, output: Output) -> Result<CommandOutput> {
    let ordered = cluster.client.set_shard_count(count, ORDER_LIMIT).await;
    let version = ordered.map_err(|error| failed(&format!("set the number of shards to {count}"), &error))?;
    cluster.client.reached(version).await;
    let mut states = cluster.client.watch();
    let mut reported = Progress::default();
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
        if let Some(line) = reported.next_line(&map, count) {
            progress(output, &line);
        }
        states.changed().await.map_err(|_| anyhow!("the client of meta ended"))?;
    }
}

/// What the command has reported.
#[derive(Default)]
struct Progress {
    /// The most slots that had yet to move.
    total: u32,
    line: String,
}

impl Progress {
    /// The line for a map, unless that is the last one again.
    fn next_line(&mut self, map: &ShardMap, count: ShardCount) -> Option<String> {
        let line = if count == ShardCount::Fixed(map.shard_count()) {
            let left = map.slots_to_move();
            self.total = self.total.max(left);
            let note = if left == self.total { "; this goes on without this command" } else { "" };
            format!("{} of {} slots have moved{note}", self.total - left, self.total)
        } else {
            "waiting for the first step, which needs all nodes and a leader of each shard".to_owned()
        };
        (std::mem::replace(&mut self.line, line.clone()) != line).then_some(line)
    }
}

#[cfg(test)]
mod tests {
    use model::{NodeId, ShardId, Slot};
    use ring::Shard;

    use super::*;

    #[test]
    fn progress_is_counted_in_slots() {
        let mut map = ShardMap::initial([(ShardId(1), Shard::initial(vec![NodeId(1)]))].into());
        let mut progress = Progress::default();
        let mut line = |map: &ShardMap| progress.next_line(map, ShardCount::Fixed(2));
        assert!(line(&map).unwrap().starts_with("waiting for the first step"));
        map.add_shards([vec![NodeId(1)]]);
        assert_eq!(line(&map).unwrap(), "0 of 2048 slots have moved; this goes on without this command");
        map.start_shards(|_| true);
        map.begin_move(Slot(1), ShardId(2));
        assert_eq!(line(&map), None);
        assert!(map.end_move(1, 0));
        assert_eq!(line(&map).unwrap(), "1 of 2048 slots have moved");
    }
}
