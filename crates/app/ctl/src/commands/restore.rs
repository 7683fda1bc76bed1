//! `ringwood ctl restore`.

mod preview;

use std::collections::BTreeMap;

use anyhow::{Context, Result, bail};
use api::rfc3339;
use backup::{Backup, BackupError, Plan, PlanOptions, Repository, Shortfalls};
use clap::Args;
use cluster_state::PauseKind;
use compactor::Destination;
use model::{TenantId, Timestamp};
use serde_json::json;
use stdx::{ByteSize, error_chain};

use crate::backup_env::env_of;
use crate::backup_place::BackupPlace;
use crate::cluster::{Cluster, failed};
use crate::events::note_change;
use crate::flags::{BucketChoice, Place, tenant};
use crate::interrupt::until_interrupted;
use crate::output::{CommandOutput, Consent, Output, confirm, progress, with_advice};

/// The arguments of `ringwood ctl restore`.
#[derive(Debug, Args)]
pub(crate) struct RestoreOptions {
    #[command(flatten)]
    place: BackupPlace,
    /// Id of the backup, as listed by `ctl backups`. Default: the newest one.
    #[arg(long, value_name = "ID")]
    backup: Option<String>,
    /// Take the newest backup of this cluster, as listed by `ctl backups`. Needed if several clusters have backups there.
    #[arg(long, value_name = "ID", conflicts_with = "backup")]
    cluster: Option<String>,
    /// Restore only this tenant. Can be repeated.
    #[arg(long = "tenant", value_name = "TENANT", value_parser = tenant)]
    tenants: Vec<TenantId>,
    /// Restore only samples and aggregates: no retention policies, and no other settings.
    #[arg(long)]
    samples_only: bool,
    /// Set no retention policies. Use this if they would remove what an old backup has.
    #[arg(long)]
    skip_policies: bool,
    /// Also add what was restored before, because its samples were deleted since.
    #[arg(long)]
    again: bool,
    #[command(flatten)]
    consent: Consent,
    #[command(flatten)]
    bucket: BucketChoice,
}

/// Adds what the cluster lacks of a backup.
pub(crate) async fn run(place: &Place, options: &RestoreOptions, output: Output) -> Result<CommandOutput> {
    let repository = options.place.open()?;
    let id = choose(&repository, options, output).await?;
    let backup = repository.load(&id).await?;
    if let Some(tenant) = options.tenants.iter().find(|tenant| !backup.has_tenant(tenant)) {
        bail!("backup {id} has nothing of tenant {tenant}");
    }
    let choices = PlanOptions {
        is_repeated: options.again,
        skips_policies: options.skip_policies || options.samples_only,
        skips_settings: options.samples_only,
        tenants: options.tenants.iter().cloned().collect(),
    };

    let cluster = Cluster::with_catalog(place).await?;
    let state = cluster.state().await?;
    let (env, _scratch) = env_of(&cluster, cluster.bucket(&options.bucket).await?, output).await?;
    let destination =
        Destination::open(env.client.clone(), env.bucket.clone(), env.clock.clone(), env.rng.fork()).await?;
    progress(output, &format!("Backup {id}, of cluster {:032x}:", backup.cluster_id));
    let plan = Plan::new(&env, &repository, &backup, &choices).await.map_err(explained)?;
    let note = note_on_deleted_samples(&backup, &plan);
    progress(output, &preview::text_of(&plan, &choices));

    let mut shortfalls: BTreeMap<TenantId, Shortfalls> =
        plan.tenants.iter().map(|(tenant, plan)| (tenant.clone(), plan.shortfalls.clone())).collect();
    let is_selective = choices.skips_policies || !choices.tenants.is_empty();
    let is_restored = plan.has_work() && !options.consent.dry_run;
    note.iter().for_each(|note| progress(output, note));
    if is_restored {
        // A tenant without samples has none to lose, and gets the newest that fit.
        for (tenant, _) in state.bytes_by_tenant().iter().filter(|(_, bytes)| **bytes > 0) {
            if let Some(plan) = plan.tenants.get(tenant) {
                destination.check_room(tenant, plan.added_bytes()).await?;
            }
        }
        faults_of(&shortfalls).iter().for_each(|fault| progress(output, &format!("warning: {fault}")));
        confirm(options.consent.yes, &format!("This is added to cluster {:032x}.", state.cluster_id))?;
        let restoring = async { Ok(backup::restore(&env, &destination, &repository, &backup, &choices, &plan).await?) };
        let restoring = until_interrupted(restoring);
        let restored = retention::while_paused(&env.client, &env.clock, &env.rng, PauseKind::Restore, restoring).await;
        let restored = restored.map_err(|error| failed("pause the retention", &error))?;
        shortfalls = restored.map_err(|error| with_advice(error, "The same command continues the restore"))?;
        let part = if is_selective || !faults_of(&shortfalls).is_empty() { "a part of " } else { "" };
        note_change(&cluster, &format!("restored {part}backup {id}")).await;
    }
    let faults = faults_of(&shortfalls);
    let result = match (plan.has_work(), is_restored, faults.is_empty()) {
        (false, _, true) if is_selective => "The cluster has this part of the backup already.",
        (false, _, true) => "The cluster has all of this backup already.",
        (_, false, _) => "Nothing was changed.",
        (_, true, true) if is_selective => "This part of the backup is restored.",
        (_, true, true) => "The backup is restored.",
        (_, true, false) => "The rest of the backup is restored.",
    };
    let text = faults.iter().map(|fault| format!("error: {fault}\n")).collect::<String>() + result + "\n";
    let is_good = faults.is_empty();
    let data =
        json!({"id": id, "restored": is_restored, "plan": preview::json_of(&plan), "note": note, "faults": faults});
    Ok(CommandOutput { data, text, is_good })
}

