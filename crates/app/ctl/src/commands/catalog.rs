//! `ringwood ctl catalog`: makes the catalog match the blocks and runs in the bucket.

use std::collections::BTreeSet;

use anyhow::{Context, Result};
use cluster_state::{Block, CatalogMend, ClusterState, ManifestRef, NO_SHARD, RunHistory};
use model::BlockId;
use runs::SavedCatalog;
use serde_json::{Value, json};

use crate::catalog::{Difference, blocks_of, drop_removed, drop_replaced, is_own, objects_of, repair_catalog};
use crate::cluster::Cluster;
use crate::events::note_change;
use crate::flags::BucketChoice;
use crate::hand_over::{HandOver, LaterSetting};
use crate::output::{CommandOutput, Consent, Output, confirm};
use crate::saved_lifecycle::{LifecyclePlan, warning_of_deleted};
use crate::saved_runs::{FoundRuns, restore};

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
    let settings = match &hand_over {
        Some(hand_over) => hand_over.later_settings(cluster).await?,
        None => Vec::new(),
    };
    let is_recovery = hand_over.is_some() || later.is_some();
    if !dry_run {
        if let Some(hand_over) = &hand_over {
            hand_over.begin().await?;
        }
        if is_recovery {
            let withdrawn = retention::withdraw_confirmation(&bucket, state.cluster_id).await;
            withdrawn.context("protect the history from the retention")?;
        }
        let history = is_recovery.then_some(&*repaired.runs.history);
        let adopted_before_ms = forgotten_before_ms(&difference, history);
        repair_catalog(cluster, CatalogMend { adopted_before_ms, ..CatalogMend::default() }).await?;
        if let Some(lifecycle) = &lifecycle {
            lifecycle.apply(cluster).await?;
        }
        for LaterSetting { key, name, value } in &settings {
            cluster.shared_state().put(key, value.clone()).await.with_context(|| format!("restore {name}"))?;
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
    notes.extend(settings.iter().map(|LaterSetting { name, value, .. }| {
        format!("{name} {will} {} as in the later state", if value.is_some() { "set" } else { "deleted" })
    }));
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
mod tests {
    use super::*;
    use crate::catalog::entry_of;
    use crate::catalog::tests::block;

    #[test]
    fn a_dry_run_counts_the_changes() {
        let [missing, changed, unknown, foreign] =
            [(7, 9), (7, 2), (7, 3), (8, 1)].map(|(cluster_id, cut)| vec![entry_of(&block(cluster_id, cut))]);
        let output = output_of(&Difference { missing, changed, unknown, foreign }, &[], true, 5);
        assert!(
            output.is_good
                && output.text.contains("the catalog would have 5 blocks: 1 added, 1 corrected, 1 forgotten")
        );
    }
}
