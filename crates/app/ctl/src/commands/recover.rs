//! `ringwood ctl recover`: recovery from losses that a cluster can't repair by itself.

pub(crate) mod adoption;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result, bail};
use api::rfc3339;
use bucket::Uploaded;
use cluster_state::{CatalogMend, NO_SHARD};
use model::{ShardId, Timestamp};
use ownership::History;
use proto::meta::RecoverShard;
use proto::meta::place_request::Order;
use runs::SavedCatalog;
use serde_json::{Value, json};

use self::adoption::{Adoption, add_settings};
use crate::catalog::{blocks_of, drop_removed, drop_replaced, entry_of, objects_of, repair_catalog};
use crate::cluster::{Cluster, ORDER_LIMIT, failed};
use crate::combiner::LeftOut;
use crate::events::note_change;
use crate::flags::BucketChoice;
use crate::output::{CommandOutput, Consent, Output, confirm, progress};
use crate::saved_lifecycle::LifecyclePlan;
use crate::saved_runs::{FoundRuns, end_adoption};

/// The data of one shard of a lost cluster that are in the bucket.
#[derive(Debug, PartialEq, Eq)]
struct Kept {
    cluster_id: u128,
    shard: ShardId,
    /// The time of its first sample, in ms.
    first_ms: i64,
    /// The end of its last cut, in ms: all later samples are lost.
    lost_from_ms: i64,
    /// Cuts without a block: they had no samples, or the block is lost. Each with the ends of the previous and of the next cut,
    /// in ms.
    missing_cuts: Vec<(u64, i64, i64)>,
}

/// Adopts the blocks, the runs and the settings of a cluster whose ingesters are all lost.
pub(crate) async fn bucket(
    cluster: &Cluster,
    place: &BucketChoice,
    named: Option<u128>,
    consent: Consent,
    output: Output,
) -> Result<CommandOutput> {
    let unguarded = cluster.unguarded_bucket(place).await?;
    cluster.guard(&unguarded).confirm().await.with_context(|| format!("adopt history in {}", unguarded.url()))?;
    let store = cluster.guarded(&unguarded);
    let Some(adoption) = Adoption::prepare(cluster, &store, named, output).await? else {
        let data = json!({"blocks": 0, "shards": [], "unreadable": []});
        return Ok(CommandOutput::good(data, "this cluster has adopted that history already\n"));
    };
    let History { cluster_id: lost_id, lineage, .. } = &adoption.history;
    let state = cluster.state().await?;
    let (mut blocks, mut unread) = blocks_of(&store).await?;
    blocks.retain(|block| lineage.contains(&block.meta.origin.cluster_id));
    // An earlier attempt may have adopted blocks that are merged by now.
    drop_replaced(&store, &state, &mut blocks).await?;
    let saved = SavedCatalog::newest(&store, *lost_id).await?.unwrap_or_default();
    let objects = objects_of(&store).await?;
    let mut known = FoundRuns::of(&store, state.runs.manifests().map(Arc::as_ref), &objects).await?.keys();
    let mut runs = FoundRuns::of(&store, saved.manifests.iter(), &objects).await?;
    // After a loss, removed files may be the only copy of some samples.
    if !runs.has_losses() {
        known.extend(drop_removed(&store, &state, lineage.clone(), &mut blocks).await?);
    }
    runs.add_unlisted(&store, &objects, |cluster_id, key| lineage.contains(&cluster_id) && !known.contains(key))
        .await?;
    unread.extend(runs.missing.iter().map(|key| format!("{key}: it is missing")).chain(runs.unread.iter().cloned()));
    let ends = blocks.iter().map(end_of);
    let before_ms = ends.chain(runs.range().map(|range| range.end().as_ms())).max();
    let kept = kept(&blocks, *lost_id, &saved);
    let count = blocks.len() + runs.keys().len();
    let lifecycle = LifecyclePlan::of_adopted(&state, &saved.lifecycle);
    let settings = adoption.missing_settings(cluster).await?;
    let mut notes = lifecycle.notes.clone();
    notes.extend(settings.keys().map(|key| format!("adopted: {key}")));
    notes.push("removal by retention is on hold after the adoption, until `ringwood ctl retention confirm`".to_owned());
    for line in lines(&kept, &unread).iter().chain(&notes) {
        progress(output, line);
    }
    let before = time(before_ms.unwrap_or(i64::MIN));
    let mut data = json!({
        "cluster": format!("{lost_id:032x}"),
        "dryRun": consent.dry_run,
        "blocks": count,
        "before": before,
        "shards": kept.iter().map(to_json).collect::<Vec<_>>(),
        "notes": notes,
        "unreadable": unread,
    });
    let plan = format!("{count} blocks and files of runs of cluster {lost_id:032x}");
    if consent.dry_run {
        return Ok(CommandOutput {
            data,
            text: format!("the cluster would adopt {plan}\n"),
            is_good: unread.is_empty(),
        });
    }
    confirm(consent.yes, &format!("The cluster will adopt {plan}, which can only read them from then on."))?;
    adoption.begin(state.cluster_id).await?;
    let withdrawn = retention::withdraw_confirmation(&store, state.cluster_id).await;
    withdrawn.context("protect the blocks from the retention")?;
    lifecycle.apply(cluster).await?;
    add_settings(cluster, settings).await?;
    let LeftOut(left_out) = runs.adopt(cluster, &store).await?;
    left_out.iter().for_each(|what| progress(output, &format!("! {what}")));
    unread.extend(left_out);
    data["unreadable"] = json!(unread);
    let entries = blocks.iter().map(entry_of).collect();
    repair_catalog(cluster, CatalogMend { blocks: entries, removed: Vec::new(), adopted_before_ms: before_ms }).await?;
    // This comes last: a shard that saw how far its runs reach, and no adoption yet, would hide its later blocks from queries.
    end_adoption(cluster, lineage.clone(), &saved).await?;
    note_change(cluster, &format!("adopted {plan}")).await;
    let text = format!("the catalog has {plan}, with all its remaining samples before {before}\n");
    Ok(CommandOutput { data, text, is_good: unread.is_empty() })
}

