//! `ringwood ctl catalog`: compares the catalog with the blocks and runs in the bucket.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context, Result};
use bucket::{BlockKeys, Bucket, BucketConfig, Uploaded, list_blocks};
use cluster_state::{Block, CatalogMend, ClusterState, ManifestRef, NO_SHARD, RUNS, RunHistory};
use model::BlockId;
use runs::{RemovedRecords, SavedCatalog};
use serde_json::{Value, json};
use stdx::{Clock, Rng};
use telemetry::Registry;

use crate::cluster::{Cluster, ORDER_LIMIT, failed};
use crate::events::note_change;
use crate::flags::{BucketChoice, BucketSettings};
use crate::hand_over::HandOver;
use crate::output::{CommandOutput, Consent, Output, REPEAT, confirm, with_advice};
use crate::saved_lifecycle::{LifecyclePlan, warning_of_deleted};
use crate::saved_runs::{FoundRuns, Objects, restore};

/// How many blocks are sent to meta in one request, so that an entry of its log stays below a megabyte.
const BLOCKS_PER_PART: usize = 1000;

/// Opens an existing bucket.
///
/// # Errors
/// If there is none, or the store can't be reached with these settings.
pub fn open(url: &str, settings: &BucketSettings) -> Result<Bucket> {
    open_at(url, settings, BTreeMap::new())
}

/// The same with the location that the cluster has reported.
pub(crate) fn open_at(url: &str, settings: &BucketSettings, location: BTreeMap<String, String>) -> Result<Bucket> {
    // `Bucket::open` creates a missing directory, which would hide a mistyped path.
    if let Some(folder) = bucket::folder_of(url) {
        std::fs::metadata(folder).with_context(|| format!("look for the bucket {url}"))?;
    }
    let config = BucketConfig { settings: settings.settings.iter().cloned().collect(), ..BucketConfig::new(url) };
    Ok(Bucket::open(config.located(location), Clock::system(), &Rng::from_entropy(), &Registry::new())?)
}

/// The catalog entry for a block.
pub fn entry_of(block: &Uploaded) -> (BlockId, Block) {
    let origin = &block.meta.origin;
    let summary = &block.meta.summary;
    let entry = Block {
        tenant: origin.tenant.clone(),
        shard: origin.shard,
        cut: origin.cut,
        range: summary.range,
        key: block.key.clone(),
        offset_bytes: block.offset_bytes,
        size_bytes: summary.size_bytes,
        hash: summary.hash,
        series_count: summary.series_count,
        sample_count: summary.sample_count,
        added_version: 0,
    };
    (block.meta.id, entry)
}

/// The differences between a catalog and the blocks in a bucket.
#[derive(Debug, Default, PartialEq)]
pub(crate) struct Difference {
    /// Blocks of the catalog whose files are missing.
    pub(crate) missing: Vec<(BlockId, Block)>,
    /// Blocks whose catalog entries differ, with the correct entries.
    pub(crate) changed: Vec<(BlockId, Block)>,
    /// Blocks of this cluster that the catalog lacks.
    pub(crate) unknown: Vec<(BlockId, Block)>,
    /// Blocks of other clusters that the catalog lacks.
    pub(crate) foreign: Vec<(BlockId, Block)>,
}

impl Difference {
    /// Compares a catalog with the blocks of a bucket that was listed afterwards. A block without a readable `meta.json` keeps
    /// its catalog entry as long as its file exists.
    pub(crate) fn of(state: &ClusterState, blocks: &[Uploaded], has_file: impl Fn(&Block) -> bool) -> Self {
        let mut difference = Self::default();
        for block in blocks {
            let (id, entry) = entry_of(block);
            match state.blocks.get(&id) {
                Some(known) if **known == Block { added_version: known.added_version, ..entry.clone() } => {}
                // A second upload of the block: one leader has put it into a pack, and another one has not.
                Some(known) if BlockKeys::pack_of(&known.key) != BlockKeys::pack_of(&entry.key) && has_file(known) => {}
                Some(_) => difference.changed.push((id, entry)),
                None if is_own(state, block.meta.origin.cluster_id) => difference.unknown.push((id, entry)),
                None => difference.foreign.push((id, entry)),
            }
        }
        let gone = state.blocks.iter().filter(|(_, block)| !has_file(block));
        difference.missing = gone.map(|(id, block)| (*id, Block::clone(block))).collect();
        // A missing block is not a changed one as well.
        let is_gone = |id: &BlockId| difference.missing.iter().any(|(gone, _)| gone == id);
        difference.changed.retain(|(id, _)| !is_gone(id));
        difference
    }
}

