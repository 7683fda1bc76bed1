//! Writes single samples to every shard, to measure the latency until they are acknowledged.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use anyhow::Context;
use model::ShardId;
use processes::list;
use stdx::Clock;

use super::Cluster;
use crate::harness::{Target, Times, Writer};

/// The scrape interval of a probe's target.
const INTERVAL_MS: i64 = 5;

/// A target in each shard.
pub(crate) struct Probes {
    writer: Writer,
    clock: Clock,
    targets: BTreeMap<u64, Probe>,
    times: Times,
}

struct Probe {
    target: Target,
    next_tick: AtomicU64,
}

impl Probes {
    pub(crate) async fn connect(cluster: &Cluster<'_>) -> anyhow::Result<Self> {
        let writer = Writer::connect(&cluster.system.peers[0]).await;
        let clock = cluster.clock.clone();
        let status = cluster.status().await?;
        let shards = list(&status["shards"]).iter().filter(|shard| shard["shard"] != 0).count();
        let mut targets = BTreeMap::new();
        for number in 0.. {
            if targets.len() == shards {
                break;
            }
            let target = Target::probe(number);
            let ShardId(shard) = writer.shard_of(&target).context("the shard map was received")?;
            targets.entry(u64::from(shard)).or_insert(Probe { target, next_tick: AtomicU64::new(0) });
        }
        let times = Times { start_ms: clock.wall_ms(), end_ms: i64::MAX, interval_ms: INTERVAL_MS };
        Ok(Self { writer, clock, targets, times })
    }

    pub(crate) fn shards(&self) -> impl Iterator<Item = u64> + Clone {
        self.targets.keys().copied()
    }

    /// Writes a sample with the current time to a shard. Returns the latency until it was acknowledged.
    pub(crate) async fn write(&self, shard: u64) -> anyhow::Result<Duration> {
        let began = self.clock.now();
        let probe = self.targets.get(&shard).with_context(|| format!("there is no shard {shard}"))?;
        let now = ((self.clock.wall_ms() - self.times.start_ms) / INTERVAL_MS) as u64;
        // Each write is a separate tick: a repeated one would be acknowledged as a duplicate.
        let tick = now.max(probe.next_tick.load(Ordering::Relaxed));
        probe.next_tick.store(tick + 1, Ordering::Relaxed);
        self.writer.append_scrapes(&[probe.target.scrapes(self.times, tick..tick + 1)]).await?;
        Ok(self.clock.now().duration_since(began))
    }

    pub(crate) async fn end(self) {
        self.writer.end().await;
    }
}
