//! Converts the references to runs.

use model::{BlockId, ShardId, TimeRange, Timestamp};
use proto::meta;

use super::{WireError, id_from_proto, id_to_proto, tenant_from_proto};
use crate::runs::{ManifestChange, ManifestRef, Replacement, RunHistory};

pub fn range_to_proto(range: TimeRange) -> meta::TimeRange {
    meta::TimeRange { start_ms: range.start().as_ms(), end_ms: range.end().as_ms() }
}

/// # Errors
/// If the range is missing or empty.
pub fn range_from_proto(message: Option<meta::TimeRange>) -> Result<TimeRange, WireError> {
    let range = message.map(|range| TimeRange::new(Timestamp(range.start_ms), Timestamp(range.end_ms)));
    range.filter(|range| !range.is_empty()).ok_or(WireError::Incomplete("a time range is empty"))
}

pub fn manifest_to_proto(manifest: &ManifestRef) -> meta::ManifestRef {
    meta::ManifestRef {
        tenant: manifest.tenant.as_str().to_owned(),
        key: manifest.key.clone(),
        range: Some(range_to_proto(manifest.range)),
        backfilled: manifest.backfilled.map(range_to_proto),
        day_count: manifest.day_count,
        run_count: manifest.run_count,
        file_count: manifest.file_count,
        size_bytes: manifest.size_bytes,
        aggregated: manifest.aggregated.map(range_to_proto),
        raw_gone: manifest.raw_gone.map(range_to_proto),
    }
}

pub fn manifest_from_proto(message: meta::ManifestRef) -> Result<ManifestRef, WireError> {
    let optional = |range: Option<meta::TimeRange>| range.map(|range| range_from_proto(Some(range))).transpose();
    Ok(ManifestRef {
        tenant: tenant_from_proto(&message.tenant)?,
        key: message.key,
        range: range_from_proto(message.range)?,
        backfilled: optional(message.backfilled)?,
        day_count: message.day_count,
        run_count: message.run_count,
        file_count: message.file_count,
        size_bytes: message.size_bytes,
        aggregated: optional(message.aggregated)?,
        raw_gone: optional(message.raw_gone)?,
    })
}

pub fn history_to_proto(history: &RunHistory) -> meta::RunHistory {
    let merged = history.merged_until_ms.iter();
    meta::RunHistory {
        sequence: history.sequence,
        merged: merged.map(|(shard, until_ms)| meta::MergedShard { shard: shard.0, until_ms: *until_ms }).collect(),
        adopted_clusters: history.adopted_clusters.iter().copied().map(id_to_proto).collect(),
    }
}

pub fn history_from_proto(message: &meta::RunHistory) -> Result<RunHistory, WireError> {
    Ok(RunHistory {
        sequence: message.sequence,
        merged_until_ms: message.merged.iter().map(|merged| (ShardId(merged.shard), merged.until_ms)).collect(),
        adopted_clusters: message.adopted_clusters.iter().map(|id| id_from_proto(id)).collect::<Result<_, _>>()?,
    })
}

pub fn replacement_to_proto(replacement: &Replacement) -> meta::ReplaceRequest {
    let change = |change: &ManifestChange| meta::ManifestChange {
        period: Some(meta::Period { tenant: change.tenant.as_str().to_owned(), number: change.period }),
        expected_key: change.expected_key.clone(),
        new: change.new.as_ref().map(manifest_to_proto),
    };
    meta::ReplaceRequest {
        merged_blocks: replacement.merged_blocks.iter().map(|id| id_to_proto(id.0)).collect(),
        manifests: replacement.manifests.iter().map(change).collect(),
        adopted: replacement.adopted.as_ref().map(history_to_proto),
    }
}

pub fn replacement_from_proto(message: meta::ReplaceRequest) -> Result<Replacement, WireError> {
    let change = |change: meta::ManifestChange| {
        let period = change.period.unwrap_or_default();
        let tenant = tenant_from_proto(&period.tenant)?;
        let new = change.new.map(manifest_from_proto).transpose()?;
        if new.as_ref().is_some_and(|new| new.tenant != tenant || new.period() != period.number) {
            return Err(WireError::Invalid("a manifest is of another tenant or period".to_owned()));
        }
        Ok(ManifestChange { tenant, period: period.number, expected_key: change.expected_key, new })
    };
    let blocks = message.merged_blocks.iter().map(|id| id_from_proto(id).map(BlockId));
    Ok(Replacement {
        merged_blocks: blocks.collect::<Result<_, _>>()?,
        manifests: message.manifests.into_iter().map(change).collect::<Result<_, _>>()?,
        adopted: message.adopted.as_ref().map(history_from_proto).transpose()?,
    })
}