/// The blocks in a bucket, without those that retention has removed, and messages about those that can't be read.
pub(crate) async fn blocks_of(bucket: &Bucket) -> Result<(Vec<Uploaded>, Vec<String>)> {
    let mut blocks = Vec::new();
    let mut unread = Vec::new();
    let removed = retention::removed_blocks(bucket).await?;
    for block in list_blocks(bucket).await? {
        match block {
            Ok(block) if removed.contains(&block.meta.id) => {}
            Ok(block) if block.meta.id_fits_origin() => blocks.push(block),
            Ok(block) => {
                unread.push(format!("{}: its id does not match its origin {:?}", block.key, block.meta.origin))
            }
            Err(error) => unread.push(stdx::error_chain(&error)),
        }
    }
    Ok((blocks, unread))
}

/// Whether the objects that a cluster has written belong to that of `state`.
fn is_own(state: &ClusterState, cluster_id: u128) -> bool {
    cluster_id == state.cluster_id || state.runs.history.adopted_clusters.contains(&cluster_id)
}

/// Makes the catalog match the blocks in the bucket, and the cluster their owner, or shows what that would change.
pub(crate) async fn rebuild(
    cluster: &Cluster,
    place: &BucketChoice,
    consent: Consent,
    output: Output,
) -> Result<CommandOutput> {
    let Consent { dry_run, yes } = consent;
    let unguarded = cluster.unguarded_bucket(place).await?;
    let hand_over = HandOver::prepare(cluster, &unguarded, output).await?;
    // The cluster only reads until the catalog is repaired, so that it never acts on its outdated state.
    let bucket = if hand_over.is_some() { unguarded.clone() } else { cluster.guarded(&unguarded) };
    // A block is in the bucket before it is in the catalog, so the catalog has to be read first.
    let state = cluster.state().await?;
    let saved = SavedCatalog::newest(&bucket, state.cluster_id).await?;
    // The cluster may have saved a later version since the state was read.
    let known = cluster.state().await?.runs.history.sequence;
    let known = hand_over.as_ref().and_then(HandOver::shared_sequence).unwrap_or(known);
    let later = saved.filter(|saved| saved.history.sequence > known);
    let objects = objects_of(&bucket).await?;
    let own: Vec<ManifestRef> = state.runs.manifests().map(|manifest| ManifestRef::clone(manifest)).collect();
    let references = later.as_ref().map_or(&own, |saved| &saved.manifests);
    let mut runs = FoundRuns::of(&bucket, references.iter(), &objects).await?;
    let (mut blocks, mut unread) = blocks_of(&bucket).await?;
    blocks.retain(|block| objects.contains_key(&block.key));
    // After a loss, what was replaced may be the only copy of some samples. Listing them twice is harmless.
    let mut replaced = BTreeSet::new();
    if !runs.has_losses() {
        drop_replaced(&bucket, &state, &mut blocks).await?;
        replaced = retention::replaced_keys(&bucket, state.cluster_id).await?;
        let adopted = later.as_ref().map_or(&*state.runs.history, |saved| &saved.history).adopted_clusters.clone();
        replaced.extend(drop_removed(&bucket, &state, adopted, &mut blocks).await?);
    }
    let mut repaired = ClusterState::clone(&state);
    if let Some(saved) = &later {
        repaired.runs.history = saved.history.clone().into();
    }
    let is_own = |cluster_id: u128| is_own(&repaired, cluster_id);
    runs.add_unlisted(&bucket, &objects, |cluster_id, key| is_own(cluster_id) && !replaced.contains(key)).await?;
    let listed = state.blocks.len() as u64 + state.runs.file_count();
    if blocks.is_empty() && runs.is_empty() && listed > 0 {
        confirm(
            yes,
            &format!("{} has no blocks, and the catalog has {listed}: is it the right bucket?", unguarded.url()),
        )?;
    }
    let difference = Difference::of(&repaired, &blocks, |block| objects.contains_key(&block.key));
    let lifecycle = later.as_ref().map(|saved| LifecyclePlan::of_later(&state.lifecycle, &saved.lifecycle));
    let is_recovery = hand_over.is_some() || later.is_some();
    if !dry_run {
        if let Some(hand_over) = &hand_over {
            hand_over.begin().await?;
        }
        if is_recovery {
            let withdrawn = retention::withdraw_confirmation(&bucket, state.cluster_id).await;
            withdrawn.context("protect the history from the retention")?;
        }
        if state.feature_level >= RUNS {
            let history = is_recovery.then_some(&*repaired.runs.history);
            let adopted_before_ms = forgotten_before_ms(&difference, history);
            repair_catalog(cluster, CatalogMend { adopted_before_ms, ..CatalogMend::default() }).await?;
        }
        if let Some(lifecycle) = &lifecycle {
            lifecycle.apply(cluster).await?;
        }
        if let Some(saved) = &later {
            restore(cluster, &state, saved).await?;
        }
        let added = difference.unknown.iter().chain(&difference.changed).cloned().collect();
        let removed = difference.missing.iter().map(|(id, _)| *id).collect();
        repair_catalog(cluster, CatalogMend { blocks: added, removed, adopted_before_ms: None }).await?;
        runs.repair(cluster, &bucket).await?;
        if let Some(hand_over) = &hand_over {
            hand_over.complete(cluster).await?;
        }
        note_change(cluster, "rebuilt the catalog").await;
    }
    unread.extend(runs.unread.iter().cloned());
    let mut output = output_of(&difference, &unread, dry_run, state.blocks.len() + runs.keys().len());
    add_runs(&mut output, &runs, later.is_some());
    let mut notes = lifecycle.map(|plan| plan.notes).unwrap_or_default();
    if !difference.unknown.is_empty() || !runs.unlisted_keys().is_empty() {
        notes.extend(warning_of_deleted(&state.lifecycle));
    }
    let will = if dry_run { "would be" } else { "is" };
    notes.extend(
        hand_over.as_ref().map(|_| format!("this state of the cluster {will} the owner of its data in the bucket")),
    );
    notes.extend(
        is_recovery.then(|| format!("removal by retention {will} on hold until `ringwood ctl retention confirm`")),
    );
    output.text.extend(notes.iter().map(|note| format!("{note}\n")));
    output.data["handedOver"] = hand_over.is_some().into();
    output.data["notes"] = notes.into();
    Ok(output)
}

