//! Shows, changes and confirms the retention.

mod current;
mod preview;
mod show;

use std::sync::Arc;

use anyhow::Result;
use clap::Args;
use cluster_state::{Hold, Lifecycle, LifecycleChange, Policies, Policy, RetentionState};
use model::TenantId;
use serde_json::json;
use tenant_settings::PolicyEntry;

use self::current::Current;
use self::preview::Preview;
pub(crate) use self::show::show;
use self::show::{entries_of, notes_of};
use crate::cluster::Cluster;
use crate::flags::{BucketChoice, tenant};
use crate::output::{CommandOutput, Consent, Output, confirm, confirm_on_terminal, progress};

const FREEING_NOTE: &str = "The room is freed after the undo period, or at once by `ringwood ctl retention end-undo`. \
                            A full bucket keeps serving these samples until then.";

const DEFAULT_LIMIT_NOTE: &str = "a policy turns the default size limit off for good, so the history of any tenant can then fill the bucket's volume";

/// The arguments of all commands that change a policy.
#[derive(Debug, Args)]
pub(crate) struct PolicyChange {
    /// Tenant of the policy. Default: the policy of all tenants that have none.
    #[arg(long, value_parser = tenant)]
    tenant: Option<TenantId>,
    #[command(flatten)]
    consent: Consent,
    #[command(flatten)]
    bucket: BucketChoice,
}

const UNDO_NOTE: &str = "`ringwood ctl retention undo` brings them back until --compaction.undo-period ends.";

/// What becomes of the current policy.
pub(crate) enum Update {
    Set(Vec<PolicyEntry>),
    Add(Vec<PolicyEntry>),
    Unset,
}

/// Changes a policy. If it may keep less than before, that is shown and confirmed first.
pub(crate) async fn change(
    cluster: &Cluster,
    options: PolicyChange,
    update: Update,
    output: Output,
) -> Result<CommandOutput> {
    let PolicyChange { tenant, consent: Consent { dry_run, yes }, bucket } = options;
    let current = Current::of(cluster).await?;
    let lifecycle = &*current.state.lifecycle;
    let empty = if lifecycle.retention.is_some() { Policy::empty() } else { Policy::default() };
    let written = |lifecycle: &Lifecycle| lifecycle.policy_for(&tenant).map_or(empty.clone(), |it| Policy::clone(it));
    let new = match update {
        Update::Set(entries) => Some(PolicyEntry::add_to(empty.clone(), &entries)?),
        Update::Add(entries) => Some(PolicyEntry::add_to(written(lifecycle), &entries)?),
        Update::Unset => None,
    };
    let default_ms = lifecycle.limits().unwrap_or_default().time_ms();
    if let Some(new) = &new {
        new.check()?;
        // Aggregates would last as long as the raw samples, which is not what the entry says.
        if new.with_default(default_ms).hourly_ms != new.hourly_ms {
            return Err(cluster_state::InvalidPolicy::HourlyShorterThanRaw.into());
        }
    }
    let mut changed = lifecycle.clone();
    changed.policies.remove(&tenant);
    changed.policies.extend(new.clone().map(|new| (tenant.clone(), Arc::new(new))));
    let [before, after] = [lifecycle, &changed].map(|lifecycle| written(lifecycle).with_default(default_ms));
    let whose = tenant.as_ref().map_or_else(|| "all tenants without their own".to_owned(), |it| format!("tenant {it}"));
    let shown = entries_of(&written(&changed), default_ms).into_iter().map(|entry| entry.to_text());
    progress(output, &format!("The policy of {whose} will be:\n  {}", shown.collect::<Vec<_>>().join("\n  ")));
    if let Some(tenant) = &tenant {
        cluster.note_if_empty(tenant).await;
    }

    let keeps_all = after.keeps_all_of(&before);
    let mut losses = Vec::new();
    let mut unmatched = Vec::new();
    if !keeps_all || after.rules.iter().any(|rule| before.rules.iter().all(|known| known.selector != rule.selector)) {
        let preview = Preview::new(cluster, &current, &changed, cluster.bucket(&bucket).await?).await?;
        let tenants = preview.tenants_of(&tenant);
        unmatched = preview.unmatched(&after, &tenants).await?;
        unmatched.iter().for_each(|selector| progress(output, &format!("warning: {selector} matches no series")));
        losses = preview.losses(&tenants).await?;
        progress(output, &format!("It removes now:\n  {}", lines_or_nothing(&losses)));
        if !losses.is_empty() {
            progress(output, FREEING_NOTE);
        }
    }
    let mut stored = current.stored.clone();
    let ends_default_limit = new.is_some() && lifecycle.default_limit().is_some();
    if ends_default_limit {
        stored.end_default_limit();
    }
    let mut notes = notes_of(&stored);
    notes.extend(ends_default_limit.then(|| DEFAULT_LIMIT_NOTE.to_owned()));
    let data = json!({"entries": after.entries(), "deletes": losses, "unmatched": unmatched, "notes": notes});
    let notes: String = notes.iter().map(|note| format!("{note}\n")).collect();
    if dry_run {
        return Ok(CommandOutput::good(data, notes));
    }
    confirm(yes || keeps_all, &format!("From now on, samples are removed when their period ends. {UNDO_NOTE}"))?;
    let expected = lifecycle.policies.get(&tenant).map(|policy| Policy::clone(policy));
    cluster.change_lifecycle("change the policy", LifecycleChange::SetPolicy { tenant, expected, new }).await?;
    Ok(CommandOutput::good(data, format!("the policy is in effect\n{notes}")))
}

