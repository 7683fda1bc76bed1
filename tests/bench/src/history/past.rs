//! Writes the past as the blocks that the shards of a cluster would have shipped.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use block::{BlockMeta, BlockOrigin, BlockWriter, ChunkRef};
use bucket::BlockKeys;
use chunk::Presence;
use model::{Labels, ShardId, TenantId};
use ring::ShardMap;

use super::data::{DataSet, HOUR_MS, Timeline};
use crate::harness::{Scrapes, slot_of};

/// The default duration of a block.
pub(super) const WINDOW_MS: i64 = 2 * HOUR_MS;
/// The rows of a chunk in a head.
const CHUNK_ROWS: usize = 128;
/// The id of the cluster that seems to have written the blocks.
const CLUSTER_ID: u128 = 1;

/// A series, as its position in some scrapes.
type Member<'a> = (Labels, &'a Scrapes, usize);

/// Writes the blocks of whole windows into the folder of a bucket. Returns the numbers of blocks and samples.
pub(super) fn write(
    set: DataSet,
    start_ms: i64,
    end_ms: i64,
    map: &ShardMap,
    bucket: &Path,
) -> anyhow::Result<(u64, u64)> {
    let mut timeline = Timeline::new(set, start_ms, start_ms);
    let tenant = TenantId::default();
    let mut blocks = 0;
    let mut samples = 0;
    for cut in 1..=(end_ms - start_ms) / WINDOW_MS {
        let scrapes = timeline.until(start_ms + cut * WINDOW_MS);
        let mut shards: BTreeMap<ShardId, Vec<Member<'_>>> = BTreeMap::new();
        for target in &scrapes {
            let target_slot = slot_of(&target.common, &target.series);
            for (at, own) in target.series.iter().enumerate() {
                let labels = Labels::from_pairs(own.iter().chain(target.common.iter()));
                let slot = if set == DataSet::Pushed { ring::slot_of_series(&tenant, &labels) } else { target_slot };
                shards.entry(map.shard_of(slot)).or_default().push((labels, target, at));
            }
            samples += target.samples();
        }
        for (shard, members) in shards {
            let origin =
                BlockOrigin { cluster_id: CLUSTER_ID, tenant: tenant.clone(), shard, cut: cut.cast_unsigned() };
            write_block(members, origin, timeline.time_ms, bucket)?;
            blocks += 1;
        }
    }
    Ok((blocks, samples))
}

fn write_block(mut members: Vec<Member<'_>>, origin: BlockOrigin, end_ms: i64, bucket: &Path) -> anyhow::Result<()> {
    members.sort_by(|(a, ..), (b, ..)| (a.metric(), a).cmp(&(b.metric(), b)));
    let mut writer = BlockWriter::new(Vec::new())?;
    for (labels, scrapes, at) in members {
        let mut chunks = Vec::new();
        for rows in scrapes.rows.chunks(CHUNK_ROWS) {
            let (times, values): (Vec<i64>, Vec<f64>) = rows.iter().map(|(time_ms, row)| (*time_ms, row[at])).unzip();
            let mut column = Vec::new();
            let mut bytes = Vec::new();
            chunk::times::encode(&times, &mut column);
            chunk::encode_floats(&Presence::all(rows.len()), &values, &mut bytes);
            chunks.push((writer.add_times(&column)?, bytes));
        }
        let chunks: Vec<_> = chunks.iter().map(|(times, bytes)| ChunkRef { times: *times, bytes }).collect();
        writer.add_series(&labels, &chunks)?;
    }
    let (bytes, summary) = writer.finish()?;
    let meta = BlockMeta::new(origin.block_id(end_ms), origin, summary);
    let keys = BlockKeys::of(&meta);
    fs::create_dir_all(bucket.join(keys.folder()))?;
    fs::write(bucket.join(keys.file(&meta.file)), bytes)?;
    Ok(fs::write(bucket.join(keys.meta()), meta.to_json())?)
}
