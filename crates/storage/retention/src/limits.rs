//! The limits, and the blocks that are beyond them.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use cluster_state::Block;
use model::{BlockId, TenantId};
use stdx::ByteSize;

/// How long blocks are kept. The first limit that is reached applies.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Limits {
    /// The age of a block's newest sample; `None`: blocks of any age are kept.
    pub time: Option<Duration>,
    /// The size of all blocks of a tenant; `None`: no limit.
    pub size: Option<ByteSize>,
}

impl Limits {
    /// Whether there is any limit.
    pub fn is_set(&self) -> bool {
        *self != Self::default()
    }

    /// The blocks beyond the limits.
    pub(crate) fn beyond(
        &self,
        blocks: &imbl::OrdMap<BlockId, Arc<Block>>,
        now_ms: i64,
    ) -> BTreeMap<BlockId, Arc<Block>> {
        let mut beyond = BTreeMap::new();
        if let Some(time) = self.time {
            let oldest_ms = now_ms.saturating_sub(i64::try_from(time.as_millis()).unwrap_or(i64::MAX));
            let is_old = |block: &Block| block.range.end().as_ms() <= oldest_ms;
            let old = blocks.iter().filter(|(_, block)| is_old(block));
            beyond.extend(old.map(|(id, block)| (*id, block.clone())));
        }
        let Some(limit) = self.size else { return beyond };
        let mut by_tenant: BTreeMap<&TenantId, Vec<(BlockId, &Arc<Block>)>> = BTreeMap::new();
        for (id, block) in blocks {
            by_tenant.entry(&block.tenant).or_default().push((*id, block));
        }
        for mut of_tenant in by_tenant.into_values() {
            of_tenant.sort_unstable_by_key(|(id, block)| Reverse((block.range.end(), *id)));
            let mut bytes = 0u64;
            beyond.extend(of_tenant.into_iter().filter_map(|(id, block)| {
                bytes = bytes.saturating_add(block.size_bytes);
                (bytes > limit.bytes()).then(|| (id, block.clone()))
            }));
        }
        beyond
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
    use model::{ShardId, TimeRange, Timestamp};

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
            };
            (BlockId(id), Arc::new(block))
        })
    }

    fn beyond(time: Option<u64>, size: Option<u64>) -> Vec<u128> {
        let all = blocks("a", 0..5).chain(blocks("b", 10..12)).collect();
        let limits = Limits { time: time.map(|hours| Duration::from_secs(hours * 3600)), size: size.map(ByteSize) };
        limits.beyond(&all, 5 * HOUR_MS).into_keys().map(|id| id.0).collect()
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
        let (time, size) = (Some(Duration::from_secs(15 * 86_400)), Some(ByteSize::mib(512)));
        assert_eq!(Limits { time, size }.to_string(), "15d or 512MB");
        assert_eq!(Limits { time, size: None }.to_string(), "15d");
        assert_eq!(Limits::default().to_string(), "unlimited");
    }
}