/// Lets what waits take effect, and ends all holds.
pub(crate) async fn confirm_removal(
    cluster: &Cluster,
    consent: Consent,
    choice: &BucketChoice,
    output: Output,
) -> Result<CommandOutput> {
    let current = Current::of(cluster).await?;
    let Current { state, stored } = &current;
    let bucket = cluster.bucket(choice).await?;
    if choice.url.is_some() {
        check_is_of_cluster(cluster, &bucket).await?;
    }
    let confirmed = Lifecycle { retention: Some(stored.confirmed()), ..Lifecycle::clone(&state.lifecycle) };
    let notes = notes_of(&current.stored);
    notes.iter().for_each(|note| progress(output, note));
    let now_ms = cluster.clock.wall_ms();
    let has_jumped = stored.holds.contains(&Hold::Clock);
    if has_jumped {
        progress(
            output,
            &format!("This also confirms the time of this machine: {}", api::rfc3339(model::Timestamp(now_ms))),
        );
    }
    let preview = Preview::new(cluster, &current, &confirmed, bucket.clone()).await?;
    let unmatched = preview.unmatched_of_file().await?;
    unmatched.iter().for_each(|selector| progress(output, &format!("warning: {selector} matches no series")));
    let losses = preview.losses(&preview.tenants()).await?;
    progress(output, &format!("Retention then removes:\n  {}", lines_or_nothing(&losses)));
    let data = json!({"confirmed": !consent.dry_run, "deletes": losses, "unmatched": unmatched, "notes": notes});
    if consent.dry_run {
        return Ok(CommandOutput::good(data, ""));
    }
    confirm_on_terminal(consent.yes, &format!("Samples are removed when their period ends. {UNDO_NOTE}"))?;
    // Meta refuses the change if the retention is not the one that was shown. The bucket keeps its holds until then.
    let holds = stored.holds.iter().copied().filter(|hold| *hold != Hold::Undo).collect();
    set_retention(cluster, RetentionState { holds, ..stored.confirmed() }).await?;
    retention::confirm(&bucket, state.cluster_id).await?;
    if has_jumped {
        retention::confirm_time(&bucket, state.cluster_id, now_ms).await?;
    }
    release_holds(cluster).await?;
    Ok(CommandOutput::good(data, "the retention is confirmed\n"))
}

/// Takes the holds out of meta that have ended in the bucket. The leader would notice that only at its next check.
async fn release_holds(cluster: &Cluster) -> Result<()> {
    loop {
        let state = cluster.state().await?;
        let is_of_bucket = |hold: &Hold| *hold != Hold::Undo;
        let Some(stored) = state.lifecycle.retention.as_ref().filter(|it| it.holds.iter().any(is_of_bucket)) else {
            return Ok(());
        };
        let mut new = stored.next();
        new.holds.retain(|hold| !is_of_bucket(hold));
        let result = set_retention(cluster, new).await;
        if result.is_ok() || cluster.state().await?.lifecycle == state.lifecycle {
            return result;
        }
    }
}

async fn set_retention(cluster: &Cluster, new: RetentionState) -> Result<()> {
    cluster
        .change_lifecycle("confirm the retention", LifecycleChange::SetRetention { new, policies: Policies::new() })
        .await
}

/// Fails unless the leader of meta finds an object that is written to a bucket.
async fn check_is_of_cluster(cluster: &Cluster, bucket: &bucket::Bucket) -> Result<()> {
    let rng = stdx::Rng::from_entropy();
    compactor::Destination::open(cluster.client.clone(), bucket.clone(), cluster.clock.clone(), rng).await?;
    Ok(())
}

fn lines_or_nothing(lines: &[String]) -> String {
    if lines.is_empty() { "nothing".to_owned() } else { lines.join("\n  ") }
}