/// How long to wait for the new leader: the node checks the shard map every second, and an election takes two seconds.
const LEADER_LIMIT: Duration = Duration::from_secs(30);
/// The pause between two checks.
const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// The longest delay between a scrape and its arrival at the shard, in ms.
const LATE_MS: i64 = 600_000;

/// Recovers a shard that has permanently lost its majority: from the replica of `survivor`, or as an empty shard.
pub(crate) async fn shard(
    cluster: &Cluster,
    shard: ShardId,
    survivor: Option<u64>,
    yes: bool,
    output: Output,
) -> Result<CommandOutput> {
    let state = cluster.state().await?;
    let shipped = state.shipped_until_ms(shard);
    let newest = match survivor {
        Some(node) => Some(newest_of(cluster, shard, node).await?),
        None => None,
    };
    let lost_from_ms = lost_from(shipped, newest);
    progress(output, &loss_text(shard, survivor, shipped, newest));
    confirm(yes, &format!("Shard {shard} will be recovered without the lost samples."))?;
    let order = Order::Recover(RecoverShard { survivor: survivor.unwrap_or(0) });
    let placed = cluster.client.place(shard, order, ORDER_LIMIT).await;
    placed.map_err(|error| failed(&format!("recover shard {shard}"), &error))?;
    let until = cluster.clock.now() + LEADER_LIMIT;
    let leader = loop {
        let status = cluster.status().await?;
        let is_recovering = status.shard(shard).is_none_or(|now| now.recovering);
        if let Some(leader) = status.leader_of(shard).filter(|_| !is_recovering) {
            break leader;
        }
        if cluster.clock.now() >= until {
            bail!("shard {shard} has no leader yet; recovery continues in the background: see `ringwood ctl shards`");
        }
        cluster.clock.sleep(POLL_INTERVAL).await;
    };
    let data =
        json!({"shard": shard.0, "leader": leader.0, "lostFrom": time(lost_from_ms), "lostFromMs": lost_from_ms});
    Ok(CommandOutput::good(data, format!("node {leader} leads shard {shard}; its other replicas are being added\n")))
}

