//! Ends the undo early. The command deletes the files itself, so that it needs no room in the bucket.

use std::collections::BTreeSet;
use std::sync::Arc;

use anyhow::{Result, anyhow};
use backup::date_of;
use cluster_state::{CatalogMend, ClusterState};
use futures::FutureExt;
use model::TenantId;
use retention::{Discarder, LossKind, Planner, TenantPlan};
use runs::{Editor, Manifests, RemovedRecord, RemovedRecords, RunsError, ThroughClient, check_not_held};
use serde_json::json;
use stdx::{ByteSize, Rng};

use super::{RemovedChoice, listing};
use crate::cluster::{Cluster, ORDER_LIMIT};
use crate::events::note_change;
use crate::output::{CommandOutput, Consent, Output, REPEAT, confirm, progress, with_advice};

pub(crate) async fn end(
    cluster: &Cluster,
    choice: &RemovedChoice,
    consent: Consent,
    output: Output,
) -> Result<CommandOutput> {
    let state = cluster.state().await?;
    let bucket = cluster.bucket(&choice.bucket).await?;
    let editor = Editor::new(Manifests::new(bucket.clone()), Rng::from_entropy());
    let is_held = match check_not_held(&bucket, &state).await {
        Err(RunsError::Held) => true,
        checked => checked.map(|()| false)?,
    };
    let plans = if is_held { Vec::new() } else { due(cluster, &state, editor.manifests(), choice).await? };
    let mut records = choice.records(&bucket, &state).await?;
    // The tenant of a damaged record is not known.
    records.retain(|record| choice.tenant.is_none() || !record.is_damaged());

    let CommandOutput { mut data, text, .. } = listing(&records);
    let mut text = if records.is_empty() { String::new() } else { text };
    let lines: Vec<String> = plans.iter().map(|(tenant, plan)| line_of(tenant, plan)).collect();
    text.extend(lines.iter().map(|line| format!("{line}\n")));
    if is_held {
        text.push_str("retention is on hold, so it removes nothing further until `ringwood ctl retention confirm`\n");
    }
    let is_empty = records.is_empty() && plans.is_empty();
    data["due"] = lines.into();
    data["deleted"] = json!(!is_empty && !consent.dry_run);
    if is_empty {
        return Ok(CommandOutput::good(data, text + "nothing is removed or beyond the retention\n"));
    }
    if consent.dry_run {
        return Ok(CommandOutput::good(data, text));
    }
    progress(output, text.trim_end());
    confirm(consent.yes, "This is deleted now, and can't be brought back.")?;
    let deleted = delete(cluster, &state, &editor, &records, &plans).await;
    let size = ByteSize(deleted.map_err(|error| with_advice(error, REPEAT))?).rounded();
    note_change(cluster, &format!("ended the undo of {size} of data beyond the retention")).await;
    if !is_held && !due(cluster, &*cluster.state().await?, editor.manifests(), choice).await?.is_empty() {
        return Err(with_advice(anyhow!("the catalog has changed meanwhile, so some of these data are left"), REPEAT));
    }
    Ok(CommandOutput::good(data, format!("{size} are deleted\n")))
}

/// The plans with whole files. The clock of this machine may be wrong, so it can only make them smaller.
async fn due(
    cluster: &Cluster,
    state: &ClusterState,
    manifests: &Manifests,
    choice: &RemovedChoice,
) -> Result<Vec<(TenantId, TenantPlan)>> {
    let believed_ms = retention::believed_ms(manifests.bucket(), state.cluster_id).await?;
    let planner = Planner {
        state,
        lifecycle: &state.lifecycle,
        manifests,
        removed: &RemovedRecords::default(),
        now_ms: believed_ms.unwrap_or(0).min(cluster.clock.wall_ms()),
    };
    let mut plans = Vec::new();
    for tenant in planner.tenants().into_iter().filter(|it| choice.tenant.as_ref().is_none_or(|chosen| chosen == it)) {
        let plan = planner.plan(&tenant).await?;
        if plan.whole_files().next().is_some() {
            plans.push((tenant, plan));
        }
    }
    Ok(plans)
}

fn line_of(tenant: &TenantId, plan: &TenantPlan) -> String {
    let losses = [LossKind::Samples, LossKind::Aggregates].into_iter().filter_map(|kind| plan.losses.get(&kind));
    let days: BTreeSet<i64> = losses.flat_map(|loss| loss.days.iter().copied()).collect();
    let [from, to] = [days.first(), days.last()].map(|day| day.copied().map(date_of).unwrap_or_default());
    let size = ByteSize(plan.whole_files().map(|(_, size_bytes)| size_bytes).sum()).rounded();
    format!("tenant {tenant} has {size} from {from} to {to} that are beyond the retention, and not removed yet")
}

/// Returns the size of the data.
async fn delete(
    cluster: &Cluster,
    state: &ClusterState,
    editor: &Editor,
    records: &[Arc<RemovedRecord>],
    plans: &[(TenantId, TenantPlan)],
) -> Result<u64> {
    let catalog = ThroughClient(cluster.client.clone(), cluster.clock.clone());
    let remove_blocks = |removed| {
        let mend = CatalogMend { removed, ..CatalogMend::default() };
        async move { cluster.client.mend_catalog(&mend, ORDER_LIMIT).await.map(drop) }.boxed()
    };
    let discarder = Discarder { editor, catalog: &catalog, remove_blocks: &remove_blocks };
    for record in records {
        // With a removal, the leader deletes the files if this command is interrupted.
        match editor.release(state.cluster_id, record, record.at_ms).await {
            Err(RunsError::Bucket(error)) if error.operation() == bucket::Operation::Create => break,
            released => released?,
        }
    }
    discarder.removed(records).await?;
    for (tenant, plan) in plans {
        discarder.due(state, tenant, plan).await?;
    }
    // The leader may have removed the same files meanwhile.
    let mut files: BTreeSet<(&str, u64)> = plans.iter().flat_map(|(_, plan)| plan.whole_files()).collect();
    let later = RemovedRecords::read(editor.manifests().bucket(), state).await?;
    let was_shown = |it: &&Arc<RemovedRecord>| !it.is_damaged() && it.removed.files().all(|file| files.contains(&file));
    discarder.removed(&later.iter().filter(was_shown).cloned().collect::<Vec<_>>()).await?;
    files.extend(records.iter().flat_map(|record| record.removed.files()));
    Ok(files.iter().map(|(_, size_bytes)| size_bytes).sum())
}
