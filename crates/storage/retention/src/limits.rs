//! The limits, and the blocks and runs that are beyond them.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use cluster_state::{Block, ClusterState};
use model::{BlockId, TenantId, TimeRange, Timestamp};
use runs::{Aggregates, Manifests, Run, RunsError};
use stdx::ByteSize;

use crate::replaced::due_ms;

/// How long blocks and runs are kept. The first limit that is reached applies.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Limits {
    /// The age of the newest sample of a block or run; `None`: no limit.
    pub time: Option<Duration>,
    /// The size of all blocks and runs of a tenant; `None`: no limit.
    pub size: Option<ByteSize>,
}

impl Limits {
    /// Whether there is any limit.
    pub fn is_set(&self) -> bool {
        *self != Self::default()
    }

    /// The blocks and runs beyond the limits. The runs of a damaged manifest are left out, so that less is removed.
    pub(crate) async fn beyond(
        &self,
        state: &ClusterState,
        manifests: &Manifests,
        now_ms: i64,
    ) -> Result<Beyond, RunsError> {
        let mut tenants: BTreeMap<&TenantId, Vec<Stored>> = BTreeMap::new();
        for (id, block) in state.blocks.iter() {
            tenants.entry(&block.tenant).or_default().push(Stored::Block(*id, block.clone()));
        }
        for reference in state.runs.manifests() {
            tenants.entry(&reference.tenant).or_default();
        }
        let oldest_ms = self.time.map_or(i64::MIN, |time| due_ms(now_ms, time));
        let limit_bytes = self.size.map_or(u64::MAX, ByteSize::bytes);
        let mut beyond = Beyond::default();
        for (tenant, mut stored) in tenants {
            let references: Vec<_> = state.runs.overlapping(tenant, TimeRange::ALL).collect();
            let bytes = stored.iter().map(Stored::size_bytes).chain(references.iter().map(|it| it.size_bytes));
            let is_too_large = bytes.sum::<u64>() > limit_bytes;
            for reference in references {
                if !is_too_large && reference.range.start().as_ms() >= oldest_ms {
                    break;
                }
                match manifests.load(reference).await {
                    Ok(manifest) => {
                        stored.extend(manifest.runs.iter().cloned().map(Stored::Run));
                        stored.extend(manifest.aggregates.clone().map(|it| Stored::Aggregates(reference.period(), it)));
                    }
                    Err(error @ RunsError::Damaged { .. }) => tracing::warn!(%error, "retention skips a manifest"),
                    Err(error) => return Err(error),
                }
            }
            stored.sort_by_cached_key(|stored| Reverse(stored.order()));
            let mut bytes = 0u64;
            for stored in stored {
                bytes = bytes.saturating_add(stored.size_bytes());
                match stored {
                    _ if bytes <= limit_bytes && stored.order().0.as_ms() > oldest_ms => {}
                    Stored::Block(id, block) => drop(beyond.blocks.insert(id, block)),
                    Stored::Run(run) => beyond.runs.entry(tenant.clone()).or_default().push(run),
                    Stored::Aggregates(period, it) => beyond.aggregates.push((tenant.clone(), period, it)),
                }
            }
        }
        Ok(beyond)
    }
}

/// What retention keeps or removes as a whole.
enum Stored {
    Block(BlockId, Arc<Block>),
    Run(Arc<Run>),
    /// Those of the period with this number.
    Aggregates(i64, Arc<Aggregates>),
}

impl Stored {
    /// The time just after its newest sample, and its id.
    fn order(&self) -> (Timestamp, BlockId) {
        match self {
            Self::Block(id, block) => (block.range.end(), *id),
            Self::Run(run) => (run.range().end(), run.id),
            Self::Aggregates(_, it) => (it.range().map_or(Timestamp::MIN, TimeRange::end), it.id),
        }
    }

    fn size_bytes(&self) -> u64 {
        match self {
            Self::Block(_, block) => block.size_bytes,
            Self::Run(run) => run.size_bytes(),
            Self::Aggregates(_, aggregates) => aggregates.size_bytes(),
        }
    }
}

