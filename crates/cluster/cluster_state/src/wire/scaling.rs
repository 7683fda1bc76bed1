//! The number of shards as messages.

use proto::meta;
use proto::meta::shard_count::Count;
use ring::{Scaling, ShardCount, Stage};

use super::WireError;

pub fn shard_count_to_proto(count: ShardCount) -> meta::ShardCount {
    let count = match count {
        ShardCount::Unset => None,
        ShardCount::Auto => Some(Count::Auto(true)),
        ShardCount::Fixed(count) => Some(Count::Fixed(count)),
    };
    meta::ShardCount { count }
}

pub fn shard_count_from_proto(message: &meta::ShardCount) -> Result<ShardCount, WireError> {
    match message.count {
        None => Ok(ShardCount::Unset),
        Some(Count::Auto(_)) => Ok(ShardCount::Auto),
        Some(Count::Fixed(count)) => ShardCount::fixed(count).map_err(WireError::ShardCount),
    }
}

pub(super) fn stage_to_proto(stage: Stage) -> meta::ShardStage {
    match stage {
        Stage::Starting => meta::ShardStage::Starting,
        Stage::Serving => meta::ShardStage::Serving,
        Stage::Retired => meta::ShardStage::Retired,
    }
}

pub(super) fn stage_from_proto(stage: meta::ShardStage) -> Stage {
    match stage {
        meta::ShardStage::Starting => Stage::Starting,
        meta::ShardStage::Serving => Stage::Serving,
        meta::ShardStage::Retired => Stage::Retired,
    }
}

/// `None` for the default, so that the map of an earlier feature level keeps its encoding.
pub(super) fn to_proto(scaling: Scaling) -> Option<meta::Scaling> {
    let Scaling { wanted, configured, is_new, is_balancing, last_removed, removed_until_ms } = scaling;
    let wanted = Some(shard_count_to_proto(wanted));
    let configured = configured.map(shard_count_to_proto);
    let message = meta::Scaling { wanted, configured, is_new, is_balancing, last_removed, removed_until_ms };
    (scaling != Scaling::default()).then_some(message)
}

pub(super) fn from_proto(message: &meta::Scaling) -> Result<Scaling, WireError> {
    let meta::Scaling { wanted, configured, is_new, is_balancing, last_removed, removed_until_ms } = *message;
    let wanted = shard_count_from_proto(&wanted.unwrap_or_default())?;
    let configured = configured.as_ref().map(shard_count_from_proto).transpose()?;
    Ok(Scaling { wanted, configured, is_new, is_balancing, last_removed, removed_until_ms })
}