/// The time of the newest sample in a node's replica, in ms; `None` if the replica is empty. Waits for the node's report,
/// because a new leader of meta does not have all reports yet.
async fn newest_of(cluster: &Cluster, shard: ShardId, node: u64) -> Result<Option<i64>> {
    let until = cluster.clock.now() + ORDER_LIMIT;
    loop {
        let status = cluster.status().await?;
        let mut reports = status.replicas_of(shard.0);
        if let Some((_, replica)) = reports.find(|(it, replica)| it.id == node && replica.damage.is_empty()) {
            return Ok(replica.newest_ms);
        }
        if cluster.clock.now() >= until {
            bail!("node {node} reports no intact replica of shard {shard}: see `ringwood ctl shards`");
        }
        cluster.clock.sleep(POLL_INTERVAL).await;
    }
}

/// The time in ms from which samples may be lost. Shipped samples are safe, and so are those of the survivor; but late samples
/// that it lacks may be up to [`LATE_MS`] older than its newest one.
fn lost_from(shipped_end_ms: Option<i64>, newest: Option<Option<i64>>) -> i64 {
    let kept = newest.flatten().map(|newest| newest.saturating_sub(LATE_MS));
    kept.max(shipped_end_ms).unwrap_or(i64::MIN)
}

fn loss_text(shard: ShardId, survivor: Option<u64>, shipped: Option<i64>, newest: Option<Option<i64>>) -> String {
    let bucket = match shipped {
        Some(end_ms) => format!("the bucket has blocks of it up to {}", time(end_ms - 1)),
        None => "the bucket has no blocks of it".to_owned(),
    };
    let rest = match (survivor, newest.flatten()) {
        (Some(node), Some(newest)) => format!("node {node} has samples up to {}", time(newest)),
        (Some(node), None) => format!("node {node} has no samples"),
        (None, _) => "no node has data of it".to_owned(),
    };
    let from = time(lost_from(shipped, newest));
    let what = if survivor.is_some() { "acknowledged samples may be lost" } else { "lost: everything" };
    format!("shard {shard}: {bucket}; {rest}; {what} from {from} on")
}

fn end_of(block: &Uploaded) -> i64 {
    block.meta.summary.range.end().as_ms()
}

/// The remaining data of each shard that has a block, or samples in runs.
fn kept(blocks: &[Uploaded], lost_id: u128, saved: &SavedCatalog) -> Vec<Kept> {
    let mut shards: BTreeMap<(u128, ShardId), Vec<&Uploaded>> = BTreeMap::new();
    // Backfilled blocks have a time in place of the number of a cut.
    for block in blocks.iter().filter(|block| block.meta.origin.shard != NO_SHARD) {
        shards.entry((block.meta.origin.cluster_id, block.meta.origin.shard)).or_default().push(block);
    }
    for shard in saved.history.merged_until_ms.keys() {
        shards.entry((lost_id, *shard)).or_default();
    }
    let of = |((cluster_id, shard), blocks): ((u128, ShardId), Vec<&Uploaded>)| {
        let catalog = (cluster_id == lost_id).then_some(saved);
        let merged_until_ms = catalog.and_then(|catalog| catalog.history.merged_until_ms.get(&shard)).copied();
        let runs = catalog.iter().flat_map(|catalog| &catalog.manifests).map(|manifest| manifest.range.start().as_ms());
        let cuts: BTreeMap<u64, i64> =
            blocks.iter().map(|block| (block.meta.origin.cut, block.meta.cut_end_ms())).collect();
        let starts = blocks.iter().map(|block| block.meta.summary.range.start().as_ms());
        let known: BTreeSet<u64> = cuts.keys().copied().collect();
        let last = known.last().copied().unwrap_or(0);
        let missing = (1..last).filter(|cut| !known.contains(cut)).map(|cut| {
            let before = cuts.range(..cut).next_back().map_or(i64::MIN, |(_, end)| *end);
            let after = cuts.range(cut..).next().map_or(i64::MAX, |(_, end)| *end);
            (cut, before, after)
        });
        Kept {
            cluster_id,
            shard,
            first_ms: starts.chain(runs).min().unwrap_or(0),
            lost_from_ms: cuts.values().copied().chain(merged_until_ms).max().unwrap_or(0),
            // The blocks of earlier cuts were merged, and deleted.
            missing_cuts: missing.filter(|(_, before, _)| Some(*before) >= merged_until_ms).collect(),
        }
    };
    shards.into_iter().map(of).collect()
}