/// A restore repairs the files of runs and aggregates, but no block and no manifest.
fn explained(error: BackupError) -> anyhow::Error {
    const REBUILD: &str =
        "If that object of the cluster is lost, run `ringwood ctl catalog rebuild`, and restore again";
    match error {
        BackupError::Compare(_) | BackupError::Runs(_) => with_advice(error.into(), REBUILD),
        error => error.into(),
    }
}

/// The id of the backup. The newest one may be that of a new and empty cluster, so no choice between clusters is made.
async fn choose(repository: &Repository, options: &RestoreOptions, output: Output) -> Result<String> {
    let location = &options.place.location;
    let ids = options.place.ids(repository).await?;
    let unknown = || format!("{location} has no such backup: `ringwood ctl backups` lists them");
    if let Some(wanted) = &options.backup {
        return ids.into_iter().find(|id| id == wanted).with_context(unknown);
    }
    let mut newest: Vec<Candidate> = Vec::new();
    for id in ids.into_iter().rev() {
        let backup = match repository.load(&id).await {
            Ok(backup) => backup,
            Err(error) if newest.is_empty() => return Err(with_advice(error.into(), "--backup names an earlier one")),
            Err(error) => {
                progress(output, &format!("warning: an earlier backup is unreadable: {}", error_chain(&error)));
                continue;
            }
        };
        let cluster = format!("{:032x}", backup.cluster_id);
        if options.cluster.as_ref() == Some(&cluster) {
            return Ok(id);
        }
        if options.cluster.is_none() && newest.iter().all(|other| other.cluster != cluster) {
            newest.push(Candidate { id, cluster, size: ByteSize(backup.size_bytes()) });
        }
    }
    if newest.len() > 1 {
        let choice = |it: &Candidate| format!("--cluster={} (backup {} with {})", it.cluster, it.id, it.size.rounded());
        let choices: Vec<_> = newest.iter().map(choice).collect();
        bail!("{location} has backups of {} clusters. Choose one: {}", newest.len(), choices.join(", or "));
    }
    newest.pop().map(|it| it.id).with_context(unknown)
}

/// The newest backup of a cluster.
struct Candidate {
    id: String,
    cluster: String,
    size: ByteSize,
}

/// No cluster keeps a list of its completed deletions, so this is said whenever samples are added.
fn note_on_deleted_samples(backup: &Backup, plan: &Plan) -> Option<String> {
    let began = rfc3339(Timestamp(backup.began_ms));
    let adds_samples = plan.tenants.values().any(|tenant| tenant.samples > 0);
    adds_samples.then(|| format!("Samples that were deleted or removed since {began} come back with this restore."))
}

fn faults_of(shortfalls: &BTreeMap<TenantId, Shortfalls>) -> Vec<String> {
    let mut faults = Vec::new();
    for (tenant, shortfalls) in shortfalls {
        faults.extend(shortfalls.messages().into_iter().map(|message| format!("tenant {tenant}: {message}")));
    }
    faults
}