/// The time in ms before which the shards may have forgotten samples that they have shipped: those of the blocks that the catalog
/// lacks, and after a recovery those that its `history` has merged.
fn forgotten_before_ms(difference: &Difference, history: Option<&RunHistory>) -> Option<i64> {
    let blocks = difference.unknown.iter().chain(&difference.changed).filter(|(_, block)| block.shard != NO_SHARD);
    let merged = history.into_iter().flat_map(|history| history.merged_until_ms.values().copied());
    blocks.map(|(_, block)| block.range.end().as_ms()).chain(merged).max()
}

/// Adds the changes of runs to the output of a rebuild.
fn add_runs(output: &mut CommandOutput, runs: &FoundRuns, is_restored: bool) {
    let added = runs.unlisted_keys();
    let manifests = runs.lost_manifests.iter().map(|lost| lost.key.clone());
    let forgotten: Vec<String> = runs.missing.iter().cloned().chain(manifests).collect();
    let lines = added.iter().map(|key| format!("+ {key}\n")).chain(forgotten.iter().map(|key| format!("- {key}\n")));
    output.text.insert_str(0, &lines.collect::<String>());
    if is_restored {
        output.text.push_str("the bucket has a later list of runs than meta, which replaces that of meta\n");
    }
    if !added.is_empty() || !forgotten.is_empty() {
        output.text.push_str(&format!("files of runs: {} added, {} forgotten\n", added.len(), forgotten.len()));
    }
    output.data["restoredRuns"] = is_restored.into();
    output.data["addedRunFiles"] = added.into();
    output.data["forgottenRunFiles"] = forgotten.into();
}

/// All objects.
pub(crate) async fn objects_of(bucket: &Bucket) -> Result<Objects> {
    let listed = bucket.list("").await?;
    Ok(listed.into_iter().map(|object| (object.key, object.size_bytes)).collect())
}

/// Leaves out the blocks that the retention of some clusters has removed, and returns the keys of such files of runs. An undo lists them.
pub(crate) async fn drop_removed(
    bucket: &Bucket,
    state: &ClusterState,
    clusters: BTreeSet<u128>,
    blocks: &mut Vec<Uploaded>,
) -> Result<BTreeSet<String>> {
    let mut records = RemovedRecords::default();
    records.update_of(bucket, clusters).await?;
    let removed: BTreeSet<&BlockId> = records.iter().flat_map(|record| record.removed.blocks.keys()).collect();
    blocks.retain(|block| state.blocks.contains_key(&block.meta.id) || !removed.contains(&block.meta.id));
    Ok(records.iter().flat_map(|record| record.removed.manifest.files()).map(|file| file.key.clone()).collect())
}

/// Leaves out the blocks that the cluster has merged into runs, and is going to delete.
pub(crate) async fn drop_replaced(bucket: &Bucket, state: &ClusterState, blocks: &mut Vec<Uploaded>) -> Result<()> {
    let replaced = retention::replaced_blocks(bucket, state.cluster_id).await?;
    blocks.retain(|block| state.blocks.contains_key(&block.meta.id) || !replaced.contains(&block.meta.id));
    Ok(())
}