fn time(ms: i64) -> String {
    if ms == i64::MIN { "the beginning".to_owned() } else { rfc3339(Timestamp(ms)) }
}

fn lines(kept: &[Kept], unread: &[String]) -> Vec<String> {
    let mut lines = Vec::new();
    for Kept { cluster_id, shard, first_ms, lost_from_ms, missing_cuts } in kept {
        lines.push(format!(
            "shard {shard} of cluster {cluster_id:032x}: kept from {} to {}; lost: everything from {} on",
            time(*first_ms),
            time(*lost_from_ms),
            time(*lost_from_ms)
        ));
        for (cut, before, after) in missing_cuts {
            lines.push(format!(
                "  cut {cut}, between {} and {}, has no block: it was empty, or it is lost",
                time(*before),
                time(*after)
            ));
        }
    }
    lines.push("shards without any block in the bucket are completely lost, and not in this list".to_owned());
    lines.extend(unread.iter().map(|what| format!("lost, because it can't be read: {what}")));
    lines
}

fn to_json(kept: &Kept) -> Value {
    let missing = kept
        .missing_cuts
        .iter()
        .map(|(cut, before, after)| json!({"cut": cut, "from": time(*before), "to": time(*after)}));
    json!({
        "cluster": format!("{:032x}", kept.cluster_id),
        "shard": kept.shard.0,
        "keptFrom": time(kept.first_ms),
        "lostFrom": time(kept.lost_from_ms),
        "lostFromMs": kept.lost_from_ms,
        "missingCuts": missing.collect::<Vec<_>>(),
    })
}

#[cfg(test)]
mod tests {
    use block::{BlockMeta, BlockOrigin, BlockSummary};
    use model::{TenantId, TimeRange};

    use super::*;

    fn block(shard: u32, cut: u64, start_ms: i64, end_ms: i64) -> Uploaded {
        let origin = BlockOrigin { cluster_id: 9, tenant: TenantId::default(), shard: ShardId(shard), cut };
        let range = TimeRange::new(Timestamp(start_ms), Timestamp(end_ms - 5));
        let summary = BlockSummary { range, series_count: 1, sample_count: 2, chunk_count: 1, size_bytes: 3, hash: 4 };
        Uploaded {
            offset_bytes: 0,
            meta: BlockMeta::new(origin.block_id(end_ms), origin, summary),
            key: format!("{shard}/{cut}"),
        }
    }

    #[test]
    fn losses_begin_at_the_end_of_the_last_cut_and_cuts_without_a_block_are_listed() {
        let backfilled = block(NO_SHARD.0, 1_000, 0, 1_000);
        let blocks = [backfilled, block(1, 2, 1_000, 2_000), block(1, 5, 4_000, 5_000), block(3, 1, 0, 3_000)];
        let kept = kept(&blocks, 9, &SavedCatalog::default());
        let of = |shard, first_ms, lost_from_ms, missing_cuts| Kept {
            cluster_id: 9,
            shard: ShardId(shard),
            first_ms,
            lost_from_ms,
            missing_cuts,
        };
        let missing = vec![(1, i64::MIN, 2_000), (3, 2_000, 5_000), (4, 2_000, 5_000)];
        assert_eq!(kept, [of(1, 1_000, 5_000, missing), of(3, 0, 3_000, vec![])]);
        let lines = lines(&kept, &[]);
        assert!(lines[0].ends_with("lost: everything from 1970-01-01T00:00:05Z on"), "{lines:?}");
        assert!(lines[1].contains("cut 1, between the beginning and 1970-01-01T00:00:02Z, has no block"), "{lines:?}");
    }
}