/// The blocks and runs beyond the limits.
#[derive(Debug, Default)]
pub(crate) struct Beyond {
    pub(crate) blocks: BTreeMap<BlockId, Arc<Block>>,
    pub(crate) runs: BTreeMap<TenantId, Vec<Arc<Run>>>,
    /// With their tenants and periods.
    pub(crate) aggregates: Vec<(TenantId, i64, Arc<Aggregates>)>,
}

impl Beyond {
    /// The number of blocks and runs.
    pub(crate) fn count(&self) -> usize {
        self.blocks.len() + self.aggregates.len() + self.runs.values().map(Vec::len).sum::<usize>()
    }

    pub(crate) fn size_bytes(&self) -> u64 {
        let runs = self.runs.values().flatten().map(|run| run.size_bytes());
        let aggregates = self.aggregates.iter().map(|(_, _, aggregates)| aggregates.size_bytes());
        self.blocks.values().map(|block| block.size_bytes).chain(runs).chain(aggregates).sum()
    }
}

impl fmt::Display for Limits {
    /// Writes `15d or 512MB`, as Prometheus' status page does.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let time = self.time.map(|time| model::format_duration(i64::try_from(time.as_millis()).unwrap_or(i64::MAX)));
        let limits = [time, self.size.map(|size| size.to_string())];
        let limits: Vec<String> = limits.into_iter().flatten().collect();
        f.write_str(if limits.is_empty() { "unlimited" } else { "" })?;
        f.write_str(&limits.join(" or "))
    }
}

#[cfg(test)]
mod tests {
    use bucket::{Bucket, BucketConfig};
    use futures::FutureExt;
    use model::ShardId;
    use stdx::{Clock, Rng};
    use telemetry::Registry;

    use super::*;

    const HOUR_MS: i64 = 3_600_000;

    /// Blocks of a tenant with ten bytes, one an hour, the first of which ends at one o'clock.
    fn blocks(tenant: &str, ids: std::ops::Range<u128>) -> impl Iterator<Item = (BlockId, Arc<Block>)> {
        let tenant = TenantId::new(tenant).unwrap();
        ids.enumerate().map(move |(hour, id)| {
            let start = hour as i64 * HOUR_MS;
            let block = Block {
                tenant: tenant.clone(),
                shard: ShardId(1),
                cut: 1,
                range: TimeRange::new(Timestamp(start), Timestamp(start + HOUR_MS)),
                key: String::new(),
                offset_bytes: 0,
                size_bytes: 10,
                hash: 0,
                series_count: 1,
                sample_count: 1,
                added_version: 0,
            };
            (BlockId(id), Arc::new(block))
        })
    }

    fn beyond(time: Option<u64>, size: Option<u64>) -> Vec<u128> {
        let state =
            ClusterState { blocks: blocks("a", 0..5).chain(blocks("b", 10..12)).collect(), ..ClusterState::default() };
        let bucket =
            Bucket::open(BucketConfig::new("memory://"), Clock::system(), &Rng::from_seed(1), &Registry::new());
        let limits = Limits { time: time.map(|hours| Duration::from_secs(hours * 3600)), size: size.map(ByteSize) };
        let beyond = limits.beyond(&state, &Manifests::new(bucket.unwrap()), 5 * HOUR_MS).now_or_never();
        beyond.unwrap().unwrap().blocks.into_keys().map(|id| id.0).collect()
    }

    #[test]
    fn blocks_are_beyond_the_first_limit() {
        assert_eq!(beyond(None, None), []);
        assert_eq!(beyond(Some(3), None), [0, 1, 10, 11]);
        assert_eq!(beyond(Some(99), None), []);
        assert_eq!(beyond(None, Some(25)), [0, 1, 2], "each tenant may have this size");
        assert_eq!(beyond(Some(4), Some(25)), [0, 1, 2, 10]);
        assert_eq!(beyond(None, Some(5)).len(), 7);
    }

    #[test]
    fn limits_are_shown_as_in_prometheus() {
        let time = Some(Duration::from_secs(15 * 86_400));
        let size = Some(ByteSize::mib(512));
        assert_eq!(Limits { time, size }.to_string(), "15d or 512MB");
        assert_eq!(Limits { time, size: None }.to_string(), "15d");
        assert_eq!(Limits::default().to_string(), "unlimited");
    }
}