/// Sends a repair to meta in parts, with the removals in the last one. Each part can be repeated.
pub async fn repair_catalog(cluster: &Cluster, repair: CatalogMend) -> Result<()> {
    let CatalogMend { blocks, removed, adopted_before_ms } = repair;
    let send = |part: CatalogMend| async move {
        let sent = cluster.client.mend_catalog(&part, ORDER_LIMIT).await;
        sent.map(drop).map_err(|error| with_advice(failed("repair the catalog", &error), REPEAT))
    };
    for part in blocks.chunks(BLOCKS_PER_PART) {
        send(CatalogMend { blocks: part.to_vec(), ..CatalogMend::default() }).await?;
    }
    send(CatalogMend { blocks: Vec::new(), removed, adopted_before_ms }).await
}

fn output_of(difference: &Difference, unread: &[String], dry_run: bool, before: usize) -> CommandOutput {
    let Difference { missing, changed, unknown, foreign } = difference;
    let after = before + unknown.len() - missing.len();
    let mut text = String::new();
    for (sign, blocks) in [("+", unknown), ("~", changed), ("-", missing)] {
        blocks.iter().for_each(|(id, block)| text.push_str(&format!("{sign} {id}  {}\n", block.key)));
    }
    unread.iter().for_each(|what| text.push_str(&format!("! {what}\n")));
    if !foreign.is_empty() {
        let count = foreign.len();
        text.push_str(&format!("{count} blocks of another cluster: `ringwood ctl recover bucket` adopts them\n"));
    }
    let done = if dry_run { "the catalog would have" } else { "the catalog has" };
    text.push_str(&format!(
        "{done} {after} blocks: {} added, {} corrected, {} forgotten\n",
        unknown.len(),
        changed.len(),
        missing.len()
    ));
    let list = |blocks: &[(BlockId, Block)]| -> Vec<Value> {
        blocks.iter().map(|(id, block)| json!({"id": id.to_string(), "key": block.key})).collect()
    };
    let data = json!({
        "dryRun": dry_run,
        "blocks": after,
        "added": list(unknown),
        "corrected": list(changed),
        "forgotten": list(missing),
        "foreign": list(foreign),
        "unreadable": unread,
    });
    CommandOutput { data, text, is_good: unread.is_empty() }
}

#[cfg(test)]
pub(crate) mod tests {
    use std::sync::Arc;

    use block::{BlockMeta, BlockOrigin, BlockSummary};
    use model::{ShardId, TenantId, TimeRange, Timestamp};

    use super::*;

    pub(crate) fn block(cluster_id: u128, cut: u64) -> Uploaded {
        let origin = BlockOrigin { cluster_id, tenant: TenantId::default(), shard: ShardId(1), cut };
        let range = TimeRange::new(Timestamp(0), Timestamp(10));
        let summary = BlockSummary { range, series_count: 1, sample_count: 2, chunk_count: 1, size_bytes: 3, hash: 4 };
        Uploaded {
            meta: BlockMeta::new(origin.block_id(10), origin, summary),
            key: format!("{cluster_id}/{cut}"),
            offset_bytes: 0,
        }
    }

    fn ids(blocks: &[(BlockId, Block)]) -> Vec<BlockId> {
        blocks.iter().map(|(id, _)| *id).collect()
    }

    #[test]
    fn the_catalog_is_compared_with_the_bucket() {
        let blocks = [block(7, 1), block(7, 2), block(7, 3), block(8, 1), block(8, 2)];
        let mut state = ClusterState { cluster_id: 7, ..ClusterState::default() };
        for of in [&blocks[0], &blocks[1], &blocks[4], &block(7, 9), &block(7, 8)] {
            let (id, entry) = entry_of(of);
            state.blocks.insert(id, Arc::new(entry));
        }
        let (id, mut changed) = entry_of(&blocks[1]);
        changed.size_bytes += 1;
        state.blocks.insert(id, Arc::new(changed));
        // The file of cut 8 exists, but its meta.json can't be read.
        let difference = Difference::of(&state, &blocks, |block| block.key != "7/9");
        assert_eq!(ids(&difference.missing), [block(7, 9).meta.id]);
        assert_eq!(ids(&difference.changed), [blocks[1].meta.id]);
        assert_eq!(ids(&difference.unknown), [blocks[2].meta.id]);
        assert_eq!(ids(&difference.foreign), [blocks[3].meta.id], "an adopted block is in the catalog");
        let output = output_of(&difference, &[], true, state.blocks.len());
        assert!(
            output.is_good
                && output.text.contains("the catalog would have 5 blocks: 1 added, 1 corrected, 1 forgotten")
        );
    }
}
